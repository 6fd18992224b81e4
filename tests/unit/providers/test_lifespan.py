"""A provider's start and stop hook."""

from __future__ import annotations

from contextlib import asynccontextmanager
from functools import partial

from fivespot.providers.sdk import ApiModel, Provider, Verdict, build_controller


class Empty(ApiModel):
    """Nothing to set."""


async def test_decisions_share_what_the_lifespan_holds_open(fivespot_cluster) -> None:
    cluster, happened = fivespot_cluster, []

    @asynccontextmanager
    async def session():
        happened.append("opened")
        try:
            yield happened
        finally:
            happened.append("closed")

    async def decide(spec, at, context):
        context.state.append(context.name)
        return Verdict(True)

    provider = Provider("Asking", spec=Empty, decide=decide, lifespan=session)
    await cluster.install(provider.definition())
    for name in "ab":
        await cluster.client.create(provider.resource, {"metadata": {"name": name}, "spec": {}}, namespace="default")
    async with cluster.manager(partial(build_controller, provider), strict=True):
        await cluster.until(lambda: {"a", "b"} <= set(happened))
    assert happened == ["opened", "a", "b", "closed"]


async def test_a_lifespan_that_fails_is_entered_again_and_ends_no_manager(fivespot_cluster) -> None:
    cluster, tries = fivespot_cluster, []

    @asynccontextmanager
    async def session():
        tries.append(cluster.elapsed)
        if len(tries) < 3:
            raise ConnectionRefusedError
        yield

    provider = Provider("Asking", spec=Empty, decide=lambda spec, at: Verdict(True), lifespan=session)
    await cluster.install(provider.definition())
    made = await cluster.client.create(provider.resource, {"metadata": {"name": "a"}, "spec": {}}, namespace="default")

    async def active():
        return (await cluster.client.get(provider.resource, made.key)).decode()["status"]["active"]

    async with cluster.manager(partial(build_controller, provider)):
        await cluster.until(active)
    assert len(tries) == 3
