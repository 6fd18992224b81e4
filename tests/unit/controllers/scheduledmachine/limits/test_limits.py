"""Which creations and deletions count against the administrator's limits."""

import json
from datetime import timedelta
from types import SimpleNamespace

import pytest

from fivespot.api import names
from fivespot.controllers.scheduledmachine.decide.decision import decide
from fivespot.controllers.scheduledmachine.decide.plan import StepResults
from fivespot.controllers.scheduledmachine.decide.step_errors import RefusedStep
from fivespot.controllers.scheduledmachine.limits.limits import MachineLimits
from fivespot.controllers.scheduledmachine.observe.record import Record
from fivespot.controllers.scheduledmachine.settings import ActivationLimits, MachineSettings
from fivespot.runtime import Key, Object, Resource, TransportError
from fivespot.runtime.errors import ServerError
from fivespot.runtime.objects import replace
from unit.controllers.scheduledmachine.build import (
    DOWN,
    NAME,
    NAMESPACE,
    NOW,
    at,
    head,
    machine,
    ready_machine,
    snapshot,
    spec,
)

pytestmark = pytest.mark.contract("B8.3", "B8.4")

KEY = Key(NAMESPACE, NAME)
MACHINES = Resource("cluster.x-k8s.io", "v1beta2", "machines", "Machine")
COMING, GOING = snapshot(), snapshot(DOWN, machine=ready_machine(), spec=spec(grace=timedelta()))
BROKEN = ServerError(500, "", "", request="")


def cached(status=None, **metadata):
    return Object(json.dumps({"status": status or {}}).encode(), replace(machine().head, **metadata))


def with_history(ago, status=(), **history):
    return cached(dict(status, history={"since": at(seconds=3600), "updated": at(seconds=ago), **history}))


def shutting_down(ago):
    period = {"wanted": at(seconds=3600), "unwanted": at(seconds=ago)}
    return with_history(ago, {"machineRef": {"uid": machine().head.uid}}, current=period)


def plan_within(limits, s):
    return limits.enforce(Record(), s, decide(s))


def leader(machines=(), scheduled=(), /, took_effect=None, **activations):
    """Return the limits at the start of a term, with one deletion a minute."""

    async def read(*_):
        return took_effect

    informers = SimpleNamespace(
        machines=None if machines is None else SimpleNamespace(list=lambda *_: machines),
        scheduled_machines=SimpleNamespace(list=lambda: scheduled),
        servers=SimpleNamespace(claim=lambda *_: None),
    )
    settings = MachineSettings(max_deletions_per_minute=1, activations=ActivationLimits(**activations))
    clock = SimpleNamespace(now=lambda: NOW, monotonic=lambda: COMING.monotonic)
    lookup, restrictions = SimpleNamespace(took_effect=read), SimpleNamespace(creation=None)
    limits = MachineLimits(settings, informers, lookup, restrictions, clock, lambda *_: None)
    limits.begin_term()
    return limits


def neighbour_waits(limits, s):
    return not plan_within(limits, replace(s, head=replace(s.head, name="web-2"))).steps


@pytest.mark.parametrize(("ago", "wait"), [(-1, None), (0, 60), (59, 1), (60, None)])
def test_a_new_leader_counts_the_deletions_of_the_last_minute(ago, wait):
    gone = with_history(ago, periods=f"{at(seconds=ago + 900)} 60 890 900\n")
    created = {"lastScheduledTime": at(seconds=ago + 900)}
    never_ready = with_history(ago, created, periods=f"{at(seconds=ago + 900)} - 900 900\n")
    for limits in (
        leader([cached(), cached(deletion_timestamp=at(seconds=ago))]),
        leader(None, [gone]),
        leader([], [never_ready]),
        leader([], [shutting_down(ago)]),
    ):
        assert plan_within(limits, GOING).next_cleanup == (wait and NOW + timedelta(seconds=wait))


def test_a_new_leader_does_not_count_a_machine_that_the_kill_switch_removed():
    killed = with_history(5, {"phase": "Terminated"}, periods=f"{at(seconds=905)} 60 890 900\n")
    assert plan_within(leader([], [killed]), GOING).steps


