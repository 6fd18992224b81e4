"""An ordinary month of the README's set with eight guarded servers: what happens, and what the servers then did."""

from __future__ import annotations

import asyncio
from contextlib import asynccontextmanager
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from functools import partial
from pathlib import Path
from zoneinfo import ZoneInfo

from fivespot.api import names, scheduledmachineset
from fivespot.controllers import scheduledmachineset as sets
from fivespot.controllers.scheduledmachine import Timings
from fivespot.testing.cluster import EmbeddedCluster
from fivespot.testing.clusterapi import KindFamily, SimulatedHosts
from fivespot.testing.clusterapi.core import CLUSTERS
from fivespot.testing.clusterapi.host import SimulatedHost
from fivespot.testing.system import EmbeddedSystem
from support.doc_pages import manifests_of
from support.rig import in_memory

from .recipients import Recipients

__all__ = ["NO_LOGIN", "NO_ROUTE", "ZONE", "LabMonth", "june"]

ZONE = ZoneInfo("Europe/Berlin")
NO_ROUTE = "no route to host"
NO_LOGIN = "ssh: unable to authenticate"

_README = Path(__file__).parents[2] / "README.md"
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

    :ivar silent_since: when it lost power or its network.
    :ivar freed: when its guard had stopped the jobs, if it could report that.
    :ivar overran: jobs ran at the close.
    """

    opening: datetime
    joined: datetime | None = None
    silent_since: datetime | None = None
    freed: datetime | None = None
    overran: bool = False


class _Host(SimulatedHost):
    """Notes its night, and has a cause for each join that fails."""

    night: Night

    def join(self, node, guard):
        if self.fault is not None:
            return f"{_NO_CONNECTION} {NO_LOGIN if self.fault == 'sshd down' else NO_ROUTE}"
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
    """The servers gpu-1 to gpu-8, from 1 June until noon of 1 July.

    :ivar nights: by the name of the server.
    :ivar messages: all that people received.
    """

    def __init__(self):
        self.cluster = EmbeddedCluster(start=june(1, "00:00").astimezone(UTC), stride=36_000)
        self.nights = {f"gpu-{number}": [] for number in _NUMBERS}
        self.messages = []
        self._hosts = _Hosts()
        self._addresses = {number: f"192.0.2.{40 + number}" for number in _NUMBERS}

    def _agenda(self):
        for day in _WORKING_DAYS:
            yield june(day, "18:59"), partial(self._begin_night, june(day, "19:00"))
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
            self._apply_readme()
            async with (
                # The clock is never stepped here, and checking it every ten seconds would be much of the work.
                system.manager(timings=Timings(clock_check=3600.0)),
                cluster.manager(sets.build, name="fleet"),
                Recipients(cluster, self.messages.append).open(ZONE.key),
            ):
                for at, step in sorted(self._agenda(), key=lambda entry: entry[0]):
                    await self._until(at)
                    step()
                await self._until(june(31, "12:00"))
                yield

    async def _until(self, at):
        await asyncio.sleep((at - self.cluster.clock.now()).total_seconds())

    def _apply_readme(self):
        schedule, machine_set = manifests_of(_README)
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

    def _begin_night(self, opening):
        for number in _NUMBERS:
            night = self._host(number).night = Night(opening)
            self.nights[f"gpu-{number}"].append(night)

    def _end_night(self):
        for host in map(self._host, _NUMBERS):
            host.night.overran = host.running
