"""A poller that fails, or a decision that nothing can end, costs the schedule its verdict and no owner a deadline."""

import asyncio
import base64
import itertools
import threading
from contextlib import asynccontextmanager, suppress
from datetime import timedelta
from functools import partial

import anyio.to_thread
import pytest
from structlog.testing import capture_logs

from fivespot.providers.sdk import SECRETS, ApiModel, NoVerdict, Provider, Selection, Verdict, build_controller
from fivespot.runtime import Key
from fivespot.testing.cluster import EmbeddedCluster
from fivespot.testing.faults import Rule
from fivespot.testing.system import EmbeddedSystem
from support.rare_timers import slow_down_messages
from support.rig import in_memory
from system.simulation.recipients import OPERATORS, Recipients

TOKEN = "s3cr3t-4711-abcdef"
OFF = [{"name": "repairs", "active": False, "until": "forever"}]


class Empty(ApiModel):
    """Nothing to set."""


class Source:
    """Says that the schedule is active until ``close``. While ``problem`` is set, each request awaits it first."""

    def __init__(self, cluster):
        self.close = cluster.clock.now() + timedelta(hours=1)
        self.problem = None

    async def ask(self):
        if self.problem:
            await self.problem()

    def verdict(self, at):
        return Verdict(True, self.close) if at < self.close else Verdict(False)


def polled(source, *, sleeps_first=False, reads=()):
    """Return a provider whose poller asks the source once a minute."""

    class Poller:
        def __init__(self, manager, changed):
            self.changed, self.keys, self.answered = changed, set(), False

        async def run(self):
            await asyncio.sleep(60 if sleeps_first else 0)
            while True:
                await source.ask()
                self.answered = True
                for key in self.keys:
                    self.changed(key)
                await asyncio.sleep(60)

        def latest(self, key, request):
            self.keys.add(key)
            return self.answered

        def forget(self, key):
            self.keys.discard(key)

    def decide(spec, at, context):
        if not context.latest(reads and context.get(SECRETS, "token")):
            raise NoVerdict("NoAnswer", "not read yet")
        return source.verdict(at)

    return Provider("Room", spec=Empty, decide=decide, poller=Poller, reads=reads)


def asking(source):
    async def decide(spec, at):
        await source.ask()
        return source.verdict(at)

    return Provider("Room", spec=Empty, decide=decide, poll=20, timeout=3)


async def key_error():
    raise KeyError(f"row for {TOKEN}")


async def error_in_a_group():
    async with asyncio.TaskGroup() as group:
        group.create_task(key_error())


async def stalled():
    await asyncio.sleep(301)
    raise TimeoutError


async def cancelled_future():
    future = asyncio.get_running_loop().create_future()
    future.cancel()
    await future


class Hang:
    """Ignores cancellations until it is released."""

    def __init__(self, *, in_thread):
        self._in_thread, self._released, self.calls = in_thread, threading.Event(), 0

    async def __call__(self):
        self.calls += 1
        if self._in_thread:
            await anyio.to_thread.run_sync(self._released.wait)
        while not self._released.is_set():
            with suppress(asyncio.CancelledError):
                await asyncio.sleep(5)

    async def release(self):
        self._released.set()
        # Virtual time does not wait for anyio's threads, but for this one.
        while anyio.to_thread.current_default_thread_limiter().borrowed_tokens:
            await asyncio.to_thread(int)
        await asyncio.sleep(6)


@asynccontextmanager
async def providing(cluster, provider):
    await cluster.install(provider.definition())
    schedule = in_memory(cluster).of(provider.resource, "lab")
    schedule.add({})
    async with cluster.manager(partial(build_controller, provider)):
        await asyncio.sleep(90)
        assert schedule.state("Ready")[0] == "True"
        yield schedule


