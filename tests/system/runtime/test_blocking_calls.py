"""A blocking call that hangs costs one object its runs and its controller a thread, and nothing else."""

from __future__ import annotations

import asyncio
import math
import threading
from collections import Counter
from concurrent import futures
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import replace
from datetime import timedelta
from functools import partial

import pytest
from structlog.testing import capture_logs

from fivespot.operator import Key, controller_for, merge_patch
from fivespot.providers.sdk import ApiModel, Provider, Verdict, build_controller
from fivespot.runtime import Result
from fivespot.runtime.blocking_calls import give_up_hung_calls, install_executor, install_executor_unless_chosen
from fivespot.runtime.manager import ManagerSettings
from fivespot.runtime.objects import rfc3339
from fivespot.runtime.thread_pool import THREADS_PER_CALLER, Caller, ThreadBound, ThreadPool, current_caller
from fivespot.testing.cluster import EmbeddedCluster
from fivespot.testing.virtual_time import VirtualTimeLoop, run_virtual
from support.busy_machine import HANG_SECONDS
from support.notes import NOTES, A, Note, ready, status_in, with_note


class Source:
    """A blocking SDK. Virtual time passes during the calls that hang, and stands still for all others.

    :param threads: the calls that can hang at once; further ones are expected to wait for a thread.
    """

    def __init__(self, threads=1000):
        self.threads = threads
        self.hanging = 0
        self.hangs_for = set()
        self.calls = Counter()
        self._released = threading.Event()

    async def ask(self, name):
        self.calls[name] += 1
        if name not in self.hangs_for:
            return await asyncio.to_thread(len, name)
        started = threading.Event()
        call = super(VirtualTimeLoop, asyncio.get_running_loop()).run_in_executor(None, self._hang, started)
        if self.hanging < self.threads:
            assert started.wait(HANG_SECONDS)
        return await call

    def _hang(self, started):
        self.hanging += 1
        started.set()
        self._released.wait()

    def release(self):
        self.hangs_for.clear()
        self._released.set()

    async def recover(self, name, *, step=0):
        """Let the calls return, and wait for the next call about ``name``; by default without any time passing."""
        before = self.calls[name]
        self.release()
        while self.calls[name] == before:
            await asyncio.to_thread(int)
            await asyncio.sleep(step)


class Empty(ApiModel):
    """Nothing to set."""


@pytest.mark.contract("C20")
async def test_hung_schedules_keep_their_close_and_overrides_and_delay_no_other(fivespot_cluster) -> None:
    cluster, source = fivespot_cluster, Source()
    close = cluster.clock.now() + timedelta(hours=5)

    async def decide(spec, at, context):
        await source.ask(context.name)
        return Verdict(True, until=close)

    async def status(name):
        return (await cluster.client.get(provider.resource, Key("default", name))).decode()["status"]

    provider = Provider("Ledger", spec=Empty, decide=decide, poll=20, timeout=45)
    hung = {"a", *(f"hung-{number}" for number in range(12))}
    await cluster.install(provider.definition())
    for name in (*hung, "sound"):
        await cluster.client.apply(provider.resource, Key("default", name), {"spec": {}})
    async with cluster.manager(partial(build_controller, provider), strict=True):
        await asyncio.sleep(5)
        source.hangs_for |= hung
        await asyncio.sleep(220)
        assert source.calls["sound"] > 10
        assert ready(await status("sound"))[0] == "True"
        assert ready(await status("a"))[:2] == ("False", "DecisionTimedOut")
        assert "thread" in ready(await status("a"))[2]
        assert (await status("a"))["nextTransitionTime"] == rfc3339(close)

        override = {"name": "off", "active": False, "until": rfc3339(close)}
        await cluster.client.patch(provider.resource, A, merge_patch({"spec": {"overrides": [override]}}))
        await asyncio.sleep(0.1)
        assert (await status("a"))["active"] is False
        assert {source.calls[name] for name in hung} == {2}

        await source.recover("hung-0")
        await asyncio.sleep(0.1)
        assert ready(await status("hung-0"))[0] == "True"


