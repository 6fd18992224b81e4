"""Stand-ins for ssh, sudo and kubeadm on the guide's node `control-1`. They run on this computer, without a network."""

from __future__ import annotations

import os
import shlex
from pathlib import Path

_SSH = """
[ "$1" = control-1 ] || { echo "ssh: Could not resolve hostname $1" >&2; exit 255; }
shift
PATH=$node/bin:$PATH exec sh -c "$*"
"""
_SUDO = """
from_stdin=
if [ "$1" = -S ]; then from_stdin=yes; shift; fi
if [ -e "$node/password" ]; then
    [ "$from_stdin" ] || { echo 'sudo: a terminal is required to read the password' >&2; exit 1; }
    printf '[sudo] password for ana: ' >&2
    read -r typed
    [ "$typed" = "$(cat "$node/password")" ] || { echo 'sudo: 1 incorrect password attempt' >&2; exit 1; }
fi
SUDO_USER=ana exec "$@"
"""
_KUBEADM = """
[ "${SUDO_USER-}" = ana ] || { echo 'open /etc/kubernetes/pki/ca.key: permission denied' >&2; exit 1; }
[ "$*" = 'kubeconfig user --client-name=cluster-api' ] || { echo "unknown command: $*" >&2; exit 1; }
cat "$node/kubeconfig"
"""


class ControlPlaneNode:
    """Its kubeadm prints the file ``kubeconfig``, which the test writes. Its sudo asks only if it has a password."""

    def __init__(self, folder: Path, password: str = "") -> None:
        self.kubeconfig = folder / "kubeconfig"
        self._client = folder / "client"
        for name, script in {"client/ssh": _SSH, "bin/sudo": _SUDO, "bin/kubeadm": _KUBEADM}.items():
            program = folder / name
            program.parent.mkdir(parents=True, exist_ok=True)
            program.write_text(f"#!/bin/sh\nnode={shlex.quote(str(folder))}{script}")
            program.chmod(0o755)
        if password:
            (folder / "password").write_text(password)

    def with_ssh(self, path: str) -> str:
        """Return a value for ``PATH`` with the ssh that leads to this node."""
        return f"{self._client}{os.pathsep}{path}"
