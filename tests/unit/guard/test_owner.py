"""The owner's commands."""

from __future__ import annotations

import pytest

from fivespot.contract.guard import StopCause

from .server import EVENING, HOUR, Server
from .stand_ins import Result

pytestmark = pytest.mark.contract("B19.9")


def test_anybody_can_ask_until_when_the_server_is_lent_and_only_root_can_change_it(server: Server) -> None:
    cluster = server.lend(EVENING + 12 * HOUR - 30)
    server.user = 1000
    status = server.command("status")
    assert status.code == 1
    assert "2027-03-10 06:59:30" in status.output
    for command in ("take-back", "uninstall", "", "status now"):
        assert server.command(command).code == 2
    assert server.processes.keys() == cluster


@pytest.mark.parametrize("guard_runs", [True, False])
def test_take_back_needs_neither_the_network_nor_the_service(server: Server, guard_runs: bool) -> None:
    server.lend()
    server.api.fault = Result(code=28, seconds=8)
    if not guard_runs:
        server.stop_guard()
    result = server.command("take-back")
    freed = server.now
    assert result.code == 0
    assert result.seconds <= 3
    assert not server.processes
    server.wait(10)
    server.api.fault = None
    server.wait(15)
    assert server.api.receipt.cause is StopCause.TAKE_BACK
    assert server.api.receipt.at.timestamp() == freed


def test_a_window_that_was_taken_back_is_refused_also_after_a_reset_and_a_boot(server: Server) -> None:
    server.lend()
    server.command("take-back")
    server.reset()
    server.reboot()
    server.processes.clear()
    assert server.bootstrap(lending="b2").code
    assert not server.processes
    server.lend(lending="c3", window=EVENING + 24 * HOUR)


@pytest.mark.parametrize("cleaned_up", [True, False])
def test_uninstall_removes_every_file_of_a_server_that_is_not_lent(server: Server, cleaned_up: bool) -> None:
    server.lend()
    assert server.command("uninstall").code == 2
    assert server.guard_runs
    server.command("take-back")
    if cleaned_up:
        server.reset()
    assert server.command("uninstall").code == 0
    assert not list(server.root.rglob("*fivespot*"))
    assert not server.guard_runs
    # A kubelet that still has its credentials would join again at the next boot.
    assert server.enabled == ({server.layout.unit} if cleaned_up else set())
