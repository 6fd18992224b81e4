"""Effects of the reconciler's memory and timing on a user's machine."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import AsyncIterator
from datetime import datetime, timedelta
from typing import Any

import pytest
from structlog.testing import capture_logs

from fivespot.api import names
from fivespot.apiserver import ApiRequest, ApiResponse, Handler, StatusError
from fivespot.controllers.scheduledmachine import MachineSettings
from fivespot.controllers.scheduledmachine.reconciler import MachineReconciler
from fivespot.lending.pause import Pause
from fivespot.runtime import Key, Result, merge_patch
from fivespot.runtime.clock import LoopClock
from fivespot.runtime.manager import ControllerSettings
from fivespot.testing.cluster import START, EmbeddedCluster
from fivespot.testing.clusterapi.core import MACHINES
from fivespot.testing.faults import Fail
from support.fleet import add_machine, add_switch
from support.rig import KEY, Rig, is_deleting, one_machine, uid


def instant(text: str) -> datetime:
    return datetime.fromisoformat(text)


# A deletion that was decided on an old state ------------------------------------------------------------------------


@pytest.mark.contract("B5.5")
async def test_an_edit_at_the_last_moment_stops_the_deletion(fivespot_cluster: EmbeddedCluster) -> None:
    async with one_machine(fivespot_cluster, gracefulShutdownTimeout="10s") as rig:
        machine = rig.find_machine()
        assert machine is not None
        rig.edit(enabled=False)
        await asyncio.sleep(5)
        rig.before("patch", "scheduledmachines/status", lambda: rig.edit(enabled=True))
        await asyncio.sleep(60)
        left = rig.find_machine()
        assert left is not None
        assert (uid(left), is_deleting(left)) == (uid(machine), False)
        assert rig.status["phase"] == "Active"


@pytest.mark.contract("B5.5", "B2.8")
@pytest.mark.parametrize("reverse", [True, False])
async def test_a_deletion_holds_only_for_the_machine_as_it_was_decided_on(
    fivespot_cluster: EmbeddedCluster, reverse: bool
) -> None:
    async def touch() -> None:
        change = {"metadata": {"annotations": {"someone.example/acted": ""}}}
        await fivespot_cluster.client.patch(MACHINES, KEY, merge_patch(change))
        if reverse:
            rig.edit(enabled=True)

    async with one_machine(fivespot_cluster, gracefulShutdownTimeout="0s") as rig:
        machine = rig.find_machine()
        assert machine is not None
        rig.before("delete", "machines", touch)
        rig.edit(enabled=False)
        await asyncio.sleep(120)
        left = rig.find_machine()
        if reverse:
            assert left is not None
            assert uid(left) == uid(machine)
            assert not is_deleting(left)
        else:
            assert left is None, "it is decided anew, and as before"


@pytest.mark.contract("B5.5", "B7.1")
async def test_a_machine_that_is_lost_to_a_late_deletion_is_replaced_without_backoff(
    fivespot_cluster: EmbeddedCluster,
) -> None:
    """A deposed leader's request that was on its way when the shutdown was cancelled."""
    async with one_machine(fivespot_cluster, gracefulShutdownTimeout="10m") as rig:
        rig.edit(enabled=False)
        await asyncio.sleep(10)
        rig.edit(enabled=True)
        await asyncio.sleep(5)
        machine = rig.find_machine()
        assert machine is not None
        await fivespot_cluster.client.delete(MACHINES, KEY, uid=uid(machine))
        await asyncio.sleep(60)
        other = rig.find_machine()
        assert other is not None
        assert uid(other) != uid(machine)
        status = rig.status
        assert "replacements" not in status
        assert not rig.events("MachineLost")


# The kill switch ----------------------------------------------------------------------------------------------------


