"""Emit the Events of schedules, and name in them who made a change. Events are queued during status writes."""

from __future__ import annotations

from collections import deque
from collections.abc import Iterator
from contextlib import contextmanager
from datetime import datetime
from typing import Final

from fivespot.runtime import EventRecorder, Object, ObjectRef, Resource
from fivespot.runtime.objects import field_writer, parse_rfc3339, replace
from fivespot.runtime.telemetry import EventNote
from fivespot.verdicts.overrides import OVERRIDE_STARTED

_BACKLOG: Final = 4096
"""The most events that are queued while statuses are written."""
_JUST_NOW: Final = 60.0
"""Seconds for which an edit of ``spec.enabled`` counts as the cause of a change."""


class ScheduleEvents:
    """Records the events of one kind. Machines wait for a verdict and nobody waits for an event, so statuses go first.

    :param reporter: ``reportingController`` of the events; "" for the manager's own name.
    """

    def __init__(self, resource: Resource, events: EventRecorder, reporter: str = "") -> None:
        self._resource = resource
        self._events = events
        self._reporter = reporter
        self._writing = 0
        self._backlog: deque[tuple[ObjectRef, EventNote]] = deque()

    @contextmanager
    def kept_back(self) -> Iterator[None]:
        """Queue events while a status is written."""
        self._writing += 1
        try:
            yield
        finally:
            self._writing -= 1
            self._flush()

    def record(self, obj: Object, note: EventNote) -> None:
        """Record an event about an object."""
        self._backlog.append((ObjectRef.of(self._resource, obj.head), note))
        self._flush()

    def _flush(self) -> None:
        while self._backlog and (not self._writing or len(self._backlog) > _BACKLOG):
            self._events.note(*self._backlog.popleft(), controller=self._reporter)


def with_switch(message: str, answer: Object | None, now: datetime) -> str:
    """Append who set ``spec.enabled`` to an Event's message, if it was set within the last minute.

    ``managedFields`` does not record who removed a field, so other edits are not attributed.

    :param answer: the object as the server returned it; None where nothing was written.
    """
    writer = field_writer(answer.decode(truncate=True), "spec", "enabled") if answer is not None else None
    set_at = parse_rfc3339(writer.time) if writer is not None else None
    if set_at is None or abs((now - set_at).total_seconds()) > _JUST_NOW:
        return message
    return f"{message}; spec.enabled was {writer}"


def with_setter(note: EventNote, answer: Object | None) -> EventNote:
    """Add who set the override to an OverrideStarted event. Other events are returned unchanged.

    :param answer: as :func:`with_switch` takes it.
    """
    if note.reason != OVERRIDE_STARTED or answer is None:
        return note
    name = note.once.split(" ")[1]
    body = answer.decode(truncate=True)
    # A list without keys, as another provider's schema may have it, is recorded as a whole.
    writer = field_writer(body, "spec", "overrides", f'k:{{"name":"{name}"}}') or field_writer(
        body, "spec", "overrides"
    )
    return note if writer is None else replace(note, message=f"{note.message}; {writer}")
