"""The delivery of changes to one handler."""

from __future__ import annotations

from unittest.mock import ANY, Mock

import pytest

from fivespot.runtime.cache.listener import Listener
from fivespot.runtime.objects import Change, ChangeType
from unit.runtime.reconcile.fakes import make_object

CHANGE = Change(ChangeType.ADDED, make_object("a"))


@pytest.mark.parametrize(("closed", "calls"), [(False, 1), (True, 0)])
def test_the_sync_is_announced_once_and_nothing_after_the_close(closed: bool, calls: int) -> None:
    handler, on_synced, report = Mock(), Mock(), Mock()
    listener = Listener(handler, on_synced, report)
    listener.closed = closed
    listener.deliver(CHANGE)
    listener.deliver_synced()
    listener.deliver_synced()
    assert (handler.call_count, on_synced.call_count, report.call_count) == (calls, calls, 0)


def test_errors_of_both_callbacks_are_reported_and_not_raised() -> None:
    error, report = KeyError(), Mock()
    listener = Listener(Mock(side_effect=error), Mock(side_effect=error), report)
    listener.deliver(CHANGE)
    listener.deliver_synced()
    assert [call.args for call in report.call_args_list] == [(ANY, error, CHANGE.key), (ANY, error, None)]
