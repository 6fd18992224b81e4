"""Schedules follow a polled source: overrides end with its changes, and verdicts return with its answers."""

import asyncio
import itertools
import random
from contextlib import asynccontextmanager
from functools import partial

import pytest

from fivespot.providers.sdk import SECRETS, ApiModel, NoVerdict, Provider, Verdict, build_controller
from fivespot.runtime import Key, _redaction
from fivespot.testing.cluster import EmbeddedCluster
from support.rig import in_memory

pytestmark = pytest.mark.virtual_time

DAY = 86_400


class Empty(ApiModel):
    """Nothing to set."""


class Doors:
    """A source and its poller, which asks about one door after the other.

    :param announces: whether it announces unchanged answers too.
    :param keeps: whether it keeps its answers across a failure.
    :ivar request: awaited with the name of each door.
    """

    def __init__(self, *names, announces=True, keeps=True):
        self.source, self.table, self.announces = dict.fromkeys(names, True), {}, announces
        self.keeps = keeps
        self.request = lambda name: asyncio.sleep(0.2)

    def provider(self, decide=None, **options):
        return Provider("Door", spec=Empty, decide=decide or self.decide, poller=self._start, **options)

    def _start(self, manager, changed):
        self.changed = changed
        return self

    async def run(self):
        if not self.keeps:
            self.table = {}
        while True:
            for name in self.source:
                await self.request(name)
                is_news, self.table[name] = self.table.get(name) != self.source[name], self.source[name]
                if is_news or self.announces:
                    self.changed(Key("default", name))
            await asyncio.sleep(60)

    def latest(self, key, name):
        return self.table.get(name)

    def forget(self, key):
        pass

    def decide(self, spec, at, context):
        if (is_open := context.latest(context.name)) is None:
            raise NoVerdict("NoAnswer", "not read yet", patience=30)
        return Verdict(is_open)

    def decide_in_steps(self, spec, at, context):
        yield
        return self.decide(spec, at, context)

    def decide_without_context(self, spec, at):
        return Verdict(self.table.get("front", False))

    def fail(self, fails, *, after=0.2):
        """Let the requests fail for which ``fails(name)`` is true, after so many seconds."""

        async def request(name):
            failing = fails(name)
            await asyncio.sleep(after if failing else 0.2)
            if failing:
                raise ConnectionError("the source is away")

        self.request = request


@asynccontextmanager
async def running(doors, decide="decide"):
    """Yield a schedule for each door."""
    provider = doors.provider(getattr(doors, decide))
    async with EmbeddedCluster(stride=3600) as cluster:
        await cluster.install(provider.definition())
        schedules = [in_memory(cluster).of(provider.resource, name) for name in doors.source]
        for schedule in schedules:
            schedule.add({})
        async with cluster.manager(partial(build_controller, provider)):
            await asyncio.sleep(10)
            yield schedules