@pytest.mark.long(in_ci=[0])
@pytest.mark.contract("C21")
@pytest.mark.parametrize(("workers", "threads"), [(0, 32), (4, 32), (40, 40)])
async def test_schedules_behind_hung_calls_say_so_keep_their_overrides_and_recover(fivespot_cluster, workers, threads):
    cluster, source = fivespot_cluster, Source(threads)
    close = cluster.clock.now() + timedelta(hours=5)

    async def decide(spec, at, context):
        if context.name != "without-threads":
            await source.ask(context.name)
        return Verdict(True, until=close)

    async def statuses():
        return {each.key.name: each.decode()["status"] for each in await cluster.client.list(provider.resource)}

    # A copy has the default number of workers as an argument, and must not take it for a choice.
    provider = replace(Provider("Ledger", spec=Empty, decide=decide, poll=300, workers=workers), timeout=5)
    names = {f"row-{number}" for number in range(50)}
    await cluster.install(provider.definition())
    for name in (*names, "without-threads"):
        await cluster.client.apply(provider.resource, Key("default", name), {"spec": {}})
    async with cluster.manager(partial(build_controller, provider), strict=True):
        await asyncio.sleep(5)
        source.hangs_for |= names
        with capture_logs() as logs:
            await asyncio.sleep(1500)
        found = await statuses()
        assert source.hanging == threads
        assert [each["threads"] for each in logs if "threads" in each] == [threads]
        assert ready(found.pop("without-threads"))[0] == "True"
        assert {ready(each)[:2] for each in found.values()} == {("False", "DecisionTimedOut")}
        assert {each["nextTransitionTime"] for each in found.values()} == {rfc3339(close)}
        waiting = [name for name, status in found.items() if f"{threads} threads" in ready(status)[2]]
        assert len(waiting) == len(names) - threads

        override = {"name": "off", "active": False, "until": rfc3339(close)}
        change = merge_patch({"spec": {"overrides": [override]}})
        await cluster.client.patch(provider.resource, Key("default", waiting[0]), change)
        await asyncio.sleep(0.1)
        assert (await statuses())[waiting[0]]["active"] is False

        before = source.calls.copy()
        source.release()
        while any(source.calls[name] == before[name] for name in names):
            await asyncio.to_thread(int)
        await asyncio.sleep(1)
        assert {ready(each)[0] for each in (await statuses()).values()} == {"True"}


@pytest.mark.long(in_ci=[0])
@pytest.mark.contract("C21")
@pytest.mark.parametrize(("hung", "workers", "threads"), [(7, 0, 32), (15, 0, 32), (12, 48, 48)])
async def test_retries_of_calls_that_were_given_up_leave_threads_for_other_schedules(
    fivespot_cluster, hung, workers, threads
):
    cluster, source = fivespot_cluster, Source(threads)

    async def decide(spec, at, context):
        await asyncio.wait_for(source.ask(context.name), 2)
        return Verdict(True)

    provider = Provider("Ledger", spec=Empty, decide=decide, poll=20, workers=workers)
    names = [f"row-{number}" for number in range(hung + 14)]
    await cluster.install(provider.definition())
    for name in names:
        await cluster.client.apply(provider.resource, Key("default", name), {"spec": {}})

    async def not_ready():
        found = await cluster.client.list(provider.resource)
        return {each.key.name for each in found if ready(each.decode()["status"])[0] != "True"}

    async with cluster.manager(partial(build_controller, provider)):
        await asyncio.sleep(5)
        source.hangs_for |= set(names[:hung])
        try:
            await asyncio.sleep(30)
            for _ in range(30):
                await asyncio.sleep(19)
                assert await not_ready() == source.hangs_for
            assert source.hanging == threads
        finally:
            await source.recover(names[0], step=1)
        await asyncio.sleep(60)
        assert await not_ready() == set()


