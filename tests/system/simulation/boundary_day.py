"""Days on which everything happens at once, compared with their previews.

Windows, overrides, holds, grace periods, lead and lag times and outages all end on the hour, and status writes take
different times. The preview is that of ``fivespot timeline`` on the stored objects, taken after each edit.
``fivespot why`` and the UI have to agree with it.
"""

from __future__ import annotations

import asyncio
import json
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from functools import partial
from itertools import count
from random import Random

from fivespot.api import names
from fivespot.cli.daily.override.effect import predict
from fivespot.cli.daily.override.entries import entry_of
from fivespot.cli.daily.override.schedule import LiveSchedule
from fivespot.cli.daily.timeline.report import TimelineInputs
from fivespot.controllers import scheduledmachine as machine_controller
from fivespot.forecast.schedules import ProviderKinds, find_schedules
from fivespot.providers.registry import shipped_controller, shipped_resource
from fivespot.providers.sdk import Override
from fivespot.runtime import Key, ManagerSettings, merge_patch
from fivespot.runtime.objects import rfc3339
from fivespot.schedule import load_zone
from fivespot.testing.cluster import EmbeddedCluster
from fivespot.testing.clusterapi.core import MACHINES
from fivespot.testing.system import EmbeddedSystem
from fivespot.testing.virtual_time import run_virtual
from fivespot.ui.outlook import outlook
from fivespot.ui.rows import schedule_row
from fivespot.views.explanation.explain import explain
from fivespot.views.explanation.judge import judge
from support.fleet import SCHEDULED_MACHINES, add_machine
from support.schedule_kinds import MANUAL, Schedules, body, composite, daily, key_of, mirror, ref, switch

from .managers import Managers

START = datetime(2026, 1, 5, tzinfo=UTC)
TICK = timedelta(minutes=30)
"""Even ticks are the boundaries. Edits are made, and outages begin, on odd ones."""
TICKS = 24
SETTLING = timedelta(minutes=5)
KINDS = ProviderKinds(())


def instant(tick):
    return START + tick * TICK


@dataclass
class Lent:
    """A machine as the contract has it, from one tick to the next."""

    schedule: str
    grace: int
    held_until: int = 0
    exists: bool = False
    unwanted_since: int | None = None

    def step(self, tick, wanted):
        if wanted or not self.exists:
            self.unwanted_since = None
        elif self.unwanted_since is None:
            self.unwanted_since = tick
        over = self.unwanted_since is not None and tick >= self.unwanted_since + self.grace
        if tick < self.held_until or not (over or (wanted and not self.exists)):
            return []
        self.exists = wanted
        return ["created" if wanted else "deleted"]


