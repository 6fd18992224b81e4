"""The kit in virtual time: it catches every wrong provider, and refuses no right one, whatever its style."""

from __future__ import annotations

import asyncio
from contextlib import AsyncExitStack

import pytest

from fivespot.runtime import Result
from fivespot.testing.conformance import RULES, RuleOutcome, Timing, check_provider
from fivespot.testing.faults import Latency, Rule
from support.faulty_providers import WRONG, NoteTakingToy, OptionalVerdictToy, SluggishToy, not_named
from support.sample_provider import Toy, toy_subject


class ReplacingToy(Toy):
    """Replaces the status with the version that it read, as client-go's UpdateStatus does."""

    async def write(self, key, obj, old, wanted) -> None:
        status = {name: value for name, value in wanted.items() if value is not None}
        if status != old:
            await self.client.replace(self.resource, {**obj.decode(), "status": status}, subresource="status")


class ApplyingToy(Toy):
    """Applies the status on the server's side."""

    async def write(self, key, obj, old, wanted) -> None:
        status = {name: value for name, value in wanted.items() if value is not None}
        if status != old:
            await self.client.apply(self.resource, key, {"status": status}, subresource="status", force=True)


class TwoStepToy(Toy):
    """Writes the verdict first, and the time of the next change a moment later."""

    async def write(self, key, obj, old, wanted) -> None:
        first = {**wanted, "nextTransitionTime": old.get("nextTransitionTime")}
        await super().write(key, obj, old, first)
        await asyncio.sleep(0.1)
        await super().write(key, obj, first, wanted)


class PollingToy(Toy):
    """Has no timers and reacts to no change: it looks at every object once a second, as a shell script does."""

    def build(self, context):
        async def keys():
            while True:
                for obj in await self.client.list(self.resource):
                    yield obj.key
                await asyncio.sleep(1)

        controller = context.controller(self.resource.kind, self)
        controller.watches_stream(keys)
        return controller

    async def reconcile(self, key) -> Result:
        await super().reconcile(key)
        return Result()


async def judged(cluster, toy, samples=None, **options):
    await cluster.install(toy.definition())
    # Virtual time stands still in a loop of writes that take no time.
    cluster.faults.add(Rule(Latency(0.1), verb="patch"))
    async with AsyncExitStack() as running:

        async def restart() -> None:
            await running.aclose()
            await running.enter_async_context(cluster.manager(lambda context: toy(context).build(context)))

        await restart()
        subject = toy_subject(toy, restart=restart, **(samples or {}))
        return await check_provider(subject, cluster.client, clock=cluster.clock, rng=cluster.rng, **options)


@pytest.mark.parametrize("toy", [Toy, ReplacingToy, ApplyingToy, TwoStepToy, PollingToy])
async def test_a_right_provider_keeps_every_rule(fivespot_cluster, toy) -> None:
    report = await judged(fivespot_cluster, toy)
    assert len(report.of(RuleOutcome.PASSED)) == len(RULES), report.to_text()


async def test_a_provider_whose_schema_does_not_require_active_conforms_with_a_warning(fivespot_cluster) -> None:
    report = await judged(fivespot_cluster, OptionalVerdictToy)
    assert report.passed, report.to_text()
    assert [result.rule.id for result in report.of(RuleOutcome.WARNING)] == ["active-validated"]


@pytest.mark.parametrize("toy", [toy for toy in WRONG if toy.rules in (("foreign-conditions",), ("deletion",))])
async def test_a_provider_that_only_ignores_a_convention_conforms(fivespot_cluster, toy) -> None:
    report = await judged(fivespot_cluster, toy, only=toy.rules)
    assert (report.passed, len(report.of(RuleOutcome.WARNING))) == (True, 1), report.to_text()


@pytest.mark.long(in_ci=range(8))
@pytest.mark.parametrize("toy", WRONG)
async def test_a_wrong_provider_is_caught_by_its_rule(fivespot_cluster, toy) -> None:
    report = await judged(fivespot_cluster, toy, only=[*toy.rules, "flip", "verdict", "boundary"])
    assert not not_named(toy, report)


@pytest.mark.parametrize("toy", [SluggishToy, NoteTakingToy])
async def test_a_fault_that_leaves_every_verdict_right_is_caught(fivespot_cluster, toy) -> None:
    assert not not_named(toy, await judged(fivespot_cluster, toy, only=toy.rules))


class RareHeartbeatToy(Toy):
    """Puts the time into its message every 45 seconds."""

    def wakes(self, change) -> bool:
        return not change.same_generation

    async def write(self, key, obj, old, wanted) -> None:
        conditions = [{**each, "message": str(self.clock.now())} for each in wanted["conditions"]]
        await super().write(key, obj, old, {**wanted, "conditions": conditions})

    async def reconcile(self, key) -> Result:
        await super().reconcile(key)
        return Result(requeue_after=45)


async def test_a_rare_write_is_named_as_not_checked(fivespot_cluster) -> None:
    short = await judged(fivespot_cluster, RareHeartbeatToy, only=["steady"])
    assert "not checked" in short["steady"].seen


async def test_a_rare_write_is_caught_by_a_longer_run(fivespot_cluster) -> None:
    long = await judged(fivespot_cluster, RareHeartbeatToy, only=["steady"], timing=Timing(steady=50))
    assert not long.passed


@pytest.mark.parametrize(("field", "sample"), [("boundary", "soon"), ("opening", "opening")])
async def test_a_missing_sample_is_named(fivespot_cluster, field, sample) -> None:
    report = await judged(fivespot_cluster, Toy, {field: None}, only=["boundary"])
    assert sample in report["boundary"].seen.partition("not checked")[2]