@pytest.mark.contract("C23")
@pytest.mark.parametrize("problem", [key_error, error_in_a_group, cancelled_future])
async def test_a_poller_that_fails_is_reported_and_started_again_and_overrides_act(fivespot_cluster, problem):
    source = Source(fivespot_cluster)
    async with providing(fivespot_cluster, polled(source)) as schedule:
        close, source.problem = schedule.status["nextTransitionTime"], problem
        await asyncio.sleep(61)
        assert schedule.state("Ready") == ("False", "DecisionFailed")
        assert (schedule.status["active"], schedule.status["nextTransitionTime"]) == (True, close)
        schedule.edit(overrides=OFF)
        await asyncio.sleep(2)
        assert (schedule.status["active"], schedule.state("Ready")[0]) == (False, "True")
        schedule.edit(overrides=None)
        await asyncio.sleep(600)
        assert schedule.state("Ready")[0] == "False"
        source.problem = None
        await asyncio.sleep(120)
        assert (schedule.status["active"], schedule.state("Ready")[0]) == (True, "True")


@pytest.mark.contract("C23")
async def test_a_poller_that_fails_a_minute_after_each_start_does_not_keep_looking_repaired(fivespot_cluster):
    source = Source(fivespot_cluster)
    async with providing(fivespot_cluster, polled(source, sleeps_first=True)) as schedule:
        source.problem = key_error
        await asyncio.sleep(200)
        for _ in range(60):
            await asyncio.sleep(15)
            assert schedule.state("Ready")[0] == "False"


@pytest.mark.contract("C23")
async def test_a_poller_whose_requests_time_out_after_five_minutes_does_not_keep_looking_repaired(fivespot_cluster):
    source = Source(fivespot_cluster)
    async with providing(fivespot_cluster, polled(source)) as schedule:
        source.problem = stalled
        await asyncio.sleep(700)
        for _ in range(30):
            await asyncio.sleep(45)
            assert schedule.state("Ready")[0] == "False"


@pytest.mark.contract("C23")
async def test_a_token_that_the_poller_has_read_is_hidden_in_the_text_of_no_verdict(fivespot_cluster):
    cluster, source = fivespot_cluster, Source(fivespot_cluster)
    data = {"token": base64.b64encode(TOKEN.encode()).decode()}
    await cluster.client.apply(SECRETS, Key("default", "token"), {"data": data})

    def refused(at):
        raise NoVerdict("Refused", f"the service refuses {TOKEN}")

    async with providing(cluster, polled(source)) as schedule:
        source.problem, source.verdict = partial(cluster.client.get, SECRETS, Key("default", "token")), refused
        await asyncio.sleep(61)
        assert schedule.state("Ready") == ("False", "Refused")
        assert TOKEN not in str((schedule.status, schedule.events()))


@pytest.mark.contract("C23")
@pytest.mark.parametrize("read_by", ["poller", "decision"])
async def test_a_token_in_a_pollers_error_is_hidden(fivespot_cluster, read_by):
    cluster, source = fivespot_cluster, Source(fivespot_cluster)
    data = {"token": base64.b64encode(TOKEN.encode()).decode()}
    await cluster.client.apply(SECRETS, Key("default", "token"), {"data": data})

    async def problem():
        if read_by == "poller":
            await cluster.client.get(SECRETS, Key("default", "token"))
        await key_error()

    reads = (Selection(SECRETS, name="token"),) if read_by == "decision" else ()
    with capture_logs() as logs:
        async with providing(cluster, polled(source, reads=reads)) as schedule:
            source.problem = problem
            await asyncio.sleep(90)
            shown = [
                schedule.condition("Ready"),
                schedule.events(),
                [each for each in logs if "poller" in each["event"]],
            ]
    assert [("KeyError" in str(each), TOKEN in str(each)) for each in shown] == 3 * [(True, False)]


