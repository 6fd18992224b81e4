"""A booked server is back at the start of its booking. Times are minutes after the machine has come up."""

from __future__ import annotations

import asyncio
from contextlib import asynccontextmanager
from datetime import timedelta

import pytest

from fivespot.lending.bookings import new_reclaim
from fivespot.runtime import Key, merge_patch
from fivespot.runtime.objects import rfc3339
from fivespot.testing.clusterapi.core import MACHINES
from fivespot.testing.clusterapi.workload import PODS
from support.fleet import SCHEDULED_MACHINES, add_machine
from support.rig import one_machine

pytestmark = [pytest.mark.virtual_time, pytest.mark.contract("B13.5")]


class Diary:
    def __init__(self, rig):
        self.rig, self._zero = rig, rig.cluster.clock.now().replace(microsecond=0)

    def at(self, minutes):
        return self._zero + timedelta(minutes=minutes)

    async def until(self, minutes):
        await asyncio.sleep((self.at(minutes) - self.rig.cluster.clock.now()).total_seconds())

    async def annotate(self, annotations, name="web"):
        patch = merge_patch({"metadata": {"annotations": annotations}})
        await self.rig.client.patch(SCHEDULED_MACHINES, Key("default", name), patch)

    async def book(self, start, end, name="web", user="ana"):
        booking = new_reclaim(user, self.rig.cluster.clock.now(), start=self.at(start), until=self.at(end))
        await self.annotate({booking.key: booking.encode()}, name)
        await asyncio.sleep(1)
        return booking

    async def up(self, *minutes):
        found = []
        for each in minutes:
            await self.until(each)
            found.append(self.rig.is_up)
        return found

    async def start_endless_job(self):
        spec = {"nodeName": self.rig.status["nodeRef"]["name"], "containers": [{"name": "a", "image": "a"}]}
        metadata = {"name": "job", "namespace": "default", "labels": {"cluster.x-k8s.io/drain": "wait-completed"}}
        body = {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec}
        await self.rig.client.create(PODS, body)

    async def handbacks(self):
        """Return the number of all hand-backs, and of the late ones."""
        return tuple(map(int, self.rig.status["history"]["months"].split()[4:6]))


@asynccontextmanager
async def lent(cluster, **options):
    async with one_machine(cluster, **({"nodeDrainTimeout": "10m"} | options)) as rig:
        yield rig, Diary(rig)


@pytest.mark.long(in_ci=[0])
@pytest.mark.parametrize(
    ("options", "drain_start"),
    [
        ({}, 48),
        ({"handback": {"deadline": "30m", "reserve": "5m"}}, 45),
        ({"settings": {"shortest_grace": timedelta(minutes=20)}}, 48),
    ],
    ids=["default reserve", "own reserve", "shortest grace"],
)
async def test_a_busy_server_is_back_at_the_start_and_lent_again_at_the_end(fivespot_cluster, options, drain_start):
    async with lent(fivespot_cluster, **options) as (rig, diary):
        await diary.start_endless_job()
        await diary.book(60, 90)
        status = rig.status
        shown = [status[field] for field in ("handbackStart", "handbackDeadline", "bookedFrom", "bookedUntil")]
        assert shown == [rfc3339(diary.at(each)) for each in (drain_start, 60, 60, 90)]
        assert await diary.up(drain_start - 0.1, drain_start + 0.1) == [True, False]
        await diary.until(drain_start + 9.5)
        assert (rig.find_machine() is not None, rig.condition("Scheduled")["reason"]) == (True, "Booked")
        await diary.until(60.1)
        assert (rig.find_machine(), rig.condition("Scheduled")["reason"]) == (None, "Reclaimed")
        assert (await diary.handbacks(), rig.events("HandbackAtRisk")) == ((1, 0), [])
        assert await diary.up(89.9, 90.1) == [False, True]
        assert not {"bookedFrom", "handbackDeadline"} & rig.status.keys()


async def test_a_booking_at_short_notice_takes_the_grace_and_cuts_the_drain(fivespot_cluster):
    async with lent(fivespot_cluster) as (rig, diary):
        await diary.start_endless_job()
        await diary.book(6, 30)
        assert not rig.is_up
        await diary.until(3.8)
        assert rig.find_machine() is not None
        await diary.until(6)
        assert (rig.find_machine(), await diary.handbacks()) == (None, (1, 0))


async def test_a_booking_cuts_the_grace_and_drain_of_a_close_without_a_deadline(fivespot_cluster):
    async with lent(fivespot_cluster, gracefulShutdownTimeout="1h") as (rig, diary):
        await diary.book(30, 40)
        rig.active(False)
        assert await diary.up(17.9, 18.1) == [True, False]


