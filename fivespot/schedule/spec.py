"""Reads a schedule from the plain values of a ``TimeBasedSpotSchedule``'s ``spec``."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from datetime import date, datetime, timedelta

from .civil import day_of
from .errors import GrammarError
from .fields import (
    date_as_text,
    date_text,
    entries,
    flag,
    local_date,
    start_and_end,
    text,
    text_of,
    texts,
    values,
    within,
    zone_of,
)
from .grammar import DAYS, parse_date, parse_duration, parse_instant
from .public_holidays import SUNDAY, PublicHolidays
from .rules import (
    MAX_LEAD,
    DailyWindow,
    DateException,
    HourRule,
    RecurringWindow,
    SpanWindow,
    WeeklySchedule,
)


def read_schedule(spec: Mapping[str, object]) -> WeeklySchedule:
    """The schedule that ``spec`` describes, with the field names of the custom resource.

    Absent fields and nulls mean the defaults; fields that say nothing about time are ignored. Raises
    :class:`ScheduleError` whose ``field`` is the path within ``spec``, such as ``windows[0].start``.
    """
    zone = zone_of(spec)
    days, hours = texts(spec, "daysOfWeek"), texts(spec, "hoursOfDay")
    windows = entries(spec, "windows", _window)
    exceptions = entries(spec, "exceptions", _exception)
    return WeeklySchedule(
        zone=zone,
        hours=HourRule.parse(days, hours) if days or hours else None,
        windows=windows,
        exceptions=exceptions,
        valid_from=instant(spec, "validFrom"),
        valid_until=instant(spec, "validUntil"),
        lead_time=margin(spec, "leadTime"),
        lag_time=margin(spec, "lagTime"),
        enabled=flag(spec, "enabled"),
        holidays=_holidays(spec.get("holidays")),
    )


def _window(window: Mapping[str, object]) -> DailyWindow | RecurringWindow | SpanWindow:
    given = {name for name, value in window.items() if value is not None}
    if given == {"days", "start", "end"}:
        days = texts(window, "days")
        return DailyWindow.parse(days, *start_and_end(window))
    if given == {"from", "until"}:
        return SpanWindow.parse(text_of(window, "from"), text_of(window, "until"))
    if given == {"recurrence", "start", "end"}:
        rule, first = _recurrence(window)
        return RecurringWindow.parse(rule, first, *start_and_end(window))
    fields = ", ".join(sorted(given)) or "nothing"
    raise GrammarError(
        f"has {fields}: a window has either days, start and end, or from and until, or recurrence, start and end"
    )


def _recurrence(window: Mapping[str, object]) -> tuple[str, date | None]:
    with within("recurrence"):
        value = window["recurrence"]
        if not isinstance(value, Mapping):
            raise GrammarError("must be an object such as {rule: FREQ=MONTHLY;BYDAY=-1FR}")
        first = None if value.get("startDate") is None else local_date(value, "startDate")
        return text_of(value, "rule"), first


def _exception(exception: Mapping[str, object]) -> DateException:
    windows = entries(exception, "windows", start_and_end)
    return DateException.parse(date_text(exception, "date"), windows)


def _holidays(place: object) -> PublicHolidays | None:
    if place is None:
        return None
    with within("holidays"):
        if not isinstance(place, Mapping):
            raise GrammarError("must be an object such as {country: DE, subdivision: BY}")
        count_as = place.get("countAs") or DAYS[SUNDAY]
        if count_as not in DAYS:
            raise GrammarError(f"must be one of {', '.join(DAYS)}", field="countAs")
        subdivision = None if place.get("subdivision") is None else text_of(place, "subdivision")
        public = PublicHolidays.parse(text_of(place, "country"), subdivision, DAYS.index(count_as))
        with within("extraDates"):
            extra_days = {day_of(parse_date(date_as_text(each))) for each in values(place, "extraDates")}
        return replace(public, extra_days=tuple(sorted(extra_days)))


def margin(spec: Mapping[str, object], name: str) -> timedelta:
    """The ``leadTime`` or ``lagTime`` of a spec, by default none."""
    written = spec.get(name)
    if written is None:
        return timedelta(0)
    with within(name):
        return parse_duration(text(written), at_most=MAX_LEAD)


def instant(spec: Mapping[str, object], name: str) -> datetime | None:
    """An instant of a spec, if it has one of that name."""
    value = spec.get(name)
    if value is None:
        return None
    with within(name):
        return parse_instant(value.isoformat() if isinstance(value, datetime) else text(value))
