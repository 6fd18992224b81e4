"""Two months of the tutorial's set with eight guarded servers: what happens, and what the servers then did."""

from __future__ import annotations

import asyncio
from contextlib import AsyncExitStack, asynccontextmanager
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from functools import partial
from pathlib import Path
from zoneinfo import ZoneInfo

from fivespot.api import names, scheduledmachineset
from fivespot.controllers import scheduledmachineset as sets
from fivespot.controllers.scheduledmachine import Timings
from fivespot.lending.bookings import new_reclaim
from fivespot.lending.pause import Pause
from fivespot.testing.cluster import EmbeddedCluster
from fivespot.testing.clusterapi import KindFamily, SimulatedHosts
from fivespot.testing.clusterapi.core import CLUSTERS
from fivespot.testing.clusterapi.host import SimulatedHost
from fivespot.testing.system import EmbeddedSystem
from support.doc_pages import manifests_of
from support.rig import in_memory

from .recipients import Recipients

__all__ = ["ZONE", "EventfulMonth", "LabMonth", "june"]

ZONE = ZoneInfo("Europe/Berlin")
NO_ROUTE = "no route to host"
NO_LOGIN = "ssh: unable to authenticate"
BROKEN_JOIN = "failed to run command: Process exited with status 1"

_TUTORIAL = Path(__file__).parents[3] / "docs" / "guides" / "tutorial.md"
_TUTORIALS_SET = Path(__file__).parents[3] / "examples" / "gpu.yaml"
_FAMILY = KindFamily(
    "Lab", remote=True, bootstrap_kind="KubeadmConfig", machine_kind="RemoteMachine", more_versions=("v1beta2",)
)
_NO_CONNECTION = "failed to provision RemoteMachine: failed to connect to host: not connected:"
"""How k0smotron begins."""
_NUMBERS = range(1, 9)
_MONDAYS = (1, 8, 15, 22, 29)
_WORKING_DAYS = [day for monday in _MONDAYS for day in range(monday, monday + 5) if day <= 30]
_SWITCHED_OFF = {"Mon": 1, "Wed": 2, "Thu": 1}
"""The server that its owner switches off on that evening."""


def june(day, time):
    """Return an instant of June 2026, which begins on a Monday."""
    return datetime.fromisoformat(f"2026-06-01 {time}").replace(tzinfo=ZONE) + timedelta(days=day - 1)


@dataclass
class Night:
    """What one server did in one window, as its console shows it.

    :ivar opening: that of the window, or when a manager came back in it.
    :ivar broke_off: the join command ran and failed.
    :ivar silent_since: when it lost power or its network.
    :ivar freed: when its guard had stopped the jobs, if it could report that.
    :ivar overran: jobs ran at the close.
    """

    opening: datetime
    close: datetime
    broke_off: bool = False
    joined: datetime | None = None
    silent_since: datetime | None = None
    freed: datetime | None = None
    overran: bool = False


class _Host(SimulatedHost):
    """Notes its night, and has a cause for each join that fails."""

    night: Night
    join_fails = False

    def join(self, node, guard):
        if self.fault is not None:
            return f"{_NO_CONNECTION} {NO_LOGIN if self.fault == 'sshd down' else NO_ROUTE}"
        if self.join_fails:
            self.night.broke_off = True
            return f"failed to provision RemoteMachine: {BROKEN_JOIN}"
        failure = super().join(node, guard)
        if not failure:
            self.night.joined = self.night.joined or self._now()
        return failure

    def fail(self, fault):
        if self.running and fault != "sshd down":
            self.night.silent_since = self._now()
        super().fail(fault)

    def clean_up(self):
        if self.receipt is not None and self.silent_since is None:
            self.night.freed = self.receipt.at
        super().clean_up()


class _Hosts(SimulatedHosts):
    def __getitem__(self, address):
        if address not in self._hosts:
            self._hosts[address] = _Host(self._now, partial(self._enqueue, address))
        return self._hosts[address]


