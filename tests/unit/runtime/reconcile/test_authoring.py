"""What the author of a controller may write, and what a test of it finds."""

from __future__ import annotations

import asyncio
import subprocess
import sys
from datetime import UTC, datetime

import pytest
from pydantic import BaseModel
from structlog.testing import capture_logs

from fivespot.runtime import (
    Condition,
    Key,
    Metrics,
    Resource,
    Result,
    TerminalError,
    find_condition,
    owner_reference,
    set_conditions,
)
from fivespot.runtime.crd import structural_schema
from fivespot.testing.faults import Fail, Latency, Rule

MAPS = Resource("", "v1", "configmaps", "ConfigMap")
SECRETS = Resource("", "v1", "secrets", "Secret")
NAMESPACES = Resource("", "v1", "namespaces", "Namespace", namespaced=False)
ABSENT = Resource("example.com", "v1", "absents", "Absent")
A = Key("default", "a")


async def create(cluster, resource, name="a", **metadata):
    return await cluster.client.create(resource, {"metadata": {"name": name, **metadata}}, namespace="default")


def on_maps(reconciler, *more):
    def build(context):
        controller = context.controller("maps", reconciler)
        controller.watches(context.cache.informer(MAPS), *more)
        return controller

    return build


@pytest.mark.parametrize("fault", [Latency(5), Fail(500)])
async def test_a_controller_waits_for_an_informer_that_it_only_reads(fivespot_cluster, fault) -> None:
    cluster, found = fivespot_cluster, []
    await create(cluster, MAPS), await create(cluster, SECRETS)
    cluster.faults.add(Rule(fault, resource="secrets", times=3))

    def build(context):
        secrets = context.cache.informer(SECRETS)
        return on_maps(lambda key: found.append(secrets.get(key)))(context)

    async with cluster.manager(build, strict=True):
        await cluster.until(lambda: found)
    assert [obj.key for obj in found] == [A]


@pytest.mark.parametrize("resource", [ABSENT, SECRETS], ids=["not served", "without a gate"])
async def test_it_does_not_wait_for_what_is_optional(fivespot_cluster, resource) -> None:
    cluster, ran = fivespot_cluster, []
    await create(cluster, MAPS)
    cluster.faults.add(Rule(Fail(403), resource="secrets"))

    def build(context):
        context.cache.informer(resource)
        controller = on_maps(ran.append)(context)
        controller.watches(context.cache.informer(SECRETS), gate=False)
        return controller

    async with cluster.manager(build) as running:
        await cluster.until(lambda: ran, within=1)
        await asyncio.sleep(300)
        assert not running.manager.health.ready().problems


@pytest.mark.parametrize(("code", "within"), [(403, 1), (503, 35)])
async def test_it_starts_with_a_warning_without_what_cannot_be_read(fivespot_cluster, code, within) -> None:
    cluster, ran = fivespot_cluster, []
    await create(cluster, MAPS)
    cluster.faults.add(Rule(Fail(code), resource="secrets"))

    def build(context):
        context.cache.informer(SECRETS)
        return on_maps(ran.append)(context)

    with capture_logs() as logs:
        async with cluster.manager(build) as running:
            await cluster.until(lambda: ran, within=within)
            await asyncio.sleep(300)
            assert not running.manager.health.ready().problems
    assert any(line["log_level"] == "warning" and "secrets" in line.get("missing", "") for line in logs)


async def test_informers_that_a_task_of_a_factory_opens_later_are_not_kept(fivespot_cluster) -> None:
    opened, tasks = [], []

    async def later(cache):
        informer = cache.informer(SECRETS)
        informer.release()
        opened.append(sys.getrefcount(informer))

    def build(context):
        tasks.append(asyncio.ensure_future(later(context.cache)))
        return on_maps(print)(context)

    async with fivespot_cluster.manager(build) as running:
        await fivespot_cluster.until(lambda: opened)
        await later(running.manager.context.cache)
    assert opened[0] == opened[1]


class Plain:
    def __init__(self, function) -> None:
        self.reconcile = function


