"""Puts what k0smotron and Cluster API report into the words of somebody who runs a lab. Pure.

Only the text for people changes. Status and the problems in JSON keep the original, and so does a message that is not
recognised here.
"""

from __future__ import annotations

import re
from typing import Final

from fivespot.api import names
from fivespot.lending.join_errors import with_plain_cause

_ONLY_OUR_HOOK: Final = re.compile(
    r"[Ww]aiting for (?:pre-terminate hooks to succeed \()?hooks: "
    rf"{re.escape(names.ANNOTATION_RECEIPT_HOOK)}(?![\w,-])\)?"
)


def plain(message: str) -> str:
    """Return one message of a status in plain words. A provider's error that is recognised gives way to its cause."""
    return plain_but_for_errors(with_plain_cause(message))


def plain_but_for_errors(message: str) -> str:
    """Do as :func:`plain`, but keep a provider's error, for the one place in a view that has the details."""
    return _ONLY_OUR_HOOK.sub("waiting for the guard to free the server", message)
