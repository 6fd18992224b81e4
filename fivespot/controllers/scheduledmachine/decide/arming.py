"""Decides the settings that a new machine's guard starts with (contract B18.4). Pure."""

from __future__ import annotations

from fivespot.lending.guard_marks import GuardMark, new_mark, read_mark
from fivespot.lending.host_time import host_time

from ..observe.instants import whole_second
from ..observe.snapshot import Child, ChildRole, Snapshot


def first_mark(snapshot: Snapshot, reused: tuple[Child, ...]) -> GuardMark | None:
    """Return the guard's settings for a Machine that is created now; None without the guard."""
    if not snapshot.spec.guarded:
        return None
    for child in reused:
        if child.role is ChildRole.BOOTSTRAP:
            return read_mark(child.head)
    # A replacement belongs to the window of the Machine before it, so a host that was taken back refuses it.
    evidence = snapshot.host.evidence
    window_start = None if evidence is None else evidence.window_start
    return new_mark(
        snapshot.head.uid,
        snapshot.now,
        window_start=window_start or whole_second(snapshot.now),
        stop_time=host_time(snapshot.host_time_facts()),
    )


def has_current_guard(snapshot: Snapshot, bootstrap: Child) -> bool:
    """Whether a bootstrap object that is left of an earlier attempt is guarded as a new one would be."""
    mark = read_mark(bootstrap.head)
    if mark is None:
        return not snapshot.spec.guarded
    return snapshot.spec.guarded and mark.stop_time == host_time(snapshot.host_time_facts())