@pytest.mark.parametrize(("keys", "spare"), [(8, 8), (16, 8), (17, 0), (27, 0)])
async def test_keys_with_hung_calls_share_the_whole_bound_and_others_get_more_if_those_are_few(keys, spare) -> None:
    install_executor()
    bound, release, began = ThreadBound("ledgers"), threading.Event(), threading.Semaphore(0)

    def hang():
        began.release()
        release.wait()

    async def gets_a_thread(name):
        current_caller.set(Caller(bound, Key("default", name), bound))
        call = asyncio.get_running_loop().run_in_executor(None, hang)
        started = not current_caller.get().waited
        assert not started or began.acquire(timeout=HANG_SECONDS)
        call.cancel()
        await asyncio.sleep(0)
        return started

    try:
        assert [await gets_a_thread(f"old-{number % keys}") for number in range(33)] == [True] * 32 + [False]
        assert [await gets_a_thread(f"new-{number}") for number in range(9)] == [True] * spare + [False] * (9 - spare)
    finally:
        release.set()


@pytest.mark.contract("C21")
async def test_the_bound_is_exceeded_only_once_no_thread_serves_a_healthy_key() -> None:
    pool, bound, release, began = ThreadPool(), ThreadBound("ledgers", 4), threading.Event(), threading.Semaphore(0)

    def hang():
        began.release()
        release.wait()

    def start(name):
        current_caller.set(Caller(bound, Key("default", name), bound))
        call = pool.submit(hang)
        assert began.acquire(timeout=HANG_SECONDS)
        return call

    try:
        for _ in range(3):
            start("stuck").cancel()
        slow = start("slow")
        current_caller.set(Caller(bound, A, bound))
        waiting = [pool.submit(hang) for _ in range(3)]
        assert [call.has_thread for call in waiting] == [False] * 3
        slow.cancel()
        assert [call.has_thread for call in waiting] == [True, True, False], "one for each retry"
    finally:
        release.set()
        pool.shutdown()


@pytest.mark.long(in_ci=[0])
@pytest.mark.contract("C21")
@pytest.mark.parametrize("form", ["provider", "operator"])
@pytest.mark.parametrize(("count", "advised"), [(3, False), (45, True)])
async def test_a_time_out_names_workers_only_after_a_wait_for_a_thread(fivespot_cluster, form, count, advised):
    cluster, source = await with_note(fivespot_cluster), Source(32)

    async def ask(*_):
        await asyncio.gather(*(source.ask("slow") for _ in range(5)))

    provider = Provider("Ledger", spec=Empty, decide=ask, timeout=5)
    await cluster.install(provider.definition())
    resource = provider.resource if form == "provider" else NOTES
    build = partial(build_controller, provider) if form == "provider" else controller_for(NOTES, Note, ask, timeout=5)
    for number in range(count):
        await cluster.client.apply(resource, Key("default", f"row-{number}"), {"spec": {}})
    source.hangs_for.add("slow")
    async with cluster.manager(build):
        await asyncio.sleep(600)
        messages = [ready(each.decode()["status"])[2] for each in await cluster.client.list(resource)]
        source.release()
    advice = "workers to 32" if form == "provider" else "workers below its present 8"
    assert (any("workers" in each for each in messages), any(advice in each for each in messages)) == (advised, advised)


@pytest.mark.parametrize(("form", "threads"), [("timer", 32), ("daemon", 50)])
async def test_timers_share_the_threads_of_their_controller_and_daemons_do_not(fivespot_cluster, form, threads):
    cluster, source = await with_note(fivespot_cluster), Source(threads)
    source.hangs_for.add("beside")
    for number in range(49):
        await cluster.client.apply(NOTES, Key("default", f"note-{number}"), {"spec": {"text": ""}})

    async def reconcile(key):
        await source.ask("run")

    async def reconcile_elsewhere(key):
        await source.ask("other controller")
        return Result(requeue_after=10)

    def build(context):
        controller = context.controller("notes", reconcile, timeout=7)
        add = partial(controller.timer, interval=3) if form == "timer" else controller.daemon
        add(context.cache.informer(NOTES), lambda obj: source.ask("beside"))
        return controller

    def build_other(context):
        controller = context.controller("other", reconcile_elsewhere)
        controller.at_start(partial(controller.enqueue, A))
        return controller

    async with cluster.manager(build, build_other, strict=True):
        await asyncio.sleep(295)
        assert (source.hanging, source.calls["other controller"]) == (threads, 30)
        await source.recover("other controller", step=1)


