"""The delivery of changes to one handler."""

from __future__ import annotations

import pytest

from fivespot.runtime.cache.listener import Listener
from fivespot.runtime.objects import Change, ChangeType
from unit.runtime.reconcile.fakes import make_object

CHANGE = Change(ChangeType.ADDED, make_object("a"))


@pytest.mark.parametrize(("closed", "expected"), [(False, [CHANGE, "synced"]), (True, [])])
def test_the_sync_is_announced_once_and_nothing_after_the_close(closed, expected):
    heard = []
    listener = Listener(heard.append, lambda: heard.append("synced"), lambda *report: heard.append(report))
    listener.closed = closed
    listener.deliver(CHANGE)
    listener.deliver_synced()
    listener.deliver_synced()
    assert heard == expected


def test_errors_of_both_callbacks_are_reported_and_not_raised():
    def fail(*_):
        raise KeyError

    reported = []
    listener = Listener(fail, fail, lambda _, error, key: reported.append((type(error), key)))
    listener.deliver(CHANGE)
    listener.deliver_synced()
    assert reported == [(KeyError, CHANGE.key), (KeyError, None)]
