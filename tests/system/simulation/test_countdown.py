"""The labels of spec.handback.announce on the Node, on the whole system in virtual time."""

import asyncio
import json
from collections import Counter
from datetime import UTC, datetime

import pytest

from benchmarks.jobs import WAYS, measure
from fivespot.api import names
from fivespot.api.names import ANNOTATION_CLOSE
from fivespot.contract.reclaim import ANNOTATION_RECLAIM
from fivespot.lending.bookings import new_reclaim
from fivespot.runtime import Key, Resource, merge_patch
from fivespot.runtime.client import Propagation
from fivespot.testing.cluster import EmbeddedCluster
from fivespot.testing.clusterapi.core import CLUSTERS, MACHINES
from fivespot.testing.clusterapi.workload import NODES
from fivespot.testing.faults import Fail, Latency, Rule
from fivespot.testing.system import EmbeddedSystem
from support.fleet import SCHEDULED_MACHINES, SCHEDULES, SWITCHES, add_machine, add_schedule, add_switch, counts, turn
from support.lab import hosts

from .witness import running_lab

pytestmark = pytest.mark.virtual_time

EVENTS = Resource("events.k8s.io", "v1", "events", "Event")
LEFT, UNTIL = names.LABEL_MINUTES_LEFT, names.LABEL_UNTIL
TERMS = {"nodeDrainTimeout": "18m", "gracefulShutdownTimeout": "0s", "handback": {"deadline": "0s", "announce": True}}


def instant(time):
    return f"2026-01-05T{time}:00Z"


class Night:
    """A Monday from midnight on. The schedule ``night`` closes at 05:00, so the drain begins at 04:40.

    :ivar writes: the manager's writes of Machines: second, method, name and labels.
    :ivar hanging: its patches of labels are never answered.
    """

    def __init__(self, system):
        self.system, self.cluster, self.client = system, system.cluster, system.cluster.client
        self.writes = []
        self.hanging = False

    async def note(self, request, handler):
        if request.header("user-agent") == "5spot-controller" and request.method != "GET":
            _, found, name = request.path.partition("/machines")
            if found and "dryRun" not in str(request.query):
                labels = json.loads(request.body).get("metadata", {}).get("labels", {})
                self.writes.append((self.cluster.elapsed, request.method, name, labels))
                if self.hanging and labels and request.method == "PATCH":
                    await asyncio.Event().wait()
        return await handler(request)

    async def lend(self, name="a", schedule="night", **spec):
        await add_machine(self.system, name, schedule, **(TERMS | spec))

    async def edit(self, change, kind=SCHEDULED_MACHINES, name="a"):
        await self.client.patch(kind, Key("default", name), merge_patch(change))

    async def annotate(self, key, value):
        await self.edit({"metadata": {"annotations": {key: value}}})

    async def book(self, time, name="a"):
        """Book the server from that time on, and return the key of the annotation."""
        booking = new_reclaim("ada", self.cluster.clock.now(), start=datetime.fromisoformat(instant(time)))
        await self.edit({"metadata": {"annotations": {booking.key: booking.encode()}}}, name=name)
        return booking.key

    async def override(self, **entry):
        await self.edit({"spec": {"overrides": [{"name": "once", **entry}]}}, SCHEDULES, "night")

    async def at(self, time):
        """Return the number and the time of day that the only Node shows five seconds after that time."""
        await asyncio.sleep((datetime.fromisoformat(instant(time)) - self.cluster.clock.now()).total_seconds() + 5)
        [node] = await self.client.list(NODES)
        labels = node.head.labels
        if LEFT not in labels and UNTIL not in labels:
            return None
        return int(labels[LEFT]), datetime.fromtimestamp(int(labels[UNTIL]), UTC).strftime("%H:%M")

    def patches(self):
        return [(at, labels) for at, method, _, labels in self.writes if method == "PATCH" and labels]

    def deletions(self):
        return [at for at, method, _, _ in self.writes if method == "DELETE"]


@pytest.fixture
async def night():
    async with EmbeddedCluster(stride=3600) as cluster, EmbeddedSystem(cluster) as system:
        await system.add_cluster("default")
        await add_schedule(system, "night", windows=[{"days": ["mon"], "start": "00:00", "end": "05:00"}])
        found = Night(system)
        cluster.server.middleware = found.note
        yield found


@pytest.fixture
async def managed(night):
    async with night.system.manager():
        yield night


