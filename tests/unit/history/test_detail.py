"""The periods and the lateness that a history keeps for reports."""

from datetime import UTC, datetime, timedelta

import msgspec
import pytest

from fivespot.history.detail import Detail, read_detail
from fivespot.history.outcomes import Lent, Return, Start, Stay, Totals

pytestmark = pytest.mark.contract("B14.6")


def at(hours):
    return datetime(2027, 3, 1, tzinfo=UTC) + timedelta(hours=hours)


def overdue(hour, seconds):
    return Lent(at(hour), back=at(hour + 1), handback=Return.LATE, late_seconds=seconds)


def recorded(*periods):
    detail = Detail(at(-100))
    for each in periods:
        detail.add_period(each, each.end)
    return read_detail(msgspec.to_builtins(detail))


@pytest.mark.parametrize(
    ("lent", "kept"),
    [
        (Lent(at(-20), back=at(-14.5)), False),
        (Lent(at(-20), back=at(-14), handback=Return.ON_TIME), True),
        (Lent(at(11.5), at(12), at(13), at(14), Start.ON_TIME, Stay.WHOLE, Return.ON_TIME), True),
        (Lent(at(12)), False),
        (Lent(at(99), at(99), at(99 + 366 * 24), None, Start.ON_TIME, Stay.WHOLE), True),
        (Lent(at(99), start=Start.LATE), True),
        (Lent(at(99), back=at(100), start=Start.MISSED, handback=Return.UNSEEN), True),
        (overdue(99, None), True),
        (overdue(99, 0), True),
        (overdue(99, 75), True),
    ],
)
def test_a_period_is_kept_once_if_it_had_a_fault_or_a_month_turned_in_some_zone(lent, kept):
    assert recorded(lent, lent).kept() == [lent] * kept


def test_measured_lateness_adds_up_in_the_month_in_which_it_was_due():
    detail = recorded(overdue(-2, 7200), overdue(24, 90), overdue(48, None), overdue(72, 30))
    assert detail.lateness() == {"2027-02": (7200, 7200, 1), "2027-03": (90, 120, 2)}


@pytest.mark.parametrize(("count", "days", "months"), [(70, 1, 3), (16, 31, 13)], ids=["too many", "too old"])
def test_the_record_is_complete_since_the_end_of_the_last_period_that_it_dropped(count, days, months):
    periods = [overdue(number * days * 24, 60) for number in range(count)]
    detail = recorded(*periods)
    kept = len(detail.kept())
    assert 13 < kept < count
    assert (detail.kept(), detail.since) == (periods[-kept:], periods[-kept - 1].wanted + timedelta(minutes=61))
    assert (len(detail.lateness()), max(detail.lateness())) == (months, f"{periods[-1].back:%Y-%m}")


def test_marks_stay_counted_when_their_periods_no_longer_fit():
    detail = recorded(*(Lent(at(hour), start=Start.MISSED) for hour in range(200)))
    totals = {"2027-03": Totals()}
    detail.complete(totals)
    assert totals["2027-03"].missed_starts == 200
    assert {each.start for each in detail.kept()} == {Start.MISSED}


@pytest.mark.contract("B14.10")
def test_a_period_with_every_mark_has_no_more_letters_than_release_0_6_reads():
    lent = Lent(at(99), at(99), at(100), at(111), Start.BRIEF, Stay.INTERRUPTED, Return.NOT_CONFIRMED, silent=True)
    detail = recorded(lent)
    assert detail.kept() == [lent]
    assert len(detail.period_marks.split()[-1]) <= 3
