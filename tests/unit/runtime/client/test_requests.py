"""Requests follow the conventions of the Kubernetes API."""

from __future__ import annotations

import json

import pytest

from fivespot.runtime.client import requests
from fivespot.runtime.client.transport import Limits, Request
from fivespot.runtime.objects import EVERYTHING, Key, Resource

PODS = Resource("", "v1", "pods", "Pod")
KEY = Key("prod", "web")
LIMITS = Limits(1, 1, 1)
WHOLE = {"selector": EVERYTHING, "metadata_only": False}
TEST = {"op": "test", "path": "/metadata/resourceVersion", "value": "7"}


@pytest.mark.parametrize(
    ("body", "version"),
    [
        ({"metadata": {"resourceVersion": "7"}}, 7),
        ({"metadata": {"resourceVersion": None}}, None),
        ({"spec": {"resourceVersion": "7"}}, None),
        ([TEST | {"path": "/metadata/uid", "value": "3"}, TEST], 7),
        ([TEST | {"op": "remove"}], None),
    ],
)
def test_only_a_precondition_demands_a_version(body, version):
    headers = {"Content-Type": requests.JSON_PATCH} if isinstance(body, list) else {}
    assert requests.demanded_version(Request("PATCH", "/", LIMITS, {}, headers, json.dumps(body).encode())) == version


@pytest.mark.parametrize(
    ("given", "sent"),
    [({"kind": "Own"}, ("v1", "Own")), ({"apiVersion": "v2", "kind": ""}, ("v2", "Pod")), ({}, ("v1", "Pod"))],
)
def test_a_body_gets_only_the_part_of_its_type_that_it_lacks(given, sent):
    raw, key = requests.encode_body(PODS, {**given, "metadata": {}})
    assert (json.loads(raw), key) == ({"apiVersion": sent[0], "kind": sent[1], "metadata": {}}, Key("", ""))


@pytest.mark.parametrize(
    ("given", "query"),
    [
        ({"limit": 0}, {}),
        ({"limit": 0, "version": "7", "match": "Exact"}, {"resourceVersion": "7", "resourceVersionMatch": "Exact"}),
        ({"limit": 5, "version": "7", "match": "Exact", "continue_token": "t"}, {"limit": "5", "continue": "t"}),
    ],
)
def test_a_page_names_a_token_or_a_version_and_may_be_larger_than_an_object(given, query):
    request = requests.page_request(PODS, None, LIMITS, **WHOLE, **given)
    assert request.query == query
    assert request.limits.size >= 500 * 1_500_000


def test_a_brief_watch_does_not_ask_for_the_default_timeout_of_the_server():
    request = requests.watch_request(PODS, None, LIMITS, **WHOLE, version="", initial_events=False, server_timeout=0.1)
    assert request.query == {"watch": "1", "allowWatchBookmarks": "true", "timeoutSeconds": "1"}


@pytest.mark.parametrize(
    ("verb", "part", "name"), [("apply", "", ""), ("apply", "status", "web"), ("patch", "", "web")]
)
def test_an_update_needs_an_existing_object_unless_it_applies_a_whole_one(verb, part, name):
    assert requests.update_request(verb, PODS, KEY, LIMITS, b"{}", "", part, {}).name == name
