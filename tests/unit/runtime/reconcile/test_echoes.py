"""The echoes of a run's own writes cause no run and end no back-off; all other changes do."""

from __future__ import annotations

import asyncio
import random
from datetime import datetime
from functools import partial
from itertools import count
from typing import Any

import pytest

from fivespot.providers.sdk import ApiModel, Provider, Verdict, build_controller
from fivespot.runtime import (
    DONE,
    Controller,
    Key,
    ManagerContext,
    Resource,
    Result,
    SystemClock,
    all_of,
    any_of,
    generation_or_metadata_changed,
    merge_patch,
    not_written_by,
)
from fivespot.runtime.client.run_writes import run_writes
from fivespot.testing.cluster import EmbeddedCluster
from fivespot.testing.faults import Latency, Reset, Rule

from .fakes import FakeInformer, Runs, make_object

KEY = Key("default", "a")
LOST_RESPONSES = Rule(Reset(after=True), verb="patch")
HOT = 100
"""Runs after which a test stops writing, so that a loop without a pause ends."""


class GaugeSpec(ApiModel):
    """A size."""

    size: int = 0


class Meter:
    """A provider whose status differs with every decision."""

    def __init__(self) -> None:
        self.decisions = count(1)

    async def decide(self, spec: GaugeSpec, at: datetime) -> Verdict:
        return Verdict(True, reason=f"Reading{min(next(self.decisions), HOT)}")


GAUGE = Provider("Gauge", spec=GaugeSpec, decide=Meter().decide)
GAUGES = GAUGE.resource
PART = Provider("Part", spec=GaugeSpec, decide=Meter().decide)
PARTS = PART.resource


class Reporter:
    """Writes the number of its run to the status, and then fails unless it is told to succeed."""

    def __init__(self, *, writes: bool = True, filtered: bool = False) -> None:
        self.writes, self.filtered = writes, filtered
        self.fails = True
        self.runs = 0
        self.pause = 0.0

    def build(self, context: ManagerContext) -> Controller:
        self.client, self.informer = context.client, context.cache.informer(GAUGES)
        controller = context.controller("gauges", self)
        controller.watches(self.informer, predicate=not_written_by("gauges") if self.filtered else None)
        controller.watches(context.cache.informer(PARTS))
        return controller

    async def reconcile(self, key: Key) -> Result:
        self.runs += 1
        obj = self.informer.get(key)
        assert obj is not None
        if self.writes and self.runs < HOT:
            await self.client.patch_status(GAUGES, obj, {"active": True, "observedGeneration": self.runs})
        await asyncio.sleep(self.pause)
        if self.fails:
            raise RuntimeError("it failed")
        return DONE


@pytest.fixture
async def cluster(fivespot_cluster: EmbeddedCluster) -> EmbeddedCluster:
    await fivespot_cluster.install(GAUGE.definition(), PART.definition())
    for resource in (GAUGES, PARTS):
        body = {"apiVersion": resource.api_version, "kind": resource.kind, "metadata": {"name": "a"}, "spec": {}}
        await fivespot_cluster.client.create(resource, body, namespace="default")
    return fivespot_cluster


async def change(cluster: EmbeddedCluster, resource: Resource = GAUGES, **fields: Any) -> None:
    await cluster.client.patch(resource, KEY, merge_patch(fields), subresource="status" if "status" in fields else "")
    await asyncio.sleep(0.1)


@pytest.mark.parametrize("filtered", [False, True], ids=["no predicate", "not_written_by"])
@pytest.mark.parametrize("lost", [False, True], ids=["answered", "response lost"])
async def test_a_run_that_writes_its_status_and_fails_backs_off(
    cluster: EmbeddedCluster, lost: bool, filtered: bool
) -> None:
    if lost:
        cluster.faults.add(LOST_RESPONSES)
    reporter = Reporter(filtered=filtered)
    async with cluster.manager(reporter.build):
        await asyncio.sleep(60)
    assert 13 <= reporter.runs <= 17, "5 ms, doubling"


async def test_a_provider_whose_responses_are_lost_backs_off(cluster: EmbeddedCluster) -> None:
    cluster.faults.add(LOST_RESPONSES)
    meter = Meter()
    async with cluster.manager(partial(build_controller, Provider("Gauge", spec=GaugeSpec, decide=meter.decide))):
        await asyncio.sleep(60)
    assert 9 <= next(meter.decisions) <= 14, "100 ms, doubling"


@pytest.mark.parametrize(
    ("writes", "fields"),
    [
        (True, {"spec": {"size": 1}}),
        (True, {"metadata": {"labels": {"a": "b"}}}),
        (False, {"status": {"active": False}}),
        (True, {"resource": PARTS, "status": {"active": False}}),
    ],
    ids=["spec", "labels", "a status that the run does not write", "the status of another kind with the same name"],
)
async def test_other_changes_run_a_failing_key_at_once(
    cluster: EmbeddedCluster, writes: bool, fields: dict[str, Any]
) -> None:
    reporter = Reporter(writes=writes)
    async with cluster.manager(reporter.build):
        await asyncio.sleep(50)
        before = reporter.runs
        await change(cluster, **fields)
        assert reporter.runs == before + 1


