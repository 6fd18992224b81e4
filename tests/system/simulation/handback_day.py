"""Days of hand-backs: deadlines against slow drains, outages, unreliable announcements and all that outranks them.

The day plays its plan and notes what the API server stores. ``handback_rules.py`` judges the notes afterwards.
"""

from __future__ import annotations

import asyncio
import json
from collections import Counter
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from functools import partial
from math import inf
from random import Random

from fivespot.api import names
from fivespot.controllers.scheduledmachine import MachineSettings, Restrictions
from fivespot.runtime import Key, ManagerSettings, NotFoundError, Object, Resource, find_condition, merge_patch
from fivespot.runtime.objects import rfc3339
from fivespot.testing.cluster import EmbeddedCluster
from fivespot.testing.clusterapi.core import MACHINES
from fivespot.testing.clusterapi.workload import NODES, PODS
from fivespot.testing.faults import Fail, Rule
from fivespot.testing.system import EmbeddedSystem
from fivespot.testing.virtual_time import run_virtual
from harness.providers import provider_crd
from support.fleet import SCHEDULED_MACHINES, SCHEDULES, SWITCHES, add_machine, add_schedule

from .handback_plan import END, draw_day, draw_work
from .handback_rules import Life, Notes, judge
from .histories import History
from .managers import Managers
from .optional_fields import as_written
from .random_day import LEASES, election
from .spans import Spans

__all__ = ["HandbackDay"]

_START = datetime(2026, 3, 31, 22, 45, tzinfo=UTC)
"""A month ends during the second round."""
_PLAYED = Resource(names.PROVIDER_GROUP, "v1alpha1", "playeds", "Played")
_AFTERMATH = 2400


