"""What an imitated server's kernel knows, and shows in the files of its /proc and /sys."""

from __future__ import annotations

import os
import shutil
from dataclasses import dataclass
from pathlib import Path

from .stand_ins import Result

BOOT_SETTINGS = {
    "kernel/panic": 0,
    "kernel/panic_on_oops": 0,
    "vm/overcommit_memory": 2,
    "kernel/keys/root_maxkeys": 9,
}
KUBELET_SETTINGS = {
    "kernel/panic": 10,
    "kernel/panic_on_oops": 1,
    "vm/overcommit_memory": 1,
    "kernel/keys/root_maxkeys": 1_000_000,
}
HOST_NETWORK = "net:[4026531840]"
GIB = 1024**3
MEMORY = 32 * GIB
IN_USE = 3 * GIB


@dataclass
class Process:
    command: str
    parent: int = 1
    user: int = 0
    survives: tuple[str, ...] = ()
    in_pod_cgroup: bool = False
    nested: bool = False
    """It has process ids of its own."""
    blocked: bool = False
    """Reading its command line never ends."""
    network: str = HOST_NETWORK
    listens: bool = False
    """It has the kubelet's port."""


class Kernel:
    def __init__(self, root: Path, pod_cgroup: str) -> None:
        self._root = root
        self._shown: dict[str, str] = {}
        self._shown_pids: set[int] = set()
        self.pod_cgroup = f"sys/fs/cgroup/{pod_cgroup}"
        self.has_cgroup_v2 = True
        self.processes: dict[int, Process] = {}
        self.mounts: dict[str, str] = {}
        """The type of file system at each path."""
        self._show(
            "proc/meminfo", f"MemTotal:       {MEMORY // 1024} kB\nMemAvailable: {(MEMORY - IN_USE) // 1024} kB\n"
        )
        self._show("proc/sys/kernel/pid_max", "4194304\n")
        self._show("proc/sys/kernel/threads-max", "255123\n")
        self._show("proc/net/tcp6", "")
        self._show_network("self", HOST_NETWORK)
        self.boot()

    def boot(self) -> None:
        self.processes.clear()
        self.mounts.clear()
        self.change_settings(BOOT_SETTINGS)

    @property
    def settings(self) -> dict[str, int]:
        return {name: int((self._root / "proc/sys" / name).read_text()) for name in BOOT_SETTINGS}

    def change_settings(self, settings: dict[str, int]) -> None:
        for name, value in settings.items():
            self._write(f"proc/sys/{name}", f"{value}\n")

    def publish(self, *, uptime: int) -> None:
        self._show("proc/uptime", f"{uptime}.25 1.00\n")
        self._show("proc/mounts", "".join(f"source {path} {kind} rw 0 0\n" for path, kind in self.mounts.items()))
        listens = any(process.listens for process in self.processes.values())
        self._show("proc/net/tcp6", f"   0: {'0' * 32}:280A {'0' * 32}:0000 0A 0\n" if listens else "")
        if self.has_cgroup_v2:
            self._publish_cgroup()
        for pid in self._shown_pids - self.processes.keys():
            shutil.rmtree(self._root / f"proc/{pid}")
        for pid, process in self.processes.items():
            self._show(f"proc/{pid}/status", _status(pid, process))
            if pid not in self._shown_pids:
                self._show_network(str(pid), process.network)
            command_line = self._root / f"proc/{pid}/cmdline"
            if not process.blocked:
                self._show(f"proc/{pid}/cmdline", process.command.replace(" ", "\0") + "\0")
            elif not command_line.is_fifo():
                command_line.unlink(missing_ok=True)
                os.mkfifo(command_line)
        self._shown_pids = set(self.processes)

    def ps(self, *_: str) -> Result:
        """Only the guards of earlier releases call this."""
        rows = (f"{pid} {each.parent} {each.user} S {each.command}" for pid, each in self.processes.items())
        return Result("\n".join(rows))

    def kill(self, _: str, signal: str = "", *pids: str) -> Result:
        for pid in map(int, pids):
            assert pid > 0, "this would signal a whole group"
            if pid in self.processes and signal not in self.processes[pid].survives:
                ended = self.processes.pop(pid)
                for orphan in self.processes.values():
                    if orphan.parent == pid:
                        orphan.parent = ended.parent
        return Result()

    def umount(self, *arguments: str) -> Result:
        for path in arguments:
            self.mounts.pop(path, None)
        return Result()

    def _publish_cgroup(self) -> None:
        switch = self._root / self.pod_cgroup / "cgroup.kill"
        if not switch.exists() or switch.read_text():
            if switch.exists():
                self.kill("-s", "KILL", *map(str, self._pod_pids()))
            self._write(f"{self.pod_cgroup}/cgroup.kill", "")
        # The kernel shows 0 for a process of another namespace.
        self._show(f"{self.pod_cgroup}/besteffort/pod1/c1/cgroup.procs", "\n".join(map(str, [0, *self._pod_pids()])))

    def _pod_pids(self) -> list[int]:
        return [pid for pid, process in self.processes.items() if process.in_pod_cgroup]

    def _show_network(self, process: str, namespace: str) -> None:
        folder = self._root / "proc" / process / "ns"
        folder.mkdir(parents=True)
        (folder / "net").symlink_to(namespace)

    def _show(self, path: str, text: str) -> None:
        if self._shown.get(path) != text:
            self._shown[path] = text
            self._write(path, text)

    def _write(self, path: str, text: str) -> None:
        """Replace a file at once, because a script may be reading it."""
        file, draft = self._root / path, self._root / "draft"
        file.parent.mkdir(parents=True, exist_ok=True)
        draft.write_text(text)
        draft.replace(file)


def _status(pid: int, process: Process) -> str:
    fields = {
        "Name": process.command.split()[0].rpartition("/")[2][:15],
        "State": "S (sleeping)",
        "Pid": pid,
        "PPid": process.parent,
        "TracerPid": 0,
        "Uid": "\t".join([str(process.user)] * 4),
        "NSpid": f"{pid}\t12" if process.nested else pid,
        "Threads": 1,
    }
    return "".join(f"{name}:\t{value}\n" for name, value in fields.items())