def test_a_status_that_cannot_be_decoded_does_not_stop_a_new_leader():
    damaged = Object(b'{"status": {"history": 1e999}}', machine().head)
    assert not plan_within(leader([], [damaged, shutting_down(5)], per_machine=1), GOING).steps


def test_a_new_leader_counts_neither_a_grace_period_nor_a_window_without_a_machine():
    never_created = with_history(5, periods=f"{at(seconds=905)} - 900 900\n")
    assert plan_within(leader([cached()], [shutting_down(5), never_created]), GOING).steps


@pytest.mark.parametrize(("ago", "counted"), [(-1, False), (0, True), (3599, True), (3600, False)])
def test_a_new_leader_counts_each_creation_of_the_last_hour_once(ago, counted):
    machines, scheduled = [cached(creation_timestamp=at(seconds=ago))], [cached({"lastScheduledTime": at(seconds=ago)})]
    for limits in (leader(machines, [cached()], per_machine=1), leader(None, scheduled, per_machine=1)):
        assert plan_within(limits, COMING).wake == (NOW + timedelta(seconds=3601 - ago) if counted else None)
    assert plan_within(leader(machines, scheduled, per_machine=2), COMING).steps


@pytest.mark.parametrize("limit", ["machines", "per_namespace"])
@pytest.mark.parametrize(
    "owner", [{}, {"kind": "MachineSet"}, {"api_version": "example.org/v1"}, {"controller": False}]
)
def test_only_the_machines_of_scheduled_machines_count(limit, owner):
    found = cached(creation_timestamp=at(seconds=1), owners=(replace(machine().head.controller, **owner),))
    assert neighbour_waits(leader([found], **{limit: 1}), COMING) is (not owner)


@pytest.mark.parametrize(
    ("limit", "labels", "reason", "flag"),
    [
        ("per_machine", {names.LABEL_SET: "lab"}, "ActivationRateLimited", "--max-activations-per-hour"),
        ("per_namespace", {names.LABEL_SET: "lab"}, "NamespaceLimitReached", "--max-namespace-activations-per-hour"),
        ("per_namespace", {}, "ActivationRateLimited", "--max-namespace-activations-per-hour"),
        ("machines", {}, "NamespaceLimitReached", "--max-machines-per-namespace"),
    ],
)
def test_a_delayed_creation_names_its_limit(limit, labels, reason, flag):
    limits = leader([cached(creation_timestamp=at(seconds=1))], **{limit: 1})
    plan = plan_within(limits, snapshot(head=replace(head(), labels=labels)))
    assert (plan.reason, flag in plan.message) == (reason, True)


@pytest.mark.parametrize("s", [COMING, GOING], ids=["creation", "deletion"])
def test_a_slot_is_given_back_when_its_plan_is_dropped_or_replaced(s):
    for end in (lambda each: each.release(KEY), lambda each: plan_within(each, snapshot(machine=ready_machine()))):
        limits = leader(per_namespace=1)
        plan_within(limits, s)
        assert neighbour_waits(limits, s)
        end(limits)
        assert not neighbour_waits(limits, s)


@pytest.mark.virtual_time
@pytest.mark.parametrize(
    ("results", "took_effect", "deletion", "creation"),
    [
        (StepResults(), False, True, True),
        (StepResults(refused=RefusedStep("", "", stalled=True)), True, False, False),
        (StepResults(failure=BROKEN), True, True, True),
        (StepResults(failure=BROKEN), False, False, False),
        (StepResults(failure=BROKEN), None, True, False),
        (StepResults(failure=BROKEN, machine=machine()), None, True, True),
        (StepResults(failure=TransportError()), False, True, False),
        (StepResults(failure=ValueError()), True, False, False),
    ],
)
async def test_a_deletion_counts_if_it_may_have_happened_and_a_creation_if_it_did(
    results, took_effect, deletion, creation
):
    for s, activations, counted in ((GOING, None, deletion), (COMING, 1, creation)):
        limits = leader(took_effect=took_effect, per_namespace=activations)
        plan_within(limits, s)
        await limits.settle(KEY, s, results, MACHINES)
        assert (not plan_within(limits, s).steps) is counted
