"""Runs in the guest, and prints what its kernel knows as one line of JSON; ``probe.py UPTIME`` repeats that until then.

It starts no process and reads no command line, so neither a lack of process ids nor a silent mount can stop it.
"""

from __future__ import annotations

import errno
import json
import os
import sys
import time
from collections import Counter
from collections.abc import Iterable
from pathlib import Path

PROC = Path("/proc")
CGROUPS = Path("/sys/fs/cgroup")
PODS = CGROUPS / "kubepods.slice"
SERVICES = CGROUPS / "system.slice"
SETTINGS = ("kernel.panic", "kernel.panic_on_oops", "vm.overcommit_memory")
INTERVAL = 2.0


def read(file: Path) -> str:
    """Return the text of a file, which is empty if its process or cgroup has gone."""
    try:
        return file.read_text().strip()
    except OSError as error:
        if error.errno not in (errno.ENOENT, errno.ESRCH, errno.ENODEV):
            raise
        return ""


def members(cgroups: Iterable[Path]) -> set[int]:
    """Return the processes of these cgroups and of all below them."""
    folders = (folder for cgroup in cgroups for folder, _, _ in os.walk(cgroup))
    return {int(pid) for folder in folders for pid in read(Path(folder, "cgroup.procs")).split()}


def numbers(file: Path) -> dict[str, int]:
    """Read a file whose lines have a name and a number."""
    return {words[0].rstrip(":"): int(words[1]) for words in map(str.split, read(file).splitlines())}


def limit(file: Path) -> int | None:
    text = read(file)
    return int(text) if text.isdecimal() else None


def uptime() -> float:
    return float(read(PROC / "uptime").split()[0])


def reading() -> dict[str, object]:
    in_pods = members([PODS])
    others = {int(entry.name) for entry in PROC.iterdir() if entry.name.isdecimal()} - in_pods
    names = Counter(read(PROC / str(pid) / "comm") for pid in others)
    mounts = [line.split() for line in read(PROC / "mounts").splitlines()]
    return {
        "pod_processes": len(in_pods),
        "scope_processes": len(members([SERVICES / "pod-child.scope"])),
        "shims": names["containerd-shim"],
        "kubelets": names["kubelet"],
        "owners_processes": sorted(members(CGROUPS.glob("*.slice/owner-*.service"))),
        "pod_tmpfs": [
            path
            for _, path, kind, *_ in mounts
            if kind == "tmpfs" and path.startswith(("/var/lib/kubelet/", "/run/containerd/"))
        ],
        "shared_mib": numbers(PROC / "meminfo")["Shmem"] // 1024,
        "settings": {name: read(PROC / "sys" / name.replace(".", "/")) for name in SETTINGS},
        "memory_limit": limit(PODS / "memory.max"),
        "memory_limit_ooms": numbers(PODS / "memory.events.local").get("oom", 0),
        "pid_limit": limit(PODS / "pids.max"),
        "pids": limit(PODS / "pids.current"),
        # Last, so that all of the above was true by then.
        "uptime": uptime(),
    }


def main() -> None:
    end = float(sys.argv[1]) if len(sys.argv) > 1 else 0.0
    while True:
        print(json.dumps(reading()), flush=True)
        if uptime() + INTERVAL >= end:
            return
        time.sleep(INTERVAL)


if __name__ == "__main__":
    main()