@pytest.mark.contract("C21")
async def test_a_thread_that_becomes_free_goes_to_one_waiting_object_and_any_can_be_finalized(fivespot_cluster) -> None:
    cluster, source, brief, finalized = await with_note(fivespot_cluster), Source(31), Source(), []
    source.hangs_for.add("stalled")
    brief.hangs_for.add("a")
    runs = []

    async def reconcile(note, context):
        runs.append(context.key.name)
        if note.spec.text == "":
            await source.ask("stalled")
        elif context.key == A and brief.hangs_for:
            await brief.ask("a")

    def finalize(note, context):
        finalized.append(context.key.name)

    declared = controller_for(NOTES, Note, reconcile, timeout=7, finalizer="example.com/notes", finalize=finalize)
    async with cluster.manager(declared, strict=True):
        await asyncio.sleep(1)
        for number in range(60):
            last = await cluster.client.apply(NOTES, Key("default", f"note-{number:02}"), {"spec": {"text": ""}})
        await asyncio.sleep(200)
        assert source.hanging == 31
        await cluster.client.delete(NOTES, last.key, uid=last.head.uid)
        await asyncio.sleep(1)
        assert finalized == [last.key.name]
        suspended = Key("default", "note-58")
        await cluster.client.patch(NOTES, suspended, merge_patch({"spec": {"text": "needs no thread"}}))
        await asyncio.sleep(1)
        assert ready((await cluster.client.get(NOTES, suspended)).decode()["status"])[0] == "True"

        source.threads = 32
        brief.release()
        while source.hanging < 32:
            await asyncio.to_thread(int)
        await cluster.client.apply(NOTES, Key("default", "later"), {"spec": {"text": "needs no thread"}})
        await asyncio.sleep(1)
        assert "later" in runs
        source.release()


@pytest.mark.parametrize("form", ["declared", "plain", "timer"])
async def test_a_function_is_not_called_again_until_its_hung_call_returns(fivespot_cluster, form) -> None:
    cluster, source = await with_note(fivespot_cluster), Source()
    source.hangs_for.add("a")

    async def work(*_):
        await source.ask("a")

    def build(context):
        if form == "declared":
            return controller_for(NOTES, Note, work, timeout=7)(context)
        controller = context.controller("notes", work, timeout=7)
        if form == "timer":
            controller.timer(context.cache.informer(NOTES), work, interval=3)
        else:
            controller.watches(context.cache.informer(NOTES))
        return controller

    async with cluster.manager(build, strict=True):
        await asyncio.sleep(100)
        await cluster.client.patch(NOTES, A, merge_patch({"spec": {"text": "edited"}}))
        status = await status_in(cluster, 500)
        assert source.calls["a"] == 1
        await source.recover("a", step=1 if form == "timer" else 0)
        if form == "declared":
            assert (status["observedGeneration"], "thread" in ready(status)[2]) == (2, True)
            assert ready(await status_in(cluster, 0.1))[0] == "True"


async def test_a_call_that_a_run_has_left_in_the_background_holds_up_no_run(fivespot_cluster) -> None:
    cluster, source, tasks = await with_note(fivespot_cluster), Source(), []
    source.hangs_for.add("backup")

    async def reconcile(note, context):
        if not tasks:
            tasks.append(asyncio.create_task(source.ask("backup")))
        await source.ask("progress")
        context.requeue_after = 10

    async with cluster.manager(controller_for(NOTES, Note, reconcile), strict=True):
        await asyncio.sleep(45)
        assert source.calls["progress"] == 5
        await source.recover("progress", step=1)
        await cluster.until(tasks[0].done, within=86_400)


