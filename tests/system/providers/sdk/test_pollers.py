"""Schedules follow a polled source: overrides end with its changes, and verdicts return with its answers."""

import asyncio
import itertools
import math
import random
from contextlib import asynccontextmanager, suppress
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


class Poller:
    """Asks about one door after the other."""

    def __init__(self, doors, manager, changed):
        self.doors, self.changed, self.table = doors, changed, {}
        doors.poller = self

    async def run(self):
        while True:
            await self.ask()
            await asyncio.sleep(60)

    async def ask(self):
        for name in self.doors.source:
            await self.doors.request(name)
            self.table[name] = self.doors.source[name]
            self.changed(Key("default", name))

    def latest(self, key, name):
        return self.table.get(name)

    def forget(self, key):
        pass


class Forgiving(Poller):
    async def ask(self):
        with suppress(ConnectionError):
            await super().ask()


class Returning(Poller):
    async def run(self):
        with suppress(ConnectionError):
            await super().run()


class Doors:
    """A source, and the provider that polls it.

    :ivar request: awaited with the name of each door.
    :ivar poller: the latest one.
    """

    def __init__(self, *names, poller=Poller):
        self.source, self.make_poller = dict.fromkeys(names, True), partial(poller, self)
        self.request = lambda name: asyncio.sleep(0.2)

    def provider(self, decide=None, **options):
        return Provider("Door", spec=Empty, decide=decide or self.decide, poller=self.make_poller, **options)

    def decide(self, spec, at, context):
        if (is_open := context.latest(context.name)) is None:
            raise NoVerdict("NoAnswer", "not read yet", patience=30)
        return Verdict(is_open)

    def decide_in_steps(self, spec, at, context):
        yield
        return self.decide(spec, at, context)

    def decide_without_context(self, spec, at):
        return Verdict(self.poller.table.get("front", False))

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
    unpolled = Provider("Door", spec=Empty, decide=lambda spec, at: Verdict(True, foreseen=True))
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


@pytest.mark.long
@pytest.mark.contract("C23")
@pytest.mark.parametrize("seed", [None, 1, 2], ids=["regularly", "at random", "at random again"])
async def test_a_source_that_fails_one_request_in_ten_gives_verdicts_for_most_of_a_day(seed):
    doors, requests, rng = Doors("front"), itertools.count(1), random.Random(seed)
    async with running(doors) as [front]:
        doors.fail(lambda _: next(requests) % 10 == 0 if seed is None else rng.random() < 0.1)
        assert 0.85 <= await share_ready(front, DAY) < 1


@pytest.mark.contract("C23")
@pytest.mark.parametrize(("every", "hangs"), [(10, 0.2), (7, 20), (3, 100)])
async def test_verdicts_are_back_30_seconds_after_each_restart(every, hangs):
    doors, requests = Doors("front"), itertools.count(1)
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
async def test_an_answer_for_one_schedule_does_not_revive_the_old_answer_of_another():
    doors = Doors("front", "back")
    async with running(doors) as [front, back]:
        doors.fail(lambda name: name == "back", after=200)
        await asyncio.sleep(500)
        assert await share_ready(back, 1800) == 0
        assert await share_ready(front, 1800) > 0.75


@pytest.mark.contract("C23")
@pytest.mark.parametrize("decide", ["decide", "decide_without_context"])
@pytest.mark.parametrize(("poller", "hangs"), [(Forgiving, 0.2), (Returning, 0.2), (Poller, DAY)])
async def test_the_answer_of_a_poller_that_falls_silent_counts_for_ten_minutes(poller, hangs, decide):
    doors = Doors("front", poller=poller)
    async with running(doors, decide) as [front]:
        doors.fail(lambda _: True, after=hangs)
        await asyncio.sleep(585)
        assert front.state("Ready")[0] == "True"
        await asyncio.sleep(10)
        assert (front.state("Ready"), front.status["active"]) == (("False", "DecisionFailed"), True)
        assert await share_ready(front, 1800) == 0


@pytest.mark.contract("C23")
async def test_a_new_schedule_does_not_get_an_expired_answer_and_the_next_answer_revives_all():
    doors = Doors("front", "back", poller=Forgiving)
    async with running(doors) as [front, back]:
        doors.fail(lambda _: True)
        back.delete()
        await asyncio.sleep(900)
        back.add({})
        await asyncio.sleep(1)
        assert back.state("Ready")[0] == "False"
        doors.fail(lambda _: False)
        await asyncio.sleep(61)
        assert [each.state("Ready")[0] for each in (front, back)] == ["True", "True"]


@pytest.mark.contract("C23")
@pytest.mark.parametrize(("max_age", "share"), [(120, 0.015), (3600, 0.5), (math.inf, 1)])
async def test_a_poller_says_how_long_its_answers_count(max_age, share):
    doors = Doors("front", poller=type("Aging", (Forgiving,), {"max_age": max_age}))
    async with running(doors) as [front]:
        doors.fail(lambda _: True)
        assert await share_ready(front, 7200) == pytest.approx(share, abs=0.005)


@pytest.mark.parametrize("max_age", [0, None, "1h", math.nan])
async def test_a_max_age_that_is_no_number_of_seconds_is_refused(max_age):
    with pytest.raises(TypeError, match=r"Aging\.max_age"):
        async with running(Doors(poller=type("Aging", (Poller,), {"max_age": max_age}))):
            pass


@pytest.mark.contract("C23")
async def test_a_poller_that_cannot_be_made_again_is_reported_until_it_can():
    class Fragile(Poller):
        def __init__(self, doors, manager, changed):
            if not doors.source:
                raise FileNotFoundError
            super().__init__(doors, manager, changed)

    doors = Doors("front", poller=Fragile)
    async with running(doors) as [front]:
        doors.fail(lambda _: doors.source.clear() is None)
        await asyncio.sleep(300)
        assert "FileNotFoundError" in front.condition("Ready")["message"]
        doors.source["front"] = False
        doors.fail(lambda _: False)
        await asyncio.sleep(91)
        assert (front.state("Ready")[0], front.status["active"]) == ("True", False)


@pytest.mark.contract("C23")
async def test_a_poller_that_fails_right_after_each_answer_gives_no_verdict():
    doors = Doors("front", "back")
    async with running(doors) as [front, _]:
        doors.fail(lambda name: name == "back", after=20)
        await asyncio.sleep(75)
        assert await share_ready(front, 1800) == 0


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
