"""The part of a timeline about machines with a deadline, reclaim or booking: when they are up, drained and gone."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from functools import partial
from typing import Any, Final, NamedTuple

import click

from fivespot.api import names
from fivespot.cli.timeline.formats import length, moment
from fivespot.contract.reclaim import Reclaim, reclaim_in_force
from fivespot.controllers.scheduledmachine import read_shortest_grace, read_spec, reported_booking
from fivespot.forecast.forecast import Forecast, Interval, Period
from fivespot.forecast.lending import Lending, ShutdownTerms, around_bookings, lendings
from fivespot.forecast.schedules import Schedule
from fivespot.lending.bookings import list_reclaims
from fivespot.lending.controls import Want
from fivespot.lending.health import health_of
from fivespot.lending.pause import Pause, read_pause
from fivespot.lending.status import Status, text_at, value_at
from fivespot.providers.references import section
from fivespot.runtime import ConfigError
from fivespot.runtime.objects import group_of, rfc3339
from fivespot.schedule import Zone
from fivespot.views.wording import count

_ROWS: Final = 31
_NAMED: Final = 5
_COLUMN: Final = 25
_TIMEOUTS: Final = ("spec.handback", "spec.gracefulShutdownTimeout", "spec.nodeDrainTimeout")


class _Booked(NamedTuple):
    start: datetime
    until: datetime | None
    words: str


@dataclass(frozen=True, slots=True)
class _Situation:
    """All that sets a machine's timeline apart from those of others on its schedule.

    :param away: the reclaim or the hold in force that lasts longer.
    :param off: the field that keeps it down.
    :param set_name: the set that it is a member of.
    :param up: a hold keeps it up.
    :param going: the lending whose drain has begun ahead of its close.
    :param skipped: its hand-back is due, and it had no machine to hand back.
    :param bookings: of its server, in force or still to come, by their starts.
    """

    terms: ShutdownTerms
    away: Reclaim | Pause | None
    off: str
    set_name: str = ""
    up: bool = False
    going: Lending | None = None
    skipped: bool = False
    bookings: tuple[_Booked, ...] = ()


@dataclass(frozen=True, slots=True)
class MachineTimeline:
    """The windows of a period, for machines that behave alike."""

    names: Sequence[str]
    situation: _Situation
    lendings: Sequence[Lending]

    @property
    def note(self) -> str:
        """What keeps the machines from following their schedule."""
        causes = [str(self.situation.away or ""), *(each.words for each in self.situation.bookings)]
        return self.situation.off or "; ".join(dict.fromkeys(filter(None, causes)))

    @property
    def label(self) -> str:
        """The machines, by their names or their set."""
        more = f" and {len(self.names) - _NAMED} more" if len(self.names) > _NAMED else ""
        owner = self.situation.set_name
        kind = f"{names.SET_KIND} {owner}, {count(len(self.names), 'host')}:" if owner else names.KIND
        return f"{kind} {', '.join(self.names[:_NAMED])}{more}"

    def spans(self, period: Period) -> tuple[list[Interval], list[Interval]]:
        """Return the times up to each drain, and those from then until gone; without a deadline, to its timeout."""
        lent, going = [], []
        for each in self.lendings:
            if each.too_short:
                continue
            down = each.shutdown
            lent.append(Interval(each.start or period.start, down.drain if down else period.end, None))
            if down is not None:
                going.append(Interval(down.drain, down.gone or down.drain + self.situation.terms.drain, None))
        return [each for each in lent if each.start < each.end], going

    def to_json(self) -> dict[str, Any]:
        return {"names": list(self.names), "note": self.note, "windows": [_window_json(each) for each in self.lendings]}

    def lines(self, zone: Zone) -> Iterator[str]:
        """Yield the text, with styles for a terminal."""
        title = click.style(self.label, bold=True)
        if (handback := self.situation.terms.handback) is not None:
            title += f": gone {f'{length(handback.deadline)} after' if handback.deadline else 'at'} the close"
        yield title
        if self.note:
            yield click.style(f"{self.note[0].upper()}{self.note[1:]}", fg="yellow")
        if self.lendings:
            yield click.style(
                _cells("Wanted from", "Drain begins", "Gone by" if handback or self.situation.bookings else ""),
                dim=True,
            )
        for lending in self.lendings[:_ROWS]:
            yield _row(lending, zone)
        if len(self.lendings) > _ROWS:
            yield f"and {len(self.lendings) - _ROWS} more; -o json lists all"


def machine_timelines(
    objects: Sequence[Mapping[str, Any]],
    schedule: Schedule,
    forecast: Forecast,
    period: Period,
    now: datetime,
    open_before: Callable[[datetime], bool],
) -> list[MachineTimeline]:
    """Return the timelines of the objects that follow a schedule and have a deadline, a reclaim or a set.

    :param open_before: whether the window in which the period begins had opened before an instant.
    :raises ConfigError: a deadline is invalid.
    """
    alike: dict[_Situation, list[str]] = {}
    for body in objects:
        if _follows(body, schedule) and (situation := _situation(body, now)) is not None:
            alike.setdefault(situation, []).append(text_at(body, "metadata", "name"))
    found = []
    for situation, members in alike.items():
        away = situation.away
        until = away.until if away else None
        if isinstance(away, Reclaim) and away.until_opening:
            openings = (interval.start for interval in forecast.intervals(period))
            until = next((at for at in openings if at > max(now, period.start)), None)
        never = situation.off or (away is not None and until is None)
        missed = partial(_missed, now if situation.skipped else None, period.start, open_before)
        windows = (
            []
            if never
            else lendings(
                situation.terms,
                forecast,
                period,
                not_before=until,
                up=situation.up,
                going=situation.going,
                missed=missed,
            )
        )
        booked = [(each.start, each.until) for each in situation.bookings]
        windows = list(around_bookings(windows, situation.terms, booked, period))
        found.append(MachineTimeline(members, situation, windows))
    return found


def _missed(
    skipped: datetime | None,
    start: datetime,
    open_before: Callable[[datetime], bool],
    unwanted: datetime,
    close: datetime,
) -> bool:
    """Whether a window had no machine: status shows none at ``skipped``, or it opened too late before the period."""
    return (skipped is not None and unwanted <= skipped < close) or (unwanted <= start and not open_before(unwanted))


def _follows(body: Mapping[str, Any], schedule: Schedule) -> bool:
    reference, namespace = value_at(body, "spec", "schedule"), text_at(body, "metadata", "namespace")
    return (
        (group_of(text_at(body, "apiVersion")), body["kind"]) == (names.GROUP, names.KIND)
        and (text_at(reference, "kind"), text_at(reference, "name")) == (schedule.kind, schedule.name)
        and (namespace == schedule.namespace or "" in (namespace, schedule.namespace))
    )


def _situation(body: Mapping[str, Any], now: datetime) -> _Situation | None:
    written = section(section(body, "metadata"), "annotations")
    annotations = {name: value for name, value in written.items() if isinstance(value, str)}
    reclaim, pause = reclaim_in_force(annotations, now), read_pause(annotations)
    owner = text_at(body, "metadata", "labels", names.LABEL_SET)
    bookings = _bookings(annotations, section(body, "status"), now)
    if reclaim is None and not bookings and not owner and value_at(body, "spec", "handback") is None:
        return None
    spec = read_spec(body)
    if problems := [each for each in spec.problems if each.startswith(_TIMEOUTS)]:
        raise ConfigError(f"{names.KIND}/{text_at(body, 'metadata', 'name')}: {'; '.join(problems)}")
    status = Status(body.get("status"))
    terms = ShutdownTerms(spec.grace, spec.drain_timeout, read_shortest_grace(status.raw), spec.handback)
    off = "down while spec.killSwitch is on" if spec.kill_switch else ""
    off = off or ("" if spec.enabled else "down while spec.enabled is false")
    claims = [each for each in (reclaim, pause) if each is not None and each.in_force(now)]
    away = max(claims, key=lambda each: (each.until is None, each.until or now), default=None)
    up = claims == [pause] and health_of(status, value_at(body, "metadata", "generation")).lent
    skipped = status.decided_by == Want.HANDING_BACK and status.handback_close is None
    return _Situation(terms, away, off, owner, up, _going(terms, status, now), skipped, bookings)


def _bookings(annotations: Mapping[str, str], status: Mapping[str, Any], now: datetime) -> tuple[_Booked, ...]:
    """Return a machine's own bookings, and the first under another name of its server."""
    found = [_Booked(each.start, each.until, str(each)) for each in list_reclaims(annotations, now) if each.start]
    if (other := reported_booking({}, status, now)) is not None:
        found.append(_Booked(other.start, other.until, str(other)))
    return tuple(sorted(found, key=lambda each: each.start))