@pytest.mark.contract("B1.14", "B2.6")
@pytest.mark.parametrize("fault", [Fail(403), Fail(409), Fail(422), Fail(500), Fail(504), Fail(404, "text")])
async def test_a_preparation_that_fails_does_not_hold_back_the_kill_switch(
    fivespot_cluster: EmbeddedCluster, fault: Fail
) -> None:
    async with one_machine(fivespot_cluster) as rig:
        rig.fail(fault, "patch", "machines")
        rig.edit(killSwitch=True)
        await asyncio.sleep(10)
        machine = rig.find_machine()
        assert machine is None or is_deleting(machine)
        await asyncio.sleep(600)
        assert rig.status["phase"] == "Terminated"


@pytest.mark.contract("B2.5")
@pytest.mark.parametrize("fault", [Fail(403), Fail(422), Fail(500)])
async def test_a_preparation_that_fails_does_not_hold_back_the_end_of_a_machine_taken_over(
    fivespot_cluster: EmbeddedCluster, fault: Fail
) -> None:
    async with one_machine(fivespot_cluster, gracefulShutdownTimeout="0s") as rig:
        await rig.running.kill()
        spec = {"deletion": None}
        metadata = {"annotations": {names.ANNOTATION_TEMPLATE_HASH: None}}
        await fivespot_cluster.client.patch(MACHINES, KEY, merge_patch({"metadata": metadata, "spec": spec}))
        rig.fail(fault, "patch", "machines")
        async with rig.manager():
            await asyncio.sleep(10)
            rig.active(False)
            await asyncio.sleep(900)
            assert rig.status["phase"] == "Inactive"


@pytest.mark.contract("B2.5")
@pytest.mark.parametrize("edited_first", [True, False])
async def test_an_edited_drain_reaches_a_wanted_machine_that_somebody_else_deletes(
    fivespot_cluster: EmbeddedCluster, edited_first: bool
) -> None:
    async with one_machine(fivespot_cluster, nodeDrainTimeout="2h") as rig:
        rig.of(MACHINES).annotate({"pre-drain.delete.hook.machine.cluster.x-k8s.io/backup": ""})
        if edited_first:
            rig.edit(nodeDrainTimeout="7m")
        rig.of(MACHINES).delete()
        await asyncio.sleep(30)
        for timeout, seconds in (("7m", 420), ("2h", 7200)):
            rig.edit(nodeDrainTimeout=timeout)
            await asyncio.sleep(5)
            assert is_deleting(rig.find_machine())
            assert rig.find_machine()["spec"]["deletion"]["nodeDrainTimeoutSeconds"] == seconds


NO_DRAIN = "machine.cluster.x-k8s.io/exclude-node-draining"


async def begin_a_drain_that_lasts(rig: Rig) -> None:
    """Take the machine away while a finalizer of another controller keeps it."""
    held = merge_patch({"metadata": {"finalizers": ["example.com/held"]}})
    await rig.client.patch(MACHINES, KEY, held)
    rig.active(False)
    await asyncio.sleep(30)
    machine = rig.find_machine()
    assert machine is not None
    assert is_deleting(machine)
    assert NO_DRAIN not in machine["metadata"]["annotations"]


async def touch(rig: Rig, count: int) -> None:
    """Change the Machine as Cluster API does while it drains."""
    await rig.client.patch(MACHINES, KEY, merge_patch({"metadata": {"labels": {"touched": str(count)}}}))


@pytest.mark.contract("B2.6")
async def test_the_kill_switch_stops_a_drain_though_cluster_api_changes_the_machine_first(
    fivespot_cluster: EmbeddedCluster,
) -> None:
    async with one_machine(fivespot_cluster, gracefulShutdownTimeout="0s") as rig:
        await begin_a_drain_that_lasts(rig)
        change = rig.before("patch", "machines", lambda: touch(rig, 0))
        rig.edit(killSwitch=True)
        await asyncio.sleep(5)
        assert change.done
        machine = rig.find_machine()
        assert machine is not None
        assert NO_DRAIN in machine["metadata"]["annotations"]


