"""The start that all cases share: the guest joins, runs its Pods, and hears that the lending ends in minutes."""

from __future__ import annotations

import time
from dataclasses import dataclass
from datetime import UTC, datetime

from hosts.nights.lending import HOUR, NOTICE, RESERVE, STOP_AHEAD
from testhosts import IMAGE

from .lender import DRAIN, Lender
from .server import SCRATCH_MIB, SHM_MIB, Reading, Server

_PODS = 4
"""The guide's Job, and the DaemonSets of ``tenants.yaml``."""


@dataclass(frozen=True)
class Night:
    """What is known when the guard has heard of the deadline.

    :param before: from before the join.
    :param close: the deadline as a Unix time.
    :param deadline: the same as the guest's uptime, which holds for every guest that resumes from that moment.
    """

    before: Reading
    owners_processes: frozenset[int]
    allocatable_mib: int
    close: int
    deadline: float


def import_image(server: Server) -> None:
    """The guest can pull nothing, so its one image also gets the name of containerd's sandbox image."""
    server.run(
        "systemctl start containerd\n"
        "ctr --namespace k8s.io images import /opt/image.tar\n"
        "sandbox=$(containerd config default | awk -F '\"' '/sandbox_image/ { print $2 }')\n"
        f"ctr --namespace k8s.io images tag --force {IMAGE} $sandbox"
    )


def set_up(server: Server) -> Reading:
    """Give a server that has booted its image, its folders and a program of its owner's."""
    import_image(server)
    server.run("mkdir -p /srv/orders /srv/results")
    server.start_owners_program("editor", "hold 16")
    return server.read()


def lend(lender: Lender, server: Server, before: Reading) -> list[str]:
    """Open the schedule, wait until the server's Pods run, and return what was measured."""
    began = time.time()
    lender.open_until(int(began + HOUR))
    joined = lender.until(lambda: lender.status.ready and lender.status.node, "the guest has joined")
    lender.start_tenants()
    lender.until(lambda: lender.running_pods() == _PODS, "the Pods run")
    lent = server.await_reading(
        lambda reading: reading.scope_processes and reading.shared_mib - before.shared_mib >= SCRATCH_MIB + SHM_MIB,
        "the Pods hold shared memory and have a child in a scope",
        seconds=60,
    )
    server.run("timeout 60 sh -c 'until [ -p /srv/orders/training ] && [ -p /srv/orders/greedy ]; do sleep 1; done'")
    unchanged = [name for name, value in lent.settings.items() if value == before.settings[name]]
    assert not unchanged, f"the kubelet has not changed {unchanged}, so nothing shows that they are put back"
    assert lent.memory_limit, "the Pods' memory has no limit"
    _expect_status_names_memory(server, lent.memory_limit)
    return [
        f"joined in {joined - began:.0f} s",
        f"Pods may use {lent.memory_limit >> 20} MiB and {lent.pid_limit} process ids",
    ]


def close_soon(lender: Lender, server: Server, before: Reading) -> Night:
    """Bring the close forward as far as leaves the drain its time, and wait until the guard has heard of it."""
    allocatable = lender.allocatable_mib()
    close = int(time.time() + NOTICE + DRAIN + RESERVE)
    lender.open_until(close)
    # Reading the guard's file costs the emulation far less than `status`, which has to agree afterwards.
    heard = f"until read -r at </run/fivespot-host/stop-at && [ $at = {close - STOP_AHEAD} ]; do sleep 0.5; done"
    uptime = float(server.run(f"timeout {NOTICE} sh -c '{heard}'; cat /proc/uptime").split()[0])
    # The guest's clock falls behind, but the answer with the new time has just set the guard's.
    deadline = uptime + close - time.time()
    code, printed = server.status()
    assert (code, f"{datetime.fromtimestamp(close - STOP_AHEAD, UTC):%T}" in printed) == (1, True), printed
    return Night(before, frozenset(server.owners_processes), allocatable, close, deadline)


def _expect_status_names_memory(server: Server, limit: int) -> None:
    _, printed = server.status()
    assert f"may use {limit / 2**30:.1f} of" in printed, f"`status` does not name the limit of {limit} bytes: {printed}"