@pytest.mark.contract("C23")
async def test_a_token_is_hidden_in_an_error_that_the_poller_passes_on_or_raises_at_its_stop(fivespot_cluster):
    cluster = fivespot_cluster
    data = {"token": base64.b64encode(TOKEN.encode()).decode()}
    await cluster.client.apply(SECRETS, Key("default", "token"), {"data": data})

    class Poller:
        def __init__(self, manager, changed):
            self.changed, self.error = changed, None

        async def run(self):
            await asyncio.sleep(100)
            await cluster.client.get(SECRETS, Key("default", "token"))
            self.error = KeyError(f"row for {TOKEN}")
            self.changed(Key("default", "lab"))
            try:
                await asyncio.Event().wait()
            finally:
                await key_error()

        def latest(self, key, request):
            if self.error:
                raise self.error

        def forget(self, key):
            pass

    provider = Provider("Room", spec=Empty, decide=lambda spec, at, c: Verdict(not c.latest(None)), poller=Poller)
    with capture_logs() as logs:
        async with providing(cluster, provider) as schedule:
            await asyncio.sleep(30)
            shown = [schedule.condition("Ready")]
    shown.append([each for each in logs if "poller" in each["event"]])
    assert [("KeyError" in str(each), TOKEN in str(each)) for each in shown] == 2 * [(True, False)]


async def test_a_poller_has_started_before_the_first_decision_asks_it(fivespot_cluster):
    order = []

    class Poller:
        def __init__(self, manager, changed):
            pass

        async def run(self):
            order.append("run")
            await asyncio.Event().wait()

        def latest(self, key, request):
            order.append("latest")

        def forget(self, key):
            pass

    @asynccontextmanager
    async def lifespan():
        await asyncio.sleep(5)
        yield

    def decide(spec, at, context):
        return Verdict(not context.latest(None))

    async with providing(
        fivespot_cluster, Provider("Room", spec=Empty, decide=decide, poller=Poller, lifespan=lifespan)
    ):
        assert order[:2] == ["run", "latest"]


@pytest.mark.contract("C25")
async def test_patience_runs_out_although_two_reasons_alternate(fivespot_cluster):
    source, reasons = Source(fivespot_cluster), itertools.cycle(["Refused", "Slow"])

    async def problem():
        raise NoVerdict(next(reasons), "no answer", patience=120)

    async with providing(fivespot_cluster, asking(source)) as schedule:
        source.problem = problem
        await asyncio.sleep(115)
        assert schedule.state("Ready")[0] == "True"
        await asyncio.sleep(30)
        for _ in range(20):
            assert schedule.state("Ready")[0] == "False"
            await asyncio.sleep(15)


@pytest.mark.contract("C22")
@pytest.mark.parametrize("in_thread", [True, False], ids=["in a thread of anyio", "swallowing its cancellation"])
async def test_a_decision_that_cannot_be_ended_loses_its_verdict_until_it_ends(fivespot_cluster, in_thread):
    source, hang = Source(fivespot_cluster), Hang(in_thread=in_thread)
    async with providing(fivespot_cluster, asking(source)) as schedule:
        close, source.problem = schedule.status["nextTransitionTime"], hang
        try:
            await asyncio.sleep(40)
            assert schedule.state("Ready") == ("False", "DecisionTimedOut")
            assert (schedule.status["active"], schedule.status["nextTransitionTime"], hang.calls) == (True, close, 1)
        finally:
            source.problem = None
            await hang.release()
        assert schedule.state("Ready")[0] == "True"


def late(takes, *, answers):
    """Return a provider whose decisions ignore their time limit of 3 s, and the list of their instants."""
    calls = []

    async def decide(spec, at):
        calls.append(at)
        ends = asyncio.get_running_loop().time() + takes
        with suppress(asyncio.CancelledError):
            await asyncio.sleep(takes)
        await asyncio.sleep(ends - asyncio.get_running_loop().time())
        if not answers:
            raise TimeoutError
        return Verdict(True)

    return Provider("Room", spec=Empty, decide=decide, poll=900, timeout=3), calls


@pytest.mark.contract("C22")
async def test_a_decision_that_fails_long_after_its_time_limit_is_retried_with_a_back_off(fivespot_cluster):
    provider, calls = late(17, answers=False)
    await fivespot_cluster.install(provider.definition())
    in_memory(fivespot_cluster).of(provider.resource, "lab").add({})
    async with fivespot_cluster.manager(partial(build_controller, provider)):
        await asyncio.sleep(3600)
    assert 10 <= len(calls) <= 16


