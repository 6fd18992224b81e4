"""A LAN between test hosts. Its switch is in a network namespace of its own, which has no link to the machine's."""

from __future__ import annotations

import contextlib
import socket
import subprocess
from pathlib import Path
from typing import Self
from urllib.parse import urlsplit

from controlplane.credentials import SERVICE_ADDRESS
from controlplane.process import Child, await_ready

from .host import Host
from .network import LOOPBACK, Relay, connected, socket_in
from .plane import JoinableControlPlane

ROUTER = "10.77.0.100"
"""It forwards nothing, and has the API server on its port ``API_PORT``."""
API_PORT = 6443

# Without an address of its own, a bridge takes that of a port, and changes it when another host is plugged in.
_SWITCH = f"""
ip link set lo up
ip link add switch address 02:00:00:00:00:01 up type bridge
ip address add {ROUTER}/24 dev switch
echo ready
exec sleep infinity
"""


class Lan:
    """The switch and the router, as a context manager."""

    def __init__(self, plane: JoinableControlPlane) -> None:
        command = ["unshare", "--net", "sh", "-ec", _SWITCH]
        self._switch = Child("lan", command, log=plane.folder / "lan.log", watchdog=plane.watchdog)
        self._api_port = int(urlsplit(plane.url).port or 0)

    def __enter__(self) -> Self:
        with contextlib.ExitStack() as stack:
            stack.callback(self._switch.kill)
            self._switch.start()
            await_ready(self._switch, lambda: "ready" in self._switch.log.read_text().splitlines())
            self._network = Path(f"/proc/{self._switch.pid}/ns/net")
            listener = socket_in(self._network)
            api = Relay(listener, (ROUTER, API_PORT), lambda _: connected(socket.socket(), self._api_port))
            stack.callback(api.close)
            self._stack = stack.pop_all()
        return self

    def __exit__(self, *_: object) -> None:
        self._stack.close()

    @property
    def enter(self) -> list[str]:
        """The start of a command that runs in the LAN's namespace."""
        return ["nsenter", f"--net={self._network}"]

    def run(self, script: str) -> str:
        """Run a script at the router's address, as on a computer that is no node, and return its output."""
        return subprocess.check_output([*self.enter, "sh", "-ec", script], text=True, timeout=120)

    def plug_in(self, host: Host) -> None:
        """Connect a host that has not joined yet. Its Pods then need kube-proxy to reach the API server."""
        host.run(f"ip link delete eth0; ip address delete {SERVICE_ADDRESS}/32 dev lo")
        self.run(f"ip link add {host.name} master switch up type veth peer name eth0 netns {host.child.pid}")
        host.run(f"ip address add {host.address}/24 dev eth0; ip link set eth0 up; ip route add default via {ROUTER}")

    def add_tap(self, name: str) -> None:
        """Add a port for a virtual machine."""
        self.run(f"ip tuntap add {name} mode tap; ip link set {name} master switch up")

    def forward(self, address: str, port: int) -> int:
        """Return a port of this machine's loopback that leads to a port in the LAN."""
        relay = Relay(socket.socket(), (LOOPBACK, 0), lambda _: connected(socket_in(self._network), port, address))
        self._stack.callback(relay.close)
        return relay.port
