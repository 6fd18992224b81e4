"""Runs the guide's Ansible commands against the guest, through real SSH and sudo."""

from __future__ import annotations

import os
import subprocess
import sys
from pathlib import Path

from proofs.proof import REPOSITORY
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


class Administrator:
    """They have a checkout, and an account on a guest that has booted. Its sudo asks for a password."""

    def __init__(self, lender: Lender, guest: Guest) -> None:
        self._lender, self._guest = lender, guest
        self.home = guest.folder / "checkout"
        self.home.mkdir()
        (self.home / "servers").symlink_to(REPOSITORY / "servers")
        (self.home / "preparation.yaml").write_text(read_page(_PREPARE).files["preparation.yaml"])
        # The test cluster joins nodes as a cluster of the guest's version would, but its API server may be newer.
        self.add_setting(f"kubernetes: v{KUBELET}")
        self.write_lab(LAB)
        guest.run(_ADD_USER)
        make_key, self._playbook = (block.steps[0].script.strip() for block in blocks_run_by(_PREPARE, _THIS_FILE))
        [undo] = blocks_run_by(_UNINSTALL, _THIS_FILE)
        self._undo = undo.steps[0].script.strip()
        self._shell(make_key)

    def write_lab(self, lab: str) -> None:
        own = f"address: 127.0.0.1, port: {self._guest.ssh_port}"
        (self.home / "lab.yaml").write_text(lab.replace("address: 192.0.2.41", own))

    def add_setting(self, line: str) -> None:
        with (self.home / "preparation.yaml").open("a") as file:
            file.write(f"{line}\n")

    def accept_host_key(self) -> None:
        key = self._guest.run("cat /etc/ssh/ssh_host_ed25519_key.pub")
        (self.home / "known_hosts").write_text(f"[127.0.0.1]:{self._guest.ssh_port} {key}")

    def prepare(self, *, fails: bool = False) -> str:
        return self._shell(f"{self._playbook} --user admin", fails=fails)

    def undo(self, *, fails: bool = False) -> str:
        return self._shell(f"{self._undo} --user admin", fails=fails)

    def log_in_as_the_cluster(self, command: str, *, fails: bool = False) -> str:
        options = f"{self._ssh_options} -o BatchMode=yes -i lab-key -p {self._guest.ssh_port}"
        return self._shell(f"ssh {options} lending@127.0.0.1 {command}", fails=fails).strip()

    @property
    def _ssh_options(self) -> str:
        return f"-F none -o IdentitiesOnly=yes -o UserKnownHostsFile={self.home / 'known_hosts'}"

    def _shell(self, command: str, *, fails: bool = False) -> str:
        plane = self._lender.cluster.plane
        folders = (Path(sys.executable).parent, Path(plane.binaries.kubectl).parent, os.defpath)
        environment = {
            "HOME": str(self.home),
            "PATH": os.pathsep.join(map(str, folders)),
            "LC_ALL": "C.UTF-8",
            "KUBECONFIG": str(plane.admin_kubeconfig),
            # Without ControlPersist, no ssh outlives the proof.
            "ANSIBLE_SSH_ARGS": self._ssh_options,
            "ANSIBLE_PRIVATE_KEY_FILE": str(self._lender.cluster.ssh_key),
            "ANSIBLE_TIMEOUT": "120",
        }
        done = subprocess.run(
            command,
            shell=True,
            cwd=self.home,
            env=environment,
            input=f"{_PASSWORD}\n",
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            start_new_session=True,
            timeout=WAIT_TIMEOUT,
            check=False,
        )
        assert bool(done.returncode) == fails, f"status {done.returncode} of {command}: {done.stdout[-2000:]}"
        return done.stdout