class BoundaryDay:
    """One day, which follows from its seed."""

    def __init__(self, seed):
        self.seed = seed
        self.random = Random(seed)
        self.log = []
        self.objects = self._graph()
        self.machines = {}
        self.managers = Managers()
        self.seen = {}
        self.verdicts = {}
        self.pending_hold = None

    def play(self):
        try:
            run_virtual(self._run())
        except AssertionError as error:
            specs = [f"{each['kind']} {key_of(each).name}: {each['spec']}" for each in self.objects]
            raise AssertionError("\n".join([f"seed {self.seed}: {error}", *specs, *self.log])) from error

    def _graph(self):
        random = self.random

        def window(name):
            start = random.randrange(8)
            return daily(name, f"{start:02}:00", f"{start + random.randint(1, 4):02}:00")

        objects = [window("a"), window("b"), window("freeze") | {"kind": "ChangeFreezeSchedule"}]
        random.choice(objects)["spec"]["enabled"] = random.random() < 0.8
        objects.append(switch("switch", random.random() < 0.5))
        for name in ("c", "d", "e", "f"):
            first, second = random.sample(objects, 2)
            margins = {field: f"{random.randint(1, 2)}h" for field in ("leadTime", "lagTime") if random.random() < 0.3}
            members = random.choice([{"all": [first, second]}, {"any": [first, second]}, {"none": [first]}])
            derived = [body(MANUAL, name, {"base": ref(first)}), mirror(name, first)]
            objects.append(random.choice([*derived, *[composite(name, **members, **margins)] * 2]))
        for each in objects:
            each["spec"]["overrides"] = [self._override(name) for name in "xy"[: random.choice((0, 0, 1, 2))]]
        return objects

    def _override(self, name):
        start = 2 * self.random.randrange(TICKS // 2 - 2)
        end = rfc3339(instant(start + 2 * self.random.randint(1, 4)))
        until = self.random.choice([end, end, "nextTransition", "nextTransition", "nextTransition", "forever"])
        return {"name": name, "active": self.random.random() < 0.5, "from": rfc3339(instant(start)), "until": until}

    async def _run(self):
        async with EmbeddedCluster(stride=3600) as cluster, EmbeddedSystem(cluster) as system:
            self.cluster, self.schedules = cluster, Schedules(cluster)
            cluster.server.cluster.store.listen(self._changed)
            await system.add_cluster("default")
            await self.schedules.create(*self.objects)
            for each in self.objects:
                self.schedules.delays[key_of(each).name] = self.random.choice((0.0, 0.005, 0.05))
            for number, each in enumerate(self.random.sample(self.objects, 3)):
                name, lent = f"web-{number}", Lent(key_of(each).name, self.random.choice((0, 0, 2, 4)))
                self.machines[name] = lent
                grace = f"{30 * lent.grace}m"
                await add_machine(system, name, lent.schedule, kind=each["kind"], gracefulShutdownTimeout=grace)
            await self._start()
            try:
                await self._ticks()
            finally:
                await self.managers.stop_all()

    async def _start(self):
        """Run all controllers in one process, or each in its own."""
        factories = {kind: shipped_controller(kind) for kind in sorted({each["kind"] for each in self.objects})}
        factories["machines"] = partial(machine_controller.build, timings=None)
        groups = {"all": factories.values()} if self.seed % 2 else {name: [each] for name, each in factories.items()}
        settings = ManagerSettings(look_interval=600.0)
        for name, group in groups.items():
            await self.managers.add(name, partial(self.cluster.manager, *group, name=name.lower(), settings=settings))

    async def _ticks(self):
        preview, back = self._preview(self.objects, START), 0
        for tick in range(TICKS):
            await self._sleep_until(instant(tick))
            if tick == back and self.managers.dead:
                for name in self.random.sample(self.managers.dead, len(self.managers.dead)):
                    await self.managers.start(name)
            edited = tick % 2 and not self.managers.dead and await self._edit(tick)
            await self._sleep_until(instant(tick) + SETTLING)
            if self.managers.dead:
                continue
            if edited:
                preview = self._preview(await self._stored(), self.cluster.clock.now())
            self._compare(tick, preview)
            if edited or tick % 4 == 0:
                await self._compare_answers(f"web-{tick % 3}", tick, preview)
            if tick % 2 and self.random.random() < 0.2:
                back = tick + self.random.choice((1, 3, 7))
                self.log.append(f"no manager runs from {instant(tick):%H:%M} until {instant(back):%H:%M}")
                later = self._preview(await self._stored(), instant(back))
                for name, forecast in later.items():
                    assert forecast.initial is preview[name].active_at(instant(back)), f"{name} depends on --from"
                for name in self.managers.running:
                    await self.managers.kill(name)

    async def _edit(self, tick):
        """Perhaps hold a machine, turn the switch or set an override; return whether a schedule was edited."""
        choice, end = self.random.random(), tick + self.random.choice((1, 3, 5))
        if choice < 0.35:
            name = self.random.choice(sorted(self.machines))
            self.log.append(f"{instant(tick):%H:%M} {name} is held until {instant(end):%H:%M}")
            # The run that is due at this tick comes first.
            await asyncio.sleep(60)
            self.pending_hold = name, end
            annotations = {names.ANNOTATION_PAUSED: json.dumps({"until": rfc3339(instant(end))})}
            patch = merge_patch({"metadata": {"annotations": annotations}})
            await self.cluster.client.patch(SCHEDULED_MACHINES, Key("default", name), patch)
        elif choice < 0.45:
            self.log.append(f"{instant(tick):%H:%M} the switch is turned")
            await self.schedules.edit(self.objects[3], enabled=not (await self._stored())[3]["spec"]["enabled"])
        elif choice < 0.6:
            await self._set_override(tick, self.random.choice([instant(end), "nextTransition"]))
        return 0.35 <= choice < 0.6

    async def _set_override(self, tick, until):
        """Set an override, and check that ``fivespot override set`` would not have left out one that has an effect."""
        stored, now = await self._stored(), instant(tick)
        index = self.random.randrange(len(stored))
        target = stored[index]
        override = Override(f"t{tick}", self.random.random() < 0.5, now, until)
        live = LiveSchedule(shipped_resource(target["kind"]), key_of(target), target, stored)
        effect = predict(live, override, now, load_zone("UTC"))
        self.log.append(f"{now:%H:%M} {entry_of(override)}: {effect.sentence}")
        overrides = [*target["spec"].get("overrides", ()), entry_of(override)]
        edited = [*stored[:index], {**target, "spec": {**target["spec"], "overrides": overrides}}, *stored[index + 1 :]]
        before, after = (self._preview(each, now)[key_of(target).name] for each in (stored, edited))
        same = (before.initial, before.changes(instant(TICKS))) == (after.initial, after.changes(instant(TICKS)))
        assert effect.changes or same, "the override has an effect"
        await self.schedules.edit(target, overrides=overrides)

    def _compare(self, tick, preview):
        """Since the last tick, each schedule and each machine has made the predicted change and no other."""
        expected, now = {}, self.cluster.clock.now()
        for name, forecast in preview.items():
            active = forecast.active_at(now)
            expected[name] = [active] if self.verdicts.get(name) is not active else []
            self.verdicts[name] = active
        for name, lent in self.machines.items():
            expected[name] = lent.step(tick, self.verdicts[lent.schedule])
        if self.pending_hold is not None:
            self.machines[self.pending_hold[0]].held_until, self.pending_hold = self.pending_hold[1], None
        expected = {name: changes for name, changes in expected.items() if changes}
        seen, self.seen = self.seen, {}
        self.log.append(f"{instant(tick):%H:%M} {seen}")
        assert seen == expected, f"at {instant(tick):%H:%M}, {expected} was predicted"

    async def _compare_answers(self, machine, tick, preview):
        """``why`` and the UI's outlook tell the same future of a machine's schedule as the preview."""
        client, now, name = self.cluster.client, self.cluster.clock.now(), self.machines[machine].schedule
        forecast, later = preview[name], [instant(each) for each in range(tick + 1, TICKS)]
        told = explain(await judge(client, self.cluster.clock, Key("default", machine))).schedule
        assert told.active is forecast.active_at(now), f"why is wrong about {name}"
        if told.next_change is not None:
            assert told.next_change == forecast.next_change(now).at, f"why predicts another change of {name}"

        schedules = sorted(find_schedules(await self._stored()), key=lambda each: each.name != name)
        kind, decisions = schedules[0].kind, count()
        row = schedule_row(kind, await client.get(shipped_resource(kind), Key("default", name)))
        providers = {each.kind: KINDS.provider(each) for each in schedules}
        shown = outlook(row, schedules, providers, now, lambda: next(decisions) > 100)
        assert shown.end, shown.beyond
        for at in (each for each in later if each.timestamp() < shown.end):
            drawn = any(start <= at.timestamp() < end for start, end in shown.windows)
            assert drawn is forecast.active_at(at), f"the UI is wrong about {name} at {at:%H:%M}"

    def _changed(self, group, plural, event):
        name, old, new = event.new.name, event.old.decode() if event.old is not None else None, event.new.decode()
        if group == names.PROVIDER_GROUP and old is not None and _verdict(old) is not _verdict(new):
            self.seen.setdefault(name, []).append(_verdict(new))
        elif plural == MACHINES.plural and old is None:
            self.seen.setdefault(name, []).append("created")
        elif plural == MACHINES.plural and not _deleting(old) and (event.deleted or _deleting(new)):
            self.seen.setdefault(name, []).append("deleted")

    def _preview(self, objects, start):
        inputs = TimelineInputs(objects, KINDS, {})
        simulation = inputs.simulate(inputs.schedules, start)
        return {each.name: simulation.forecast(each) for each in inputs.schedules}

    async def _stored(self):
        get = self.cluster.client.get
        return [(await get(shipped_resource(each["kind"]), key_of(each))).decode() for each in self.objects]

    async def _sleep_until(self, at):
        await asyncio.sleep((at - self.cluster.clock.now()).total_seconds())


def _deleting(obj):
    return "deletionTimestamp" in obj["metadata"]


def _verdict(obj):
    status = obj.get("status") or {}
    return status.get("active") if "lastTransitionTime" in status else None
