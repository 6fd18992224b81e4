"""Feeds: recurrence against dateutil, merging against brute force, errors with their lines, and bounded work."""

from __future__ import annotations

import random
from datetime import UTC, datetime, timedelta
from importlib import import_module
from itertools import takewhile
from typing import TypeVar

import pytest

from fivespot.providers.sdk import Context, Verdict
from fivespot.providers.sdk.decider import DecisionFailure
from fivespot.schedule import load_zone
from fivespot.schedule.freeze import sweep, values
from fivespot.schedule.freeze.feed import cached_feed, read_feed
from fivespot.schedule.work import Steps, Work
from harness.feeds import HOSTILE, NEVER, event, feed, recurring, vtimezone
from unit.providers.changefreeze.cases import AT, CASES, DECIDER, decided

pytestmark = pytest.mark.contract("C4")

T = TypeVar("T")
HOUR = timedelta(hours=1)
ZONE = load_zone("UTC")


def finish(steps: Steps[T]) -> T:
    try:
        while True:
            next(steps)
    except StopIteration as stop:
        result: T = stop.value
        return result


def random_rule(rng: random.Random) -> str:
    def some(*choices: object) -> str:
        return ",".join(map(str, rng.sample(choices, rng.randint(1, 3))))

    days, months = some("MO", "TU", "WE", "TH", "FR", "SA", "SU"), some(*range(1, 13))
    shapes = [
        *("DAILY", "WEEKLY", "MONTHLY", "YEARLY"),
        f"HOURLY;BYDAY={days}",
        f"DAILY;BYDAY={days};BYMONTH={months};BYHOUR={some(0, 9, 23)}",
        f"WEEKLY;BYDAY={days};WKST={rng.choice(['MO', 'SU', 'TH'])}",
        f"MONTHLY;BYDAY={some('1MO', '-1FR', '5SA', '-2TU')}",
        f"MONTHLY;BYMONTHDAY={some(1, 13, 31, -1, -30)};BYDAY={days}",
        f"MONTHLY;BYDAY={days};BYMINUTE=0,30;BYSETPOS={some(1, 2, -1, -4, 7)}",
        f"YEARLY;BYMONTH={months};BYDAY={some('1MO', '-1FR', '4TH')}",
        f"YEARLY;BYDAY={some('20MO', '-10FR', '1SU')}",
        f"YEARLY;BYYEARDAY={some(1, 60, 200, -1, -306)}",
        f"YEARLY;BYWEEKNO={some(1, 20, 51, -1)};BYDAY={days}",
        f"YEARLY;BYDAY={days};BYSETPOS={some(1, 40, -1)}",
    ]
    return f"FREQ={rng.choice(shapes)};INTERVAL={rng.choice([1, 1, 2, 3, 5])};COUNT={rng.randint(1, 10)}"


@pytest.mark.long
def test_rules_give_the_occurrences_that_dateutil_gives_from_any_instant_on() -> None:
    rng, rrulestr = random.Random(1), import_module("dateutil.rrule").rrulestr
    for _ in range(300):
        rule = random_rule(rng)
        start = rrulestr(rule, dtstart=AT - rng.randrange(30_000) * HOUR)[0]
        expected = [int(each.timestamp()) for each in rrulestr(rule, dtstart=start) if each.year < 2100]
        since, end = rng.choice(expected), datetime(2100, 1, 1, tzinfo=UTC).timestamp()
        [found] = finish(read_feed(feed(recurring(rule, f"{start:%Y%m%dT%H%M%SZ}")), ZONE, Work())).events
        assert found.series is not None
        starts = (each.start for _, batch in found.series.source("", since, Work()) for each in batch)
        listed = [found.freezes[0].start, *takewhile(end.__gt__, starts)]
        assert [at for at in listed if at >= since] == [at for at in expected if at >= since], (rule, start)


