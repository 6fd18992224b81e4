"""One booted server. ``files/boot`` runs whenever it is switched on."""

from __future__ import annotations

import contextlib
import subprocess
import time
from collections.abc import Mapping
from pathlib import Path
from typing import Self

from controlplane.process import Child, await_ready

from .site import ROUTER, Site, cgroup_root
from .systems import System

_BOOT = Path(__file__).with_name("files") / "boot"
_MAKE_DISK = """
disk=$1 system=$2 name=$3 address=$4
shift 4
mount() { command mount --no-mtab "$@"; }
mkdir "$disk" "$disk/root" "$disk/upper" "$disk/work"
mount -t overlay -o "lowerdir=$system,upperdir=$disk/upper,workdir=$disk/work" disk "$disk/root"
cd "$disk/root"
# The layers of containers cannot lie on an overlay.
for path in var/lib/containerd var/lib/containers var/lib/docker; do
    mkdir -p $path
    mount -t tmpfs -o mode=711 layers $path
done
mkdir mnt/shared
mount --bind "$disk/../shared" mnt/shared
while [ $# != 0 ]; do
    mkdir "mnt/$1"
    mount --bind "$2" "mnt/$1"
    mount -o remount,bind,ro "mnt/$1"
    shift 2
done
echo "$name" >etc/hostname
printf '127.0.0.1 localhost\n%s %s\n' "$address" "$name" >etc/hosts
tr -d - </proc/sys/kernel/random/uuid >etc/machine-id
"""
_SWITCH_ON = """
echo $$ >"$1/cgroup.procs"
shift
exec unshare --net --mount --pid --uts --ipc --cgroup --fork --kill-child "$@"
"""
_AS_A_SERVICE = ("systemd-run", "--quiet", "--pipe", "--wait", "--collect", "--uid=root", "--property=KillMode=process")
_COMMAND_SECONDS = 300


class BootedServer:
    """A server as a context manager, which boots it. Its disk lasts as long as the site.

    It can write to ``/mnt/shared``, which all servers of the site have. apt installs from ``/mnt/debian``.

    :param folders: further folders of this machine that it can read, by their names in ``/mnt``.
    """

    def __init__(self, site: Site, number: int, system: System, folders: Mapping[str, Path]) -> None:
        self.name, self.address = f"lab-{number}", f"192.0.2.{40 + number}"
        self._site, self._system, self._folders = site, system, {"debian": system.mirror, **folders}
        self._disk = site.disks / self.name
        cgroups = cgroup_root()
        assert cgroups is not None
        self._cgroup = cgroups / f"{site.folder.name}-{self.name}"
        boot = (self._cgroup, "sh", _BOOT, self._disk / "root", site.network, self.address, ROUTER)
        command = [*site.enter, "sh", "-ec", _SWITCH_ON, "sh", *map(str, boot)]
        self._power = Child(self.name, command, log=site.folder / f"{self.name}.log", watchdog=site.watchdog)

    def __enter__(self) -> Self:
        folders = [word for entry in self._folders.items() for word in entry]
        self._site.run(_MAKE_DISK, self._disk, self._system.root, self.name, self.address, *folders)
        with contextlib.ExitStack() as stack:
            stack.callback(self._cut_power)
            self._boot()
            stack.pop_all()
        return self

    def __exit__(self, *_: object) -> None:
        self._cut_power()

    def run(self, script: str) -> str:
        """Run a shell script as root at the console, and return its output.

        Raises:
            RuntimeError: it failed.
        """
        done = self._call(*_AS_A_SERVICE, "sh", "-e", stdin=f"{{\n{script}\n}} </dev/null")
        if done.returncode:
            raise RuntimeError(f"status {done.returncode} on {self.name} of `{script.strip()}`: {done.stdout[-2000:]}")
        return done.stdout

    def reboot(self) -> None:
        """Shut down in order, and return when the next boot is complete."""
        self._call("systemctl", "poweroff")
        await_ready(self._power, lambda: not self._power.running)
        self._cut_power()
        self._boot()

    def _boot(self) -> None:
        self._cgroup.mkdir()
        self._power.start()
        await_ready(self._power, self._has_booted)

    def _has_booted(self) -> bool:
        # Until process 1 is systemd, a command would still reach the systemd of this machine.
        with contextlib.suppress(OSError, ValueError):
            if Path(f"/proc/{self._first_process()}/comm").read_text() == "systemd\n":
                return self._call("systemctl", "is-system-running", "--wait").stdout.strip() in {"running", "degraded"}
        return False

    def _first_process(self) -> int:
        return int(Path(f"/proc/{self._power.pid}/task/{self._power.pid}/children").read_text())

    def _call(self, *command: str, stdin: str = "") -> subprocess.CompletedProcess[str]:
        return subprocess.run(
            ["nsenter", f"--target={self._first_process()}", "--mount", "--net", "--pid", "--uts", "--ipc", *command],
            env={"PATH": "/usr/sbin:/usr/bin:/sbin:/bin"},
            input=stdin,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            timeout=_COMMAND_SECONDS,
            check=False,
        )

    def _cut_power(self) -> None:
        self._power.kill()
        if not self._cgroup.exists():
            return
        while "populated 1" in (self._cgroup / "cgroup.events").read_text():
            time.sleep(0.05)
        for events in sorted(self._cgroup.rglob("cgroup.events"), key=lambda file: len(file.parts), reverse=True):
            events.parent.rmdir()
