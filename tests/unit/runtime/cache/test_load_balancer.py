"""Informers behind a load balancer that cuts silent connections, in virtual time."""

from __future__ import annotations

import asyncio
import random
from itertools import pairwise

import pytest
from structlog.testing import capture_logs

from fivespot.runtime.cache import ReflectorSettings
from fivespot.runtime.errors import BrokenStreamError, ConnectError, DeadlineError

from .fakes import WIDGETS, Recorder, Server, encode, make_cache, make_client

pytestmark = pytest.mark.virtual_time


def now():
    return asyncio.get_running_loop().time()


class BalancedServer(Server):
    """Times its watches as kube-apiserver does, behind a balancer with an idle timeout.

    A bookmark is due once a minute and 2 s before the end, and is sent only if the version has moved on.
    """

    idle_timeout = 35.0
    buffering = False
    cuts = 0

    async def stream(self, request):
        stream = await super().stream(request)
        read, end = stream.readline, now() + int(request.query["timeoutSeconds"])
        begun = int(request.query.get("resourceVersion", self.revision))
        bookmarks = [*range(round(now()) + 60, round(end) - 2, 60), end - 2]

        async def readline():
            if self.buffering and "sendInitialEvents" not in request.query:
                await asyncio.sleep(request.limits.read)
                raise DeadlineError("nothing arrived")
            cut, idle = now() + self.idle_timeout, now() + request.limits.read
            while True:
                due = min(*bookmarks[:1], end, cut, idle)
                try:
                    async with asyncio.timeout_at(due):
                        return await read()
                except TimeoutError:
                    pass
                if due == end:
                    return b""
                if due in (cut, idle):
                    self.cuts += 1
                    raise BrokenStreamError("cut") if due == cut else DeadlineError("nothing arrived")
                del bookmarks[0]
                if self.revision > begun:
                    return encode({"type": "BOOKMARK", "object": {"metadata": {"resourceVersion": str(self.revision)}}})

        stream.readline = readline
        return stream


@pytest.fixture
def server():
    server = BalancedServer()
    server.put(WIDGETS, "a")
    return server


def complaints(logs):
    return [each for each in logs if each["log_level"] != "debug"]


@pytest.mark.parametrize("busy", [False, True], ids=["quiet cluster", "busy cluster"])
@pytest.mark.parametrize("idle_timeout", [20.0, 35.0, 50.0, 3600.0])
async def test_two_hours_bring_no_list_no_warning_and_every_change(server, idle_timeout, busy):
    server.idle_timeout = idle_timeout
    rng, expected = random.Random(1), ["ADDED a"]
    with capture_logs() as logs:
        async with make_cache(make_client(server), ReflectorSettings()) as cache:
            informer, seen = cache.informer(WIDGETS), Recorder()
            informer.subscribe(seen)
            for step in range(240):
                await asyncio.sleep(30)
                if busy:
                    # The server remembers little, so a watch whose version does not move on expires.
                    server.oldest = server.revision - 40 if step > 4 else 0
                    server.revision += 10
                if rng.random() < 0.05:
                    server.put(WIDGETS, f"w{step}")
                    expected.append(f"ADDED w{step}")
                    await asyncio.sleep(0.5)
                    assert seen.lines == expected
            assert len(expected) > 5
            assert (informer.status.relists, informer.status.last_error) == (1, None)
    assert complaints(logs) == []
    assert server.cuts <= 10, "the server ends most watches before the balancer does"
    assert all(request.query["limit"] == "1" for sort, _, request in server.log if sort == "list")


async def test_watches_become_long_again_when_the_timeout_is_raised(server):
    async with make_cache(make_client(server, idle=3600)) as cache:
        cache.informer(WIDGETS)
        await asyncio.sleep(100)
        assert int(server.last("watch").query["timeoutSeconds"]) < 30
        server.idle_timeout = 3600
        await asyncio.sleep(2000)
        assert int(server.last("watch").query["timeoutSeconds"]) >= 300


async def test_a_server_that_dies_during_a_silence_is_reported_at_once_and_teaches_no_timeout(server):
    server.idle_timeout = 3600
    async with make_cache(make_client(server)) as cache:
        informer = cache.informer(WIDGETS)
        await asyncio.sleep(20)
        away = server.fault_while(lambda _: True, ConnectError("refused"))
        server.cut(BrokenStreamError("reset"))
        await asyncio.sleep(0.5)
        assert informer.status.error_since is not None
        server.faults.remove(away)
        await asyncio.sleep(5)
        assert int(server.last("watch").query["timeoutSeconds"]) >= 300


async def test_a_restored_server_is_found_behind_the_balancer(server):
    async with make_cache(make_client(server)) as cache:
        informer = cache.informer(WIDGETS)
        await asyncio.sleep(200)
        server.history.clear()
        server.objects[WIDGETS.collection_path()].clear()
        server.revision, server.lagging = 3, True
        server.put(WIDGETS, "restored")
        await asyncio.sleep(120)
        assert [obj.key.name for obj in informer.list()] == ["restored"]


async def test_a_proxy_that_passes_no_watch_on_is_reported_and_made_up_for_by_lists(server):
    server.buffering = True
    with capture_logs() as logs:
        async with make_cache(make_client(server)) as cache:
            informer = cache.informer(WIDGETS)
            await informer.wait_synced()
            for name in "bcd":
                server.put(WIDGETS, name)
                await asyncio.sleep(300)
                assert name in [obj.key.name for obj in informer.list()]
    assert complaints(logs)
    assert all(later - sooner > 200 for sooner, later in pairwise(server.times("list")))
