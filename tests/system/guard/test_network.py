"""When the guard clears the cluster's network. Flannel's file stands for all of it."""

from __future__ import annotations

import pytest

from fivespot.contract.guard import FAST_POLL
from unit.guard.kernel import Process
from unit.guard.server import EVENING, HOUR, K0S, KUBEADM, SUBNET_FILE, Server

pytestmark = pytest.mark.contract("B19.12")

NEXT_NIGHT = {"lending": "b2", "window": EVENING + 24 * HOUR}
SOON = 2 * FAST_POLL.seconds


def lend_and_stop(server: Server) -> None:
    server.lend()
    server.write(SUBNET_FILE)
    server.command("take-back")


@pytest.mark.long(in_ci=[0])
@pytest.mark.parametrize("server", [KUBEADM, K0S], indirect=True)
@pytest.mark.parametrize("node_is_gone", [False, True])
def test_it_follows_the_receipt_and_the_reset_however_late_that_comes(server: Server, node_is_gone: bool) -> None:
    lend_and_stop(server)
    server.wait(SOON)
    assert server.api.receipt
    if node_is_gone:
        server.api.node = None
        server.wait(150)
    assert server.has(SUBNET_FILE)
    server.reset()
    server.wait(SOON)
    assert not server.has(SUBNET_FILE)
    assert SUBNET_FILE in server.journal
    assert not server.guard_runs


@pytest.mark.long
def test_it_waits_for_the_end_of_a_slow_reset(server: Server) -> None:
    lend_and_stop(server)
    (server.root / server.layout.kubelet_folder / "fivespot-lending").unlink()
    server.wait(60)
    assert server.has(SUBNET_FILE)
    server.reset()
    server.wait(SOON)
    assert not server.has(SUBNET_FILE)


@pytest.mark.long(in_ci=[0])
@pytest.mark.parametrize("was_reset", [False, True])
def test_a_join_makes_up_for_it_before_the_specs_own_commands(server: Server, was_reset: bool) -> None:
    lend_and_stop(server)
    server.stop_guard()
    if was_reset:
        server.reset()
    server.skip_the_day()
    server.lend(**NEXT_NIGHT, prepare=f"test ! -e {SUBNET_FILE} || exit 1; echo prepared > {SUBNET_FILE}")
    assert server.has(SUBNET_FILE)
    assert SUBNET_FILE in server.journal


def test_only_the_configuration_with_a_pod_range_goes_even_after_a_boot(server: Server) -> None:
    lend_and_stop(server)
    others = {"10-flannel.conflist", "87-podman-bridge.conflist"}
    for name in ("10-kuberouter.conflist", *others):
        server.write(f"etc/cni/net.d/{name}")
    server.reboot()
    server.skip_the_day()
    server.lend(**NEXT_NIGHT)
    assert {file.name for file in (server.root / "etc/cni/net.d").iterdir()} == others


@pytest.mark.long
def test_an_uninstall_right_after_the_reset_does_not_skip_it(server: Server) -> None:
    lend_and_stop(server)
    server.wait(SOON)
    server.reset()
    assert server.command("uninstall").code == 0
    assert not server.has(SUBNET_FILE)


@pytest.mark.long(in_ci=[0])
@pytest.mark.parametrize("installed", [False, True], ids=["missing", "failing"])
def test_a_program_that_does_not_work_is_named_and_refuses_no_join(server: Server, installed: bool) -> None:
    programs = {"ip", "nft", "iptables-save"}
    for program in programs if installed else ():
        server.scripts.add_program(program, "exit 1")
    lend_and_stop(server)
    server.reset()
    server.wait(SOON)
    status = server.command("status")
    assert (status.code, "journalctl" in status.output) == (0, True)
    assert programs <= set(server.journal.split())
    server.skip_the_day()
    server.lend(**NEXT_NIGHT)


@pytest.mark.long
def test_a_shim_that_outlives_the_reset_by_seconds_does_not_prevent_it(server: Server) -> None:
    lend_and_stop(server)
    server.reset()
    server.start_container()
    server.wait(FAST_POLL.seconds + 2)
    server.processes.clear()
    server.wait(SOON)
    assert not server.has(SUBNET_FILE)


@pytest.mark.contract("B19.13")
def test_the_first_join_removes_nothing(server: Server) -> None:
    server.write(SUBNET_FILE)
    server.lend()
    assert server.has(SUBNET_FILE)


@pytest.mark.long(in_ci=[0])
@pytest.mark.contract("B19.13")
@pytest.mark.parametrize("reset_first", [False, True])
def test_after_a_boot_only_a_reset_that_was_still_due_is_followed_by_it(server: Server, reset_first: bool) -> None:
    lend_and_stop(server)
    if reset_first:
        server.reset()
    server.reboot()
    server.write(SUBNET_FILE)
    if not reset_first:
        server.reset()
    server.wait(SOON)
    assert not server.guard_runs
    assert server.has(SUBNET_FILE) == reset_first


@pytest.mark.contract("B19.13")
@pytest.mark.parametrize(
    "set_up",
    [
        lambda server: server.start(Process("k3s-agent")),
        Server.start_container,
        Server.join,
        lambda server: server.write(server.layout.kubeconfig, "the owner's cluster"),
    ],
    ids=["k3s", "Pods", "a node", "a stopped node"],
)
def test_the_network_of_another_kubelet_outlasts_the_reset_and_a_refused_join(server: Server, set_up) -> None:
    lend_and_stop(server)
    server.reset()
    set_up(server)
    server.wait(150)
    assert not server.guard_runs
    server.skip_the_day()
    assert server.bootstrap(**NEXT_NIGHT).code
    assert server.has(SUBNET_FILE)
