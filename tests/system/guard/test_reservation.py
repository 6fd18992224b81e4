"""The memory and the process ids that a join reserves for the owner."""

from __future__ import annotations

import re

import pytest

from unit.guard.kernel import GIB, IN_USE, MEMORY
from unit.guard.server import K0S, KUBEADM, KUBELET_CONFIG, OPENRC, Server

pytestmark = pytest.mark.contract("B19.14")

OURS = {"memory": f"{(IN_USE + GIB) // 2**20}Mi", "pid": "4096"}


def join(server: Server, *, flags: str = "", config: str = "", guarded: bool = False) -> dict[str, str]:
    """Return what the flags of the running kubelet reserve for the system."""
    server.kubelet_flags = flags
    server.write(KUBELET_CONFIG, f"kind: KubeletConfiguration\n{config}")
    server.lend(guarded=guarded)
    command = server.processes[server.kubelet].command
    assert all(flag in command for flag in flags.split() if "system-reserved" not in flag)
    values = re.findall(r"--system-reserved=(\S+)", command)
    assert len(values) <= 1, "k0s would drop all but the last"
    return dict(pair.split("=") for value in values for pair in value.split(","))


@pytest.mark.long(in_ci=[0])
@pytest.mark.parametrize("server", [KUBEADM, K0S, OPENRC], indirect=True, ids=["kubeadm", "k0s", "OpenRC"])
@pytest.mark.parametrize(("flags", "kept"), [("--v=2", {}), ("--v=2 --system-reserved=cpu=2", {"cpu": "2"})])
def test_it_is_the_memory_in_use_plus_one_gibibyte_and_4096_process_ids(
    server: Server, flags: str, kept: dict[str, str]
) -> None:
    assert join(server, flags=flags) == OURS | kept


@pytest.mark.long
@pytest.mark.parametrize("server", [KUBEADM, K0S], indirect=True, ids=["kubeadm", "k0s"])
def test_the_guard_does_not_take_the_restart_of_the_kubelet_for_the_end(server: Server) -> None:
    assert join(server, guarded=True) == OURS
    server.wait(20)
    assert server.command("status").code == 1
    assert server.clean_up().code == 0
    assert not server.processes


@pytest.mark.long(in_ci=[0])
@pytest.mark.parametrize("limit", ["pid_max", "threads-max"])
def test_it_is_at_most_half_of_all(server: Server, limit: str) -> None:
    server.write("proc/meminfo", f"MemTotal: {MEMORY // 1024} kB\nMemAvailable: {GIB // 1024} kB\n")
    server.write(f"proc/sys/kernel/{limit}", "7001\n")
    assert join(server) == {"memory": f"{MEMORY // 2 // 2**20}Mi", "pid": "3500"}


@pytest.mark.long(in_ci=range(4))
@pytest.mark.parametrize(
    ("flags", "config", "reserved"),
    [
        ("--system-reserved=memory=100Mi", "", OURS | {"memory": "100Mi"}),
        ("--system-reserved=pid=0", "", OURS | {"pid": "0"}),
        ("--kube-reserved=memory=1Gi", "", {"pid": "4096"}),
        ("--kube-reserved=memory=1Gi,pid=100", "", {}),
        ("", "systemReserved:\n  memory: 8Gi\n  pid: '100'\n", {}),
        ("", 'kubeReserved:\n  cpu: "1"\n  memory: "1Gi"\n', {"pid": "4096"}),
        ("", 'kubeReserved:\n  pid: "100"\n', {"memory": OURS["memory"]}),
        ("", "systemReserved: {memory: 8Gi}\n", {}),
        ("--reserved-memory=0:memory=1Gi", "", {"pid": "4096"}),
        ("", "# systemReserved: {memory: 8Gi}\n", OURS),
        ("", "systemReserved:\r\n  memory: 8Gi  # Ana's\r\n", OURS | {"memory": "8Gi"}),
        # The flag replaces the whole map of the file.
        ("", "systemReserved:\n  memory: 8Gi\n", OURS | {"memory": "8Gi"}),
        ("", 'systemReserved:\n  cpu: "2"\nevictionHard:\n  memory.available: 1Gi\n', OURS | {"cpu": "2"}),
        ("", "reservedMemory:\n- numaNode: 0\nsystemReserved:\n  memory: 8Gi\n", OURS | {"memory": "8Gi"}),
        ("--system-reserved=pid=100", "systemReserved:\n  memory: 8Gi\n", {"pid": "100", "memory": "8Gi"}),
        ("--system-reserved=memory=1Gi", "systemReserved:\n  pid: '100'\n", {"pid": "100", "memory": "1Gi"}),
    ],
)
def test_no_reservation_is_changed_or_dropped(server: Server, flags: str, config: str, reserved: dict) -> None:
    assert join(server, flags=flags, config=config) == reserved
    assert "the owner" in server.journal


@pytest.mark.long(in_ci=[0, 1])
@pytest.mark.parametrize(
    ("flags", "config", "reserved"),
    [
        ("", "enforceNodeAllocatable:\n- pods\n- system-reserved\nsystemReserved:\n  cpu: '1'\n", {}),
        ("--enforce-node-allocatable=pods,system-reserved", "", {}),
        ("", 'enforceNodeAllocatable: ["system-reserved", "pods"]\n', {}),
        ("", "enforceNodeAllocatable:\n  - system-reserved-compressible\n", OURS),
        ("", "enforceNodeAllocatable:\n- pods\nsystemReservedCgroup: /system-reserved\n", OURS),
    ],
)
def test_nothing_is_added_where_it_would_cap_the_owners_services(server: Server, flags, config, reserved) -> None:
    assert join(server, flags=flags, config=config) == reserved


def test_the_last_drop_in_decides(server: Server) -> None:
    for number in (50, 90, 10, 70, 30):
        server.write(f"etc/kubelet.d/{number}.conf", f"systemReserved:\n  memory: {number}Gi\n")
    assert join(server, flags="--config-dir=/etc/kubelet.d") == OURS | {"memory": "90Gi"}