@pytest.mark.contract("C12")
def test_verdicts_and_next_changes_equal_a_scan_of_every_hour() -> None:
    rng = random.Random(2)
    for _ in range(60):
        series = [(rng.randrange(40), rng.randint(3, 20), rng.randint(1, 8)) for _ in range(3)]
        lead, lag, inside = rng.randrange(3), rng.randrange(3), rng.random() < 0.5
        events = (
            recurring(f"FREQ=HOURLY;INTERVAL={step};COUNT=9", f"{AT + first * HOUR:%Y%m%dT%H%M%SZ}", f"PT{length}H")
            for first, step, length in series
        )
        spec = {"calendar": feed(*events), "activeDuring": inside, "leadTime": f"{lead}h", "lagTime": f"{lag}h"}
        prepared = DECIDER.prepare("", 1, spec)
        frozen = {first + step * n + hour for first, step, length in series for n in range(9) for hour in range(length)}
        active = [any((h in frozen) is inside for h in range(hour - lag, hour + lead + 1)) for hour in range(220)]
        for hour in (*range(0, 220, 7), *rng.sample(range(220), 5)):
            found = DECIDER.decide_now(prepared, AT + hour * HOUR, Context("ns", "freeze"))
            until = next((AT + h * HOUR for h in range(hour, 220) if active[h] is not active[hour]), None)
            assert isinstance(found, Verdict)
            assert (found.active, found.until) == (active[hour], until), (spec, hour)


UNREADABLE = {
    "line 1: expected BEGIN:VCALENDAR, but the feed is empty": "",
    "line 1: expected BEGIN:VCALENDAR": "<html>Please log in</html>",
    "line 2: BEGIN:VEVENT has no END": "BEGIN:VCALENDAR\nBEGIN:VEVENT\n",
    "line 3: expected END:VEVENT": feed("BEGIN:VEVENT"),
    "line 9: expected END:X": feed(*["BEGIN:X"] * 5000),
    "line 2: VEVENT has no DTSTART": feed(event()),
    'line 5: DTSTART: "20270230" must be a date': feed(event("SUMMARY:a", " b", "DTSTART:20270230")),
    "line 4: DTSTART: occurs twice": feed(event("DTSTART:20270201", "DTSTART:20270202")),
    "line 4: DTEND: the event ends before it starts": feed(event("DTSTART:20270202", "DTEND:20270201")),
    'line 4: DURATION: "-P1D" must be a positive': feed(event("DTSTART:20270202", "DURATION:-P1D")),
    'line 3: DTSTART: TZID "Mars/Olympus" is not': feed(event("DTSTART;TZID=Mars/Olympus:20270101T000000")),
    "line 3: RECURRENCE-ID: RANGE needs the series": feed(event("RECURRENCE-ID;RANGE=THISANDFUTURE:20270101")),
    "line 3: RECURRENCE-ID: RANGE=THISANDPRIOR is not": feed(event("RECURRENCE-ID;RANGE=THISANDPRIOR:20270101")),
    "line 2: METHOD: ADD is not supported": feed("METHOD:ADD"),
    "line 3: UID: has more than 32 changes": feed(
        event("UID:a", "DTSTART:20270101"),
        *(event("UID:a", f"RECURRENCE-ID;RANGE=THISANDFUTURE:{2028 + n}0101") for n in range(33)),
    ),
    "line 9: RRULE: cannot be changed with RANGE": feed(
        event("UID:a", "DTSTART:20270101"),
        event("UID:a", "RECURRENCE-ID;RANGE=THISANDFUTURE:20270101", "RRULE:FREQ=DAILY"),
    ),
    'line 3: RECURRENCE-ID: ",," must be a date': feed(event("RECURRENCE-ID:,,")),
    "line 5: RRULE: INTERVAL must be 1 or more": feed(recurring("FREQ=DAILY;INTERVAL=0")),
    "line 5: RRULE: RSCALE is not supported": feed(recurring("RSCALE=HEBREW;FREQ=YEARLY")),
    "line 5: RRULE: FREQ=SECONDLY is not supported": HOSTILE["FREQ=SECONDLY"](),
    "line 5: RRULE: has 86400 times of day": HOSTILE["every second by BYSECOND"](),
    "line 3: TZID: the VTIMEZONE has too many": HOSTILE["VTIMEZONE that changes hourly"](),
    "line 12: more than 80000 properties": "\ufeff" + feed(event(*["CATEGORIES:" + "a," * 8000] * 11)),
    "the feeds have more than 2000 recurring events": feed(*[recurring("FREQ=YEARLY")] * 2001),
    "more than 4000 recurring events": feed(*[recurring("FREQ=DAILY;COUNT=1")] * 4001),
    "the feeds together are larger than 1 MiB": feed("X:" + "ä" * 600_000),
}


