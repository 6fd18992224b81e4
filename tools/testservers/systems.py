"""The root of each release of Debian and a mirror of the packages that it can install, made once per machine."""

from __future__ import annotations

import hashlib
import shlex
import shutil
from dataclasses import dataclass
from pathlib import Path

from controlplane.build import Say, build_once, say_to_stderr
from controlplane.versions import cache_root
from testhosts.programs import run_program

_CUSTOMIZE = Path(__file__).with_name("files") / "customize"
_BASE = ("dbus", "iproute2", "libpam-systemd", "openssh-server", "procps", "python3", "sudo", "systemd-sysv")
_INSTALLED = ("conntrack", "containerd", "curl", "iptables", "kmod", "nfs-common", "nftables")
"""These are in the mirror too, so a server can lose them and get them back."""
_OFFERED = ("containernetworking-plugins", "docker.io", "firewalld", "podman", "ufw")


@dataclass(frozen=True)
class System:
    """A release of Debian.

    :param offers: packages of the mirror that only this release has.
    """

    name: str
    suite: str
    offers: tuple[str, ...] = ()

    @property
    def root(self) -> Path:
        return self._folder / "root"

    @property
    def mirror(self) -> Path:
        return self._folder / "mirror"

    def build(self, say: Say = say_to_stderr) -> None:
        """Install the root and fill the mirror, unless they exist.

        Raises:
            BuildFailed: a download or an installation failed.
        """
        build_once(self._folder / "done", self.name, "three minutes", self._install, lock=self.suite, say=say)

    @property
    def _folder(self) -> Path:
        choice = repr((_BASE, _INSTALLED, _OFFERED, self.offers, _CUSTOMIZE.read_text()))
        return cache_root() / f"server-{self.suite}-{hashlib.sha256(choice.encode()).hexdigest()[:8]}"

    def _install(self) -> None:
        for unfinished in (self.root, self.mirror):
            shutil.rmtree(unfinished, ignore_errors=True)
        arguments = shlex.join((str(self.mirror), " ".join(_INSTALLED), " ".join(_OFFERED + self.offers)))
        hook = f'--customize-hook=sh {shlex.quote(str(_CUSTOMIZE))} "$1" {arguments}'
        # In a mount namespace of its own, an installation that is killed leaves nothing mounted.
        bootstrap = ("unshare", "--mount", "mmdebstrap", "--variant=minbase", f"--include={','.join(_BASE)}")
        run_program(*bootstrap, hook, self.suite, self.root)
        (self._folder / "done").touch()


DEBIAN_12 = System("Debian 12", "bookworm")
DEBIAN_13 = System("Debian 13", "trixie", offers=("docker-cli", "sudo-rs"))