@pytest.mark.parametrize("holder", [Plain, lambda function: function], ids=["method", "function"])
@pytest.mark.parametrize("waits", [True, False], ids=["async", "sync"])
async def test_any_function_of_a_key_reconciles_and_none_means_done(fivespot_cluster, holder, waits) -> None:
    cluster, runs = fivespot_cluster, []

    def once_more(key):
        runs.append(round(cluster.elapsed))
        return Result(requeue_after=10) if len(runs) == 1 else None

    async def waiting(key):
        return once_more(key)

    await create(cluster, MAPS)
    async with cluster.manager(on_maps(holder(waiting if waits else once_more)), strict=True):
        await asyncio.sleep(100)
    assert runs == [0, 10]


@pytest.mark.parametrize("build", [on_maps(lambda key: key + 1), on_maps(print, lambda change: change + 1)])
@pytest.mark.parametrize("waits_in_vain", [True, False])
async def test_a_bug_fails_a_strict_test(fivespot_cluster, build, waits_in_vain) -> None:
    await create(fivespot_cluster, MAPS)
    async with fivespot_cluster.manager(build):
        await asyncio.sleep(1)
    with pytest.raises(TypeError):
        async with fivespot_cluster.manager(build, strict=True):
            await (fivespot_cluster.until(lambda: False) if waits_in_vain else asyncio.sleep(1))


async def test_a_refusal_is_no_bug(fivespot_cluster) -> None:
    runs = []

    async def reconcile(key):
        runs.append(key)
        if len(runs) == 3:
            raise TerminalError("no use")
        await fivespot_cluster.client.get(SECRETS, key)

    await create(fivespot_cluster, MAPS)
    async with fivespot_cluster.manager(on_maps(reconcile), strict=True):
        await asyncio.sleep(60)
    assert runs == [A] * 3


@pytest.mark.parametrize("kind", [MAPS, NAMESPACES])
async def test_what_is_owned_runs_its_controlling_owner(fivespot_cluster, kind) -> None:
    cluster, runs = fivespot_cluster, []
    owner = await create(cluster, kind)

    def build(context):
        controller = context.controller("owners", runs.append)
        with pytest.raises(ValueError, match="before owns"):
            controller.owns(context.cache.informer(SECRETS))
        controller.watches(context.cache.informer(kind))
        controller.owns(context.cache.informer(SECRETS))
        return controller

    async with cluster.manager(build, strict=True):
        await asyncio.sleep(1)
        runs.clear()
        for name, controlled in (("loose", False), ("held", True)):
            await create(cluster, SECRETS, name, ownerReferences=[owner_reference(kind, owner, controller=controlled)])
            await asyncio.sleep(1)
    assert runs == [owner.key]


def test_a_metric_takes_its_labels_as_in_prometheus_client() -> None:
    counter = Metrics().counter("things_total", "Things.", ("kind", "size"))
    assert counter.labels("a", 1) is counter.labels(size=1, kind="a") is counter.child("a", "1")
    assert counter.labels == ("kind", "size")
    with pytest.raises(ValueError, match="kind"):
        counter.labels(size=1)


class Reported(BaseModel):
    conditions: list[Condition] = []


def test_a_condition_in_a_model_has_a_schema_and_keeps_its_time() -> None:
    ready, first = Condition("Ready", "True", "Fine"), datetime(2027, 1, 1, tzinfo=UTC)
    written = set_conditions([], [ready], generation=1, now=first)
    read = Reported.model_validate({"conditions": written})
    assert read.model_dump()["conditions"] == written
    assert set_conditions(read.conditions, [ready], generation=1, now=first.replace(day=2)) == written
    assert find_condition(read.conditions, "Ready") == written[0]
    assert Reported(conditions=[ready]).conditions == [ready]
    assert structural_schema(Reported)["properties"]["conditions"]["items"]["properties"].keys() == written[0].keys()


def test_a_script_that_connects_has_standard_output_to_itself(tmp_path) -> None:
    (tmp_path / "config").write_text(
        "{current-context: c, contexts: [{name: c, context: {cluster: c}}],"
        " clusters: [{name: c, cluster: {server: 'http://127.0.0.1:1'}}]}"
    )
    code = """
import asyncio, fivespot.runtime
async def main():
    await (await fivespot.runtime.connect(kubeconfig="config")).close()
asyncio.run(main())
"""
    done = subprocess.run([sys.executable, "-c", code], cwd=tmp_path, capture_output=True, text=True, check=True)
    assert (done.stdout, done.stderr) == ("", "")
