"""Informers are opened once for each kind, and released when the kind is gone or not needed."""

from __future__ import annotations

from dataclasses import replace
from unittest.mock import Mock, call

import pytest

from fivespot.runtime.cache.dynamic_informers import DynamicInformers
from fivespot.runtime.objects import KindAbsent, KindState, KindUnknown, Resource

STATE = KindState("a.io", "Note", "notes", "notes.a.io", True, True, False, ("v2", "v1"), "v1", {}, "uid", 1)
V1, V2 = STATE.resource("v1"), STATE.resource("v2")
NOTE = V1.group_kind
PODS = Resource("", "v1", "pods", "Pod")


@pytest.mark.parametrize(
    ("facts", "gone"),
    [
        (replace(STATE, deleting=True), False),
        (KindUnknown("forbidden"), False),
        (KindAbsent(), True),
        (replace(STATE, established=False), True),
        (replace(STATE, served=("v2",)), True),
        (replace(STATE, plural="memos"), True),
    ],
)
def test_a_kind_is_closed_only_when_it_is_known_not_to_be_served(facts, gone):
    informers = DynamicInformers(Mock())
    informer = informers.open(NOTE, STATE).informer
    informers.close_gone(lambda _: facts)
    assert (informer.release.called, informers.informers()) == (gone, [] if gone else [informer])
    informers.close(NOTE)
    informer.release.assert_called_once()


@pytest.mark.parametrize(("version", "resource"), [("v2", V2), ("v3", V1), (None, V1)])
def test_the_first_open_chooses_the_version_among_those_served(version, resource):
    start = Mock()
    informers = DynamicInformers(start)
    assert informers.open(NOTE, STATE, version) is informers.open(NOTE, STATE, "v1")
    start.assert_called_once_with(resource)


def test_another_version_is_opened_after_the_old_one_is_closed_and_other_kinds_stay():
    seen = Mock()
    informers = DynamicInformers(seen.start)
    informers.follow([V1, PODS], seen.closed)
    seen.reset_mock()
    informers.follow([V2, PODS], seen.closed)
    assert seen.mock_calls == [call.start().release(), call.closed(V1), call.start(V2)]


def test_changes_the_first_list_and_a_new_status_are_reported_with_their_kind():
    seen = Mock()
    informer = DynamicInformers(Mock(), seen.change, seen.kind).open(NOTE, STATE).informer
    informer.subscribe.call_args.args[0]("added")
    informer.subscribe.call_args.kwargs["on_synced"]()
    informer.on_status.call_args.args[0]("failing")
    assert seen.mock_calls == [call.change(NOTE, "added"), call.kind(NOTE), call.kind(NOTE)]