@pytest.mark.long(in_ci=[0])
@pytest.mark.contract("B17.1", "B17.4")
@pytest.mark.parametrize(
    ("terms", "drain"),
    [
        ({}, 280),
        ({"gracefulShutdownTimeout": "30m", "handback": {"deadline": "2h", "announce": True}}, 330),
        ({"gracefulShutdownTimeout": "30m", "handback": {"deadline": "35m", "announce": True}}, 315),
    ],
    ids=["before the close", "after grace", "after shortened grace"],
)
async def test_a_machine_counts_down_from_its_creation_to_its_drain(managed, terms, drain):
    await managed.lend(**terms)
    await managed.system.sleep_until(7 * 3600)
    (_, created, _, first), *_ = managed.writes
    [deleted] = managed.deletions()
    assert (created, deleted) == ("POST", pytest.approx(drain * 60, abs=2))
    assert int(first[UNTIL]) == datetime.fromisoformat(instant("00:00")).timestamp() + drain * 60
    assert drain - 33 <= int(first[LEFT]) < drain
    shown = int(first[LEFT])
    for at, labels in managed.patches():
        assert shown * 60 + 59 <= deleted - at <= shown * 60 + 182
        assert list(labels) == [LEFT]
        shown = int(labels[LEFT])
    assert shown == 0


@pytest.mark.long
@pytest.mark.contract("B17.1")
async def test_it_follows_an_extension_and_a_close_that_is_announced_late(managed):
    await managed.lend()
    assert await managed.at("01:00") == (210, "04:40")
    await managed.override(active=True, until=instant("08:00"))
    assert await managed.at("01:01") == (360, "07:40")
    await managed.override(active=False, until=instant("09:00"), **{"from": instant("01:40")})
    assert await managed.at("01:05") == (10, "01:20")
    await managed.system.sleep_until(2 * 3600)
    assert managed.deletions() == [pytest.approx(80 * 60, abs=2)]


@pytest.mark.long(in_ci=[0])
@pytest.mark.contract("B17.1")
@pytest.mark.parametrize("name", ["a", "other-name"])
async def test_it_follows_a_booking_for_any_machine_of_the_server_and_no_hold_postpones_that(managed, name):
    await managed.lend(hostID="serial-7")
    await managed.lend("other-name", hostID="serial-7", enabled=False)
    await managed.at("01:00")
    key = await managed.book("03:00", name)
    assert await managed.at("01:01") == (90, "02:40")
    await managed.edit({"metadata": {"annotations": {key: None}}}, name=name)
    assert await managed.at("01:02") == (210, "04:40")
    await managed.book("07:00", name)
    assert await managed.at("01:03") == (210, "04:40")
    await managed.annotate(names.ANNOTATION_PAUSED, json.dumps({"until": instant("09:00")}))
    assert await managed.at("01:04") == (330, "06:40")
    assert await managed.at("06:39") == (0, "06:40")
    await managed.system.sleep_until(7 * 3600)
    assert managed.deletions() == [pytest.approx(400 * 60, abs=2)]


@pytest.mark.contract("B17.1")
async def test_a_reclaim_counts_its_grace_down_and_is_forgotten_when_it_ends(managed):
    await managed.lend(gracefulShutdownTimeout="40m")
    await managed.at("01:00")
    await managed.annotate(ANNOTATION_RECLAIM, "{}")
    assert await managed.at("01:01") == (30, "01:40")
    assert await managed.at("01:21") == (15, "01:40")
    await managed.annotate(ANNOTATION_RECLAIM, None)
    assert await managed.at("01:22") == (180, "04:40")


@pytest.mark.contract("B17.1")
async def test_a_node_that_goes_at_once_and_is_not_cordoned_shows_zero(managed):
    kind = managed.system.family.machine
    slow = {"apiVersion": kind.api_version, "kind": kind.kind, "spec": {"deleteAfterSeconds": 600}}
    await managed.lend(infrastructureSpec=slow)
    await managed.at("01:00")
    await managed.edit({"spec": {"killSwitch": True}})
    assert await managed.at("01:01") == (0, "01:00")


@pytest.mark.contract("B17.1")
async def test_without_a_close_there_are_no_labels_until_grace_begins_even_if_the_server_is_booked(managed):
    await add_switch(managed.system, "switch", enabled=True)
    terms = {"gracefulShutdownTimeout": "25m", "handback": {"deadline": "1h", "announce": True}}
    await managed.lend(schedule="switch", kind=SWITCHES.kind, **terms)
    assert await managed.at("01:00") is None
    await turn(managed.system, "switch", on=False)
    assert await managed.at("01:01") == (20, "01:25")
    await turn(managed.system, "switch", on=True)
    assert await managed.at("01:02") is None
    await managed.book("03:00")
    assert await managed.at("01:03") is None