async def test_a_distant_booking_does_not_excuse_a_late_close(fivespot_cluster):
    async with lent(fivespot_cluster) as (rig, diary):
        await diary.book(6000, 6100)
        await diary.annotate({"cluster.x-k8s.io/paused": ""})
        rig.active(False)
        await diary.until(6)
        assert rig.condition("Late")["reason"] == "HeldPastClose"
        assert "handbackDeadline" not in rig.status


@pytest.mark.contract("B13.4")
async def test_no_machine_is_started_between_reclaims_that_overlap_adjoin_or_leave_too_little_time(fivespot_cluster):
    async with lent(fivespot_cluster) as (rig, diary):
        for number, times in enumerate([(20, 40), (30, 50), (50, 60), (71, 80), (100, 110)]):
            await diary.book(*times, user=f"user-{number}")
        created = rig.watch("create", "machines")
        await diary.until(79.9)
        assert not created.sent
        assert await diary.up(80.1, 87.9, 88.1, 110.1) == [True, True, False, True]


async def test_a_booking_outranks_a_hold_and_its_cancellation_lends_the_server_again(fivespot_cluster):
    async with lent(fivespot_cluster) as (rig, diary):
        await diary.annotate({"cluster.x-k8s.io/paused": ""})
        booking = await diary.book(30, 60)
        assert rig.condition("Late") == {}
        assert await diary.up(17.9, 25) == [True, False]
        await diary.annotate({booking.key: None, "cluster.x-k8s.io/paused": None})
        assert await diary.up(25.1, 45) == [True, True]


@pytest.mark.long
async def test_a_booking_is_shown_as_the_end_of_a_hold_that_outlasts_the_close(fivespot_cluster):
    async with lent(fivespot_cluster, handback={"deadline": "15m"}) as (rig, diary):
        await diary.annotate({"cluster.x-k8s.io/paused": ""})
        rig.active(False)
        await diary.book(50, 60)
        assert rig.status["handbackStart"] == rfc3339(diary.at(38))
        assert await diary.up(37.9, 38.1) == [True, False]


@pytest.mark.parametrize("on", [True, False], ids=["lent", "back"])
async def test_a_booking_that_is_deleted_with_its_object_gets_a_warning(fivespot_cluster, on):
    async with lent(fivespot_cluster, on=on) as (rig, diary):
        await diary.book(300, 360, user="cy")
        rig.delete()
        await diary.until(5)
        [warning] = rig.events("ReclaimUnmet")
        assert (rig.find(), f"by cy from {rfc3339(diary.at(300))}" in warning["note"]) == (None, True)


@pytest.mark.long
async def test_a_pause_that_keeps_a_booked_server_is_announced_and_counted_once(fivespot_cluster):
    async with lent(fivespot_cluster) as (rig, diary):
        rig.pause_cluster(on=True)
        await diary.book(30, 40)
        assert rig.condition("Late")["reason"] == "HandbackAtRisk"
        await diary.until(30.1)
        assert rig.condition("Late")["reason"] == "HeldPastClose"
        await diary.until(41)
        assert (await diary.handbacks(), len(rig.events("ReclaimUnmet"))) == ((1, 1), 1)


@pytest.mark.parametrize("back_at", [35, 50])
async def test_a_start_that_passes_while_no_manager_runs_is_one_late_hand_back(fivespot_cluster, back_at):
    async with one_machine(fivespot_cluster) as rig:
        diary = Diary(rig)
        await diary.book(30, 40)
        await rig.running.kill()
        await diary.until(back_at)
        async with rig.manager():
            await diary.until(back_at + 4)
            assert (await diary.handbacks(), len(rig.events("HandbackOverdue"))) == ((1, 1), 1)


async def test_a_booking_holds_for_a_sibling_with_its_own_drain(fivespot_cluster):
    async with lent(fivespot_cluster, hostID="sn-4") as (rig, diary):
        await add_machine(rig.system, "old", "web", kind="ManualSchedule", hostID="sn-4", enabled=False)
        await diary.book(30, 60, "old")
        assert rig.status["bookedOn"] == "old"
        assert await diary.up(17.9, 18.1, 59.9, 60.1) == [True, False, False, True]
        assert rig.of(MACHINES, "old").find() is None


@pytest.mark.contract("B13.4")
async def test_a_value_that_cannot_be_read_takes_the_server_back_with_one_warning(fivespot_cluster):
    async with lent(fivespot_cluster) as (rig, diary):
        await diary.annotate({"5spot.finos.org/reclaim.thursday": 'ana|{"from": thursday}'})
        assert await diary.up(4.9, 5.1, 600) == [True, False, False]
        [warning] = rig.events("ReclaimMalformed")
        assert "reclaim.thursday" in warning["note"]
