"""The guard of an earlier release, from the bootstrap data that the release stored, meets this one."""

from __future__ import annotations

import re

import pytest

from support.releases import GUARDED_RELEASES, guarded_bootstrap
from unit.guard.server import EVENING, HOUR, K0S, PROD, SUBNET_FILE, Server

from . import calico
from .network import Network

pytestmark = [pytest.mark.contract("B19.8"), pytest.mark.parametrize("server", [K0S], indirect=True)]

NEXT_NIGHT = {"lending": "b2", "window": EVENING + 24 * HOUR}


@pytest.fixture(params=GUARDED_RELEASES)
def cluster(request: pytest.FixtureRequest, server: Server) -> set[int]:
    """The processes of a lending under the earlier guard."""
    spec = guarded_bootstrap(request.param)
    for file in spec["files"]:
        server.write(file["path"], file["content"])
    script = "\n".join([*spec["preStartCommands"], "join-cluster", *spec["postStartCommands"]])
    lending, window, stop_at = re.search(r"\b([0-9a-f]{16}) \D*(\d{10}) \D*(\d{10})\b", script).groups()
    for recorded, own in ((lending, "a1"), (window, EVENING), (stop_at, EVENING + 90)):
        script = script.replace(recorded, str(own))
    assert server.run(re.sub(r"cluster=\S+", f"cluster={PROD.cluster}", script)).code == 0
    return {server.kubelet, *server.start_container()}


@pytest.mark.long(in_ci=[0, -1])
def test_it_finishes_its_night_although_a_newer_guard_is_delivered(server: Server, cluster: set[int]) -> None:
    assert server.bootstrap(**NEXT_NIGHT).code
    assert server.processes.keys() == cluster
    server.wait_until(EVENING + 110)
    assert not server.processes
    assert server.api.receipt.lending == "a1"


@pytest.mark.long(in_ci=[0, -1])
@pytest.mark.usefixtures("cluster")
def test_its_leftover_is_reset_by_the_next_join(server: Server) -> None:
    server.command("take-back")
    server.skip_the_day()
    assert server.lend(**NEXT_NIGHT) == server.processes.keys()
    assert server.resets == 1


@pytest.mark.long(in_ci=[0, -1])
@pytest.mark.contract("B19.12")
@pytest.mark.usefixtures("cluster")
def test_the_network_that_it_leaves_after_a_reset_is_cleared_by_the_next_join(server: Server) -> None:
    server.write(SUBNET_FILE)
    server.command("take-back")
    server.reset()
    server.skip_the_day()
    server.lend(**NEXT_NIGHT)
    assert not server.has(SUBNET_FILE)


@pytest.mark.long(in_ci=[0, -1])
@pytest.mark.contract("B19.12")
@pytest.mark.usefixtures("cluster")
def test_the_calico_of_its_night_is_cleared_by_the_next_join(server: Server, network: Network) -> None:
    before = calico.traces(server, network)
    calico.start(server, network)
    server.command("take-back")
    server.reset()
    # k0s's reset removes these two, and an operator's clean-up may.
    server.run(f"rm .{calico.TOKEN} .{calico.CONFIGURATION}")
    server.wait(10)
    server.skip_the_day()
    server.lend(**NEXT_NIGHT)
    assert calico.traces(server, network) == before