async def share_ready(schedule, seconds):
    seen = []
    for _ in range(seconds // 7):
        await asyncio.sleep(7)
        seen.append(schedule.state("Ready")[0] == "True")
    return sum(seen) / len(seen)


@pytest.mark.contract("C24")
@pytest.mark.parametrize("usual", [True, False])
@pytest.mark.parametrize("decide", ["decide", "decide_in_steps", "decide_without_context"])
async def test_an_override_without_an_end_ends_at_the_next_change_of_the_source(decide, usual):
    doors = Doors("front")
    doors.source["front"] = usual
    async with running(doors, decide) as [front]:
        front.edit(overrides=[{"name": "visit", "active": not usual}])
        await asyncio.sleep(300)
        assert (front.status["active"], front.events("OverrideOpenEnded")) == (not usual, [])
        for is_open in (not usual, usual):
            doors.source["front"] = is_open
            await asyncio.sleep(61)
            assert (front.status["active"], front.status["overrides"][0]["state"]) == (is_open, "Expired")


@pytest.mark.contract("C24")
async def test_an_override_that_is_stored_as_open_ended_stays_so(fivespot_cluster):
    cluster, doors = fivespot_cluster, Doors("front")
    unpolled = Provider("Door", spec=Empty, decide=lambda spec, at: Verdict(True))
    await cluster.install(unpolled.definition())
    front = in_memory(cluster).of(unpolled.resource, "front")
    front.add({"overrides": [{"name": "repairs", "active": False}]})
    async with cluster.manager(partial(build_controller, unpolled)):
        await asyncio.sleep(5)
    assert front.status["overrides"][0]["openEnded"]
    async with cluster.manager(partial(build_controller, doors.provider())):
        for is_open in (True, False, True):
            doors.source["front"] = is_open
            await asyncio.sleep(61)
            assert (front.status["active"], front.state("Ready")) == (False, ("True", "Overridden"))


@pytest.mark.contract("C23")
@pytest.mark.parametrize("seed", [None, 1, 2], ids=["regularly", "at random", "at random again"])
async def test_a_source_that_fails_one_request_in_ten_gives_verdicts_for_most_of_a_day(seed):
    doors, requests, rng = Doors("front"), itertools.count(1), random.Random(seed)
    async with running(doors) as [front]:
        doors.fail(lambda _: next(requests) % 10 == 0 if seed is None else rng.random() < 0.1)
        assert 0.85 <= await share_ready(front, DAY) < 1


@pytest.mark.contract("C23")
@pytest.mark.parametrize(("announces", "every", "hangs"), [(False, 10, 0.2), (False, 7, 20), (True, 3, 100)])
async def test_a_poller_that_drops_its_answers_has_verdicts_30_seconds_after_each_restart(announces, every, hangs):
    doors, requests = Doors("front", announces=announces, keeps=False), itertools.count(1)
    async with running(doors) as [front]:
        doors.fail(lambda _: next(requests) % every == 0, after=hangs)
        cycle = 60 * (every - 1) + hangs
        assert await share_ready(front, 7200) == pytest.approx(1 - 31 / cycle, abs=0.02)
        doors.fail(lambda _: True, after=900)
        await asyncio.sleep(961)
        assert await share_ready(front, 1800) == 0


@pytest.mark.contract("C23")
@pytest.mark.parametrize("decide", ["decide", "decide_without_context"])
async def test_a_source_that_keeps_failing_gives_no_verdict_until_it_answers(decide):
    doors = Doors("front")
    async with running(doors, decide) as [front]:
        doors.fail(lambda _: True)
        await asyncio.sleep(40)
        # The decision that this causes must not be reused after the failure.
        front.edit(overrides=[])
        await asyncio.sleep(11)
        assert front.state("Ready") == ("False", "DecisionFailed")
        assert await share_ready(front, 3600) == 0
        doors.fail(lambda _: False)
        await asyncio.sleep(91)
        assert front.state("Ready")[0] == "True"


@pytest.mark.contract("C23")
@pytest.mark.parametrize("hangs", [20, 127, 550])
async def test_a_source_that_hangs_and_fails_gives_no_verdict_until_it_answers(hangs):
    doors = Doors("front")
    async with running(doors) as [front]:
        doors.fail(lambda _: True, after=hangs)
        await asyncio.sleep(60 + 2 * hangs)
        assert await share_ready(front, 3600) == 0
        doors.fail(lambda _: False)
        await asyncio.sleep(hangs + 91)
        assert front.state("Ready")[0] == "True"


@pytest.mark.contract("C23")
@pytest.mark.parametrize("keeps", [True, False])
async def test_an_answer_for_one_schedule_does_not_revive_the_old_answer_of_another(keeps):
    doors = Doors("front", "back", keeps=keeps)
    async with running(doors) as [front, back]:
        doors.fail(lambda name: name == "back", after=200)
        await asyncio.sleep(500)
        assert await share_ready(back, 1800) == 0
        # If the poller keeps its answers, the new one for the front door looks like the old ones of the next test.
        share = await share_ready(front, 1800)
        assert share == 0 if keeps else share > 0.75


@pytest.mark.contract("C23")
@pytest.mark.parametrize("when", ["at its start", "after any answer"])
async def test_a_poller_that_announces_old_answers_and_hangs_gives_no_verdict(when):
    class Talkative(Doors):
        async def run(self):
            while True:
                for name in self.source:
                    if name == ("front" if when == "at its start" else "back"):
                        for each in self.table:
                            self.changed(Key("default", each))
                    await self.request(name)
                    self.table[name] = self.source[name]
                await asyncio.sleep(60)

    doors = Talkative("front", "back")
    async with running(doors) as [_, back]:
        doors.fail(lambda name: name == "back", after=240)
        await asyncio.sleep(600)
        assert await share_ready(back, 3600) == 0


@pytest.mark.contract("C23")
@pytest.mark.parametrize("attempts", [2, 3, 5, 9])
async def test_a_poller_that_announces_old_answers_while_it_retries_gives_no_verdict(attempts):
    class Patient(Doors):
        async def run(self):
            errors = 0
            while True:
                try:
                    await self.request("front")
                    errors, self.table = 0, dict(self.source)
                except ConnectionError:
                    if (errors := errors + 1) == attempts:
                        raise
                self.changed(Key("default", "front"))
                await asyncio.sleep(60)

    doors = Patient("front")
    async with running(doors) as [front]:
        doors.fail(lambda _: True)
        await asyncio.sleep(4 * 60 * attempts)
        assert await share_ready(front, 3600) == 0
        doors.fail(lambda _: False)
        await asyncio.sleep(600)
        assert front.state("Ready")[0] == "True"


@pytest.mark.contract("C23")
async def test_a_poller_that_drops_its_answers_needs_no_announcements_if_its_schedules_poll():
    class Silent(Doors):
        def _start(self, manager, changed):
            return super()._start(manager, lambda key: None)

        def provider(self, decide=None):
            return super().provider(decide, poll=30)

    doors, requests = Silent("front", keeps=False), itertools.count(1)
    async with running(doors) as [front]:
        doors.fail(lambda _: next(requests) % 10 == 0)
        assert await share_ready(front, 7200) >= 0.85


@pytest.mark.contract("C23")
async def test_a_poller_that_fails_right_after_each_answer_gives_no_verdict():
    doors = Doors("front", "back")
    async with running(doors) as [front, _]:
        doors.fail(lambda name: name == "back", after=20)
        await asyncio.sleep(75)
        assert await share_ready(front, 1800) == 0


@pytest.mark.contract("C23")
async def test_a_poller_that_announces_only_changes_gets_its_verdicts_back():
    doors, failures = Doors("front", announces=False), [True]
    async with running(doors) as [front]:
        doors.fail(lambda _: failures and failures.pop())
        await asyncio.sleep(55)
        assert front.state("Ready")[0] == "False"
        await asyncio.sleep(30)
        assert front.state("Ready")[0] == "True"


@pytest.mark.contract("C23")
async def test_schedules_without_a_verdict_hide_each_others_secrets_and_do_not_decode_them_again(
    fivespot_cluster, monkeypatch
):
    cluster, doors, decoded = fivespot_cluster, Doors(), []
    spell = _redaction._credential_spellings
    monkeypatch.setattr(_redaction, "_credential_spellings", lambda *pair: decoded.append(pair) or spell(*pair))
    tokens = {f"door-{number}": f"k3y-{number}-0a1b2c3d" for number in range(80)}

    def decide(spec, at, context):
        context.get(SECRETS, context.name)
        context.latest(context.name)
        raise NoVerdict("Refused", f"the request with {tokens['door-7']} is refused", retry=600)

    provider = doors.provider(decide, reads=(SECRETS,))
    await cluster.install(provider.definition())
    for name, token in tokens.items():
        await cluster.client.apply(SECRETS, Key("default", name), {"stringData": {"token": token}})
    schedules = [in_memory(cluster).of(provider.resource, name) for name in tokens]
    async with cluster.manager(partial(build_controller, provider)):
        for schedule in (schedules[7], *schedules[:7], *schedules[8:]):
            schedule.add({})
            await asyncio.sleep(0.1)
    assert {schedule.state("Ready") for schedule in schedules} == {("False", "Refused")}
    assert tokens["door-7"] not in str([schedule.status for schedule in schedules])
    assert len(decoded) == len(tokens)
