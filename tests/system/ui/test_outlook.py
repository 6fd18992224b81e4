"""Outlooks of the shipped kinds, and where they end."""

from __future__ import annotations

from datetime import datetime, timedelta
from itertools import count

from fivespot.forecast.schedules import Schedule
from fivespot.providers.registry import shipped_provider
from fivespot.ui.outlook import outlook
from fivespot.ui.rows import RowOutlook, ScheduleRow
from support.ui_fleet import HOURS, MARKET, NOW, Json, horizon_of, november, weekdays

OFFICE = (HOURS.kind, weekdays("UTC", "08:00", "18:00"))


def outlook_of(
    *specs: tuple[str, Json], now: datetime = NOW, decisions: int = 10_000, until: int | None = None
) -> RowOutlook:
    """Return the outlook of the first of the schedules s0, s1, ..., which reports that it is active."""
    schedules = [Schedule(kind, f"s{n}", "a", {"spec": spec, "status": {}}) for n, (kind, spec) in enumerate(specs)]
    row = ScheduleRow("id", "a", specs[0][0], "s0", "active", "", "", next=until)
    made = count()
    return outlook(
        row, schedules, {kind: shipped_provider(kind) for kind, _ in specs}, now, lambda: next(made) >= decisions
    )


def at(day: int, hour: int, minute: int = 0) -> int:
    return int(november(day, hour, minute).timestamp())


def test_an_exchange_has_its_zone_named_holidays_and_lead_time() -> None:
    found = outlook_of((MARKET.kind, {"exchange": "XNYS", "leadTime": "30m"}))
    assert found.zone == "America/New_York"
    assert (found.windows[1], found.margins[0]) == ((at(27, 14), at(27, 18)), (at(27, 14), at(27, 14, 30)))
    assert (found.marks[0].start, found.marks[0].label.split()[0]) == (at(26, 5), "Thanksgiving")


def test_public_holidays_are_named_beside_exceptions() -> None:
    spec = {"timezone": "America/New_York", "holidays": {"country": "US"}, "exceptions": [{"date": "2026-11-27"}]}
    labels = {mark.start: mark.label for mark in outlook_of(("TimeBasedSpotSchedule", spec)).marks}
    assert (labels[at(26, 5)], labels[at(27, 5)]) == ("Thanksgiving Day", "Exception")


def test_a_composite_ends_with_the_calendar_of_a_member() -> None:
    horizon = horizon_of("XNYS")
    composite = ("CompositeSchedule", {"not": [{"kind": MARKET.kind, "name": "s1"}]})
    found = outlook_of(
        composite, (MARKET.kind, {"exchange": "XNYS", "afterHorizon": "Hold"}), now=horizon - timedelta(days=9)
    )
    assert found.end == found.windows[-1][1] == found.marks[-1].start == horizon.timestamp()


def test_a_freeze_is_named() -> None:
    spec = {"timezone": "UTC", "freezes": [{"name": "audit", "from": "2026-11-27", "until": "2026-11-28"}]}
    (mark,) = outlook_of(("ChangeFreezeSchedule", spec)).marks
    assert (mark.start, mark.end, "audit" in mark.label) == (at(27, 0), at(29, 0), True)


def test_nothing_is_forecast_of_a_metric() -> None:
    based = ("ManualSchedule", {"base": {"kind": "PrometheusSchedule", "name": "s1"}})
    found = outlook_of(based, ("PrometheusSchedule", {}))
    assert (found.end, found.beyond) == (0, "it depends on a source that cannot be forecast")


def test_the_controller_is_believed_where_the_forecast_disagrees() -> None:
    assert outlook_of(OFFICE, now=november(25, 3), until=at(25, 18)).end == 0
    assert outlook_of(OFFICE, now=november(25, 9), until=at(25, 18)).end > 0


def test_an_outlook_that_runs_out_of_time_keeps_what_it_has() -> None:
    found = outlook_of(OFFICE, decisions=4)
    assert found.windows == [(at(25, 15, 20), at(25, 18)), (at(26, 8), at(26, 18))]
    assert (found.end, found.beyond) == (at(26, 18), "looking further would take too long")
