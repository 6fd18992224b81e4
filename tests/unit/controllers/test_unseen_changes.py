"""Changes during a run lead to another run unless the run has seen them."""

from __future__ import annotations

import pytest

from fivespot.controllers.scheduledmachine.sources import CONTROLLER, SCHEDULED_MACHINES
from fivespot.controllers.scheduledmachine.unseen_changes import UnseenChanges
from fivespot.runtime import Change, ChangeType, Head, Key, Object
from fivespot.runtime.objects import Write

KEY = Key("default", "web")
OURS = Write(CONTROLLER, demanded=4)


def state(version: int = 5, uid: str = "u") -> Object:
    return Object(b"{}", Head(*KEY, uid, version))


class Run:
    """A run of the key that has begun."""

    def __init__(self) -> None:
        self._enqueued: list[Key] = []
        self.unseen = UnseenChanges(lambda key, _: self._enqueued.append(key))
        self.unseen.begin_run(KEY)

    def change(self, obj: Object, type_: ChangeType = ChangeType.MODIFIED, *, of_child: bool = True) -> bool:
        return self.unseen.hold(KEY, Change(type_, obj), of_child=of_child)

    def runs_again(self) -> bool:
        self.unseen.end_run(KEY)
        return self._enqueued == [KEY]


def test_an_echo_that_arrives_before_its_response_needs_no_run() -> None:
    run = Run()
    assert run.change(state())
    run.unseen.wrote(SCHEDULED_MACHINES, state(), OURS)
    assert not run.runs_again()


@pytest.mark.parametrize(
    ("reported", "type_", "write"),
    [
        pytest.param(state(6), ChangeType.MODIFIED, OURS, id="later version"),
        pytest.param(state(uid="other"), ChangeType.MODIFIED, OURS, id="other object"),
        pytest.param(state(), ChangeType.DELETED, OURS, id="deletion"),
        pytest.param(state(), ChangeType.MODIFIED, Write(CONTROLLER), id="no precondition"),
        pytest.param(state(), ChangeType.MODIFIED, Write("another", 4), id="other controller"),
    ],
)
def test_a_response_accounts_for_nothing_but_its_echo(reported: Object, type_: ChangeType, write: Write) -> None:
    run = Run()
    run.change(reported, type_)
    run.unseen.wrote(SCHEDULED_MACHINES, state(), write)
    assert run.runs_again()


@pytest.mark.parametrize("of_child", [True, False])
def test_a_new_snapshot_accounts_for_children_but_not_for_the_scheduled_machine(of_child: bool) -> None:
    run = Run()
    run.change(state(), of_child=of_child)
    run.unseen.observed(KEY)
    assert run.runs_again() is not of_child


def test_a_change_after_the_last_snapshot_needs_a_run() -> None:
    run = Run()
    run.unseen.observed(KEY)
    run.change(state())
    assert run.runs_again()


def test_nothing_is_held_between_runs() -> None:
    run = Run()
    assert not run.runs_again()
    assert not run.change(state())


def test_a_flood_during_one_run_is_not_kept() -> None:
    run = Run()
    assert sum(run.change(state(version)) for version in range(1000)) < 100
