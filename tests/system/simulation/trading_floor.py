"""The shipped trading floor on the whole system in virtual time, with a guarded server and the messages."""

import asyncio
from contextlib import asynccontextmanager
from datetime import UTC, datetime
from zoneinfo import ZoneInfo

from fivespot.api import scheduledmachineset
from fivespot.cli.setup.demo.cluster import FAMILIES, add_cluster
from fivespot.controllers import scheduledmachineset as sets
from fivespot.controllers.scheduledmachine import Timings
from fivespot.providers.registry import shipped_provider
from fivespot.testing.cluster import EmbeddedCluster
from fivespot.testing.clusterapi import SimulatedHosts
from fivespot.testing.system import EmbeddedSystem
from support.rig import in_memory
from support.scripted_prometheus import ScriptedPrometheus

from .recipients import Recipients

NEW_YORK = ZoneInfo("America/New_York")


def local(text):
    return datetime.fromisoformat(text).replace(tzinfo=NEW_YORK).astimezone(UTC)


class Floor:
    """:ivar lendings: the creation and the disappearance of each Machine; None while it exists.
    :ivar warnings: the reasons of all Warning events.
    """

    def __init__(self, cluster, objects):
        self.cluster, self._objects = cluster, objects
        self.rack = in_memory(cluster, "rack-1")
        self.prometheus = ScriptedPrometheus(cluster.clock)
        self.lendings, self.messages, self.warnings = [], [], set()
        cluster.server.cluster.store.listen(self._changed)
        if "batch-jobs" in objects:
            self.answer(0)

    def _changed(self, _group, plural, event):
        if plural == "events" and (body := event.new.decode())["type"] == "Warning":
            self.warnings.add(body["reason"])
        elif plural == "machines" and event.deleted:
            self.lendings[-1] = (self.lendings[-1][0], self.cluster.clock.now())
        elif plural == "machines" and event.old is None:
            self.lendings.append((self.cluster.clock.now(), None))

    def __getitem__(self, name):
        body = self._objects[name]
        return self.rack.of((body["apiVersion"], body["kind"]), name)

    @property
    def lent(self):
        return bool(self.lendings) and self.lendings[-1][1] is None

    @property
    def titles(self):
        return [message.title for message in self.messages]

    def answer(self, value):
        """Set what Prometheus answers to the query of the guide."""
        self.prometheus.values[self._objects["batch-jobs"]["spec"]["query"]] = value

    async def until(self, time):
        await asyncio.sleep((local(time) - self.cluster.clock.now()).total_seconds())


@asynccontextmanager
async def trading_floor(start, objects):
    """Apply objects, which are given by name, at a time in New York."""
    async with EmbeddedCluster(start=local(start), stride=86_400) as cluster:
        floor = Floor(cluster, objects)
        providers = [*map(shipped_provider, ("CompositeSchedule", "ChangeFreezeSchedule")), floor.prometheus.provider()]
        async with EmbeddedSystem(
            cluster, more_families=FAMILIES, providers=providers, hosts=SimulatedHosts()
        ) as system:
            await cluster.install(scheduledmachineset.definition())
            await add_cluster(system)
            async with (
                system.manager(timings=Timings(clock_check=3600.0)),
                cluster.manager(sets.build, name="fleet"),
                Recipients(cluster, floor.messages.append).open(NEW_YORK.key),
            ):
                for name, body in objects.items():
                    floor[name].add(body["spec"])
                    await asyncio.sleep(1)
                yield floor
