"""The labels by which a Machine announces its drain."""

from datetime import UTC, datetime, timedelta

import pytest

from fivespot.api import names
from fivespot.contract.handback import Handback
from fivespot.controllers.scheduledmachine.decide.announce import Announcement, announcement, first_labels
from fivespot.controllers.scheduledmachine.decide.decision import decide
from fivespot.controllers.scheduledmachine.decide.plan import DropFinalizer
from fivespot.controllers.scheduledmachine.observe.booking import Booking
from fivespot.lending.pause import Pause
from fivespot.runtime.objects import replace
from unit.controllers.scheduledmachine.build import (
    CLUSTER,
    DOWN,
    UNKNOWN_CLUSTER,
    UP,
    head,
    ready_machine,
    refusal,
    stored_status,
)
from unit.controllers.scheduledmachine.decide.deadlines import HOLD, MINUTE, closing, draining, lent, minute, shown

pytestmark = pytest.mark.contract("B17.1", "B17.3")

TERMS = replace(lent(UP).spec, handback=Handback(60 * MINUTE, announce=True))


def until(count):
    return None if count is None else f"{minute(count).timestamp():.0f}"


def held(end):
    return {"head": head(annotations={HOLD: Pause(until=end and minute(end)).encode()})}


def change(resolution, before=None, *, quiet=False, **changes):
    labels = {} if before is None else {names.LABEL_UNTIL: until(before), names.LABEL_MINUTES_LEFT: "45"}
    s = lent(resolution, **{"spec": TERMS} | changes)
    machine = replace(s.machine, head=replace(s.machine.head, labels=labels))
    return announcement(s, replace(decide(s), quiet=quiet), machine).change


@pytest.mark.parametrize(
    ("resolution", "changes", "drain"),
    [
        (UP, held(90), None),
        (closing(60), {}, 65),
        (DOWN, {}, 5),
        (closing(60), {"stopped": "stopped"}, 65),
        (closing(60), held(None), 65),
        (closing(60), held(30), 65),
        (closing(60), held(90), 90),
        (closing(60), held(90) | {"booking": Booking(minute(92), None, "")}, 80),
        (closing(60), held(70) | {"booking": Booking(minute(92), None, "")}, 70),
    ],
)
def test_the_label_has_the_earliest_instant_at_which_the_drain_can_begin(resolution, changes, drain):
    assert change(resolution, **changes).get(names.LABEL_UNTIL) == until(drain)


@pytest.mark.parametrize(
    ("close", "quiet", "written"),
    [(59.75, False, 64.75), (59, True, 64), (60.5, False, None), (61, False, 66), (61, True, None)],
)
def test_an_earlier_drain_is_always_written_and_a_later_one_if_it_is_certain_and_matters(close, quiet, written):
    assert change(closing(close), 65, quiet=quiet).get(names.LABEL_UNTIL) == until(written)


@pytest.mark.parametrize(
    ("resolution", "terms"), [(UP, TERMS), (closing(60), lent(UP).spec), (closing(60), replace(TERMS, handback=None))]
)
def test_the_labels_go_with_the_close_or_the_option(resolution, terms):
    assert change(resolution, 65, spec=terms) == {names.LABEL_UNTIL: None, names.LABEL_MINUTES_LEFT: None}


@pytest.mark.parametrize(
    "changes",
    [
        {"cluster": replace(CLUSTER, paused=True)},
        {"cluster": UNKNOWN_CLUSTER},
        {"machine": ready_machine(annotations={HOLD: ""})},
    ],
)
def test_nothing_is_written_while_cluster_api_may_be_paused(changes):
    assert change(closing(10), 65, **changes) == {}


@pytest.mark.parametrize(
    ("changes", "since"), [({"machine": draining(-3)}, -3), ({"spec": replace(TERMS, kill_switch=True)}, 0)]
)
def test_a_deletion_ends_a_countdown_and_begins_none(changes, since):
    assert change(UP, 65, **changes) == {names.LABEL_UNTIL: until(since), names.LABEL_MINUTES_LEFT: "0"}
    assert change(UP, **changes) == {}


def labelled(labels, resolution, **changes):
    return lent(resolution, **{"spec": TERMS, "machine": ready_machine(labels=labels)} | changes)


def patch(s, **plan):
    return announcement(s, replace(decide(s), **plan), s.machine)


