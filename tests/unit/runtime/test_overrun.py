"""A function that goes on after its cancellation is named in the log, once, and is otherwise left alone."""

from __future__ import annotations

import asyncio
import threading
from contextlib import asynccontextmanager, contextmanager, suppress
from functools import partial

import anyio.to_thread
import pytest
from structlog.testing import capture_logs

from fivespot.operator import CONFIG_MAPS, controller_for, merge_patch
from fivespot.providers.sdk import ApiModel, Provider, Verdict, build_controller
from fivespot.runtime import Result
from fivespot.runtime.clock import ThreadOffload
from fivespot.runtime.objects.models import encode_json
from fivespot.runtime.webhooks import Webhooks
from support.busy_machine import HANG_SECONDS
from support.notes import NOTES, A, Note, ready, status_in, with_note


class Empty(ApiModel):
    """Nothing to set."""


class Service:
    """Answers when it is released, or after some seconds, and ignores cancellations until then."""

    def __init__(self, seconds=None):
        self.calls = 0
        self._seconds = seconds
        self._released = threading.Event()

    async def ask(self, *_):
        self.calls += 1
        if self._seconds is None:
            if not self._released.is_set():
                await anyio.to_thread.run_sync(self._released.wait)
            return
        answer = asyncio.ensure_future(asyncio.sleep(self._seconds))
        while not answer.done():
            with suppress(asyncio.CancelledError):
                await asyncio.shield(answer)

    async def release(self):
        self._released.set()
        # Virtual time does not wait for anyio's threads, but for this one.
        while anyio.to_thread.current_default_thread_limiter().borrowed_tokens:
            await asyncio.to_thread(int)


@contextmanager
def overruns():
    """Yield a function that lists the controller and the object of each warning so far."""
    with capture_logs() as logs:
        yield lambda: [(each["controller"], each.get("name")) for each in logs if "anyio.to_thread" in each["event"]]


def beside_runs(add):
    def build(context):
        controller = controller_for(NOTES, Note, lambda *_: None, name="notes")(context)
        add(controller, context.cache.informer(NOTES))
        return controller

    return build


def lower_level(service):
    class Reconciler:
        async def reconcile(self, key):
            await service.ask()
            return Result()

    def build(context):
        controller = context.controller("notes", Reconciler(), timeout=10)
        controller.watches(context.cache.informer(NOTES))
        return controller

    return build


def with_lifespan(service):
    @asynccontextmanager
    async def lifespan():
        yield await service.ask()

    return controller_for(NOTES, Note, lambda *_: None, name="notes", timeout=10, lifespan=lifespan)


FORMS = {
    "declared": lambda service: controller_for(NOTES, Note, service.ask, name="notes", timeout=10),
    "lower level": lower_level,
    "timer": lambda service: beside_runs(lambda c, notes: c.timer(notes, service.ask, interval=3600, timeout=10)),
    "lifespan": with_lifespan,
}


@pytest.mark.contract("C22")
@pytest.mark.parametrize("form", FORMS)
async def test_a_function_in_a_thread_of_anyio_is_named_once_after_its_time_limit(fivespot_cluster, form) -> None:
    cluster, service = await with_note(fivespot_cluster), Service()

    async def release_late():
        await asyncio.sleep(200)
        await service.release()

    with overruns() as named:
        releasing = asyncio.ensure_future(release_late())
        async with cluster.manager(FORMS[form](service)):
            await releasing
        assert named() == [("notes", None if form == "lifespan" else "a")]


@pytest.mark.contract("C22")
async def test_a_decision_is_named_once_and_is_repeated_when_its_thread_ends(fivespot_cluster) -> None:
    cluster, service = fivespot_cluster, Service()

    async def decide(spec, at):
        await service.ask()
        return Verdict(True)

    provider = Provider("Ledger", spec=Empty, decide=decide, poll=20, timeout=3)
    await cluster.install(provider.definition())
    with overruns() as named:
        async with cluster.manager(partial(build_controller, provider), strict=True):
            await cluster.client.apply(provider.resource, A, {"spec": {}})
            await asyncio.sleep(60)
            await service.release()
            await asyncio.sleep(60)
        assert named() == [(provider.name, "a")]
    assert ready((await cluster.client.get(provider.resource, A)).decode()["status"])[0] == "True"


async def test_a_daemon_that_ignores_a_change_of_its_object_is_named(fivespot_cluster) -> None:
    cluster, service = await with_note(fivespot_cluster), Service(100)
    with overruns() as named:
        async with cluster.manager(beside_runs(lambda controller, notes: controller.daemon(notes, service.ask))):
            await asyncio.sleep(50)
            assert named() == []
            for text in ("two", "three"):
                await cluster.client.patch(NOTES, A, merge_patch({"spec": {"text": text}}))
                await asyncio.sleep(10)
            await asyncio.sleep(200)
        assert (named(), service.calls) == ([("notes", "a")], 2)


@pytest.mark.parametrize("form", ["declared", "timer"])
@pytest.mark.parametrize(("stop_at", "seconds"), [(1, 20), (21, 40)])
async def test_a_stop_names_what_holds_it_up_unless_that_was_named_before(fivespot_cluster, form, stop_at, seconds):
    cluster = await with_note(fivespot_cluster)
    with overruns() as named:
        async with cluster.manager(FORMS[form](Service(seconds))):
            await asyncio.sleep(stop_at)
        assert named() == [("notes", "a")]


async def test_a_run_that_cleans_up_for_a_moment_is_not_named(fivespot_cluster) -> None:
    async def reconcile(note, context):
        try:
            await asyncio.sleep(60)
        finally:
            await asyncio.sleep(8)

    cluster = await with_note(fivespot_cluster)
    with overruns() as named:
        async with cluster.manager(controller_for(NOTES, Note, reconcile, timeout=10)):
            assert ready(await status_in(cluster, 100))[0] == "False"
        assert named() == []


@pytest.mark.virtual_time
async def test_a_webhook_is_named_after_its_time_limit() -> None:
    webhooks = Webhooks("maps.example.com")
    webhooks.validate(CONFIG_MAPS, dict)(Service(60).ask)
    review = encode_json({"request": {"uid": "1", "operation": "CREATE", "object": {}}})
    with capture_logs() as logs:
        await webhooks.review("/validate--v1-configmap", review)
    assert [each["function"] for each in logs if "function" in each] == ["webhook ask"]


async def test_a_hung_call_in_the_managers_own_threads_holds_up_neither_a_cancellation_nor_other_calls() -> None:
    offload = ThreadOffload(threads=1)
    began, release = asyncio.Event(), threading.Event()
    loop = asyncio.get_running_loop()

    def block():
        loop.call_soon_threadsafe(began.set)
        release.wait()

    call = asyncio.ensure_future(offload.run(block))
    await began.wait()
    call.cancel()
    try:
        for _ in range(10):
            await asyncio.sleep(0)
        assert call.cancelled()
        assert await asyncio.wait_for(offload.run(len, "abc"), HANG_SECONDS) == 3
    finally:
        release.set()