@pytest.mark.long
@pytest.mark.contract("B17.1")
async def test_a_schedule_that_fails_withdraws_nothing(managed):
    await managed.lend(handback=TERMS["handback"] | {"onScheduleFailure": "Keep"})
    await managed.at("01:00")
    await managed.edit({"spec": {"timezone": "Asia/Tokio"}}, SCHEDULES, "night")
    assert await managed.at("03:00") == (90, "04:40")
    assert await managed.at("06:00") == (0, "04:40")


@pytest.mark.long
@pytest.mark.contract("B17.3")
async def test_a_hold_is_counted_to_its_end_and_one_without_an_end_adds_nothing(managed):
    await managed.lend()
    await managed.at("01:00")
    await managed.annotate(names.ANNOTATION_PAUSED, json.dumps({"until": instant("02:00")}))
    assert await managed.at("01:30") == (180, "04:40")
    await managed.annotate(names.ANNOTATION_PAUSED, "")
    assert await managed.at("05:30") == (0, "04:40")
    await managed.annotate(names.ANNOTATION_PAUSED, json.dumps({"until": instant("09:00")}))
    assert await managed.at("05:40") == (180, "09:00")
    assert await managed.at("08:59") == (0, "09:00")
    await managed.system.sleep_until(10 * 3600)
    assert managed.deletions() == [pytest.approx(9 * 3600, abs=2)]


@pytest.mark.long
@pytest.mark.contract("B17.3")
async def test_nothing_is_written_while_the_cluster_is_paused(managed):
    await managed.lend()
    await managed.at("01:00")
    await managed.edit({"spec": {"paused": True}}, CLUSTERS, "prod")
    managed.writes.clear()
    assert (await managed.at("03:00"), managed.writes) == ((210, "04:40"), [])
    await managed.edit({"spec": {"paused": False}}, CLUSTERS, "prod")
    assert await managed.at("03:01") == (90, "04:40")


@pytest.mark.long
@pytest.mark.contract("B17.3")
@pytest.mark.parametrize("off", [{"announce": False}, None], ids=["announce", "handback"])
async def test_the_option_reaches_a_running_machine_and_leaves_nothing_behind(managed, off):
    await managed.lend(handback={"deadline": "0s"})
    assert await managed.at("01:00") is None
    await managed.edit({"spec": {"handback": {"announce": True}}})
    assert await managed.at("01:01") == (210, "04:40")
    await managed.edit({"spec": {"handback": off}})
    assert await managed.at("01:02") is None
    assert await managed.at("04:00") is None
    # Without handback, one more write removes the annotation that has the close.
    patches = 3 if off is None else 2
    assert [method for _, method, _, _ in managed.writes] == ["POST", *["PATCH"] * patches]
    [machine] = await managed.client.list(MACHINES)
    assert (ANNOTATION_CLOSE in machine.head.annotations) == (off is not None)


async def test_a_machine_that_is_orphaned_is_not_set_to_zero(managed):
    await managed.lend()
    await managed.at("01:00")
    managed.writes.clear()
    found = await managed.client.get(SCHEDULED_MACHINES, Key("default", "a"))
    await managed.client.delete(SCHEDULED_MACHINES, found.key, uid=found.head.uid, propagation=Propagation.ORPHAN)
    assert (await managed.at("01:01"), managed.writes) == ((210, "04:40"), [])


async def test_a_number_of_the_template_stays_without_the_option(managed):
    await managed.lend(handback={"deadline": "0s"}, machineTemplate={"labels": {LEFT: "0"}})
    await managed.system.sleep_until(3600)
    assert [node.head.labels[LEFT] for node in await managed.client.list(NODES)] == ["0"]


@pytest.mark.parametrize("text", ["", "soon", "9" * 60, "0", "253402300799"])
async def test_labels_that_somebody_overwrote_are_put_right(managed, text):
    await managed.lend()
    await managed.at("01:00")
    await managed.edit({"metadata": {"labels": {LEFT: text, UNTIL: text}}}, MACHINES)
    assert await managed.at("01:01") == (210, "04:40")


