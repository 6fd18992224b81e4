"""The causes of failed joins in plain words, and what to do about each. Pure.

Status keeps the provider's own error: at night in condition Stalled, and by day in StartMissed. Commands, the page and
the messages all read it with this table, so they give the same cause and advice at any hour.
"""

from __future__ import annotations

import re
from typing import Final, NamedTuple

from fivespot.guard import REFUSALS

UNREACHABLE: Final = "the server is off or unreachable"
LOST_ADVICE: Final = "check that the server is on, awake and connected, and that its kubelet runs"
"""For a server whose node is lost after its join."""
REFUSED: Final = "has refused the join"
"""Follows "the server", or "the guard" in a status that release 0.11.0 or an earlier one has written."""


class JoinError(NamedTuple):
    """Why a join has failed, and what a person does about it.

    :param advice: ends with the words that introduce ``command``, if there is one.
    :param unreachable: the server does not answer at all.
    """

    cause: str
    advice: str
    command: str = ""
    unreachable: bool = False


_PROVIDER_ERROR: Final = re.compile(r"\w+ \S+ is not provisioned, and its provider says: (?P<error>.*)")
_CHECK_SUDO: Final = "to check sudo, run on the server as the SSH user"
_SUDO: Final = "sudo -n true"
_READ_LOG: Final = "the log of the provider's Pod names the command that has failed; to find that Pod"
_PROVIDER_PODS: Final = "kubectl get pods -A -l cluster.x-k8s.io/provider"
JOIN_ERRORS: Final = {
    r"sudo required|no supported sudo method|stat command not found": JoinError(
        "the SSH user may not use sudo without a password",
        f"allow that in the server's sudoers; {_CHECK_SUDO}",
        _SUDO,
    ),
    r"failed to upload file.*(?:exited with status|permission denied)": JoinError(
        "the files of the join cannot be copied to the server, as happens without sudo",
        f"set useSudo in infrastructureSpec.spec; if it is set, make room in the server's /run; {_CHECK_SUDO}",
        _SUDO,
    ),
    r"failed to upload file": JoinError(
        "the files of the join cannot be copied to the server", "check the connection to it, and the room in its /run"
    ),
    r"exited with status (\d+)": JoinError(
        "a command of the join fails on the server, with status {}", _READ_LOG, _PROVIDER_PODS
    ),
    r"failed to run command": JoinError("the join breaks off on the server", _READ_LOG, _PROVIDER_PODS),
    r"failed to parse ssh key": JoinError(
        "the SSH key in the Secret cannot be read", "store a private key without a passphrase under the name value"
    ),
    r"failed to connect to host.*unable to authenticate": JoinError(
        "the server refuses the SSH key or the user",
        "check the user, the key in the Secret, and authorized_keys on the server",
    ),
    r"failed to connect to host.*(?:no such host|: lookup )": JoinError(
        "the server's name is not found in DNS", "correct its address, or let the cluster's DNS resolve it"
    ),
    r"failed to connect to host.*connection refused": JoinError(
        "nothing listens on the server's SSH port", "start sshd there, or correct the port"
    ),
    r"failed to connect to host.*(?:timeout|timed out|no route to host|unreachable)|cannot be reached over SSH": (
        JoinError(
            UNREACHABLE,
            "check that it is on, that its address is right, and that Pods reach its SSH port",
            unreachable=True,
        )
    ),
}
"""The first match counts. An upload runs commands too, so its error can have an exit status. From k0smotron 2.3.2
on, an upload begins by probing ``stat`` through sudo, and blames ``stat`` if that fails.

The steps are those of k0smotron's ssh_provisioner.go, and what follows them comes from its SSH library and from Go."""

_KUBEADM_FAILED: Final = re.compile(r"with status 1$")
"""Another exit status comes from another command, such as one of ``preKubeadmCommands``."""
_ASK_KUBEADM: Final = (
    "the log of the provider's Pod names the command that has failed; to see what kubeadm objects to, run on the "
    "server before its next reboot"
)
_PREFLIGHT: Final = "sudo kubeadm join phase preflight --config /run/kubeadm/kubeadm-join-config.yaml"


def read_join_error(message: str, *, uses_kubeadm: bool = False) -> JoinError | None:
    """Return what a message of a status says about a failed join; None if it says nothing that is known here."""
    if found := _PROVIDER_ERROR.search(message):
        error = _known(found["error"])
        if error is not None and uses_kubeadm and _KUBEADM_FAILED.search(error.cause):
            return JoinError(error.cause, _ASK_KUBEADM, _PREFLIGHT)
        return error
    for cause, remedy in REFUSALS.values():
        if f"{REFUSED}: {cause}" in message:
            return JoinError(cause, f"{remedy}; for the details, run on the server", "journalctl -t fivespot-host")
    return None


def with_plain_cause(message: str) -> str:
    """Return a message in which a provider's error gives way to its cause, if that is known."""
    found = _PROVIDER_ERROR.search(message)
    error = None if found is None else _known(found["error"])
    return message if found is None or error is None else message[: found.start()] + error.cause


def _known(providers_error: str) -> JoinError | None:
    for pattern, error in JOIN_ERRORS.items():
        if found := re.search(pattern, providers_error, re.IGNORECASE):
            return error._replace(cause=error.cause.format(*found.groups()))
    return None
