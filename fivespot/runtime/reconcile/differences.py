"""The fields in which an update has changed an object. Pure."""

from __future__ import annotations

from collections.abc import Iterator
from datetime import datetime, timedelta
from typing import Any, Final, NamedTuple

from fivespot.runtime.errors import ProtocolError
from fivespot.runtime.objects import Change, ChangeType, parse_rfc3339

_SET_BY_SERVER: Final = frozenset({"metadata.resourceVersion", "metadata.generation"})
_ROUNDING: Final = timedelta(seconds=1)


class Difference(NamedTuple):
    """A field with its values before and after; None where it is absent."""

    path: str
    old: Any
    new: Any


def differences(change: Change) -> list[Difference]:
    """Return the changed fields of an update; none for other changes, or for an object that cannot be decoded."""
    if change.type is not ChangeType.MODIFIED or change.old is None:
        return []
    try:
        found = list(_compare("", change.old.decode(), change.body))
    except (ProtocolError, RecursionError):
        return []
    return [each for each in found if each.path not in _SET_BY_SERVER]


def only_renews_timestamps(change: Change, since: datetime, now: datetime) -> bool:
    """Whether an update did nothing but replace RFC 3339 timestamps by instants between ``since`` and ``now``."""
    found = differences(change)
    for difference in found:
        try:
            parse_rfc3339(str(difference.old))
            instant = parse_rfc3339(str(difference.new))
        except ValueError:
            return False
        if not since - _ROUNDING <= instant <= now:
            return False
    return bool(found)


def _compare(path: str, old: Any, new: Any) -> Iterator[Difference]:
    if old == new:
        return
    if isinstance(old, dict) and isinstance(new, dict):
        for name in old | new:
            yield from _compare(f"{path}.{name}" if path else name, old.get(name), new.get(name))
    elif isinstance(old, list) and isinstance(new, list) and len(old) == len(new):
        for index, item in enumerate(old):
            yield from _compare(f"{path}[{index}]", item, new[index])
    else:
        yield Difference(path, old, new)
