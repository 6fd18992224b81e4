"""For every row of the table of controls, what ``timeline`` and the page predict is what the controller then does."""

from __future__ import annotations

import asyncio
import json
import math
import os
import random
from contextlib import AsyncExitStack
from datetime import UTC, datetime, timedelta

import pytest
from structlog.testing import capture_logs

from fivespot.api.names import ANNOTATION_PAUSED
from fivespot.contract.reclaim import ANNOTATION_EMERGENCY, Reclaim
from fivespot.controllers import workload
from fivespot.controllers.scheduledmachine import MachineSettings, Restrictions
from fivespot.lending.controls import ORDER
from fivespot.lending.pause import Pause
from fivespot.testing.clusterapi import KindFamily, SimulatedHosts
from fivespot.testing.clusterapi.core import CLUSTERS
from fivespot.testing.system import EmbeddedSystem
from fivespot.testing.virtual_time import VirtualTimeLoop
from support.page import page_rows
from support.rig import is_deleting
from support.ui_fleet import HOURS
from unit.controllers.scheduledmachine.limits.leases import lease

pytestmark = pytest.mark.contract("C15", "C19", "A6")

SEEDS = range(int(os.environ.get("FIVESPOT_FORECAST_SEEDS", "2")))
MINUTES = 60
RESTRICTIONS = Restrictions()
HOSTS = SimulatedHosts()
ON_THE_HOST = "a take-back or stop on the host"


@pytest.fixture(scope="module")
def running():
    system = EmbeddedSystem(family=KindFamily(bootstrap_kind="K0sWorkerConfig"), hosts=HOSTS)
    stack = AsyncExitStack()
    settings = MachineSettings(shortest_grace=timedelta(minutes=1))
    with capture_logs(), asyncio.Runner(loop_factory=VirtualTimeLoop) as runner:
        runner.run(stack.enter_async_context(system))
        runner.run(stack.enter_async_context(system.manager(holds=RESTRICTIONS, machine_settings=settings)))
        yield runner, system
        runner.run(stack.aclose())


class Hour:
    """An hour with two windows, for a server that is lent as ``desk`` and also has the disabled name ``twin``.

    Everything is set on whole minutes and observed on half minutes.
    """

    def __init__(self, rig, dice):
        self.rig = rig
        self.dice = dice
        self.start = datetime.fromtimestamp(math.ceil(self.now() / 60) * 60, UTC)
        self.desk = rig.named("desk")
        self.twin = rig.named("twin")
        self.close = dice.randint(18, 26)
        reopens = self.close + dice.randint(2, 10)
        self.windows = [(2, self.close), (reopens, reopens + dice.choice([3, 15, 20]))]
        self.minute = dice.randint(1, self.close + 2)

    def now(self):
        async def read():
            return self.rig.cluster.clock.now().timestamp()

        return self.rig.do(read())

    def at(self, minute):
        return self.start + timedelta(minutes=minute)

    def wait_until(self, minute):
        self.rig.wait(self.at(minute).timestamp() - self.now())

    def create(self, *, guarded):
        windows = [
            {"days": ["mon-sun"], "start": f"{self.at(opens):%H:%M}", "end": f"{self.at(close):%H:%M}"}
            for opens, close in self.windows
        ]
        self.rig.of(HOURS, "twice").add({"windows": windows})
        spec = {
            "hostID": "sn-1",
            "gracefulShutdownTimeout": f"{self.dice.choice([0, 3, 6])}m",
            "nodeDrainTimeout": "3m",
        }
        if deadline := self.dice.choice(["0s", "0s", "2m", "20m", None]):
            spec["handback"] = {"deadline": deadline}
        if guarded:
            spec["handback"] = {"deadline": deadline or "0s", "onScheduleFailure": "HandBack", "enforceOnHost": True}
            spec["script"] = {"address": self.rig.namespace}
        self.desk.create("twice", HOURS.kind, **spec)
        self.twin.create("twice", HOURS.kind, enabled=False, **spec)

    def some_end(self, after=0):
        return None if self.dice.random() < 0.2 else self.at(self.minute + after + self.dice.randint(2, 25))

    def reclaim(self, machine):
        reclaim = Reclaim("ana", self.some_end(), now=self.dice.random() < 0.3)
        machine.annotate({reclaim.key: reclaim.encode()})

    def book(self, machine):
        for name in ("first", "second"):
            notice = self.dice.randint(2, 30)
            booking = Reclaim("ana", self.some_end(notice), start=self.at(self.minute + notice), name=name)
            machine.annotate({booking.key: booking.encode()})

    def emergency(self, machine):
        # The opening of a sibling's schedule is not predicted.
        until = self.dice.choice(["", "NextOpening"]) if machine is self.desk else ""
        machine.annotate({ANNOTATION_EMERGENCY: json.dumps({"until": until})})

    def take_back(self, machine):
        async def on_the_host():
            HOSTS[self.rig.namespace].take_back()

        self.rig.do(on_the_host())

    def stop(self, reason):
        async def observe():
            RESTRICTIONS.lease_observed(lease(reason))

        self.rig.do(observe())

    def delete(self, handle):
        """Delete an object, which a finalizer then keeps in view."""
        if not is_deleting(body := handle.get()):
            handle.patch(metadata={"finalizers": [*body["metadata"].get("finalizers", []), "example.com/kept"]})
            handle.delete()


