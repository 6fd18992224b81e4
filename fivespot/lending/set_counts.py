"""Puts the counts of a set's hosts into words, such as "38 of 40 ready, 2 late". Pure."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

from fivespot.api import Reason

from .status import Status

_WORDS: Final = {
    "late": "late",
    "notConfirmed": "not confirmed",
    "notLaunchable": "not launchable",
    "waiting": "waiting for a start slot",
    "blocked": "blocked",
    "outdated": "outdated",
    "removing": "off the list",
    "missed": "missed the last start",
    "idle": "idle until a booking ends",
}
_CHANGES: Final = ("waiting", "blocked", "outdated", "removing")


def describe_counts(counts: Mapping[str, int]) -> str:
    """Return a set's ``status.message``.

    :param counts: by the name of their field in the status. ``unwanted``, ``missed`` and ``idle`` have no field.
    """
    wanted = counts["wanted"]
    parts = [f"{counts['ready']} of {wanted} ready" if wanted else f"0 of {counts['hosts']} wanted"]
    if wanted and counts["unwanted"]:
        parts.append(f"{counts['unwanted']} not wanted")
    return ", ".join([*parts, *_in_words(counts)])


def describe_changes(status: Status) -> str:
    """Count the hosts that wait for their set, for a view that counts by itself where the servers are."""
    counts = {field: status.number(field) or 0 for field in _CHANGES}
    counts["idle"] = sum(note.reason == Reason.WAITING_FOR_BOOKING for note in status.host_notes)
    return ", ".join(_in_words(counts))


def _in_words(counts: Mapping[str, int]) -> list[str]:
    return [f"{counts[field]} {words}" for field, words in _WORDS.items() if counts.get(field)]
