"""A deletion is announced in status before it is sent, and a refusal is remembered."""

from __future__ import annotations

from datetime import timedelta
from types import SimpleNamespace

import pytest

from fivespot.api import Phase
from fivespot.controllers.scheduledmachine.act.actor import Actor
from fivespot.controllers.scheduledmachine.decide.decision import decide
from fivespot.controllers.scheduledmachine.decide.plan import DeleteMachine, PatchMachine
from fivespot.controllers.scheduledmachine.decide.run import Ending, Run
from fivespot.controllers.scheduledmachine.observe.record import Record
from fivespot.controllers.scheduledmachine.timings import Timings
from fivespot.lending.controls import Want
from fivespot.runtime.objects import replace
from unit.controllers.scheduledmachine.act.scripted import (
    BROKEN,
    CONFLICT,
    FORBIDDEN,
    MISSING,
    Scripted,
    scheduled_machine,
)
from unit.controllers.scheduledmachine.build import DOWN, NOW, at, head, machine, refusal, snapshot
from unit.controllers.scheduledmachine.inputs import Cached

RUNNING = snapshot(DOWN, machine=machine())
DELETE, PREPARE = DeleteMachine(machine()), PatchMachine(machine(), drain_seconds=60, optional=True)
SOURCE = scheduled_machine()
PATIENCE = Timings().conflict_limit


class Stage:
    """Everything around an Actor. ``sent`` has its requests, and its calls of the reporter and the limits."""

    def __init__(self, answers=(), *, status=None, live=SOURCE.head, dry_run=False, **record):
        self.client, self.status, self.live, self.record = Scripted(answers), status, live, Record(**record)
        self.sent, self.refusals = self.client.sent, []
        self.settings = SimpleNamespace(dry_run=dry_run)
        self.clock = SimpleNamespace(monotonic=lambda: 1000.0)
        self.rng = SimpleNamespace(uniform=lambda low, high: (low + high) / 2)
        self.metrics = SimpleNamespace(refused=self.refusals.append)

    async def act(self, s=RUNNING, **changes):
        plan = replace(decide(s), **({"steps": (DELETE,)} | changes))
        run = Run(obj=SOURCE, record=self.record, snapshot=s, plan=plan)
        return await Actor(self, Cached(), self, self, self, self).act(run)

    async def announce(self, run):
        self.sent.append("announce")
        if isinstance(self.status, Exception):
            raise self.status
        return self.status

    async def head(self, resource, key):
        if isinstance(self.live, Exception):
            raise self.live
        return self.live

    async def settle(self, *_):
        self.sent.append("settle")

    def release(self, key):
        self.sent.append("release")

    def refreshed(self, s):
        return s


@pytest.mark.parametrize(
    ("s", "plan", "announced"),
    [
        (RUNNING, {}, True),
        (RUNNING, {"steps": (PREPARE, DELETE)}, True),
        (RUNNING, {"steps": (PREPARE,)}, False),
        (RUNNING, {"want": Want.KILLED}, False),
        (RUNNING, {"want": Want.CLUSTER_DELETING}, False),
        (replace(RUNNING, head=head(deleted=at())), {}, False),
        (snapshot(DOWN), {}, False),
    ],
)
async def test_only_a_deletion_that_could_still_be_prevented_is_announced(s, plan, announced):
    stage = Stage()
    assert (await stage.act(s, **plan)).done
    assert (stage.sent[0] == "announce") is announced


@pytest.mark.parametrize(
    ("status", "ending", "then"),
    [
        (FORBIDDEN, Ending.CONCLUDED, ["delete Machine", "settle"]),
        (MISSING, Ending.GONE, ["release"]),
        (CONFLICT, Ending.CONFLICT, ["release"]),
        (BROKEN, Ending.FAILED, ["release"]),
    ],
)
async def test_a_failed_announcement_prevents_the_deletion_but_a_refused_one_does_not(status, ending, then):
    stage = Stage(status=status)
    assert ((await stage.act()).ending, stage.sent[1:]) == (ending, then)


@pytest.mark.parametrize(
    ("failing_for", "live", "deleted"),
    [
        (PATIENCE, SOURCE.head, True),
        (PATIENCE - 1, SOURCE.head, False),
        (PATIENCE, replace(SOURCE.head, version=10), False),
        (PATIENCE, replace(SOURCE.head, uid="other"), False),
        (PATIENCE, None, False),
        (PATIENCE, BROKEN, False),
    ],
)
async def test_a_read_stands_in_for_an_announcement_that_keeps_failing(failing_for, live, deleted):
    stage = Stage(status=BROKEN, live=live, unfinished_since=1000 - failing_for)
    await stage.act()
    assert ("delete Machine" in stage.sent) is deleted


async def test_the_run_goes_on_with_the_object_as_it_was_announced():
    written = scheduled_machine(generation=4)
    run = await Stage(status=written).act()
    assert (run.obj, run.snapshot.head, run.announced) == (written, written.head, run.plan)


async def test_a_dry_run_sends_nothing_and_holds_no_place_in_the_limits():
    stage = Stage(dry_run=True)
    assert ((await stage.act()).done, stage.sent) == (True, ["release"])


@pytest.mark.parametrize(("wake", "due"), [(None, 30), (10, 10), (90, 30)])
@pytest.mark.parametrize("verb", ["patch", "delete"])
async def test_a_refusal_is_retried_in_time_and_is_an_error_unless_the_step_is_optional(verb, wake, due):
    stage = Stage({f"{verb} Machine": FORBIDDEN})
    run = await stage.act(steps=(PREPARE, DELETE), wake=wake and NOW + timedelta(seconds=wake))
    assert (run.plan.phase is Phase.ERROR, run.plan.wake) == (verb == "delete", NOW + timedelta(seconds=due))
    assert (stage.record.refusal[0].optional, stage.refusals) == (verb == "patch", ["MachineDeletionFailed"])


async def test_steps_that_succeed_end_the_back_off():
    stage = Stage(refusal=(refusal(), Want.INACTIVE))
    await stage.act()
    assert stage.record.refusal is None


@pytest.mark.parametrize(("error", "uid"), [(None, "new"), (FORBIDDEN, ""), (BROKEN, "")])
async def test_a_creation_is_confirmed_only_when_all_three_objects_exist(error, uid):
    stage = Stage({"create StandInMachine": error} if error else {})
    await stage.act(snapshot(), steps=decide(snapshot()).steps)
    assert stage.record.attempt.machine_uid == uid
