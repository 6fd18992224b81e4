"""A folder that all hosts of a cluster can write to, in place of NFS.

It is a tmpfs in a mount namespace from which the hosts' own descend, so no host writes to this machine's disk.
"""

from __future__ import annotations

from pathlib import Path
from typing import Self

from controlplane.process import Child, Watchdog, await_ready

ON_HOSTS = "/srv/volume"

_MOUNT = 'mount --no-mtab -t tmpfs volume "$0"; echo ready; exec sleep infinity'


class Volume:
    """The process that holds the namespace, as a context manager."""

    def __init__(self, folder: Path, watchdog: Watchdog) -> None:
        self.mount_point = folder / "volume"
        command = ["unshare", "--mount", "sh", "-ec", _MOUNT, str(self.mount_point)]
        self._holder = Child("volume", command, log=folder / "volume.log", watchdog=watchdog)

    def __enter__(self) -> Self:
        self.mount_point.mkdir()
        self._holder.start()
        await_ready(self._holder, lambda: "ready" in self._holder.log.read_text().splitlines())
        return self

    def __exit__(self, *_: object) -> None:
        self._holder.kill()

    @property
    def enter(self) -> list[str]:
        """The start of a command that finds the volume at its mount point."""
        return ["nsenter", f"--target={self._holder.pid}", "--mount"]

    @property
    def path(self) -> Path:
        """Where a test finds the volume's files."""
        return Path("/proc", str(self._holder.pid), "root", self.mount_point.relative_to("/"))
