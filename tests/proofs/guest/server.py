"""The guest as a lent server: its owner's programs, orders for its Pods, and what its kernel says."""

from __future__ import annotations

import json
from collections.abc import Callable
from dataclasses import dataclass

from testguest import Guest

SCRATCH_MIB = 128
SHM_MIB = 48
"""What a Pod writes to an emptyDir in memory, and to its /dev/shm."""

_SHARED_NOISE_MIB = 8
"""The system's own files in /run count as shared memory too."""
_READ_FOR = 45
"""Seconds that include the guard's whole stop. Readings are costly under emulation."""
_PROBE = "python3 -I /usr/local/bin/probe.py"


@dataclass(frozen=True)
class Reading:
    """One line of the guest's ``probe.py``. The limits are those of the cgroup of all Pods."""

    uptime: float
    pod_processes: int
    scope_processes: int
    shims: int
    kubelets: int
    owners_processes: list[int]
    pod_tmpfs: list[str]
    shared_mib: int
    settings: dict[str, str]
    memory_limit: int | None
    memory_limit_ooms: int
    pid_limit: int | None
    pids: int | None

    def leftovers(self, before: Reading) -> list[str]:
        """Name all that the cluster still has of the server, compared with a reading from before the join."""
        counts = {
            "processes in Pods": self.pod_processes,
            "children of a Pod in a scope of their own": self.scope_processes,
            "shims": self.shims,
            "kubelets": self.kubelets,
            "tmpfs mounts of Pods": len(self.pod_tmpfs),
        }
        found = [f"{what}: {count}" for what, count in counts.items() if count]
        if (held := self.shared_mib - before.shared_mib) > _SHARED_NOISE_MIB:
            found.append(f"shared memory: {held} MiB")
        return found + [f"{name} = {value}" for name, value in self.settings.items() if value != before.settings[name]]


class Server:
    """A guest, and the processes of its owner that have to live."""

    def __init__(self, guest: Guest) -> None:
        self.guest = guest
        self.run = guest.run
        self.owners_processes: set[int] = set()

    def read(self) -> Reading:
        return Reading(**json.loads(self.run(_PROBE)))

    def read_until(self, uptime: float) -> list[Reading]:
        """Wait until the guest's clock says so, and return a reading for every two of the last seconds."""
        idle = f"awk '{{ left = {uptime - _READ_FOR} - $1; print (left > 0 ? left : 0) }}' /proc/uptime"
        return [Reading(**json.loads(line)) for line in self.run(f"sleep $({idle}); {_PROBE} {uptime}").splitlines()]

    def await_reading(self, wanted: Callable[[Reading], object], what: str, *, seconds: float) -> Reading:
        """Return the first reading that is as wanted, within so many of the guest's seconds."""
        reading = self.read()
        give_up_at = reading.uptime + seconds
        while not wanted(reading):
            assert reading.uptime < give_up_at, f"not within {seconds} s: {what}; last: {reading}"
            reading = Reading(**json.loads(self.run(f"sleep 4; {_PROBE}")))
        return reading

    def start_owners_program(self, name: str, work: str, in_slice: str = "system.slice") -> int:
        """Run ``work`` with these arguments as the owner, with no protection from the kernel's choice of a victim."""
        unit = f"owner-{name}.service"
        options = f"--unit={unit} --slice={in_slice} --uid=owner --service-type=exec"
        self.run(f"systemd-run {options} /usr/local/bin/work {work}")
        pid = int(self.run(f"systemctl show --value --property=MainPID {unit}"))
        assert pid, f"the owner's `work {work}` has ended at once"
        self.owners_processes.add(pid)
        return pid

    def order(self, pod: str, work: str) -> None:
        """Have a Pod of ``tenants.yaml`` run ``work`` with these arguments."""
        self.run(f"timeout 20 sh -c 'echo {work} >/srv/orders/{pod}'")

    def status(self) -> tuple[int, str]:
        """Return the exit status and the output of ``fivespot-host status``."""
        printed, _, code = self.run("timeout 30 fivespot-host status 2>&1 && echo 0 || echo $?")[:-1].rpartition("\n")
        return int(code), printed

    def expect_returned(self, reading: Reading, before: Reading) -> None:
        """Check that the owner has the server back unharmed at a reading, and that the guard says so."""
        assert not reading.leftovers(before), f"the cluster still has {'; '.join(reading.leftovers(before))}"
        assert self.owners_processes <= set(reading.owners_processes), "a process of the owner's has ended"
        assert self.run("cat /srv/results/model || true") == "trained\n", "the persistent volume has lost its data"
        code, printed = self.status()
        assert code == 0, f"`fivespot-host status` ends with {code} on a server that is free: {printed}"

    def journal(self) -> str:
        """Return the journal, followed by the cgroup of each process."""
        return self.run("journalctl --no-pager --output=short-monotonic; grep -H . /proc/[0-9]*/cgroup || true")
