"""When the guard stops the cluster's processes, which ones, and what it reports."""

from __future__ import annotations

import itertools
import shutil

import pytest

from fivespot.api import names
from fivespot.contract.guard import (
    FAST_POLL,
    RECEIPT_WAIT,
    SLOW_POLL,
    STOP_AHEAD,
    STOP_NEVER,
    STOP_NOW,
    TERM_GRACE,
    StopCause,
)
from unit.guard.kernel import Process
from unit.guard.server import EVENING, HOUR, K0S, KUBEADM, Server
from unit.guard.stand_ins import Result

SOON = EVENING + 45
POLL = SLOW_POLL.seconds + 2
STOPPING = TERM_GRACE.seconds + 2
UNREACHABLE = Result(code=7)


def assert_stops_at(server: Server, cluster: set[int], time: int) -> None:
    server.wait_until(time - 1)
    assert cluster <= server.processes.keys()
    server.wait_until(time + STOPPING)
    assert not cluster & server.processes.keys()


def assert_asks_no_more(server: Server) -> None:
    requests = len(server.api.request_times)
    server.wait(POLL)
    assert len(server.api.request_times) == requests


@pytest.mark.contract("B19.4", "B19.5", "B19.7")
@pytest.mark.parametrize("server", [K0S, KUBEADM], indirect=True, ids=["k0s", "kubeadm"])
def test_at_its_time_it_stops_all_of_the_cluster_and_nothing_of_the_owner(server: Server) -> None:
    owners = {
        *server.start_container(namespace="moby"),
        *server.start_container(namespace="k8s.io.mine"),
        *server.start_container(socket=f"{server.layout.socket}2"),
        *server.start_container(nested=True),
        *server.start_container(user=1000),
        server.start(Process(f"grep containerd-shim -namespace k8s.io -address {server.layout.socket}")),
    }
    cluster = server.lend(SOON)
    owners.add(server.start(Process("/opt/kubelet --kubeconfig=/opt/mine.conf")))
    assert_stops_at(server, cluster, SOON)
    assert server.processes.keys() == owners
    receipt = server.api.receipt
    assert (receipt.cause, receipt.lending) == (StopCause.DEADLINE, "a1")
    assert SOON + TERM_GRACE.seconds <= receipt.at.timestamp() < SOON + STOP_AHEAD.seconds


@pytest.mark.contract("B19.5")
def test_a_job_gets_sigterm_and_time_to_act_on_it(server: Server) -> None:
    server.lend(EVENING + 5)
    shim, stubborn, _ = server.start_container()
    polite = server.start(Process("job", parent=shim))
    server.wait_until(EVENING + 5 + TERM_GRACE.seconds - 1)
    assert polite not in server.processes
    assert stubborn in server.processes


@pytest.mark.contract("B19.7")
def test_nothing_is_confirmed_while_a_process_cannot_be_killed(server: Server) -> None:
    server.lend(EVENING + 5)
    *_, stuck = server.start_container()
    server.processes[stuck].survives = ("TERM", "KILL")
    server.processes[server.kubelet].survives = ("TERM",)
    server.wait(20)
    assert server.api.receipt is None
    assert server.command("status").code == 1
    del server.processes[stuck]
    server.wait(3)
    assert not server.processes
    assert server.api.receipt.at.timestamp() >= EVENING + 20


@pytest.mark.contract("B19.4")
def test_the_end_of_a_drain_is_confirmed_within_the_wait_even_without_a_cordon(server: Server) -> None:
    server.lend()
    server.api.label(STOP_NOW)
    server.wait(RECEIPT_WAIT.seconds - 10)
    assert not server.processes
    assert server.api.receipt.cause is StopCause.DRAINED


@pytest.mark.long(in_ci=[0])
@pytest.mark.contract("B19.4")
@pytest.mark.parametrize(("first", "second"), [(SOON, SOON + 25), (SOON + HOUR, SOON), (None, SOON)])
def test_it_keeps_the_last_time_that_it_heard(server: Server, first: int | None, second: int) -> None:
    cluster = server.lend(first)
    server.api.label(second)
    server.wait(POLL)
    server.api.fault = UNREACHABLE
    server.api.label(STOP_NEVER)
    assert_stops_at(server, cluster, second)