async def test_a_run_that_has_handled_its_own_timeout_holds_up_no_later_one(fivespot_cluster) -> None:
    cluster, source = await with_note(fivespot_cluster), Source()
    source.hangs_for.add("one")

    async def reconcile(note, context):
        with suppress(TimeoutError):
            await asyncio.wait_for(source.ask(note.spec.text), 2)
        context.requeue_after = 60

    async with cluster.manager(controller_for(NOTES, Note, reconcile), strict=True):
        await asyncio.sleep(5)
        await cluster.client.patch(NOTES, A, merge_patch({"spec": {"text": "two"}}))
        assert (ready(await status_in(cluster, 1))[0], source.calls["two"]) == ("True", 1)
        await source.recover("two", step=60)


def test_a_loop_that_closes_waits_for_a_call_that_only_the_stop_has_cut_off() -> None:
    started, closing, saved = threading.Event(), threading.Event(), []

    def save():
        started.set()
        closing.wait()
        saved.append(sum(1 for _ in range(3_000_000)))

    async def stop_during_the_call():
        install_executor()
        call = asyncio.get_running_loop().run_in_executor(None, save)
        started.wait()
        give_up_hung_calls()
        call.cancel()
        closing.set()

    asyncio.run(stop_during_the_call())
    assert saved


@pytest.mark.parametrize(("grace", "wait"), [(90, 85), (3, 15), (math.inf, round(threading.TIMEOUT_MAX))])
def test_a_call_that_the_stop_has_cut_off_gets_the_rest_of_the_grace_and_is_then_named(monkeypatch, grace, wait):
    source, waits = Source(), []
    source.hangs_for.add("a")
    # The wait itself would take real time.
    monkeypatch.setattr(futures, "wait", lambda calls, seconds: waits.append((len(calls), round(seconds))))

    async def stop_during_the_call():
        async with EmbeddedCluster() as cluster:
            await with_note(cluster)
            declared = controller_for(NOTES, Note, lambda *_: source.ask("a"))
            async with cluster.manager(declared, settings=ManagerSettings(grace=grace)):
                await asyncio.sleep(1)

    with capture_logs() as logs:
        run_virtual(stop_during_the_call())
    source.release()
    assert waits == [(1, wait)]
    assert [each["objects"] for each in logs if "objects" in each and each["log_level"] == "warning"] == [[str(A)]]


async def test_calls_share_a_bounded_number_of_threads_and_pass_on_errors() -> None:
    install_executor()
    assert len({await asyncio.to_thread(threading.current_thread) for _ in range(20)}) == 1
    together = threading.Barrier(THREADS_PER_CALLER, timeout=HANG_SECONDS)

    def meet():
        together.wait()
        return threading.current_thread()

    threads = await asyncio.gather(*(asyncio.to_thread(meet) for _ in range(10 * THREADS_PER_CALLER)))
    assert len(set(threads)) == THREADS_PER_CALLER
    with pytest.raises(ZeroDivisionError):
        await asyncio.to_thread(divmod, 1, 0)


async def test_threads_that_stay_idle_end_except_for_a_few(monkeypatch) -> None:
    monkeypatch.setattr("fivespot.runtime.thread_pool._IDLE_SECONDS", 0.01)
    install_executor()
    count = THREADS_PER_CALLER + 5
    together, threads = threading.Barrier(count, timeout=HANG_SECONDS), []

    def meet():
        together.wait()
        threads.append(threading.current_thread())

    async def call(owner):
        current_caller.set(Caller(owner, A))
        await asyncio.to_thread(meet)

    await asyncio.gather(*map(call, range(count)))
    while (alive := sum(each.is_alive() for each in threads)) > THREADS_PER_CALLER:
        await asyncio.sleep(0.01)
    assert alive == THREADS_PER_CALLER


@pytest.mark.parametrize("chosen", [False, True])
def test_a_default_executor_that_the_program_has_set_stays(chosen) -> None:
    async def thread_of_a_call():
        if chosen:
            asyncio.get_running_loop().set_default_executor(ThreadPoolExecutor(1))
        before = await asyncio.to_thread(threading.current_thread)
        await install_executor_unless_chosen()
        return before, await asyncio.to_thread(threading.current_thread)

    before, after = run_virtual(thread_of_a_call())
    assert (after is before) == chosen
