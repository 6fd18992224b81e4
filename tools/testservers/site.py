"""A room for booted servers: a switch, and memory for their disks. It has no link to the machine's network."""

from __future__ import annotations

import contextlib
import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Self

from controlplane.process import Child, Watchdog, await_ready

ROUTER = "192.0.2.10"
"""Commands that begin with ``Site.enter`` come from this address, which is in the network of the servers."""
OUTSIDER = "198.51.100.10"
"""A second address of the router, in another network."""

_PACKAGE_OF = {"mmdebstrap": "mmdebstrap", "apt-ftparchive": "apt-utils", "ip": "iproute2", "nsenter": "util-linux"}
_SET_UP = f"""
mount --no-mtab -t tmpfs disks "$1"
mkdir "$1/shared"
ip link set lo up
ip link add switch address 02:00:00:00:00:01 up type bridge
ip address add {ROUTER}/24 dev switch
ip address add {OUTSIDER}/32 dev switch
echo ready
exec sleep infinity
"""


def cgroup_root() -> Path | None:
    """Return where the machine has mounted cgroup v2. Its controllers are not needed."""
    mounts = (line.split() for line in Path("/proc/self/mounts").read_text().splitlines())
    return next((Path(path) for _, path, kind, *_ in mounts if kind == "cgroup2"), None)


def unavailable() -> str | None:
    """Return why servers cannot boot on this machine, with the remedy; None if they can."""
    if sys.platform != "linux" or os.geteuid() != 0:
        return "booted servers need root on Linux, for their namespaces and mounts; run the command with sudo"
    if missing := " ".join(package for name, package in _PACKAGE_OF.items() if shutil.which(name) is None):
        return f"booted servers need programs that are not installed; on Debian, run `apt-get install {missing}`"
    if not Path("/proc/sys/net/bridge").exists():
        return "booted servers cannot load the kernel module that they need; run `sudo modprobe br_netfilter`"
    cgroups = cgroup_root()
    return None if cgroups and os.access(cgroups, os.W_OK) else "booted servers need a writable mount of cgroup v2"


class Site:
    """The switch and the disks, as a context manager.

    :ivar folder: for the files of a test. It is removed at the end.
    :ivar disks: only commands that begin with ``enter`` see its content.
    """

    def __enter__(self) -> Self:
        self.folder = Path(tempfile.mkdtemp(prefix="fivespot-site-"))
        self.disks = self.folder / "disks"
        self.disks.mkdir()
        with contextlib.ExitStack() as stack:
            self.watchdog = Watchdog(self.folder)
            stack.callback(self.watchdog.close)
            command = ["unshare", "--net", "--mount", "sh", "-ec", _SET_UP, "sh", str(self.disks)]
            self._switch = Child("switch", command, log=self.folder / "switch.log", watchdog=self.watchdog)
            stack.callback(self._switch.kill)
            self._switch.start()
            await_ready(self._switch, lambda: "ready" in self._switch.log.read_text().splitlines())
            self._stack = stack.pop_all()
        return self

    def __exit__(self, *_: object) -> None:
        self._stack.close()

    @property
    def network(self) -> Path:
        return Path(f"/proc/{self._switch.pid}/ns/net")

    @property
    def enter(self) -> list[str]:
        """The start of a command that runs at the router's address."""
        return ["nsenter", f"--target={self._switch.pid}", "--net", "--mount"]

    def run(self, script: str, *arguments: str | Path) -> None:
        """Run a shell script at the router's address."""
        subprocess.run([*self.enter, "sh", "-ec", script, "sh", *arguments], check=True, timeout=60)
