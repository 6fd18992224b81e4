"""Puts what k0smotron and Cluster API report into the words of somebody who runs a lab. Pure.

Only the text for people changes. Status and the problems in JSON keep the original, and so does a message that is not
recognised here.
"""

from __future__ import annotations

import re
from datetime import timedelta
from typing import Final

from fivespot.api import names
from fivespot.views.wording import length

UNREACHABLE: Final = "the server is off or unreachable"

_PROVIDER_ERROR: Final = re.compile(r"\w+ \S+ is not provisioned, and its provider says: (?P<error>.*)")
_CAUSES: Final = {
    r"failed to run command.*exited with status (\d+)": "a command of the join fails on the server, with status {}",
    r"failed to run command": "the join breaks off on the server",
    r"failed to upload file": "the files of the join cannot be copied to the server",
    r"failed to parse ssh key": "the SSH key in the Secret cannot be read",
    r"failed to connect to host.*unable to authenticate": "the server refuses the SSH key or the user",
    r"failed to connect to host.*no such host": "the server's name is not found in DNS",
    r"failed to connect to host.*connection refused": "nothing listens on the server's SSH port",
    r"failed to connect to host.*(?:timeout|timed out|no route to host|unreachable)|cannot be reached over SSH": (
        UNREACHABLE
    ),
}
"""The steps are those of k0smotron's ssh_provisioner.go, and what follows them comes from Go's net and ssh packages."""
_ONLY_OUR_HOOK: Final = re.compile(
    r"[Ww]aiting for (?:pre-terminate hooks to succeed \()?hooks: "
    rf"{re.escape(names.ANNOTATION_RECEIPT_HOOK)}(?![\w,-])\)?"
)
_DRAIN_SECONDS: Final = re.compile(r"(?<=draining may take )(\d{1,9}) s\b")


def plain(message: str) -> str:
    """Return one message of a status in plain words. A provider's error that is recognised gives way to its cause."""
    if found := _PROVIDER_ERROR.search(message):
        for pattern, cause in _CAUSES.items():
            if known := re.search(pattern, found["error"], re.IGNORECASE):
                return message[: found.start()] + cause.format(*known.groups())
    return plain_but_for_errors(message)


def plain_but_for_errors(message: str) -> str:
    """Do as :func:`plain`, but keep a provider's error, for the one place in a view that has the details."""
    message = _ONLY_OUR_HOOK.sub("waiting for the guard to free the server", message)
    return _DRAIN_SECONDS.sub(lambda found: length(timedelta(seconds=int(found[1]))), message)