async def test_a_change_of_status_during_the_run_that_succeeds_leads_to_another(cluster: EmbeddedCluster) -> None:
    reporter = Reporter()
    async with cluster.manager(reporter.build):
        await asyncio.sleep(50)
        before, reporter.fails, reporter.writes, reporter.pause = reporter.runs, False, False, 1.0
        await change(cluster, spec={"size": 1})
        await change(cluster, status={"active": False})
        await asyncio.sleep(5)
        assert reporter.runs == before + 2
        await change(cluster, status={"active": True})
        assert reporter.runs == before + 3


@pytest.mark.parametrize(
    ("filtered", "conditional", "runs"),
    [(True, True, 1), (True, False, 2), (False, True, 2)],
    ids=["not_written_by", "no precondition", "no predicate"],
)
async def test_an_echo_that_overtakes_its_response_counts_as_the_runs_own_write(cluster, filtered, conditional, runs):
    class Labeller(Reporter):
        async def reconcile(self, key):
            self.runs += 1
            head = self.informer.get(key).head
            if not head.labels:
                patch = merge_patch({"metadata": {"labels": {"a": "b"}}}, head if conditional else None)
                await self.client.patch(GAUGES, key, patch)
            return DONE

    labeller = Labeller(filtered=filtered)
    async with cluster.manager(labeller.build):
        await asyncio.sleep(5)
        cluster.faults.add(Rule(Latency(2.0, answer=True), verb="patch"))
        labeller.runs = 0
        await change(cluster, metadata={"labels": None})
        await asyncio.sleep(20)
    assert labeller.runs == runs


@pytest.mark.parametrize(
    ("resource", "after", "runs"),
    [(PARTS, 0.0, 1), (PARTS, 1.0, 2), (GAUGES, 0.0, 2)],
    ids=["another object before", "another object afterwards", "the object itself"],
)
async def test_a_run_that_has_caught_up_needs_no_other_for_what_it_has_read(cluster, resource, after, runs):
    class Rereader(Reporter):
        def build(self, context):
            self.controller = super().build(context)
            return self.controller

        async def reconcile(self, key):
            self.runs += 1
            obj = self.informer.get(key)
            await asyncio.sleep(1)
            self.controller.caught_up(obj)
            await asyncio.sleep(1)
            return DONE

    rereader = Rereader()
    async with cluster.manager(rereader.build):
        await asyncio.sleep(10)
        rereader.runs = 0
        await change(cluster, spec={"size": 1})
        await asyncio.sleep(after)
        await change(cluster, resource, spec={"size": 2})
        await asyncio.sleep(10)
    assert rereader.runs == runs


async def test_a_run_that_reports_much_progress_and_fails_backs_off(cluster):
    class Talker(Reporter):
        async def reconcile(self, key):
            self.runs += 1
            for step in range(40 if self.runs < 20 else 0):
                await self.client.patch_status(GAUGES, self.informer.get(key), {"observedGeneration": step})
            raise RuntimeError("it failed")

    talker = Talker()
    async with cluster.manager(talker.build):
        await asyncio.sleep(1)
    assert talker.runs < 12


class Overtaken:
    """Labels the object once, with a write that the watch reports before its response arrives."""

    def __init__(self, predicate):
        self.predicate, self.runs = predicate, 0

    def build(self, context):
        self.client, self.informer = context.client, context.cache.informer(GAUGES)
        controller = context.controller("gauges", self)
        controller.watches(self.informer, predicate=self.predicate)
        return controller

    async def reconcile(self, key):
        self.runs += 1
        head = self.informer.get(key).head
        if not head.labels:
            await self.client.patch(GAUGES, key, merge_patch({"metadata": {"labels": {"a": "b"}}}, head))
        return DONE

    async def run(self, cluster):
        cluster.faults.add(Rule(Latency(2.0, answer=True), verb="patch"))
        async with cluster.manager(self.build):
            await asyncio.sleep(10)
        return self.runs


async def test_a_predicate_that_remembers_is_asked_once_for_each_change(cluster):
    seen = []

    def new_labels(change):
        seen.append(dict(change.head.labels))
        return seen[-1] not in seen[:-1]

    assert await Overtaken(new_labels).run(cluster) == 2
    assert seen == [{}, {"a": "b"}]


@pytest.mark.parametrize(
    ("predicate", "runs"),
    [
        (all_of(generation_or_metadata_changed, not_written_by("gauges")), 1),
        (any_of(all_of(not_written_by("gauges")), not_written_by("gauges")), 1),
        (any_of(generation_or_metadata_changed, not_written_by("gauges")), 2),
        (not_written_by("another"), 2),
        (all_of(), 2),
    ],
)
async def test_combined_predicates_treat_an_early_echo_as_they_treat_the_response(cluster, predicate, runs):
    assert await Overtaken(predicate).run(cluster) == runs


@pytest.mark.virtual_time
@pytest.mark.parametrize(("demanded", "runs"), [(1, 1), (2, 2)], ids=["alone", "with another writer's"])
async def test_a_list_that_shows_the_runs_write_loses_no_change_before_it(demanded, runs):
    widgets = FakeInformer(make_object("a"))

    async def write(key):
        if len(reconciler.keys) == 1:
            widgets.put(make_object("a", version=3))
            run_writes.get().updates.append(("uid-a", demanded, 3))
        return DONE

    reconciler = Runs(write)
    controller = Controller("widgets", reconciler, clock=SystemClock(), rng=random.Random(1))
    controller.watches(widgets, predicate=not_written_by("widgets"))
    task = asyncio.create_task(controller.run())
    await asyncio.sleep(1)
    task.cancel()
    await asyncio.wait([task])
    assert len(reconciler.keys) == runs
