"""Informers are opened once for each kind, and released when the kind is gone or not needed."""

from __future__ import annotations

from dataclasses import replace

import pytest

from fivespot.runtime.cache.dynamic_informers import DynamicInformers
from fivespot.runtime.objects import KindAbsent, KindState, KindUnknown, Resource
from unit.runtime.reconcile.fakes import FakeInformer, make_object

STATE = KindState("a.io", "Note", "notes", "notes.a.io", True, True, False, ("v2", "v1"), "v1", {}, "uid", 1)
V1, V2 = STATE.resource("v1"), STATE.resource("v2")
NOTE = V1.group_kind
PODS = Resource("", "v1", "pods", "Pod")


def start(resource):
    return FakeInformer(resource=resource, synced=False)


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
    informers = DynamicInformers(start)
    informer = informers.open(NOTE, STATE).informer
    informers.close_gone(lambda _: facts)
    assert (informer.released, informers.informers()) == (gone, [] if gone else [informer])
    informers.close(NOTE)
    assert informer.released


@pytest.mark.parametrize(("version", "resource"), [("v2", V2), ("v3", V1), (None, V1)])
def test_the_first_open_chooses_the_version_among_those_served(version, resource):
    informers = DynamicInformers(start)
    assert informers.open(NOTE, STATE, version) is informers.open(NOTE, STATE, "v1")
    assert [each.resource for each in informers.informers()] == [resource]


def test_another_version_is_opened_after_the_old_one_is_closed_and_other_kinds_stay():
    informers = DynamicInformers(start)
    open_at_close = {}

    def closed(resource):
        open_at_close[resource] = [each.resource for each in informers.informers()]

    informers.follow([V1, PODS], closed)
    notes, pods = informers.informers()
    informers.follow([V2, PODS], closed)
    assert open_at_close == {V1: [PODS]}
    assert notes.released
    assert not pods.released
    assert informers.get(NOTE).resource == V2


def test_changes_and_the_first_list_are_reported_with_their_kind():
    changed = []
    readable = set()
    informers = DynamicInformers(start, lambda kind, change: changed.append((kind, change.key.name)), readable.add)
    informer = informers.open(NOTE, STATE).informer
    informer.put(make_object("a"))
    assert changed == [(NOTE, "a")]
    assert not readable
    informer.sync()
    assert readable == {NOTE}


def test_a_failing_informer_is_reported_with_its_kind():
    reported = set()
    informer = DynamicInformers(start, lambda *_: None, reported.add).open(NOTE, STATE).informer
    informer.fail(OSError(), since=0)
    assert reported == {NOTE}
