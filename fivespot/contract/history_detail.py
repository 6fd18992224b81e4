"""The record in ``status.history.detail``: how late hand-backs were, and the periods that matter later (B14). Pure.

Totals are by month in UTC, so a reader needs the periods around the turn of a month to count in another zone. This is a
field of its own because 0.3.0 starts a history again whose lines hold anything more.
"""

from __future__ import annotations

from contextlib import suppress
from datetime import UTC, datetime, timedelta
from typing import Annotated, Any, Final, NamedTuple

import msgspec

_SECOND: Final = timedelta(seconds=1)
_WEST: Final = timedelta(hours=12)
_EAST: Final = timedelta(hours=14)
"""A month begins at most so much later, and earlier, in another zone than in UTC."""
_MONTHS: Final = 13
_KEPT: Final = timedelta(days=31 * _MONTHS)
_BYTES: Final = 1400
_LARGEST: Final = 999_999_999
_MONTH: Final = r"[0-9]{4}-(?:0[1-9]|1[0-2])(?: [0-9]{1,9}){3}\n"
_PERIOD: Final = r"[0-9]{1,12}(?: -| [0-9]{1,12}){3}(?: s)?(?: h[0-9]{0,12})?\n"


class Lent(NamedTuple):
    """A period, as far as a report needs it.

    :param ready_until: when it last ceased to be ready.
    :param back: when its hand-back ended; of a late one, when it was due.
    :param late_seconds: by how much the hand-back was late; None if it was not, or that is not known.
    """

    wanted: datetime
    ready: datetime | None = None
    ready_until: datetime | None = None
    back: datetime | None = None
    late_start: bool = False
    late_handback: bool = False
    late_seconds: int | None = None

    @property
    def end(self) -> datetime:
        """The last instant that is known of it."""
        back = self.back and self.back + (self.late_seconds or 0) * _SECOND
        return max(self.wanted, self.ready_until or self.wanted, back or self.wanted)


class Detail(msgspec.Struct, omit_defaults=True):
    """A stored record.

    :param since: from when ``periods`` has all that were late or near the turn of a month.
    """

    since: Annotated[datetime, msgspec.Meta(tz=True)]
    periods: Annotated[str, msgspec.Meta(pattern=rf"\A(?:{_PERIOD})*\Z", max_length=_BYTES)] = ""
    months: Annotated[str, msgspec.Meta(pattern=rf"\A(?:{_MONTH}){{0,{_MONTHS}}}\Z")] = ""

    def kept(self) -> list[Lent]:
        """Return its periods, oldest first."""
        found = []
        for line in self.periods.splitlines():
            with suppress(ValueError, OverflowError):
                found.append(_read(line))
        return found

    def lateness(self) -> dict[str, tuple[int, ...]]:
        """Return by month in UTC the seconds of the latest hand-back, those of all, and their number."""
        return {month: tuple(map(int, numbers)) for month, *numbers in map(str.split, self.months.splitlines())}


def read_detail(stored: object) -> Detail | None:
    """Parse the field; None if there is none or it is damaged."""
    try:
        return msgspec.convert(stored, Detail)
    except (msgspec.ValidationError, ValueError, OverflowError):
        return None


def with_period(stored: object, lent: Lent, at: datetime, complete_since: datetime) -> dict[str, Any]:
    """Return the next value of the field, after a period has ended.

    :param complete_since: for a record that begins now, the instant since which no other period has ended.
    """
    detail = read_detail(stored) or Detail(complete_since)
    first, last = lent.wanted - _WEST, at + _EAST
    if lent.late_start or lent.late_handback or first.month != last.month or first.year != last.year:
        _keep(detail, lent, at)
    if lent.late_seconds is not None and lent.back is not None:
        months, month = detail.lateness(), f"{lent.back:%Y-%m}"
        longest, seconds, number = months.get(month, (0, 0, 0))
        months[month] = max(longest, lent.late_seconds), seconds + lent.late_seconds, number + 1
        lines = (" ".join([name, *(str(min(each, _LARGEST)) for each in months[name])]) for name in sorted(months))
        detail.months = "\n".join(list(lines)[-_MONTHS:]) + "\n"
    result: dict[str, Any] = msgspec.to_builtins(detail)
    return result


def _keep(detail: Detail, lent: Lent, at: datetime) -> None:
    kept = sorted([*(each for each in detail.kept() if each[:2] != lent[:2]), lent], key=lambda each: each.wanted)
    lines = [_line(each) for each in kept]
    while sum(map(len, lines)) > _BYTES or (kept and at - kept[0].end > _KEPT):
        detail.since = max(detail.since, kept[0].end)
        del kept[0], lines[0]
    detail.periods = "".join(lines)


def _line(lent: Lent) -> str:
    after = ("-" if each is None else str(max(each - lent.wanted, timedelta()) // _SECOND) for each in lent[1:4])
    late = f" h{'' if lent.late_seconds is None else lent.late_seconds}" * lent.late_handback
    return f"{int(lent.wanted.timestamp())} {' '.join(after)}{' s' * lent.late_start}{late}\n"


def _read(line: str) -> Lent:
    first, *rest = line.split()
    wanted, late = datetime.fromtimestamp(int(first), UTC), rest[-1].startswith("h")
    ready, until, back = (None if each == "-" else wanted + int(each) * _SECOND for each in rest[:3])
    lent = Lent(wanted, ready, until, back, "s" in rest, late, int(rest[-1][1:]) if late and rest[-1][1:] else None)
    if max(lent.end, ready or wanted).year > 9000:
        raise OverflowError("readers add to its instants")
    return lent