def leave_to_the_schedule(hour, machine):
    """Every hour passes through the schedule's rows."""


SET_CONTROL = {
    "`spec.killSwitch`": lambda hour, machine: machine.edit(killSwitch=True),
    "the global pause": lambda hour, machine: hour.stop("audit"),
    "a pause of its Cluster or Machine": lambda hour, machine: machine.pause_cluster(on=True),
    "an emergency reclaim": Hour.emergency,
    "a reclaim": Hour.reclaim,
    ON_THE_HOST: Hour.take_back,
    "a reclaim or kill switch on another ScheduledMachine for the server": lambda hour, machine: hour.reclaim(
        hour.twin
    ),
    "a booking is about to begin": Hour.book,
    "a hold": lambda hour, machine: machine.annotate({ANNOTATION_PAUSED: Pause("bo", hour.some_end()).encode()}),
    "deletion of the Cluster": lambda hour, machine: hour.delete(machine.of(CLUSTERS, "prod")),
    "deletion of the ScheduledMachine": Hour.delete,
    "`spec.enabled: false`": lambda hour, machine: machine.edit(enabled=False),
    "the schedule is not active": leave_to_the_schedule,
    "the deadline of `spec.handback` is near": leave_to_the_schedule,
    "the schedule is active": leave_to_the_schedule,
}


@pytest.fixture
def hour(rig, request):
    rig.delete()
    hour = Hour(rig, random.Random(request.node.callspec.id))

    # The workload controllers end an emergency at the next opening. There is no kubeconfig for them to connect with.
    def add_workload_controllers(manager):
        workload.add_controllers(manager, workload.WorkloadSettings(namespaces=(rig.namespace,)))

    stack = AsyncExitStack()
    rig.do(stack.enter_async_context(rig.cluster.manager(name="workload", setup=add_workload_controllers)))
    yield hour
    rig.do(stack.aclose())
    hour.stop(None)
    rig.pause_cluster(on=False)
    for machine in (hour.desk, hour.twin):
        machine.annotate({ANNOTATION_PAUSED: None})
        machine.delete()
    rig.wait(30)
    for machine in (hour.desk, hour.twin):
        if machine.find():
            machine.patch(metadata={"finalizers": None})
    rig.of(HOURS, "twice").delete()


def on_the_page(rig):
    rows = rig.do(page_rows(rig.client, rig.namespace))
    lendings = rows[rows[f"{rig.namespace}/desk"]["forecast"]]["lendings"]
    return [(start, shutdown[1] if shutdown else None) for start, close, *shutdown in lendings if shutdown or not close]


def in_the_timeline(rig):
    """None if the machine simply follows its schedule, and so has no table."""
    for table in rig.json("timeline desk --to +2h").get("machines", []):
        spans = [(window["start"], window["drainStart"]) for window in table["windows"] if not window["tooShort"]]
        return [[at and datetime.fromisoformat(at).timestamp() for at in span] for span in spans]
    return None


@pytest.mark.long(in_ci=[0, 8])
@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize("name", ["desk", "twin"])
@pytest.mark.parametrize("control", [row.name for row in ORDER])
def test_a_machine_runs_in_exactly_the_minutes_that_were_forecast(rig, hour, control, name, seed):
    hour.create(guarded=control == ON_THE_HOST)
    hour.wait_until(hour.minute + 0.05)
    # With every other seed, the control meets a second one.
    if seed % 2:
        hour.dice.choice(list(SET_CONTROL.values()))(hour, hour.desk)
    SET_CONTROL[control](hour, getattr(hour, name))
    hour.wait_until(hour.minute + 0.3)
    forecasts = {"page": on_the_page(rig), "timeline": in_the_timeline(rig)}

    samples = [minute + 0.5 for minute in range(hour.minute, MINUTES)]
    happened = ""
    for minute in samples:
        hour.wait_until(minute)
        machine = hour.desk.find_machine()
        happened += "#" if machine is not None and not is_deleting(machine) else "."

    def predicted(spans, minute):
        at = hour.at(minute).timestamp()
        return "#" if any((start or 0) <= at < (drain or math.inf) for start, drain in spans) else "."

    for view, spans in forecasts.items():
        if spans is not None:
            assert "".join(predicted(spans, minute) for minute in samples) == happened, view
