"""The labels by which a Machine announces its drain."""

import pytest

from fivespot.api import names
from fivespot.contract.handback import Handback
from fivespot.controllers.scheduledmachine.decide.announce import announcement
from fivespot.controllers.scheduledmachine.decide.decision import decide
from fivespot.controllers.scheduledmachine.observe.booking import Booking
from fivespot.lending.pause import Pause
from fivespot.runtime.objects import replace
from unit.controllers.scheduledmachine.build import CLUSTER, DOWN, UNKNOWN_CLUSTER, UP, head, ready_machine
from unit.controllers.scheduledmachine.decide.deadlines import HOLD, MINUTE, closing, draining, lent, minute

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
