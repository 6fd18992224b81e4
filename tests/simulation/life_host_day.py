"""A day in the life of lent servers that go on running when a clean-up misses them, with and without the guard.

It is the day of the same seed, on two servers that also fail and are taken back. ``life_host_rules.py`` judges it.
"""

from __future__ import annotations

from collections import defaultdict
from dataclasses import replace
from random import Random

from fivespot.contract.history import read_history
from fivespot.lending.health import health_of
from fivespot.lending.status import Status
from fivespot.testing.system import EmbeddedSystem

from .histories import History
from .life_day import LifeDay
from .life_host_rules import Claims, judge_hosts, still_applies
from .life_hosts import NotedHosts
from .life_objects import FAMILY, START
from .life_plan import END, Incident, Server

__all__ = ["HostDay"]

_SERVERS = (Server("a.example"), Server("b.example"))


class HostDay(LifeDay):
    def __init__(self, seed, *, deletions=True):
        super().__init__(seed, deletions=deletions)
        self._chance = Random(f"hosts {seed}")
        for side, terms in self._terms.items():
            if self._chance.random() < 0.7:
                self._terms[side] = replace(terms, on_failure="HandBack", guarded=True)
        self.plan = replace(self.plan, servers=_SERVERS, sides=tuple(self._terms.values()))
        self.plan.incidents.extend(self._draw_incidents())
        self.log[:] = [str(self.plan), *map(str, self.plan.sides)]
        self._servers = NotedHosts(self.notes)
        self._system = EmbeddedSystem(self._cluster, family=FAMILY, hosts=self._servers)
        self._claims = defaultdict(History)

    def _draw_incidents(self):
        """Yield faults that begin before a close, or around another incident."""
        chance = self._chance
        moments = [close for terms in self.plan.sides for _, close in terms.windows] * 2
        moments += [int(each.at) for each in self.plan.incidents]
        for moment in chance.sample(moments, chance.randint(2, 4)):
            at = min(max(moment - chance.randint(-30, 450), 10), END - 300)
            what = chance.choice(("fail_host", "fail_host", "fail_host", "take_back_on_host", "outage"))
            yield Incident(at + 0.25, what, min(chance.choice((60, 400, 700, 1100)), END - 200 - at))

    def _any_address(self):
        """Servers that are lent are the likeliest."""
        addresses = [server.address for server in _SERVERS]
        return self._chance.choices(addresses, [8 if self._servers[each].running else 1 for each in addresses])[0]

    async def fail_host(self, lasts):
        address = self._any_address()
        fault = self._chance.choice(("sshd down", "cut off", "off"))

        async def switch(on):
            if on:
                self._note(fault, address)
                self._servers[address].fail(fault)
            else:
                self._servers[address].recover()

        await self._for(lasts, ("host fails", address), switch)

    async def take_back_on_host(self, _):
        address = self._any_address()
        self._note("take back on host", address)
        self._servers[address].take_back()

    async def _attend(self, attended):
        await super()._attend(attended)
        # The day ends with this call, and the servers' clock ends with the day.
        self._stays = self._servers.stays()

    def _stored(self, group, plural, event):
        super()._stored(group, plural, event)
        if plural == "scheduledmachines":
            claims = None if event.deleted else self._read_claims(event.new.decode())
            history = self._claims[event.new.name]
            if claims and not (history and history.now == claims):
                self.notes.note(self._now, f"{event.new.name}: {claims}")
            history.record(self._now, claims)

    def _read_claims(self, obj):
        status = Status(obj.get("status") or {})
        history = read_history(status.raw.get("history"))
        months = () if history is None else history.totals(self._cluster.clock.now()).values()
        return Claims(
            back=health_of(status, obj["metadata"]["generation"]).back,
            condition=status.condition("HostVacated").status,
            vacated=status.vacated and (status.vacated - START).total_seconds(),
            on_time=sum(
                month.handbacks - month.late_handbacks - month.unseen_handbacks - month.unconfirmed_handbacks
                for month in months
            ),
        )

    def _judge(self):
        self.log += map(str, self._stays)
        general = [each for each in super()._judge() if still_applies(each, self._stays)]
        return general + judge_hosts(self.plan, self.notes, self._stays, self._claims, self.counts)
