"""A server in namespaces, with a root of its own in memory. Its mounts, interfaces and firewall are real.

systemd, containerd, the kubelet, kubeadm and k0s are the stand-ins in ``census_files``. They act on the ordinary
absolute paths, so a reset does the same harm as a real one.
"""

from __future__ import annotations

import os
import re
import select
import subprocess
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import testhosts
from support.busy_machine import HANG_SECONDS
from testhosts.programs import UNSHARE, host_programs

_ASSEMBLE = Path(__file__).with_name("census_files") / "assemble"
_INSTALL_IPTABLES = Path(testhosts.__file__).with_name("files") / "install-iptables"
_PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
_END = re.compile(rb"\n\x01(\d+)\x01\n\Z")


class ServerError(Exception):
    """A script has failed, or has not ended."""


class Server:
    """Scripts go through a pipe to the server's process 1, so none can run anywhere else."""

    def __init__(self, process: subprocess.Popen[bytes]) -> None:
        self._process = process

    def run(self, script: str) -> str:
        """Run a script with the functions of ``common.sh``, and return its output."""
        data = f". /opt/host/common.sh\n{script}\n".encode()
        self._send(b"%d\n%s" % (len(data), data))
        output = b""
        while not (end := _END.search(output)):
            has_output = select.select([self._process.stdout], [], [], HANG_SECONDS)[0]
            if not has_output or not (more := os.read(self._process.stdout.fileno(), 1 << 20)):
                said = f"{self.journal()}\n{output.decode()}"
                raise ServerError(f"this script does not end:\n{script[-200:]}\n{said[-2000:]}")
            output += more
        text = output[: end.start()].decode()
        if int(end[1]):
            raise ServerError(f"this script ends with status {int(end[1])}:\n{script[-500:]}\n{text[-2000:]}")
        return text

    def journal(self) -> str:
        """Return what the services and the provider's commands have printed."""
        try:
            return Path("/proc", str(self._process.pid), "root", "var/log/journal/all").read_text()
        except OSError:
            return ""

    def cut_power(self) -> None:
        """The server boots again at once."""
        self._send(b"0\n")

    def _send(self, data: bytes) -> None:
        self._process.stdin.write(data)
        self._process.stdin.flush()


@contextmanager
def new_server() -> Iterator[Server]:
    with tempfile.TemporaryDirectory() as folder:
        command = [*UNSHARE, "sh", _ASSEMBLE, folder, host_programs(), _INSTALL_IPTABLES]
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
        with subprocess.Popen(command, env={"PATH": _PATH}, **pipes) as process:
            try:
                yield Server(process)
            except BaseException:
                process.kill()
                raise
