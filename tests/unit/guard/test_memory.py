"""The memory that a join reserves for the owner."""

from __future__ import annotations

import re

import pytest

from .kernel import GIB, IN_USE, MEMORY
from .server import K0S, KUBEADM, KUBELET_CONFIG, OPENRC, Server

pytestmark = [pytest.mark.contract("B19.14"), pytest.mark.costly]

OURS = f"{(IN_USE + GIB) // 2**20}Mi"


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


@pytest.mark.parametrize("server", [KUBEADM, K0S, OPENRC], indirect=True, ids=["kubeadm", "k0s", "OpenRC"])
@pytest.mark.parametrize(("flags", "kept"), [("--v=2", {}), ("--v=2 --system-reserved=pid=4096", {"pid": "4096"})])
def test_it_is_what_is_in_use_and_one_gibibyte(server: Server, flags: str, kept: dict[str, str]) -> None:
    assert join(server, flags=flags) == {"memory": OURS, **kept}


@pytest.mark.parametrize("server", [KUBEADM, K0S], indirect=True, ids=["kubeadm", "k0s"])
def test_the_guard_does_not_take_the_restart_of_the_kubelet_for_the_end(server: Server) -> None:
    assert join(server, guarded=True) == {"memory": OURS}
    server.wait(20)
    assert server.command("status").code == 1
    assert server.clean_up().code == 0
    assert not server.processes


def test_it_is_at_most_half_of_all_memory(server: Server) -> None:
    server.write("proc/meminfo", f"MemTotal: {MEMORY // 1024} kB\nMemAvailable: {GIB // 1024} kB\n")
    assert join(server) == {"memory": f"{MEMORY // 2 // 2**20}Mi"}


@pytest.mark.parametrize(
    ("flags", "config", "reserved"),
    [
        ("--system-reserved=memory=100Mi", "", {"memory": "100Mi"}),
        ("--kube-reserved=memory=1Gi", "", {}),
        ("", "systemReserved:\n  memory: 8Gi\n", {}),
        ("", 'kubeReserved:\n  cpu: "1"\n  memory: "1Gi"\n', {}),
        ("", "systemReserved: {memory: 8Gi}\n", {}),
        ("--reserved-memory=0:memory=1Gi", "", {}),
        # The flag replaces the whole map of the file.
        ("", 'systemReserved:\n  cpu: "2"\nevictionHard:\n  memory.available: 1Gi\n', {"cpu": "2", "memory": OURS}),
        ("--system-reserved=pid=4096", "systemReserved:\n  memory: 8Gi\n", {"pid": "4096", "memory": "8Gi"}),
    ],
)
def test_no_reservation_is_changed_or_dropped(server: Server, flags: str, config: str, reserved: dict) -> None:
    assert join(server, flags=flags, config=config) == reserved