@pytest.mark.contract("C22")
@pytest.mark.parametrize("write_takes", [0, 8], ids=["after the report", "while the report is written"])
async def test_an_answer_long_after_the_time_limit_counts_and_the_next_ones_are_awaited(fivespot_cluster, write_takes):
    class SlowAnswer:
        async def apply(self, request, handler):
            response = await handler(request)
            await asyncio.sleep(write_takes)
            return response

    provider, calls = late(17, answers=True)
    await fivespot_cluster.install(provider.definition())
    schedule = in_memory(fivespot_cluster).of(provider.resource, "lab")
    schedule.add({})
    fivespot_cluster.faults.add(Rule(SlowAnswer(), verb="patch"))
    async with fivespot_cluster.manager(partial(build_controller, provider)):
        await fivespot_cluster.until(lambda: schedule.state("Ready") == ("False", "DecisionTimedOut"), within=20)
        await asyncio.sleep(60)
        assert (schedule.state("Ready")[0], len(calls)) == ("True", 1)
        written = schedule.get()["metadata"]["resourceVersion"]
        await asyncio.sleep(2200)
        assert (schedule.get()["metadata"]["resourceVersion"], len(calls)) == (written, 3)


@pytest.mark.long(in_ci=[0])
@pytest.mark.virtual_time
@pytest.mark.contract("C22", "C23")
@pytest.mark.parametrize(("make", "problem"), [(polled, key_error), (polled, stalled), (asking, None)])
async def test_a_machine_is_back_by_its_deadline_and_operators_get_one_message(make, problem, monkeypatch):
    slow_down_messages(monkeypatch)
    messages, hang = [], Hang(in_thread=True)
    async with EmbeddedCluster(stride=3600) as cluster:
        source = Source(cluster)
        provider = make(source)
        await cluster.install(provider.definition())
        async with EmbeddedSystem(cluster) as system:
            await system.add_cluster("default")
            rig = in_memory(system)
            rig.of(provider.resource, "lab").add({})
            rig.create("lab", "Room", active=None, handback={"deadline": "0s", "onScheduleFailure": "HandBack"})
            async with (
                system.manager(),
                cluster.manager(partial(build_controller, provider), name="rooms"),
                Recipients(cluster, messages.append).open("UTC"),
            ):
                await asyncio.sleep(300)
                assert rig.is_up
                source.problem = problem or hang
                try:
                    await asyncio.sleep((source.close - cluster.clock.now()).total_seconds() - 900)
                    assert rig.is_up
                    await asyncio.sleep(900)
                    assert rig.find_machine() is None
                    await asyncio.sleep(3 * 3600)
                    assert [message.recipient for message in messages] == [OPERATORS]
                finally:
                    await hang.release()


@pytest.mark.contract("C23")
async def test_a_token_is_hidden_if_the_poller_fails_before_the_decision_that_passed_it_ends(fivespot_cluster):
    cluster = fivespot_cluster
    data = {"token": base64.b64encode(TOKEN.encode()).decode()}
    await cluster.client.apply(SECRETS, Key("default", "token"), {"data": data})

    class Poller:
        def __init__(self, manager, changed):
            self.requests = asyncio.Queue()

        async def run(self):
            await self.requests.get()
            await key_error()

        def latest(self, key, request):
            self.requests.put_nowait(request)

        def forget(self, key):
            pass

    async def decide(spec, at, context):
        context.latest(context.get(SECRETS, "token"))
        await asyncio.sleep(0.5)
        return Verdict(True)

    provider = Provider("Room", spec=Empty, decide=decide, poller=Poller, reads=(Selection(SECRETS, name="token"),))
    await cluster.install(provider.definition())
    in_memory(cluster).of(provider.resource, "lab").add({})
    with capture_logs() as logs:
        async with cluster.manager(partial(build_controller, provider)):
            await asyncio.sleep(5)
    assert ("KeyError" in str(logs), TOKEN in str(logs)) == (True, False)