@pytest.mark.contract("B17.3")
async def test_a_restart_writes_nothing_and_an_outage_is_made_up_for_in_one_write(night):
    async with night.system.manager():
        await night.lend()
        await night.at("00:50")
    night.writes.clear()
    async with night.system.manager():
        assert (await night.at("01:00"), night.writes) == ((210, "04:40"), [])
    await night.at("03:00")
    async with night.system.manager():
        assert await night.at("03:01") == (90, "04:40")
    assert len(night.writes) == 1


@pytest.mark.long(in_ci=[0])
@pytest.mark.contract("B17.5")
@pytest.mark.parametrize("code", [403, 500])
async def test_a_write_that_fails_is_reported_once_and_retried_with_back_off(managed, code):
    await managed.lend()
    await managed.at("01:00")
    managed.cluster.faults.replace([Rule(Fail(code), verb="patch", resource="machines")])
    assert await managed.at("01:30") == (210, "04:40")
    events = [each.decode() for each in await managed.client.list(EVENTS, "default")]
    assert [each["reason"] for each in events if each["type"] == "Warning"] == ["AnnouncementFailed"]
    assert len(managed.cluster.faults.happened) < (12 if code == 403 else 70)
    managed.cluster.faults.replace([])
    assert await managed.at("01:36") == (180, "04:40")


@pytest.mark.long
@pytest.mark.contract("B17.5")
async def test_the_writes_of_many_machines_are_spread_and_delay_no_flip_even_if_they_hang(managed):
    system = managed.system
    await add_switch(system, "switch", enabled=False)
    await managed.lend("other", "switch", kind=SWITCHES.kind)
    for number in range(40):
        await managed.lend(f"host-{number}")
    await system.sleep_until(15 * 60)
    per_second = Counter(int(at) for at, _ in managed.patches())
    assert per_second.total() == 40
    assert max(per_second.values()) <= 4

    # By 00:39 all forty have a write due, which is more than there are workers, and none is answered.
    managed.hanging = True
    await system.sleep_until(40 * 60)
    assert len(managed.patches()) > 40
    await turn(system, "switch", on=True)
    await asyncio.sleep(1)
    assert await counts(system) == 41
    await managed.edit({"spec": {"enabled": False}}, SCHEDULES, "night")
    await asyncio.sleep(1)
    assert await counts(system) == 1


@pytest.mark.long
@pytest.mark.contract("B17.5")
async def test_writes_that_hang_in_one_namespace_hold_up_no_other(managed):
    system, slow = managed.system, await managed.cluster.namespace("slow")
    await system.add_cluster(slow)
    await add_switch(system, "switch", enabled=True, namespace=slow)
    await managed.lend()
    for number in range(8):
        await managed.lend(f"host-{number}", "switch", kind=SWITCHES.kind, namespace=slow)
    await system.sleep_until(60)
    managed.cluster.faults.replace([Rule(Latency(3600), verb="patch", resource="machines", namespace=slow)])
    last_round = [{"name": "once", "active": True, "until": instant("03:00")}]
    change = merge_patch({"spec": {"enabled": False, "overrides": last_round}})
    await managed.client.patch(SWITCHES, Key(slow, "switch"), change)
    await asyncio.sleep(1)
    await managed.override(active=True, until=instant("08:00"))
    await asyncio.sleep(1)
    assert managed.cluster.faults.happened
    assert (await managed.client.get(MACHINES, Key("default", "a"))).head.labels[LEFT] == "440"


async def test_the_template_of_a_set_turns_it_on_without_replacing_a_machine(fivespot_cluster):
    async with running_lab(fivespot_cluster) as rig:
        rig.create(hosts=hosts("ab"))
        rig.of(SWITCHES, "nights").edit(
            enabled=False, overrides=[{"name": "once", "active": True, "until": instant("03:00")}]
        )
        await asyncio.sleep(120)
        rig.edit(template={"spec": {"handback": {"deadline": "0s", "announce": True}}})
        await asyncio.sleep(10)
        assert [node.head.labels[LEFT] for node in await fivespot_cluster.client.list(NODES)] == ["150", "150"]
        assert sorted(rig.probe.created) == ["a", "b"]


@pytest.mark.long
async def test_no_job_of_a_full_queue_is_cut_off_and_more_work_is_finished_than_with_either_drain():
    announced, short, long = [await measure(way, hosts=4, nights=1, waiting=200, seed=1) for way in WAYS]
    assert announced["jobs cut off"] == long["jobs cut off"] == 0 < short["jobs cut off"]
    assert announced["% finished work"] > max(90, short["% finished work"], long["% finished work"])
