"""How a night on the guest can end. Each case returns what it has measured.

All but the first resume from a snapshot in which the guard has heard of the deadline from the cluster, and are cut off
from then on. So the guard acts on its own time, and nothing writes its state.
"""

from __future__ import annotations

import time
from itertools import takewhile

from hosts.nights.lending import STOP_AHEAD

from .evening import Night
from .lender import HOST, Lender
from .server import SCRATCH_MIB, SHM_MIB, Reading, Server

_OWNERS_MIB = 768
"""The join reserves 1 GiB more than is in use. The rest of that is for the kubelet and the shims."""
_HEADROOM_MIB = 64
"""What a Pod needs besides its data to stay within its limit."""
_OWNERS_NEW_PROCESSES = 200
_CLOCK_ERROR = 5
_AFTER_BOOT = 30
"""Time in which systemd tries more than once to start a kubelet."""


def ordinary_night(server: Server, night: Night, lender: Lender) -> list[str]:
    """The drain, the receipt and the provider's reset, in real time."""
    confirmed = lender.until(
        lambda: lender.status.condition("HostVacated").is_true or lender.status.phase == "Inactive", "the receipt"
    )
    reading, seen = server.read(), time.time()
    server.expect_returned(reading, night.before)
    assert seen < night.close, f"seen free only {seen - night.close:.0f} s after the deadline"
    gone = lender.until(lambda: lender.status.phase == "Inactive", "the machine is gone")
    status = lender.status
    assert status.condition("HostVacated").is_true, status.condition("HostVacated").message
    assert status.host.vacated_cause == "drained", status.host
    assert lender.evictions(), "the Job's Pod was not evicted"
    assert lender.api.find("v1", "Node", HOST) is None, "the Node is left"
    assert not server.run("ls /etc/kubernetes/kubelet.conf 2>/dev/null || true"), "the provider's reset has not run"
    server.expect_returned(server.read(), night.before)
    return [
        f"receipt {night.close - confirmed:.0f} s before the deadline",
        f"seen free {night.close - seen:.0f} s before it",
        f"reset and gone {gone - confirmed:.0f} s after the receipt",
    ]


def cut_off(server: Server, night: Night) -> list[str]:
    """No drain and no reset."""
    return _judged(server, night, server.read_until(night.deadline))


def full_memory(server: Server, night: Night) -> list[str]:
    """Beside the owner's process, a Pod uses all that the Node offers, and then another asks for more."""
    owner = server.start_owners_program("simulation", f"hold {_OWNERS_MIB}")
    _await_memory(server, f"/proc/{owner}/statm", field=2, least=_OWNERS_MIB * 256)
    within_limit = night.allocatable_mib - _HEADROOM_MIB
    server.order("training", f"hold {within_limit - SCRATCH_MIB - SHM_MIB}")
    _await_memory(server, "/sys/fs/cgroup/kubepods.slice/memory.current", field=1, least=within_limit << 20)
    server.order("greedy", "hold 3072")
    readings = server.read_until(night.deadline)
    findings = _judged(server, night, readings)
    assert any(each.memory_limit_ooms for each in readings), "the Pods have not reached the limit of their cgroup"
    return [*findings, f"the Pods ran out of memory at their limit, beside the owner's {_OWNERS_MIB} MiB"]


def all_process_ids(server: Server, night: Night) -> list[str]:
    """A Pod wants more processes than the kernel has ids, and the owner starts some afterwards."""
    server.order("greedy", f"fork {server.run('cat /proc/sys/kernel/pid_max').strip()}")
    full = server.await_reading(_has_no_ids_left, "the Pods have reached the limit of their cgroup", seconds=60)
    server.start_owners_program("build", f"fork {_OWNERS_NEW_PROCESSES}")
    readings = server.read_until(night.deadline)
    findings = _judged(server, night, readings)
    assert _has_no_ids_left(_last_before_the_stop(readings, night)), "the Pods did not keep the ids until the stop"
    assert len(readings[-1].owners_processes) > _OWNERS_NEW_PROCESSES, "the owner could not start processes"
    return [*findings, f"the Pods held {full.pids} of their {full.pid_limit} process ids"]


