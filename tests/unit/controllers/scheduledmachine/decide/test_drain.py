"""What status says of a Machine that is on its way out, whatever takes it away."""

from datetime import timedelta

import pytest

from fivespot.contract.reclaim import ANNOTATION_EMERGENCY
from fivespot.controllers.scheduledmachine.decide.decision import decide
from fivespot.controllers.scheduledmachine.decide.plan import DeleteMachine
from fivespot.lending.cluster_api import EXCLUDE_DRAIN, Known
from fivespot.runtime.objects import replace
from unit.controllers.scheduledmachine.build import DOWN, UP, at, head, ready_machine, refusal, snapshot, spec, steps
from unit.controllers.scheduledmachine.decide.deadlines import draining, lent

CAUSES = {
    "close": snapshot(DOWN),
    "close without drain": snapshot(DOWN, spec=spec(drain_timeout=timedelta(0))),
    "deadline": lent(DOWN, 0),
    "disabled": snapshot(UP, spec=spec(enabled=False)),
    "deletion": snapshot(UP, head=head(deleted=at(seconds=10))),
    "emergency": snapshot(UP, head=head(annotations={ANNOTATION_EMERGENCY: "{}"})),
    "kill switch": snapshot(UP, spec=spec(kill_switch=True)),
}


def seeing(cause, machine, **world):
    s = CAUSES[cause]
    return replace(s, world=replace(s.world, machine=machine, **world))


@pytest.mark.parametrize(
    ("cause", "named"),
    [
        ("close", None),
        ("close without drain", "nodeDrainTimeout"),
        ("deadline", "spec.handback"),
        ("emergency", "emergency"),
        ("kill switch", "kill switch"),
    ],
)
def test_a_drain_that_is_left_out_is_put_down_to_its_cause(cause, named):
    going = draining(-60, 0)
    going = replace(going, head=replace(going.head, annotations=going.head.annotations | {EXCLUDE_DRAIN: "true"}))
    message = decide(seeing(cause, going)).message
    causes = ("nodeDrainTimeout", "spec.handback", "emergency", "kill switch", "booking")
    assert [each for each in causes if each in message] == ([named] if named else [])


@pytest.mark.parametrize("cause", CAUSES)
@pytest.mark.parametrize("obstacle", [{}, {"refusal": refusal(reason="MachineDeletionFailed")}, {"deletion_wait": 30}])
def test_a_deletion_that_has_begun_waits_for_no_grace_period_turn_or_retry(cause, obstacle):
    plan = decide(replace(seeing(cause, ready_machine(deleting=True)), **obstacle))
    assert (plan.next_cleanup, steps(plan, DeleteMachine)) == (None, [])
    assert "deleted" in plan.message


@pytest.mark.parametrize("cause", CAUSES)
@pytest.mark.parametrize("why", ["", "Machines cannot be listed: 403"])
def test_nothing_is_done_before_machines_are_known_and_the_wait_has_a_reason(cause, why):
    plan = decide(seeing(cause, None, machine_known=Known.UNKNOWN, machine_why=why))
    assert plan.steps == ()
    assert plan.why_waiting
    assert why in plan.why_waiting