def _going(terms: ShutdownTerms, status: Status, now: datetime) -> Lending | None:
    start, close = status.handback_start, status.handback_close
    if start is None or close is None or not start <= now < close:
        return None
    planned = terms.shutdown(close, held=start)
    # An earlier drain had another cause, such as a reclaim, and keeps nothing down until the close.
    return Lending(None, close, planned) if planned.unwanted <= start else None


def _row(lending: Lending, zone: Zone) -> str:
    start, shutdown = moment(zone, lending.start) if lending.start else "earlier", lending.shutdown
    if shutdown is None or lending.close is None:
        return _cells(start, "no close is known")
    if lending.too_short:
        why = f"not created: too short to hand it back (closes {moment(zone, lending.close)})"
        return click.style(_cells(start, why), fg="yellow")
    return _cells(start, moment(zone, shutdown.drain), moment(zone, shutdown.gone) if shutdown.gone else "")


def _cells(*cells: str) -> str:
    return "".join(f"{cell} ".ljust(_COLUMN) for cell in cells).rstrip()


def _window_json(lending: Lending) -> dict[str, Any]:
    shutdown = None if lending.too_short else lending.shutdown
    instants = {
        "start": lending.start,
        "close": lending.close,
        "drainStart": shutdown.drain if shutdown else None,
        "goneBy": shutdown.gone if shutdown else None,
    }
    return {name: at and rfc3339(at) for name, at in instants.items()} | {"tooShort": lending.too_short}
