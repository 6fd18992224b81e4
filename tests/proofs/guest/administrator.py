"""Runs the guide's `fivespot prepare` against a server, through real SSH and sudo."""

from __future__ import annotations

import os
import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple, Protocol

from support.doc_pages import blocks_run_by, read_page
from support.guide import LAB
from support.transcript import DOCS
from testguest import Guest
from testhosts import KUBELET

from .lender import WAIT_TIMEOUT, Lender

PROGRAMS = ("ssh", "sftp", "ssh-keygen")
"""What Ansible and the guide need on this machine."""

_PREPARE, _UNINSTALL = DOCS / "guides/prepare-a-server.md", DOCS / "guides/uninstall.md"
_THIS_FILE = "tests/proofs/guest/administrator.py"
_PASSWORD = "for-tests"
_ADD_USER = f"""
useradd --create-home --groups sudo admin
echo admin:{_PASSWORD} | chpasswd --crypt-method SHA256
cp -r ~/.ssh /home/admin
chown -R admin /home/admin/.ssh
"""


def _command_of(page: Path) -> str:
    """Return the page's command for a shell that has neither kubectl nor a terminal."""
    [block] = blocks_run_by(page, _THIS_FILE)
    return f"{block.steps[0].script.strip().replace('kubectl fivespot', 'kubectl-fivespot')} --ask-become-pass"


class Console(Protocol):
    def run(self, script: str) -> str: ...


class Route(NamedTuple):
    """How SSH reaches a server.

    :param key: root can log in with it.
    :param enter: the start of a command that runs on the administrator's computer.
    :param options: further options for Ansible's ssh.
    """

    key: Path
    address: str
    port: int = 22
    enter: Sequence[str] = ()
    options: str = ""


class Administrator:
    """They have the plugin, and an account on a server that has booted. Its sudo asks for a password."""

    def __init__(self, home: Path, console: Console, route: Route) -> None:
        self.home, self._console, self._route = home, console, route
        (self.home / "preparation.yaml").write_text(read_page(_PREPARE).files["preparation.yaml"])
        # The test cluster joins nodes as a cluster of the guest's version would, but its API server may be newer.
        self.add_setting(f"kubernetes: v{KUBELET}")
        self.write_lab(LAB)
        console.run(_ADD_USER)
        self._playbook, self._undo = f"{_command_of(_PREPARE)} --key cluster-key", _command_of(_UNINSTALL)
        # They reach no cluster, so the command could not rule out that a Secret has a key, and would make none.
        self._expect("ssh-keygen -t ed25519 -N '' -f cluster-key")

    @classmethod
    def of_guest(cls, lender: Lender, guest: Guest) -> Administrator:
        """They use the key with which the cluster logs in as root."""
        (guest.folder / "checkout").mkdir()
        return cls(guest.folder / "checkout", guest, Route(lender.cluster.ssh_key, "127.0.0.1", guest.ssh_port))

    def write_lab(self, lab: str) -> None:
        own = f"address: {self._route.address}, port: {self._route.port}"
        (self.home / "lab.yaml").write_text(lab.replace("address: 192.0.2.41", own))

    def add_setting(self, line: str) -> None:
        """The line replaces an earlier one for the same setting."""
        file, name = self.home / "preparation.yaml", line.partition(":")[0]
        others = [each for each in file.read_text().splitlines() if not each.startswith(f"{name}:")]
        file.write_text("".join(f"{each}\n" for each in (*others, line)))

    def accept_host_key(self) -> None:
        key = self._console.run("cat /etc/ssh/ssh_host_ed25519_key.pub")
        (self.home / "known_hosts").write_text(
            f"{self._route.address},[{self._route.address}]:{self._route.port} {key}"
        )

    def prepare(self, *, fails: bool = False) -> str:
        return self._expect(f"{self._playbook} --user admin", fails=fails)

    def undo(self, *, fails: bool = False) -> str:
        return self._expect(f"{self._undo} --user admin", fails=fails)

    def try_to_prepare(self) -> subprocess.CompletedProcess[str]:
        return self._shell(f"{self._playbook} --user admin")

    def log_in_as_the_cluster(self, command: str, *, fails: bool = False) -> str:
        options = f"{self._ssh_options} -o BatchMode=yes -i cluster-key -p {self._route.port}"
        return self._expect(f"ssh {options} lending@{self._route.address} {command}", fails=fails).strip()

    @property
    def _ssh_options(self) -> str:
        return f"-F none -o IdentitiesOnly=yes -o UserKnownHostsFile={self.home / 'known_hosts'}"

    def _expect(self, command: str, *, fails: bool = False) -> str:
        done = self._shell(command)
        assert bool(done.returncode) == fails, f"status {done.returncode} of {command}: {done.stdout[-2000:]}"
        return done.stdout

    def _shell(self, command: str) -> subprocess.CompletedProcess[str]:
        environment = {
            "HOME": str(self.home),
            "PATH": f"{Path(sys.executable).parent}{os.pathsep}{os.defpath}",
            "LC_ALL": "C.UTF-8",
            # This replaces Ansible's default, with which an ssh would outlive the proof by a minute.
            "ANSIBLE_SSH_ARGS": f"{self._ssh_options} {self._route.options}",
            "ANSIBLE_PRIVATE_KEY_FILE": str(self._route.key),
            "ANSIBLE_TIMEOUT": "120",
        }
        return subprocess.run(
            [*self._route.enter, "sh", "-c", f"cd && {command}"],
            env=environment,
            input=f"{_PASSWORD}\n",
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            start_new_session=True,
            timeout=WAIT_TIMEOUT,
            check=False,
        )