@pytest.mark.contract("B2.6")
async def test_a_refused_preparation_is_retried_when_it_is_due_though_the_machine_changes_in_between(
    fivespot_cluster: EmbeddedCluster,
) -> None:
    async with one_machine(fivespot_cluster, gracefulShutdownTimeout="0s") as rig:
        await begin_a_drain_that_lasts(rig)
        refused = rig.fail(Fail(403), "patch", "machines")
        rig.edit(killSwitch=True)
        await asyncio.sleep(1)
        assert refused.count == 1
        await touch(rig, 1)
        # The first delay is 30 s, a little more or less.
        await asyncio.sleep(40)
        assert refused.count == 2


@pytest.mark.contract("B2.6")
async def test_a_machine_that_survives_the_kill_switch_is_drained_again_later(
    fivespot_cluster: EmbeddedCluster,
) -> None:
    async with one_machine(fivespot_cluster) as rig:
        rig.fail(Fail(403), "delete", "machines")
        rig.edit(killSwitch=True)
        await asyncio.sleep(10)
        machine = rig.find_machine()
        assert machine is not None
        assert "machine.cluster.x-k8s.io/exclude-node-draining" in machine["metadata"]["annotations"]
        rig.edit(killSwitch=False)
        await asyncio.sleep(10)
        machine = rig.find_machine()
        assert machine is not None
        assert "machine.cluster.x-k8s.io/exclude-node-draining" not in machine["metadata"]["annotations"]
        assert rig.status["phase"] == "Active"


@pytest.mark.long
@pytest.mark.contract("B6.2")
async def test_the_kill_switch_on_a_paused_cluster_says_what_it_waits_for(fivespot_cluster: EmbeddedCluster) -> None:
    async with one_machine(fivespot_cluster) as rig:
        rig.pause_cluster(on=True)
        await asyncio.sleep(5)
        rig.edit(killSwitch=True)
        await asyncio.sleep(3600)
        machine = rig.find_machine()
        assert machine is not None
        assert is_deleting(machine)
        assert rig.condition("Paused")["status"] == "True"
        assert "Cluster prod is paused, so Cluster API does not remove the machine" in rig.status["message"]


# Grace --------------------------------------------------------------------------------------------------------------


@pytest.mark.long
@pytest.mark.contract("B1.21")
@pytest.mark.parametrize("cause", ["killSwitch", "delete"])
async def test_another_cause_restarts_no_grace_and_costs_no_write_for_each_try(
    fivespot_cluster: EmbeddedCluster, cause: str
) -> None:
    async with one_machine(fivespot_cluster, gracefulShutdownTimeout="4h") as rig:
        rig.edit(enabled=False)
        await asyncio.sleep(60)
        begun = rig.status["shutdownRequestedTime"]
        rig.fail(Fail(500), "delete", "machines")
        writes = rig.watch("patch", "scheduledmachines/status")
        if cause == "delete":
            rig.delete()
        else:
            rig.edit(killSwitch=True)
        await asyncio.sleep(3600)
        assert rig.status["shutdownRequestedTime"] == begun
        assert len(writes.sent) < 5
        if cause == "killSwitch":
            rig.edit(killSwitch=False)
            await asyncio.sleep(60)
            due = instant(rig.status["nextCleanup"])
            assert due - instant(begun) == timedelta(hours=4)


class SetClock(LoopClock):
    """A wall clock that somebody sets."""

    def __init__(self, start: datetime) -> None:
        super().__init__(start)
        self.by = timedelta(0)

    def now(self) -> datetime:
        return super().now() + self.by


@pytest.fixture
async def clock() -> SetClock:
    return SetClock(START)


@contextlib.asynccontextmanager
async def with_clock(clock: SetClock, **spec: Any) -> AsyncIterator[Rig]:
    async with (
        EmbeddedCluster(clock=clock) as cluster,
        one_machine(cluster, **spec) as rig,
    ):
        yield rig


