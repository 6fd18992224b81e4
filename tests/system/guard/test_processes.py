"""Which processes the guard takes for the cluster's, when containerd, a file server or another kubelet interferes."""

from __future__ import annotations

import shutil

import pytest

from unit.guard.kernel import Process
from unit.guard.server import K0S, K3S_SOCKET, KUBEADM, Server

pytestmark = pytest.mark.contract("B19.5", "B19.7")


def take_back(server: Server) -> None:
    assert server.command("take-back").code == 0


def shim_of(server: Server) -> int:
    [shim] = (pid for pid, process in server.processes.items() if "shim" in process.command)
    return shim


@pytest.mark.long(in_ci=[0])
@pytest.mark.parametrize("server", [K0S, KUBEADM], indirect=True, ids=["cgroupfs", "systemd"])
def test_pods_whose_shims_have_died_are_stopped(server: Server) -> None:
    server.lend()
    server.kernel.kill("-s", "KILL", str(shim_of(server)))
    take_back(server)
    assert not server.processes


def test_pods_without_shims_are_stopped_after_a_reset_that_missed_them(server: Server) -> None:
    server.lend()
    server.kernel.kill("-s", "KILL", str(shim_of(server)))
    server.reset()
    server.wait(20)
    assert not server.processes


def test_pods_are_stopped_on_a_server_without_cgroup_v2(server: Server) -> None:
    server.kernel.has_cgroup_v2 = False
    server.lend()
    take_back(server)
    assert not server.processes


def test_a_child_in_a_scope_of_its_own_is_stopped_even_if_its_parents_end_first(server: Server) -> None:
    server.lend()
    shim, job, _ = server.start_container()
    server.start(Process("daemon", parent=job, survives=("TERM",)))
    server.processes[job].survives = ()
    server.api.label("now")
    while job in server.processes:
        server.wait(1)
    server.kernel.kill("-s", "KILL", str(shim))
    server.wait(20)
    assert not server.processes
    assert server.api.receipt is not None


def test_a_process_id_that_the_owner_gets_during_the_stop_is_spared(server: Server) -> None:
    server.lend()
    _, job, worker = server.start_container()
    server.processes[job].survives = ()
    server.api.label("now")
    while job in server.processes:
        server.wait(1)
    server.processes[worker] = Process("editor", user=1000)
    server.wait(20)
    assert list(server.processes) == [worker]


def test_no_command_line_of_a_job_or_of_the_owner_is_read(server: Server) -> None:
    for pid in server.lend() - {server.kubelet, shim_of(server)}:
        server.processes[pid].blocked = True
    server.start(Process("kubelet", blocked=True, in_pod_cgroup=True))
    owners = {server.start(Process("backup", blocked=True)), server.start(Process("kubelet", user=1000, blocked=True))}
    take_back(server)
    assert server.processes.keys() == owners


@pytest.mark.long
@pytest.mark.parametrize("has_cgroup_v2", [True, False])
def test_a_shim_that_cannot_be_read_delays_nothing_and_hides_no_job(server: Server, has_cgroup_v2: bool) -> None:
    server.kernel.has_cgroup_v2 = has_cgroup_v2
    server.lend()
    shim = shim_of(server)
    server.processes[shim].blocked = True
    # With a pipe as its input, the blocked reader would count as waiting, and virtual time would pass meanwhile.
    real = f'case "$*" in *{shim}/cmdline) shift 3; exec {shutil.which("timeout")} 0.01 "$@" </dev/null ;; esac'
    server.scripts.add_program("timeout", f'{real}\n[ "$1" != -s ] || shift 2; shift; exec "$@"')
    server.api.label("now")
    server.wait(45)
    assert server.kubelet not in server.processes
    assert (list(server.processes) == [shim]) == has_cgroup_v2
    assert (server.api.receipt is not None) == has_cgroup_v2


@pytest.mark.parametrize("sign", ["its kubelet", "its shim"])
def test_the_pods_of_another_kubelet_in_the_same_cgroup_are_spared(server: Server, sign: str) -> None:
    server.lend()
    if sign == "its kubelet":
        owners = {server.start(Process("k3s-server")), server.start(Process("database", in_pod_cgroup=True))}
    else:
        owners = set(server.start_container(socket=K3S_SOCKET))
    take_back(server)
    assert server.processes.keys() == owners


def test_nothing_is_confirmed_while_the_processes_cannot_be_listed(server: Server) -> None:
    server.lend()
    (server.root / "bin/grep").unlink()
    server.api.label("now")
    server.wait(50)
    assert server.api.receipt is None