@pytest.mark.contract("B19.4")
def test_a_time_is_lifted_by_an_explicit_value(server: Server) -> None:
    cluster = server.lend(SOON)
    server.api.label(STOP_NEVER)
    server.wait_until(SOON + POLL)
    assert server.processes.keys() == cluster


@pytest.mark.contract("B19.4")
def test_other_text_on_the_node_changes_nothing_and_is_never_run(server: Server) -> None:
    cluster = server.lend(SOON + 35)
    server.api.node["spec"]["unschedulable"] = True
    server.api.node["metadata"]["annotations"] = {
        names.LABEL_STOP_AT: STOP_NOW,
        "note": f'\n    "labels": {{\n      "{names.LABEL_STOP_AT}": "now"\nHTTP/2 404',
    }
    server.wait(POLL)
    for value in ("", "09", "-5", "9" * 30, "uptime", "x[$(mkdir ran)]", "now; mkdir ran"):
        server.api.label(value)
        server.wait(FAST_POLL.seconds)
    assert_stops_at(server, cluster, SOON + 35)
    assert not (server.root / "ran").exists()


@pytest.mark.long(in_ci=[0])
@pytest.mark.contract("B19.4")
@pytest.mark.parametrize(
    "fault",
    [Result(code=28, seconds=HOUR), Result("HTTP/1.1 404 Not Found\r\n\r\nno route"), Result("HTTP/2 200", code=18)],
    ids=["curl hangs", "a proxy answers", "the answer is cut short"],
)
def test_a_broken_connection_neither_delays_nor_hastens_the_stop(server: Server, fault: Result) -> None:
    cluster = server.lend(SOON)
    server.api.fault = fault
    assert_stops_at(server, cluster, SOON)
    assert server.command("status").code == 0


def test_a_disk_that_takes_no_writes_does_not_prevent_the_stop(server: Server) -> None:
    cluster = server.lend()
    shutil.rmtree(server.root / "var/lib/fivespot-host")
    server.api.label(SOON)
    assert_stops_at(server, cluster, SOON)
    assert server.api.receipt is not None
    assert not server.start_kubelet()


@pytest.mark.long(in_ci=[0])
@pytest.mark.contract("B19.6")
@pytest.mark.parametrize("error", [2 * HOUR, -2 * HOUR])
def test_a_clock_that_is_wrong_and_is_then_set_changes_nothing(server: Server, error: int) -> None:
    server.clock_error = error
    cluster = server.lend(SOON)
    server.api.fault = UNREACHABLE
    server.clock_error = -error
    assert_stops_at(server, cluster, SOON)


@pytest.mark.contract("B19.6")
def test_a_wrong_clock_is_corrected_after_a_boot_without_a_network(server: Server) -> None:
    server.clock_error = 2 * HOUR
    server.lend(EVENING + HOUR)
    server.api.fault = UNREACHABLE
    server.reboot(off_for=HOUR - 60)
    server.wait_until(EVENING + HOUR - 1)
    assert server.command("status").code == 1
    server.wait(3)
    assert server.command("status").code == 0


@pytest.mark.long(in_ci=[0])
@pytest.mark.contract("B19.6")
@pytest.mark.parametrize(("error", "off_for", "lent"), [(2 * HOUR, 60, True), (-2 * HOUR, HOUR, False)])
def test_after_a_boot_the_kubelet_waits_for_the_time_of_the_cluster(
    server: Server, error: int, off_for: int, lent: bool
) -> None:
    server.lend(EVENING + HOUR)
    server.api.fault = UNREACHABLE
    server.clock_error = error
    server.reboot(off_for=off_for)
    server.wait(10)
    assert not server.processes
    server.api.fault = None
    server.wait(POLL)
    assert bool(server.processes) == lent
    assert (server.api.receipt is None) == lent