class HandbackDay:
    """One day, which follows from its seed.

    :ivar log: the events, for people.
    :ivar counts: of hand-backs, and of the causes of missed deadlines.
    """

    def __init__(self, seed):
        self.seed = seed
        self.plan = draw_day(Random(seed))
        self.log = [str(self.plan), *map(str, self.plan.loans)]
        self.counts = Counter()
        self._notes = {loan.name: Notes() for loan in self.plan.loans}
        self._attended = History()
        self._managers = Managers()
        self._holds = {}
        self._leader = "one"
        self._cluster = EmbeddedCluster(seed=seed, start=_START, stride=3600)
        self._system = EmbeddedSystem(self._cluster)

    def play(self):
        """Run the day in virtual time.

        :raises AssertionError: with the seed, the violations and the events.
        """
        run_virtual(self._run())
        violations = judge(self.plan, self._notes, Spans.where(self._attended), self.counts)
        self.log.append(str(dict(self.counts)))
        assert not violations, "\n".join([f"seed {self.seed}: {'; '.join(violations)}", *self.log])

    async def _run(self):
        async with self._cluster as cluster, self._system as system, asyncio.TaskGroup() as self._tasks:
            await cluster.install(provider_crd(_PLAYED.kind))
            await system.add_cluster("default")
            cluster.server.cluster.store.listen(self._stored)
            for loan in self.plan.loans:
                await self._lend(loan)
            for name in ("one", "two") if self.plan.elected else ("one",):
                await self._managers.add(name, partial(self._manager, name))
            self._attend(not self.plan.elected)
            self._during(self.plan.stopped, self._stop)
            self._during(self.plan.killed, self._kill)
            await system.sleep_until(END)
            while cluster.elapsed < END + _AFTERMATH and await cluster.client.list(MACHINES):
                await asyncio.sleep(100)
            await asyncio.sleep(100)
            await self._managers.stop_all()
            self._attend(False)

    def _note(self, what):
        self.log.append(f"{self._cluster.elapsed:8.1f} {what}")

    def _during(self, spans, switch):
        """Call ``switch`` with the end of each span at its beginning, and with None at its end."""

        async def follow():
            for begin, end in spans:
                await self._system.sleep_until(begin)
                await switch(end)
                await self._system.sleep_until(end)
                await switch(None)

        self._tasks.create_task(follow())

    async def _patch(self, resource, name, change):
        with suppress(NotFoundError):
            await self._cluster.client.patch(resource, Key("default", name), merge_patch(change))

    # Managers

    def _manager(self, name):
        plan = self.plan
        self._holds[name] = Restrictions()
        self._show_stop(name, self._cluster.elapsed in plan.stopped)
        limits = MachineSettings(
            shortest_grace=timedelta(seconds=plan.shortest_grace), max_deletions_per_minute=1 if plan.limited else None
        )
        settings = ManagerSettings(look_interval=600.0, election=election(name) if plan.elected else None)
        return self._system.manager(name=name, settings=settings, machine_settings=limits, holds=self._holds[name])

    def _attend(self, attended):
        if not self._attended or self._attended.now is not attended:
            self._note("a manager leads" if attended else "no manager leads")
        self._attended.record(self._cluster.elapsed, attended)

    async def _kill(self, until):
        if until is not None:
            self._attend(False)
            # A manager that is cancelled would release its Lease, which one that dies cannot.
            self._cluster.faults.replace([Rule(Fail(403), resource=LEASES.plural)])
            await self._managers.kill(self._leader)
            self._cluster.faults.clear()
        else:
            await self._managers.start(self._managers.dead[0])
            if not self.plan.elected:
                self._attend(True)

    async def _stop(self, until):
        self._note("the stop begins" if until else "the stop ends")
        for name in self._managers.running:
            self._show_stop(name, until is not None)

    def _show_stop(self, name, stopped):
        annotations = {names.ANNOTATION_STOP: "maintenance"} if stopped else {}
        metadata = {"name": "lease", "namespace": "default", "uid": "1", "resourceVersion": "1"}
        lease = json.dumps({"metadata": metadata | {"annotations": annotations}})
        self._holds[name].lease_observed(Object.parse(lease.encode()))

    # Users and providers

    async def _lend(self, loan):
        client, name, infrastructure = self._cluster.client, loan.name, self._system.family.machine
        kind = SWITCHES if loan.windows else _PLAYED
        if loan.windows:
            windows = [{"days": ["mon-sun"], "start": _time(begin), "end": _time(end)} for begin, end in loan.windows]
            await add_schedule(self._system, name, windows=windows)
        spec = {"base": {"kind": SCHEDULES.kind, "name": name}} if loan.windows else {}
        metadata = {"name": name, "namespace": "default"}
        await client.create(
            kind, {"apiVersion": kind.api_version, "kind": kind.kind, "metadata": metadata, "spec": spec}
        )
        self._tasks.create_task(self._provide(loan))
        script = {"createAfterSeconds": loan.boot, "deleteAfterSeconds": loan.teardown}
        handback = {"deadline": f"{loan.deadline}s", "reserve": f"{loan.reserve}s", "minDrain": f"{loan.min_drain}s"}
        spec = {
            "handback": handback | {"onScheduleFailure": "Keep" if loan.keeps else "HandBack"},
            "nodeDrainTimeout": f"{loan.drain}s",
            "gracefulShutdownTimeout": f"{loan.grace}s",
            "readyTimeout": f"{loan.ready_timeout}s",
            "infrastructureSpec": {
                "apiVersion": infrastructure.api_version,
                "kind": infrastructure.kind,
                "spec": script,
            },
        }
        await add_machine(self._system, name, name, kind=kind.kind, **as_written(spec, author=spec))
        self._during(loan.held, partial(self._annotate, name, names.ANNOTATION_PAUSED, {}))
        reclaim = {"now": loan.at_once, "limited": True}
        self._during(loan.reclaimed, partial(self._annotate, name, "5spot.finos.org/reclaim", reclaim))
        self._during(loan.disabled, partial(self._disable, name))

    async def _provide(self, loan):
        client = self._cluster.client
        for begin, _, said in loan.schedule.spans():
            await self._system.sleep_until(begin)
            self._note(f"{loan.name}: {said}")
            if not loan.windows:
                status = {
                    "active": said.active,
                    "lastTransitionTime": _instant(said.since),
                    "nextTransitionTime": said.announced and _instant(said.announced),
                    "conditions": [{"type": "Ready", "status": str(said.ready)}],
                }
                await client.patch_status(_PLAYED, await client.get(_PLAYED, Key("default", loan.name)), status)

    async def _annotate(self, name, key, value, until):
        """Set an annotation that ends by itself."""
        self._note(f"{name}: {key} {f'until {until}' if until else 'ends'}")
        if until is not None:
            annotations = {key: json.dumps(value | {"until": _instant(until)})}
            await self._patch(SCHEDULED_MACHINES, name, {"metadata": {"annotations": annotations}})

    async def _disable(self, name, until):
        self._note(f"{name}: {'disabled' if until else 'enabled'}")
        await self._patch(SCHEDULED_MACHINES, name, {"spec": {"enabled": until is None}})

    # Workloads

    async def _load(self, name, life):
        """Give a new node its job, volume and hook, and perhaps lose it for a time."""
        client, work = self._cluster.client, life.work
        if work.job:
            metadata = {
                "name": life.node,
                "namespace": "default",
                "labels": {"cluster.x-k8s.io/drain": "wait-completed"},
            }
            spec = {"nodeName": life.node, "containers": [{"name": "job", "image": "job"}]}
            await client.create(PODS, {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec})
        if work.volume:
            await self._attach(life, [{"name": "data", "devicePath": ""}])
        if work.hook:
            await self._hook(name, life, "")
        for seconds, ready in zip(work.lost or (), (False, True), strict=False):
            await asyncio.sleep(seconds)
            if life.deleted == inf:
                await self._patch(self._system.family.machine, name, {"spec": {"node": {"ready": ready}}})

    def _unload(self, name, life):
        async def after(seconds, step):
            await asyncio.sleep(seconds)
            if life.gone == inf:
                await step()

        async def end_job():
            pod = await self._cluster.client.get(PODS, Key("default", life.node))
            await self._cluster.client.delete(PODS, pod.key, uid=pod.head.uid)

        work = life.work
        steps = (work.job, end_job), (work.volume, partial(self._attach, life, None))
        for seconds, step in (*steps, (work.hook, partial(self._hook, name, life, None))):
            if 0 < seconds < inf:
                self._tasks.create_task(after(seconds, step))

    async def _attach(self, life, volumes):
        with suppress(NotFoundError):
            node = await self._cluster.client.get(NODES, Key("", life.node))
            await self._cluster.client.patch_status(NODES, node, {"volumesAttached": volumes})

    async def _hook(self, name, life, value):
        annotations = {f"{life.work.hook_kind}.delete.hook.machine.cluster.x-k8s.io/backup": value}
        await self._patch(MACHINES, name, {"metadata": {"annotations": annotations}})

    # Notes

    def _stored(self, group, plural, event):
        name, now = event.new.name, self._cluster.elapsed
        if plural == LEASES.plural:
            holder = event.new.decode()["spec"].get("holderIdentity")
            if holder in self._managers.running:
                self._leader = holder
                self._attend(True)
        elif plural == SCHEDULED_MACHINES.plural:
            self._status_stored(name, event.new.decode().get("status") or {})
        elif plural == MACHINES.plural:
            self._machine_stored(name, event)
        elif plural == self._system.family.machine.plural and (event.deleted or _deleting(event.new.decode())):
            life = self._notes[name].lives[-1]
            life.released = min(life.released, now)

    def _status_stored(self, name, status):
        notes = self._notes[name]
        late = find_condition(status.get("conditions"), "Late") or {}
        said = late.get("reason", "")
        assert late.get("status") == {"": None, "HandbackAtRisk": "False"}.get(said, "True")
        if said != (notes.late.now if notes.late else ""):
            self._note(f"{name}: Late {said or 'ends'} {late.get('message', '')}")
        notes.late.record(self._cluster.elapsed, said)
        notes.history = status.get("history")

    def _machine_stored(self, name, event):
        lives, machine, now = self._notes[name].lives, event.new.decode(), self._cluster.elapsed
        if event.old is None:
            lives.append(Life(draw_work(Random(f"{self.seed} {name} {len(lives)}")), now))
            self._note(f"{name}: created, {lives[-1].work}")
        life, status = lives[-1], machine.get("status") or {}
        ready = (find_condition(status.get("conditions"), "Ready") or {}).get("status") == "True" and not event.deleted
        life.ready.record(now, ready)
        if life.deleted == inf and (event.deleted or _deleting(machine)):
            self._note(f"{name}: deleted")
            life.deleted = now
            if life.node:
                self._unload(name, life)
        elif ready and not life.node and life.deleted == inf:
            self._note(f"{name}: ready")
            life.node = status["nodeRef"]["name"]
            self._tasks.create_task(self._load(name, life))
        if event.deleted:
            self._note(f"{name}: gone")
            life.gone = now


def _deleting(obj):
    return "deletionTimestamp" in obj["metadata"]


def _instant(seconds):
    return rfc3339(_START + timedelta(seconds=seconds))


def _time(seconds):
    return f"{_START + timedelta(seconds=seconds):%H:%M}"