@pytest.mark.contract("B1.21")
@pytest.mark.usefixtures("fivespot_cluster")
async def test_grace_ends_when_the_wall_clock_says_so_though_it_was_set_forward(clock: SetClock) -> None:
    async with with_clock(clock, gracefulShutdownTimeout="6h") as rig:
        rig.edit(enabled=False)
        await asyncio.sleep(60)
        due = instant(rig.status["nextCleanup"])
        clock.by = timedelta(hours=5)
        await asyncio.sleep((due - clock.now()).total_seconds() - 60)
        machine = rig.find_machine()
        assert machine is not None
        assert not is_deleting(machine)
        await asyncio.sleep(120)
        machine = rig.find_machine()
        assert machine is None or is_deleting(machine)


@pytest.mark.contract("B3.3")
@pytest.mark.usefixtures("fivespot_cluster")
async def test_a_deletion_is_overdue_when_the_wall_clock_says_so_though_it_was_set_forward(clock: SetClock) -> None:
    async with with_clock(clock, settings={"force_finalizer_on_timeout": True}) as rig:
        await rig.client.patch(MACHINES, KEY, merge_patch({"metadata": {"finalizers": ["example.com/held"]}}))
        rig.delete()
        await asyncio.sleep(30)
        clock.by = timedelta(hours=1)
        await asyncio.sleep(15)
        assert rig.child(_scheduled_machines()) is None


@pytest.mark.contract("B6.5")
@pytest.mark.usefixtures("fivespot_cluster")
async def test_a_hold_ends_when_the_wall_clock_says_so_though_it_was_set_forward(clock: SetClock) -> None:
    async with with_clock(clock, on=False) as rig:
        hold = {names.ANNOTATION_PAUSED: Pause(until=clock.now() + timedelta(hours=1)).encode()}
        await rig.client.patch(_scheduled_machines(), KEY, merge_patch({"metadata": {"annotations": hold}}))
        rig.active(True)
        await asyncio.sleep(5)
        assert not rig.is_up
        clock.by = timedelta(hours=1)
        await asyncio.sleep(15)
        assert rig.is_up


@pytest.mark.long
@pytest.mark.contract("B1.22")
async def test_a_changed_reference_that_never_resolved_has_five_minutes_from_the_change(
    fivespot_cluster: EmbeddedCluster,
) -> None:
    async with one_machine(fivespot_cluster, gracefulShutdownTimeout="15m") as rig:
        rig.edit(enabled=False)
        await asyncio.sleep(14 * 60)
        rig.edit(enabled=True, schedule={"name": "never"})
        await asyncio.sleep(10)
        due = instant(rig.status["nextCleanup"])
        assert due - fivespot_cluster.clock.now() > timedelta(minutes=4, seconds=45)
        await rig.running.kill()
        async with rig.manager():
            await asyncio.sleep(240)
            machine = rig.find_machine()
            assert machine is not None
            assert not is_deleting(machine)
            await asyncio.sleep(120)
            machine = rig.find_machine()
            assert machine is None or is_deleting(machine)


@pytest.mark.contract("B1.22")
@pytest.mark.parametrize(
    "earlier", [{"enabled": False}, {"name": "missing"}, {"kind": "Missing"}], ids=["off", "name", "kind"]
)
async def test_an_earlier_cause_does_not_shorten_the_five_minutes_of_a_changed_reference(
    fivespot_cluster: EmbeddedCluster, earlier: dict[str, Any]
) -> None:
    async with one_machine(fivespot_cluster, gracefulShutdownTimeout="5m") as rig:
        if "enabled" in earlier:
            rig.active(False)
        else:
            rig.edit(schedule=earlier)
        await asyncio.sleep(290)
        rig.edit(schedule={"name": "never"})
        await asyncio.sleep(295)
        assert rig.is_up
        await asyncio.sleep(10)
        assert not rig.is_up


@pytest.mark.parametrize(
    ("kind", "cause"), [("ManualSchedul", "ManualSchedul"), ("TimeBasedSpotSchedule", "nowhere does not exist")]
)
async def test_a_reference_that_never_resolved_is_not_called_outside_the_schedule(
    fivespot_cluster: EmbeddedCluster, kind: str, cause: str
) -> None:
    async with one_machine(fivespot_cluster) as rig:
        await add_machine(rig.system, "lost", "nowhere", kind=kind)
        await asyncio.sleep(30)
        found = await fivespot_cluster.client.get(_scheduled_machines(), Key("default", "lost"))
        message = found.decode()["status"]["message"]
        assert cause in message
        assert "outside the schedule" not in message


