"""The commands of daily work run on macOS and Windows. On Linux, Windows is imitated.

The workflow runs this folder on those systems with ``--noconftest``, so it uses nothing of ``tests/support``.
"""

import asyncio
import json
import os
import signal
import subprocess
import sys
from contextlib import asynccontextmanager
from pathlib import Path

import aiohttp
import pytest

from fivespot.apiserver import HttpListener, kubeconfig
from fivespot.lending.kinds import SCHEDULED_MACHINES
from fivespot.providers.registry import shipped_resource
from fivespot.runtime import Key
from fivespot.testing.system import EmbeddedSystem

FIVESPOT = (sys.executable, str(Path(__file__).with_name("like_windows.py")))
SCHEDULES = shipped_resource("ManualSchedule")
DAILY_WORK = {
    "why lab-1": "lab-1",
    "tree": "lab-1",
    "timeline lab-1": "hours",
    "report -o csv": "lab-1",
    "doctor": "machines",
    "hold lab-1 --for 1h --reason 実験": "実験",
    "release lab-1": "lab-1",
    "reclaim lab-1 --for 2h": "lab-1",
    "override set manualschedule/hours --off --for 1h": "hours",
}
"""Commands, and a word that their output has."""


@asynccontextmanager
async def cluster_with_a_machine(folder):
    """Serve a cluster on loopback; the value is the environment of a user of it."""
    async with EmbeddedSystem() as system, system.manager(), HttpListener(system.cluster.server) as listener:
        client = system.cluster.client
        await system.add_cluster("default")
        await client.create(SCHEDULES, {"metadata": {"name": "hours"}, "spec": {"enabled": True}}, namespace="default")
        spec = {
            "clusterName": "prod",
            "schedule": {**type_of(SCHEDULES), "name": "hours"},
            "bootstrapSpec": {**type_of(system.family.bootstrap), "spec": {}},
            "infrastructureSpec": {**type_of(system.family.machine), "spec": {}},
        }
        await client.create(SCHEDULED_MACHINES, {"metadata": {"name": "lab-1"}, "spec": spec}, namespace="default")

        async def has_node():
            machine = await client.get(SCHEDULED_MACHINES, Key("default", "lab-1"))
            return machine.decode().get("status", {}).get("nodeRef")

        await system.cluster.until(has_node, within=300)
        (folder / "kubeconfig").write_text(kubeconfig(listener.url, token="secret"))
        yield {**os.environ, "KUBECONFIG": str(folder / "kubeconfig")}


def type_of(resource):
    return {"apiVersion": resource.api_version, "kind": resource.kind}


async def start(command, environment):
    return await asyncio.create_subprocess_exec(
        *FIVESPOT, *command.split(), env=environment, stdout=subprocess.PIPE, stderr=subprocess.PIPE
    )


@asynccontextmanager
async def until_ctrl_c(command, environment):
    process = await start(command, environment)
    try:
        yield process.stdout
    finally:
        # On Windows, Ctrl-C would reach every process of the console.
        process.send_signal(signal.SIGTERM if sys.platform == "win32" else signal.SIGINT)
        _, errors = await process.communicate()
    assert b"Traceback" not in errors
    assert process.returncode == 0 or sys.platform == "win32", errors


async def test_the_commands_of_daily_work_run(tmp_path):
    async with cluster_with_a_machine(tmp_path) as environment:
        for command, word in DAILY_WORK.items():
            process = await start(command, environment)
            output, errors = await process.communicate()
            assert b"Traceback" not in errors, errors.decode()
            assert word in output.decode(), (command, errors)
            assert b"\r\r" not in output

        async with until_ctrl_c("top -o json", environment) as lines:
            while "lab-1" not in str(json.loads(await lines.readline())):
                pass

        async with until_ctrl_c("ui", environment) as lines, aiohttp.ClientSession() as browser:
            address = (await lines.readline()).decode().strip()
            async with browser.get(address) as page:
                assert (page.status, page.content_type) == (200, "text/html")


def test_hosts_reads_a_spreadsheet(tmp_path):
    (tmp_path / "hosts.csv").write_bytes(b"name,infrastructure.address\r\nlab-9,192.0.2.9\r\n")
    assert b"192.0.2.9" in subprocess.check_output([*FIVESPOT, "hosts", tmp_path / "hosts.csv"])


@pytest.mark.skipif(sys.platform == "darwin", reason="macOS has what they import")
@pytest.mark.parametrize("command", ["demo", "manager", "apiserver", "agent --node-name lab-1"])
def test_the_other_commands_say_what_they_need(command):
    done = subprocess.run([*FIVESPOT, *command.split()], capture_output=True, text=True, check=False)
    assert done.returncode == 2
    assert "Linux" in done.stderr
