"""A test host: sshd, containerd, kubeadm and a kubelet in namespaces of their own. ``files/boot`` sets it up."""

from __future__ import annotations

import contextlib
import shutil
import socket
import subprocess
from collections.abc import Sequence
from pathlib import Path
from typing import Self

from controlplane.credentials import SERVICE_ADDRESS
from controlplane.process import Child, Watchdog, await_ready

from .network import LOOPBACK, Relay, connected, socket_in
from .programs import UNSHARE
from .ssh import make_key, ssh_command

_BOOT = Path(__file__).with_name("files") / "boot"
_SSH_PORT = 22


class Host:
    """One host, as a context manager. When its first process ends, the kernel removes all the rest.

    Args:
        key: the private key with which root logs in.
        api_port: the one port of this machine's loopback that the host reaches: on its own loopback, and for Pods as
            the Service ``kubernetes``.
        folder: gets the host's log, ``NAME.log``, which holds that of containerd and the kubelet.
        shared: folders of this machine that it can read, as ``/opt/shared/0`` and so on.
    """

    def __init__(
        self,
        number: int,
        *,
        programs: Path,
        key: Path,
        api_port: int,
        folder: Path,
        watchdog: Watchdog,
        shared: Sequence[Path] = (),
    ) -> None:
        self.name = f"host-{number}"
        self.address = f"10.77.0.{number}"
        """The address of its Node, which exists in its own network only."""
        self._programs, self._key, self._api_port = programs, key, api_port
        self._folder = folder / self.name
        command = [
            *UNSHARE,
            "sh",
            str(_BOOT),
            str(self._folder),
            str(programs),
            self.name,
            self.address,
            *map(str, shared),
        ]
        self.child = Child(self.name, command, log=folder / f"{self.name}.log", watchdog=watchdog)

    def __enter__(self) -> Self:
        keys = self._folder / "etc" / "ssh"
        keys.mkdir(parents=True)
        (self._folder / "mount").mkdir()
        make_key(self._programs, keys / "host_key")
        shutil.copy(self._key.with_suffix(".pub"), keys / "authorized_keys")
        with contextlib.ExitStack() as stack:
            self.child.start()
            stack.callback(self.child.kill)
            # Not by a connection: at first the process is still in this machine's network.
            await_ready(self.child, lambda: "Server listening" in self.child.log.read_text(errors="replace"))
            self._network = Path(f"/proc/{self.child.pid}/ns/net")
            inward = Relay(socket.socket(), (LOOPBACK, 0), lambda _: self.connect(_SSH_PORT))
            stack.callback(inward.close)
            for api in ((LOOPBACK, self._api_port), (SERVICE_ADDRESS, 443)):
                outward = Relay(socket_in(self._network), api, lambda _: connected(socket.socket(), self._api_port))
                stack.callback(outward.close)
            self.ssh_port = inward.port
            """The port of its sshd on this machine's loopback."""
            self._stack = stack.pop_all()
        return self

    def __exit__(self, *_: object) -> None:
        self._stack.close()

    def connect(self, port: int) -> socket.socket:
        """Open a connection to a port of the host."""
        return connected(socket_in(self._network), port)

    def run(self, script: str) -> str:
        """Run a shell script on the host and return its output.

        Raises:
            subprocess.CalledProcessError: it failed.
        """
        command = ssh_command(self._programs, address=LOOPBACK, port=self.ssh_port, key=self._key)
        return subprocess.check_output(command, input=script, text=True, timeout=60)