def _scheduled_machines() -> Any:
    from support.fleet import SCHEDULED_MACHINES  # noqa: PLC0415

    return SCHEDULED_MACHINES


# Refusals and ownership ----------------------------------------------------------------------------------------------


class Quota:
    """A refusal whose words differ each time."""

    def __init__(self, words: str) -> None:
        self.words = words
        self.tries = 0

    async def apply(self, request: ApiRequest, handler: Handler) -> ApiResponse:
        self.tries += 1
        return StatusError(403, "Forbidden", self.words.format(n=self.tries)).response()


@pytest.mark.long
@pytest.mark.contract("B1.7")
@pytest.mark.parametrize(
    ("words", "most"),
    [("exceeded quota: c, used: {n}", 2), ("denied the request: trace {n:x}z{n}", 14), ("no", 2)],
    ids=["numbers", "ids", "same"],
)
async def test_back_off_does_not_depend_on_the_servers_words(
    fivespot_cluster: EmbeddedCluster, words: str, most: int
) -> None:
    async with one_machine(fivespot_cluster, on=False) as rig:
        quota = Quota(words)
        rig.fail(quota, "create", "machines")
        writes = rig.watch("patch", "scheduledmachines/status")
        rig.active(True)
        await asyncio.sleep(3600)
        assert quota.tries <= 18
        assert len(writes.sent) <= most


@pytest.mark.contract("B2.2")
@pytest.mark.parametrize("end", ["schedule", "disabled", "killed", "deleted"])
async def test_nothing_is_deleted_under_a_machine_whose_owner_reference_was_taken_off(
    fivespot_cluster: EmbeddedCluster, end: str
) -> None:
    async with one_machine(fivespot_cluster, gracefulShutdownTimeout="1h") as rig:
        await fivespot_cluster.client.patch(MACHINES, KEY, merge_patch({"metadata": {"ownerReferences": None}}))
        await asyncio.sleep(5)
        match end:
            case "schedule":
                rig.active(False)
            case "disabled":
                rig.edit(enabled=False)
            case "killed":
                rig.edit(killSwitch=True)
            case _:
                rig.delete()
        await asyncio.sleep(2 * 3600)
        machine = rig.find_machine()
        assert machine is not None
        assert not is_deleting(machine)
        for kind in (rig.system.family.bootstrap, rig.system.family.machine):
            child = rig.child(kind)
            assert child is not None
            assert not is_deleting(child)
        if end != "deleted":
            assert rig.condition("Ready")["status"] == "False", "the machine runs on"
            assert "no longer controlled" in rig.status["message"]


@pytest.mark.long
@pytest.mark.contract("B8.6")
async def test_deletions_in_two_namespaces_alternate_under_the_limit(fivespot_cluster: EmbeddedCluster) -> None:
    settings = {"max_deletions_per_minute": 1}
    async with one_machine(fivespot_cluster, settings=settings, gracefulShutdownTimeout="0s") as rig:
        namespace = await fivespot_cluster.namespace("many")
        await rig.system.add_cluster(namespace)
        await add_switch(rig.system, "all", enabled=True, namespace=namespace)
        for number in range(10):
            options = {"kind": "ManualSchedule", "gracefulShutdownTimeout": "0s"}
            await add_machine(rig.system, f"m-{number}", "all", namespace=namespace, **options)
        await asyncio.sleep(60)
        switch = _switches()
        await fivespot_cluster.client.patch(switch, Key(namespace, "all"), merge_patch({"spec": {"enabled": False}}))
        await asyncio.sleep(5)
        rig.active(False)
        await asyncio.sleep(5)
        status = rig.status
        if status["phase"] == "ShuttingDown":
            assert rig.condition("Ready")["reason"] == "DeletionRateLimited"
            assert instant(status["nextCleanup"]) - fivespot_cluster.clock.now() < timedelta(minutes=2)
        await asyncio.sleep(150)
        assert rig.status["phase"] == "Inactive"


