"""Reads ``spec.overrides``, and reads and writes ``status.overrides``."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from datetime import datetime
from typing import Any

from fivespot.api.overrides import FOREVER, NEXT_TRANSITION, OverrideEntry
from fivespot.runtime.objects import parse_rfc3339, rfc3339

from .overrides import Override, OverrideRecord, OverrideState, Until, starts_unseen


def read_overrides(entries: Iterable[OverrideEntry] | None) -> tuple[Override, ...]:
    """Read ``spec.overrides`` from the validated model."""
    return tuple(
        Override(entry.name, entry.active, _instant(entry.from_), _until(entry.until), entry.reason or "")
        for entry in entries or ()
    )


def read_records(entries: object) -> dict[str, OverrideRecord]:
    """Parse ``status.overrides`` as stored; an invalid entry counts as lost."""
    records = {}
    for entry in entries if isinstance(entries, list) else ():
        try:
            found = _record(entry)
        except (KeyError, TypeError, ValueError, AttributeError):
            continue
        records[found.name] = found
    return records


def unseen_starts(spec: object, status: Mapping[str, Any], now: datetime) -> list[datetime]:
    """Return the past instants, in order, for which the overrides of a validated spec will ask ``Verdict.rule``."""
    records = read_records(status.get("overrides"))
    overrides = read_overrides(getattr(spec, "overrides", None))
    return sorted(each.begin for each in overrides if each.begin and starts_unseen(each, records.get(each.name), now))


def write_records(records: Iterable[OverrideRecord]) -> list[dict[str, Any]]:
    """Render ``status.overrides``; equal records give equal JSON, so that nothing is written while nothing changes."""
    return [
        {
            "name": entry.name,
            "active": entry.active,
            "state": entry.state.value,
            "until": _text(entry.until) if isinstance(entry.until, datetime) else entry.until,
            "startedAt": _text(entry.start),
            **({"from": _text(entry.begin)} if entry.begin is not None else {}),
            **({"endsAt": _text(entry.end)} if entry.end is not None else {}),
            **({"openEnded": True} if entry.open_ended else {}),
            **({"baseActive": entry.base} if entry.base is not None else {}),
        }
        for entry in records
    ]


def _record(entry: Mapping[str, Any]) -> OverrideRecord:
    base = entry.get("baseActive")
    start = _instant(entry["startedAt"])
    if not isinstance(entry["name"], str) or not isinstance(entry["active"], bool) or start is None:
        raise ValueError("no name, no verdict or no start")
    return OverrideRecord(
        name=entry["name"],
        active=entry["active"],
        state=OverrideState(entry["state"]),
        begin=_instant(entry.get("from")),
        until=_until(entry["until"]),
        start=start,
        end=_instant(entry.get("endsAt")),
        open_ended=entry.get("openEnded") is True,
        base=base if isinstance(base, bool) else None,
    )


def _until(text: str) -> Until:
    if text == NEXT_TRANSITION:
        return "nextTransition"
    if text == FOREVER:
        return "forever"
    return parse_rfc3339(text)


def _instant(text: str | None) -> datetime | None:
    return parse_rfc3339(text) if text is not None else None


def _text(instant: datetime) -> str:
    return rfc3339(instant, fraction=True)