@pytest.mark.contract("B19.6")
def test_the_kubelet_stays_stopped_over_a_boot_also_with_a_new_certificate(server: Server) -> None:
    cluster = server.lend(EVENING + 10)
    server.issue_certificate()
    assert_stops_at(server, cluster, EVENING + 10)
    receipt = server.api.receipt
    server.api.label(STOP_NEVER)
    server.reboot(off_for=HOUR)
    server.wait(6)
    assert not server.start_kubelet()
    assert server.api.receipt == receipt


@pytest.mark.long(in_ci=[0])
@pytest.mark.contract("B19.4")
@pytest.mark.parametrize("left", [STOP_NOW, STOP_NEVER, EVENING - 12 * HOUR])
def test_the_label_of_an_earlier_lending_is_ignored(server: Server, left: object) -> None:
    server.api.register(age=24 * HOUR)
    server.api.label(left)
    assert_stops_at(server, server.lend(SOON), SOON)
    assert server.api.receipt.cause is StopCause.DEADLINE


def test_the_node_of_an_earlier_lending_is_heard_once_it_has_a_new_label(server: Server) -> None:
    server.api.register(age=24 * HOUR)
    server.api.label(STOP_NOW)
    server.lend()
    server.api.label(STOP_NEVER)
    server.wait(POLL)
    server.api.label(STOP_NOW)
    server.wait(POLL + STOPPING)
    assert server.api.receipt.cause is StopCause.DRAINED


@pytest.mark.long(in_ci=[0])
@pytest.mark.contract("B19.4")
@pytest.mark.parametrize("removal", ["node deleted", "reset that misses the containers"])
def test_a_lending_ends_when_the_server_is_removed_without_a_word(server: Server, removal: str) -> None:
    server.lend()
    if removal == "node deleted":
        server.api.node = None
    else:
        server.reset()
    server.wait(POLL + STOPPING)
    assert not server.processes
    assert_asks_no_more(server)


@pytest.mark.long(in_ci=[0])
@pytest.mark.contract("B19.4")
@pytest.mark.parametrize("registers_after", [4, 17])
def test_a_lending_ends_with_a_node_that_came_after_the_first_request(server: Server, monkeypatch, registers_after):
    not_found = server.api.answer(404, {"details": {"kind": "nodes"}})
    tick = server.scripts.tick

    def tick_until_registered():
        server.api.fault = not_found if server.now < EVENING + registers_after else None
        tick()

    monkeypatch.setattr(server.scripts, "tick", tick_until_registered)
    server.api.fault = not_found
    server.lend()
    server.api.node = None
    server.wait(POLL + STOPPING)
    assert not server.processes


@pytest.mark.long
@pytest.mark.contract("B19.7")
def test_the_receipt_is_repeated_until_the_node_is_gone(server: Server) -> None:
    server.lend()
    server.command("take-back")
    server.wait(10)
    receipt = server.api.receipt
    server.api.node["status"]["conditions"] = []
    server.wait(FAST_POLL.seconds)
    assert server.api.receipt == receipt is not None
    server.api.node = None
    server.wait(FAST_POLL.seconds)
    assert_asks_no_more(server)


@pytest.mark.contract("B19.7")
def test_another_server_with_the_same_node_name_gets_no_receipt(server: Server) -> None:
    server.lend()
    server.api.register(uid="2c-3d", machine_id="77" * 16)
    server.wait(POLL + STOPPING)
    assert not server.processes
    assert server.api.receipt is None
    assert_asks_no_more(server)


@pytest.mark.long
@pytest.mark.contract("B19.4")
@pytest.mark.parametrize(
    ("cordoned", "fault", "interval"),
    [(False, None, SLOW_POLL), (False, UNREACHABLE, SLOW_POLL), (True, None, FAST_POLL)],
)
def test_it_polls_fast_only_during_a_drain(server: Server, cordoned: bool, fault: Result | None, interval) -> None:
    server.api.register()
    server.api.node["spec"]["unschedulable"] = cordoned
    server.lend()
    server.api.fault = fault
    server.wait(3 * interval.seconds)
    gaps = {later - earlier for earlier, later in itertools.pairwise(server.api.request_times)}
    assert gaps == {interval.seconds}