@pytest.mark.contract("B17.4")
def test_a_new_machine_has_both_labels_if_its_close_is_known():
    assert dict(first_labels(lent(closing(60), spec=TERMS))) == {
        names.LABEL_MINUTES_LEFT: "60",
        names.LABEL_UNTIL: until(65),
    }
    assert first_labels(lent(UP, spec=TERMS)) == ()


@pytest.mark.contract("B17.2")
def test_the_countdown_wakes_for_its_next_step_and_then_writes_only_the_minutes():
    s = labelled({names.LABEL_MINUTES_LEFT: "60", names.LABEL_UNTIL: until(65)}, closing(60))
    waits = patch(s)
    assert waits.change == {}
    assert minute(2) <= waits.wake <= minute(4)
    assert patch(replace(s, now=waits.wake + timedelta(seconds=1))).change == {names.LABEL_MINUTES_LEFT: "45"}


def test_a_countdown_that_has_ended_is_not_written_again():
    going = draining(-3, labels={names.LABEL_MINUTES_LEFT: "0", names.LABEL_UNTIL: until(-4)})
    assert patch(lent(DOWN, spec=TERMS, machine=going)) == Announcement()


def test_no_labels_are_written_to_a_machine_that_is_being_orphaned():
    assert patch(labelled({}, closing(60)), steps=(DropFinalizer(),)) == Announcement()


def test_the_labels_count_down_to_the_end_of_a_grace_period_that_is_under_way():
    begun = stored_status(shutdownRequestedTime=shown(-3))
    assert change(DOWN, stored=begun)[names.LABEL_UNTIL] == until(2)
    assert change(DOWN, 1, stored=begun)[names.LABEL_UNTIL] == until(2)


def test_a_shutdown_that_could_not_begin_does_not_postpone_the_announced_drain():
    assert change(DOWN, refusal=refusal())[names.LABEL_UNTIL] == until(5)
    assert names.LABEL_UNTIL not in change(DOWN, 1, refusal=refusal())


def test_the_labels_stay_while_too_little_is_known_to_withdraw_them():
    assert names.LABEL_UNTIL not in change(UP, 65, quiet=True)


def test_a_drain_that_is_over_30_seconds_later_is_written():
    assert change(closing(60 + 31 / 60), 65)[names.LABEL_UNTIL] == until(65 + 31 / 60)


def test_a_hold_adds_no_time_under_the_kill_switch():
    killed = replace(TERMS, kill_switch=True)
    assert change(closing(60), spec=killed, refusal=refusal(), **held(90))[names.LABEL_UNTIL] == until(0)


@pytest.mark.parametrize(("year", "counts"), [(8999, True), (9000, False)])
def test_a_hold_that_ends_too_late_for_arithmetic_counts_as_one_without_an_end(year, counts):
    end = datetime(year, 1, 1, tzinfo=UTC)
    written = change(closing(60), head=head(annotations={HOLD: Pause(until=end).encode()}))[names.LABEL_UNTIL]
    assert written == (f"{end.timestamp():.0f}" if counts else until(65))


@pytest.mark.parametrize("text", ["", "soon", "-5", "1.5", "9" * 30])
def test_a_label_that_holds_no_time_is_overwritten(text):
    assert patch(labelled({names.LABEL_UNTIL: text}, closing(60)), quiet=True).change[names.LABEL_UNTIL] == until(65)


@pytest.mark.parametrize(
    ("first", "second", "wake"), [(1, 2, 1), (2, 1, 1), (None, 2, 2), (1, None, 1), (None, None, None)]
)
def test_two_patches_become_one_that_wakes_for_the_earlier(first, second, wake):
    one = Announcement({"a": "1"}, first and minute(first), {"c": "3"})
    other = Announcement({"b": None}, second and minute(second), {"d": None})
    assert one.plus(other) == Announcement({"a": "1", "b": None}, wake and minute(wake), {"c": "3", "d": None})


def test_an_early_hand_back_keeps_its_planned_drain_although_the_shutdown_began_long_before():
    s = labelled({}, closing(13), spec=replace(TERMS, handback=Handback(0 * MINUTE, announce=True)))
    s = replace(s, shortest_grace=2 * MINUTE, stored=stored_status(shutdownRequestedTime=shown(-10)))
    assert patch(s).change[names.LABEL_UNTIL] == until(1)
