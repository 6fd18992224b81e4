"""The agent's loop on the embedded server, in virtual time."""

import asyncio
import contextlib
import subprocess
import sys

import pytest

from fivespot.agent import Match, watch
from fivespot.contract.agent import AgentSettings
from fivespot.runtime import Key, Resource, merge_patch
from fivespot.runtime.clock import system_random
from fivespot.testing.faults import Fail, Rule

NODES = Resource("", "v1", "nodes", "Node", namespaced=False)
MAPS = Resource("", "v1", "configmaps", "ConfigMap")
DESK, SETTINGS = Key("", "desk"), Key("5spot-system", "reclaim-agent-desk")
P = "5spot.finos.org/reclaim-"
JAVA = 'match_commands = ["java"]\nmatch_argv_substrings = []\npoll_interval_ms = 250\n'


class Host:
    def __init__(self, cluster):
        self.client, self.programs = cluster.client, set()

    def find(self, settings):
        return next((Match(7, name) for name in settings.match_commands if name in self.programs), None)

    async def configure(self, text):
        await self.client.patch(MAPS, SETTINGS, merge_patch({"data": {"reclaim.toml": text}}))

    async def marks(self, after):
        await asyncio.sleep(after)
        annotations = (await self.client.get(NODES, DESK)).decode()["metadata"].get("annotations", {})
        return {name.removeprefix(P): value for name, value in annotations.items()}


@pytest.fixture
async def host(fivespot_cluster):
    host = Host(fivespot_cluster)
    await fivespot_cluster.namespace(SETTINGS.namespace)
    await host.client.create(NODES, {"metadata": {"name": DESK.name}})
    for name, data in ((SETTINGS.name, {}), ("reclaim-agent-other", {"reclaim.toml": JAVA})):
        await host.client.create(MAPS, {"metadata": {"name": name}, "data": data}, namespace=SETTINGS.namespace)
    task = asyncio.create_task(watch(fivespot_cluster.connect().client, DESK.name, host.find, system_random(1)))
    yield host
    task.cancel()
    with contextlib.suppress(asyncio.CancelledError):
        await task


@pytest.mark.contract("F10")
async def test_it_confirms_its_settings_and_asks_within_one_interval(host, fivespot_cluster):
    await host.configure(JAVA)
    assert await host.marks(after=60) == {"watching": AgentSettings.parse(JAVA).digest}
    host.programs.add("java")
    marks = await host.marks(after=0.3)
    assert (marks["requested"], marks["reason"]) == ("true", "process-match: java")
    assert marks["requested-at"] == "2026-01-05T00:01:00Z"


async def test_without_settings_of_its_own_it_is_idle(host):
    await host.configure(JAVA)
    await asyncio.sleep(1)
    await host.client.delete(MAPS, SETTINGS, uid=(await host.client.get(MAPS, SETTINGS)).head.uid)
    await asyncio.sleep(1)
    host.programs.add("java")
    assert await host.marks(after=60) == {"watching": ""}


@pytest.mark.contract("F10")
@pytest.mark.parametrize(
    "text",
    [
        "match_commands = [",
        'match_command = ["x"]',
        'match_commands = "x"',
        'match_argv_substrings = [""]',
        "poll_interval_ms = 0",
        "poll_interval_ms = 1" + "0" * 400,
        "match_commands = " + "[" * 5000,
    ],
    ids=lambda text: text[:30],
)
async def test_bad_settings_keep_the_last_good_ones(host, text):
    await host.configure(JAVA)
    await asyncio.sleep(1)
    await host.configure(text)
    await asyncio.sleep(1)
    host.programs.add("java")
    marks = await host.marks(after=1)
    assert (marks["requested"], marks["watching"]) == ("true", AgentSettings.parse(JAVA).digest)


async def test_a_request_outlasts_an_outage_and_its_process(host, fivespot_cluster):
    await host.configure(JAVA)
    await asyncio.sleep(1)
    fivespot_cluster.faults.add(Rule(Fail(500), verb="patch", times=10))
    host.programs.add("java")
    assert "requested" not in await host.marks(after=1)
    host.programs.clear()
    assert (await host.marks(after=120))["requested"] == "true"


async def test_a_removed_request_comes_back_only_while_the_process_runs(host):
    remove = merge_patch({"metadata": {"annotations": {f"{P}requested": None}}})
    host.programs.add("java")
    await host.configure(JAVA)
    first = await host.marks(after=1)
    await host.client.patch(NODES, DESK, remove)
    assert await host.marks(after=11) == {**first, "requested-at": "2026-01-05T00:00:10Z"}
    host.programs.clear()
    await host.client.patch(NODES, DESK, remove)
    assert "requested" not in await host.marks(after=60)


def test_any_name_survives_the_config_map():
    settings = AgentSettings(('a"b\\', "é😀", "\x7f\x00\n\t\x1b\u2028", "]\npoll_interval_ms = 1"))
    assert AgentSettings.parse(settings.toml) == settings


def test_the_command_loads_none_of_the_large_libraries():
    program = "import sys, fivespot.cli.agent; print(*sys.modules)"
    loaded = subprocess.check_output([sys.executable, "-c", program], text=True).split()
    assert not {"pydantic", "aiohttp", "kubernetes_asyncio", "prometheus_client"} & set(loaded)