def silent_nfs_mount(server: Server, night: Night) -> list[str]:
    """A process of the owner's waits for a server in the guest that has fallen silent."""
    server.run(
        """
        mkdir -p /srv/export /mnt/data; head -c 1M /dev/zero >/srv/export/set
        modprobe nfsd; mountpoint -q /proc/fs/nfsd || mount -t nfsd nfsd /proc/fs/nfsd
        # With a delegation the client would not ask the server.
        echo 0 >/proc/sys/fs/leases-enable
        exportfs -o no_subtree_check,fsid=0 127.0.0.1:/srv/export
        rpc.mountd --no-nfs-version 2 --no-nfs-version 3
        rpc.nfsd --no-nfs-version 3 --grace-time 10 --lease-time 10 2; echo Y >/proc/fs/nfsd/v4_end_grace
        mount -t nfs4 -o actimeo=1 127.0.0.1:/ /mnt/data; head -c 1 /mnt/data/set
        """
    )
    owner = server.start_owners_program("loader", "map /mnt/data/set")
    server.run("sleep 2; iptables --insert INPUT --in-interface lo --protocol tcp --dport 2049 --jump DROP; sleep 4")
    blocks_ps = f"timeout -s KILL 3 cat /proc/{owner}/cmdline >/dev/null || echo blocked"
    assert server.run(blocks_ps), "the owner's process does not block those who read its command line"
    findings = _judged(server, night, server.read_until(night.deadline))
    assert server.run(blocks_ps), "the owner's process has stopped waiting"
    return findings


def dead_shims(server: Server, night: Night) -> list[str]:
    """The shims crash while containerd is down, so the Pods' processes are children of process 1."""
    server.run("systemctl stop containerd; kill -KILL $(pidof containerd-shim-runc-v2)")
    readings = server.read_until(night.deadline)
    findings = _judged(server, night, readings)
    orphaned = _last_before_the_stop(readings, night)
    assert not orphaned.shims, "a shim was still there"
    return [*findings, f"{orphaned.pod_processes} processes of Pods had no shim"]


def power_cut(server: Server, night: Night) -> list[str]:
    """The server boots after the deadline with the credentials of its kubelet, and reaches the cluster again."""
    server.guest.cut_power()
    time.sleep(max(0, night.close - time.time()))
    server.guest.boot()
    server.owners_processes.clear()
    readings = server.read_until(server.read().uptime + _AFTER_BOOT)
    for reading in readings:
        assert not reading.leftovers(night.before), f"after the boot: {'; '.join(reading.leftovers(night.before))}"
    assert server.run("ls /etc/kubernetes/kubelet.conf"), "the kubelet had no reason to start"
    server.expect_returned(readings[-1], night.before)
    return [f"nothing of the cluster's in the {readings[-1].uptime:.0f} s after the boot"]


def _judged(server: Server, night: Night, readings: list[Reading]) -> list[str]:
    """Check that the Pods ran until the guard's time, and that the server was back by the deadline."""
    assert _last_before_the_stop(readings, night).pod_processes, "the Pods were gone before the guard's time"
    in_time = [reading for reading in readings if reading.uptime <= night.deadline]
    server.expect_returned(in_time[-1], night.before)
    *_, first_free = takewhile(lambda reading: not reading.leftovers(night.before), reversed(in_time))
    return [f"seen free {night.deadline - first_free.uptime:.0f} s before the deadline"]


def _last_before_the_stop(readings: list[Reading], night: Night) -> Reading:
    earlier = [reading for reading in readings if reading.uptime < night.deadline - STOP_AHEAD - _CLOCK_ERROR]
    assert earlier, "the fault was not in place before the guard's time"
    return earlier[-1]


def _has_no_ids_left(reading: Reading) -> bool:
    return reading.pid_limit is not None and reading.pids >= reading.pid_limit


def _await_memory(server: Server, file: str, *, field: int, least: int) -> None:
    server.run(f"""timeout 40 sh -c 'until [ "$(cut -d " " -f {field} {file})" -ge {least} ]; do sleep 1; done'""")