class LabMonth:
    """An ordinary month of the servers gpu-1 to gpu-8, from 1 June until noon of 1 July.

    :ivar nights: by the name of the server; only those in which it was offered while a manager ran.
    :ivar messages: all that people received.
    """

    without_manager = timedelta()
    """The time from the first opening that no manager saw until one came back."""

    def __init__(self):
        self.cluster = EmbeddedCluster(start=june(1, "00:00").astimezone(UTC), stride=36_000)
        self.nights = {f"gpu-{number}": [] for number in _NUMBERS}
        self.messages = []
        self._hosts = _Hosts()
        self._managers = AsyncExitStack()
        self._addresses = {number: f"192.0.2.{40 + number}" for number in _NUMBERS}

    def _agenda(self):
        for day in _WORKING_DAYS:
            yield june(day, "18:59"), partial(self._begin_night, day)
            yield june(day + 1, "07:00"), self._end_night
            if number := _SWITCHED_OFF.get(f"{june(day, '12:00'):%a}"):
                yield june(day, "20:30"), partial(self._fail, number, "off")
                yield june(day + 1, "08:30"), partial(self._recover, number)
        # gpu-3 no longer accepts the cluster's key, until an operator installs it again.
        yield june(2, "11:00"), partial(self._fail, 3, "sshd down")
        yield june(9, "10:00"), partial(self._recover, 3)
        # The lab's network is away at a close.
        for number in _NUMBERS:
            yield june(10, "06:30"), partial(self._fail, number, "cut off")
            yield june(10, "07:40"), partial(self._recover, number)
        # gpu-4 gets another address, so nothing answers at that of its entry until an operator edits it.
        yield june(11, "14:00"), partial(self._fail, 4, "off")
        yield june(19, "10:00"), partial(self._edit_address, 4, "192.0.2.144")
        # gpu-5 dies while it is lent.
        yield june(23, "02:10"), partial(self._fail, 5, "off")

    @asynccontextmanager
    async def played(self):
        """Play the month, and keep the system running for commands."""
        async with (
            self.cluster as cluster,
            EmbeddedSystem(cluster, family=_FAMILY, hosts=self._hosts) as system,
        ):
            await cluster.install(scheduledmachineset.definition())
            await system.add_cluster("default")
            self._set = in_memory(system, "gpu", kind=sets.SETS)
            self._set.of(CLUSTERS, "prod").annotate({names.ANNOTATION_KUBERNETES_VERSION: "v1.34.4"})
            self._apply_tutorial()
            self._system = system
            async with self._managers, Recipients(cluster, self.messages.append).open(ZONE.key):
                await self._start_managers()
                for at, step in sorted(self._agenda(), key=lambda entry: entry[0]):
                    await self._until(at)
                    if (waiting := step()) is not None:
                        await waiting
                await self._until(june(31, "12:00"))
                yield

    async def _start_managers(self):
        # The clock is never stepped here, and checking it every ten seconds would be much of the work.
        await self._managers.enter_async_context(self._system.manager(timings=Timings(clock_check=3600.0)))
        await self._managers.enter_async_context(self.cluster.manager(sets.build, name="fleet"))

    async def _until(self, at):
        await asyncio.sleep((at - self.cluster.clock.now()).total_seconds())

    def _apply_tutorial(self):
        schedule, _single_machine = manifests_of(_TUTORIAL)
        [machine_set] = manifests_of(_TUTORIALS_SET)
        machine_set["spec"]["hosts"] = self._entries()
        script = machine_set["spec"]["template"]["spec"]["infrastructureSpec"]["spec"]
        script |= {"createAfterSeconds": 60, "deleteAfterSeconds": 20}
        key = {"apiVersion": "v1", "kind": "Secret", "metadata": dict(script["sshKeyRef"])}
        for body in (key, schedule, machine_set):
            body["metadata"]["namespace"] = "default"
            self._set.api.create(body)

    def _entries(self):
        return [
            {"name": f"gpu-{number}", "hostID": f"SN-471{number}", "infrastructure": {"address": address}}
            for number, address in self._addresses.items()
        ]

    def _host(self, number):
        return self._hosts[self._addresses[number]]

    def _fail(self, number, fault):
        self._host(number).fail(fault)

    def _recover(self, number):
        self._host(number).recover()

    def _edit_address(self, number, address):
        self._addresses[number] = address
        self._set.edit(hosts=self._entries())

    def _begin_night(self, day):
        for number in _NUMBERS:
            opening = self._opening(number, day)
            night = self._host(number).night = Night(opening, june(day + 1, "07:00"))
            if opening is not None:
                self.nights[f"gpu-{number}"].append(night)

    def _opening(self, _number, day):
        return june(day, "19:00")

    def _end_night(self):
        for host in map(self._host, _NUMBERS):
            host.night.overran = host.running


class EventfulMonth(LabMonth):
    """The same with a desk that sleeps, a join that fails, a holiday week, a dead manager, a late start and a hold."""

    without_manager = june(29, "22:00") - june(26, "19:00")

    def _agenda(self):
        yield from super()._agenda()
        # For two weeks, gpu-6 suspends a quarter of an hour after each opening.
        for day in _WORKING_DAYS[:10]:
            yield june(day, "19:15"), partial(self._fail, 6, "off")
            yield june(day + 1, "08:30"), partial(self._recover, 6)
        yield june(15, "12:00"), partial(setattr, self._host(7), "join_fails", True)
        yield june(22, "12:00"), partial(setattr, self._host(7), "join_fails", False)
        # In the holiday week one owner switches gpu-8 off, and another keeps gpu-1 for a long computation.
        yield june(22, "09:00"), partial(self._fail, 8, "off")
        yield june(29, "09:00"), partial(self._recover, 8)
        yield june(22, "09:00"), partial(self._reclaim, 1, june(26, "09:00"))
        yield june(26, "12:00"), self._managers.aclose
        yield june(29, "22:00"), self._start_managers
        # gpu-2 is switched on late one evening, and held past the close one morning.
        yield june(4, "18:00"), partial(self._fail, 2, "off")
        yield june(4, "20:00"), partial(self._recover, 2)
        yield june(17, "06:30"), partial(self._hold, 2, june(17, "07:20"))

    def _opening(self, number, day):
        if day == 26 or (number == 1 and 22 <= day < 26):
            return None
        return june(day, "22:00" if day == 29 else "19:00")

    def _reclaim(self, number, until):
        reclaim = new_reclaim("ana", self.cluster.clock.now(), until=until)
        self._member(number).annotate({reclaim.key: reclaim.encode()})

    def _hold(self, number, until):
        self._member(number).annotate({names.ANNOTATION_PAUSED: Pause(until=until).encode()})

    def _member(self, number):
        return in_memory(self._system, f"gpu-{number}")