def _switches() -> Any:
    from support.fleet import SWITCHES  # noqa: PLC0415

    return SWITCHES


async def test_a_machine_that_is_off_takes_no_slot_to_be_deleted(fivespot_cluster: EmbeddedCluster) -> None:
    limit = {"max_deletions_per_minute": 1}
    async with one_machine(fivespot_cluster, settings=limit, gracefulShutdownTimeout="0s") as rig:
        await add_machine(rig.system, "idle", "web", kind="ManualSchedule", enabled=False)
        await asyncio.sleep(5)
        deletions = rig.watch("delete", "machines")
        rig.active(False)
        await asyncio.sleep(5)
        assert deletions.sent


async def test_a_deleted_scheduled_machine_leaves_no_failing_run(fivespot_cluster: EmbeddedCluster) -> None:
    async with one_machine(fivespot_cluster, on=False) as rig:
        assert rig.status["phase"] == "Inactive"
        with capture_logs() as logs:
            await rig.client.patch(_scheduled_machines(), KEY, merge_patch({"metadata": {"finalizers": None}}))
            rig.delete()
            await asyncio.sleep(60)
        assert not [entry for entry in logs if entry["log_level"] == "error"]


async def test_each_loss_of_the_schedule_is_reported_after_two_seconds(fivespot_cluster: EmbeddedCluster) -> None:
    async with one_machine(fivespot_cluster, on=False) as rig:
        for _loss in range(2):
            switch = await rig.client.get(_switches(), KEY)
            await rig.client.delete(_switches(), KEY, uid=switch.head.uid)
            await asyncio.sleep(1)
            assert rig.status["spotSchedule"]["resolved"]
            await asyncio.sleep(2)
            assert not rig.status["spotSchedule"]["resolved"]
            await add_switch(rig.system, "web", enabled=False)
            await asyncio.sleep(30)


async def test_a_refused_preparation_causes_no_run_before_its_back_off_ends(
    fivespot_cluster: EmbeddedCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    results: list[Result] = []
    reconcile = MachineReconciler.reconcile

    async def recorded(self: MachineReconciler, key: Key) -> Result:
        results.append(await reconcile(self, key))
        return results[-1]

    async with one_machine(fivespot_cluster) as rig:
        monkeypatch.setattr(MachineReconciler, "reconcile", recorded)
        refused = rig.fail(Fail(403), "patch", "machines")
        marked = merge_patch({"metadata": {"annotations": {names.ANNOTATION_DRAIN_EXCLUDED_BY: "killSwitch"}}})
        await rig.client.patch(MACHINES, KEY, marked)
        await asyncio.sleep(5)
        assert refused.count == 1
        assert all(result.requeue_after is None or result.requeue_after > 5 for result in results)


async def test_a_dry_run_keeps_no_slot_from_other_machines(fivespot_cluster: EmbeddedCluster) -> None:
    async with one_machine(fivespot_cluster, gracefulShutdownTimeout="0s") as rig:
        await add_machine(rig.system, "other", "web", kind="ManualSchedule", gracefulShutdownTimeout="0s")
        await asyncio.sleep(5)
        await rig.running.kill()
        for key in (KEY, Key("default", "other")):
            await rig.client.patch(_scheduled_machines(), key, merge_patch({"spec": {"enabled": False}}))
        limit = MachineSettings(max_deletions_per_minute=1)
        async with rig.system.manager(controllers=ControllerSettings(dry_run=True), machine_settings=limit) as running:
            await asyncio.sleep(30)
            plans = running.manager.context.plans.snapshot()
        deleted = {each["object"] for each in plans if "DeleteMachine" in each["plan"].get("steps", ())}
        assert deleted == {"default/web", "default/other"}