@pytest.mark.parametrize("message", UNREADABLE)
def test_an_unreadable_feed_names_line_and_reason(message: str) -> None:
    found = decided(UNREADABLE[message])
    assert found.reason == "FeedUnreadable"
    assert found.message.startswith(f"spec.calendar: {message}")


def damaged(rng: random.Random) -> str:
    text: str = rng.choice([spec["calendar"] for spec, _ in CASES.values() if "calendar" in spec])
    at = rng.randrange(len(text))
    piece: str = rng.choice([*'\n\0;:=,"\\/-TZP09ß²', "", "9999", "0001", "9" * 30])
    return text[:at] + piece + text[at + rng.choice([0, 1, len(piece)]) :]


def test_a_damaged_feed_gives_a_verdict_or_is_unreadable() -> None:
    rng = random.Random(3)
    for text in (damaged(rng) for _ in range(300)):
        found = decided(text)
        assert isinstance(found, Verdict) or found.reason == "FeedUnreadable", (found, text)


@pytest.mark.parametrize("name", ["COUNT=10^9", "hourly since the year 1"])
def test_the_cost_of_a_rule_depends_on_neither_its_age_nor_its_count(name: str) -> None:
    work, at = Work(), int(AT.timestamp())
    [found] = finish(read_feed(HOSTILE[name](), ZONE, work)).events
    assert found.series is not None
    assert finish(sweep.sweep((), [found.series.source("", at, work)], at, sweep.Margins(), work)).freezes
    assert work.instants < 100


@pytest.mark.parametrize(("rule", "active"), [(NEVER, True), ("FREQ=DAILY", False)])
def test_a_rule_that_changes_nothing_is_followed_for_ten_years(rule: str, active: bool) -> None:
    found = decided(feed(recurring(rule, duration="P1D")))
    assert (found.active, found.until, found.foreseen, found.again.year) == (active, None, False, 2037)


def test_windows_without_a_gap_are_searched_in_steps_that_a_caller_can_abandon() -> None:
    daily = {"recurrence": {"rule": "FREQ=DAILY", "startDate": "2027-01-01"}, "start": "00:00", "end": "24:00"}
    prepared, context = DECIDER.prepare("", 1, {"windows": [daily]}), Context("ns", "freeze")
    assert DECIDER.decide_now(prepared, AT, context, lambda: False).reason == "DecisionTimedOut"
    assert DECIDER.decide_now(prepared, AT, context).message == "frozen, and no end is known"


def test_work_beyond_the_limits_is_refused_and_not_guessed(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sweep, "MAX_WORK", 5000)
    monkeypatch.setattr(values, "MAX_WORK", 5000)
    assert "too long to evaluate" in decided(HOSTILE["hourly, each 1,000 years long"]()).message
    assert "write UNTIL instead of COUNT" in decided(feed(recurring(f"{NEVER};COUNT=7"))).message


def test_a_zone_of_one_feed_is_unknown_to_the_next() -> None:
    used = event("DTSTART;TZID=Ours:20270201T120000", "DURATION:PT1H")
    assert decided(feed(vtimezone("Ours", "+0100"), used)).until.hour == 11
    assert decided(feed(vtimezone("Ours", "-0100"), used)).until.hour == 13
    assert isinstance(decided(feed(used)), DecisionFailure)


def test_a_reader_that_is_cancelled_leaves_its_work_to_the_others() -> None:
    text = feed(*[event("DTSTART:20270201")] * 200)
    first = cached_feed(text, ZONE)
    next(first)
    first.close()
    assert len(finish(cached_feed(text, ZONE)).events) == 200
    assert list(cached_feed(text, ZONE)) == []


def test_concatenated_invitations_share_a_zone_if_they_define_it_alike() -> None:
    def invitation(offset: str) -> str:
        return feed(vtimezone("Ours", offset), event("DTSTART;TZID=Ours:20270201T120000", "DURATION:PT1H")) + "\n"

    assert decided(invitation("+0100") * 40 + invitation("+0500")).until.hour == 7
    assert "at most 32 time zones" in decided("".join(invitation(f"+01{n:02}") for n in range(33))).message


def test_busy_times_are_refused_instead_of_read_as_no_freeze() -> None:
    found = decided(feed("BEGIN:VFREEBUSY", "FREEBUSY:20270104T000000Z/P1D", "END:VFREEBUSY"))
    assert found.message.startswith("spec.calendar: line 2: VFREEBUSY is not read")
