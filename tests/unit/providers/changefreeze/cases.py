"""Feeds with the freezes that they mean, and the documents that hold them."""

from __future__ import annotations

import json
from datetime import UTC, datetime
from typing import Any

from fivespot.providers.changefreeze.provider import PROVIDER
from fivespot.providers.sdk import Context
from fivespot.providers.sdk.decider import Decider
from harness.feeds import event, feed, recurring, vtimezone
from unit.cli.timeline.samples import schedule, shown

YEAR = ("--from", "2027-01-01T00:00:00Z", "--to", "2028-01-01T00:00:00Z")
BERLIN = {"timezone": "Europe/Berlin"}
OUTLOOK_ZONE = """BEGIN:VTIMEZONE
TZID:Customized Time Zone
BEGIN:STANDARD
DTSTART:16010101T030000
TZOFFSETFROM:+0200
TZOFFSETTO:+0100
RRULE:FREQ=YEARLY;INTERVAL=1;BYDAY=-1SU;BYMONTH=10
END:STANDARD
BEGIN:DAYLIGHT
DTSTART:16010101T020000
TZOFFSETFROM:+0100
TZOFFSETTO:+0200
RRULE:FREQ=YEARLY;INTERVAL=1;BYDAY=-1SU;BYMONTH=3
END:DAYLIGHT
END:VTIMEZONE"""
MONDAYS = ("UID:a", "DTSTART:20270104T090000Z", "DURATION:PT1H", "RRULE:FREQ=WEEKLY;COUNT=3", "CATEGORIES:Freeze")
MOVED = event("UID:a", "RECURRENCE-ID;TZID=Europe/Berlin:20270111T100000", "DTSTART:20270112T150000Z")
WRONG_ZONE = (vtimezone("Europe/Berlin", "+0500"), event("DTSTART;TZID=Europe/Berlin:20270104T090000", "DURATION:PT1H"))
LABELLED = (
    event("DTSTART:20270201", r"SUMMARY:Freeze\, pay", " ments", "CATEGORIES:prod,Freeze"),
    event("DTSTART:20270203", "SUMMARY:freeze (draft)", "CATEGORIES:test", "CATEGORIES:freeze"),
    event("DTSTART:20270205", "SUMMARY:party", r"CATEGORIES:no\,freeze"),
)


def inline(*parts: str, **more: Any) -> dict[str, Any]:
    return {"calendar": feed(*parts), **more}


def joined(*calendars: str) -> dict[str, Any]:
    return {"calendar": "".join(calendars)}


def from_then_on(occurrence: str, *lines: str) -> str:
    return event("UID:a", f"RECURRENCE-ID;RANGE=THISANDFUTURE:{occurrence}", *lines)


INVITATION = feed("METHOD:REQUEST", event("UID:a", "DTSTART:20270201"))
UPDATE = feed("METHOD:REQUEST", event("UID:a", "SEQUENCE:1", "DTSTART:20270301"))
CANCELLATION = feed("METHOD:CANCEL", event("UID:a"))
# Each with its inactive times of 2027, in UTC.
CASES: dict[str, tuple[dict[str, Any], str]] = {
    "a date has 23 hours when the clock goes forward": ({**BERLIN, "dates": ["2027-03-28"]}, "03-27T23:00/03-28T22:00"),
    "periods include their last date and merge": (
        {
            "freezes": [
                {"from": "2027-02-01", "until": "2027-02-02"},
                {"from": "2027-02-03", "until": "2027-02-03T07:00:00+01:00"},
            ]
        },
        "02-01T00:00/02-03T06:00",
    ),
    "a window merges with an event": (
        inline(
            event("DTSTART:20270701"),
            windows=[{"recurrence": {"rule": "FREQ=YEARLY;BYMONTH=6;BYMONTHDAY=-1"}, "start": "18:00", "end": "06:00"}],
        ),
        "06-30T18:00/07-02T00:00",
    ),
    "all-day and floating times are in the schedule's zone": (
        inline(
            event("DTSTART;VALUE=DATE:20271224", "DTEND;VALUE=DATE:20271227"),
            event("DTSTART:20270701T090000", "DTEND:20270701T100000"),
            timezone="America/New_York",
        ),
        "07-01T13:00/07-01T14:00 12-24T05:00/12-27T05:00",
    ),
    "the last working day of a month": (
        inline(recurring("FREQ=MONTHLY;BYDAY=MO,TU,WE,TH,FR;BYSETPOS=-1;UNTIL=20270331", "20261130T120000Z", "PT1H")),
        "01-29T12:00/01-29T13:00 02-26T12:00/02-26T13:00 03-31T12:00/03-31T13:00",
    ),
    "DTSTART counts although the rule does not match it": (
        inline(recurring("FREQ=WEEKLY;BYDAY=FR;COUNT=2", "20270104T090000Z", "PT1H")),
        "01-04T09:00/01-04T10:00 01-08T09:00/01-08T10:00",
    ),
    "a date excludes a timed occurrence": (
        inline(
            event(
                "DTSTART;TZID=Europe/Vienna:20270321T100000",
                "DTEND;TZID=Europe/Vienna:20270321T150000",
                "RRULE:FREQ=WEEKLY;COUNT=3",
                "EXDATE;VALUE=DATE:20270328",
            )
        ),
        "03-21T09:00/03-21T14:00 04-04T08:00/04-04T13:00",
    ),
    "EXDATE matches by instant": (
        inline(event(*MONDAYS, "EXDATE;TZID=Asia/Tokyo:20270104T180000,20270118T180000")),
        "01-11T09:00/01-11T10:00",
    ),
    "RDATE adds times, dates and periods": (
        inline(
            event(
                "DTSTART:20260104T090000Z",
                "DURATION:PT1H",
                "RDATE:20270201T100000Z",
                "RDATE;VALUE=DATE:20270202",
                "RDATE;VALUE=PERIOD:20270203T000000Z/PT5H,20270204T000000Z/20270204T003000Z",
            )
        ),
        "02-01T10:00/02-01T11:00 02-02T09:00/02-02T10:00 02-03T00:00/02-03T05:00 02-04T00:00/02-04T00:30",
    ),
    "occurrences are moved and cancelled": (
        inline(
            MOVED,
            event(*MONDAYS),
            event("UID:a", "RECURRENCE-ID:20270118T090000Z", "STATUS:CANCELLED"),
            filter={"categories": ["freeze"]},
        ),
        "01-04T09:00/01-04T10:00 01-12T15:00/01-12T16:00",
    ),
    "a later revision cancels a series": (
        inline(event(*MONDAYS, "SEQUENCE:1", "STATUS:CANCELLED"), event(*MONDAYS), MOVED),
        "",
    ),
    "a cancellation withdraws an invitation": (joined(INVITATION, CANCELLATION), ""),
    "an invitation after its cancellation counts": (joined(CANCELLATION, INVITATION), "02-01T00:00/02-02T00:00"),
    "the highest sequence wins in any order": (joined(UPDATE, CANCELLATION, INVITATION), "03-01T00:00/03-02T00:00"),
    "a proposal moves nothing": (joined(INVITATION, UPDATE.replace("REQUEST", "COUNTER")), "02-01T00:00/02-02T00:00"),
    "files joined on Windows": (joined("\ufeff", INVITATION, "\ufeff", UPDATE, "\x1a"), "03-01T00:00/03-02T00:00"),
    "a cancellation names a moved occurrence in its own zone": (
        joined(
            feed(event(*MONDAYS), MOVED),
            feed("METHOD:CANCEL", vtimezone("X", "+0300"), event("UID:a", "RECURRENCE-ID;TZID=X:20270111T120000")),
        ),
        "01-04T09:00/01-04T10:00 01-18T09:00/01-18T10:00",
    ),
    "this and future occurrences are cancelled": (
        inline(event(*MONDAYS, "RDATE:20270601T090000Z"), from_then_on("20270111T090000Z", "STATUS:CANCELLED")),
        "01-04T09:00/01-04T10:00",
    ),
    "this and future occurrences move, except one that was moved itself": (
        inline(
            event(*MONDAYS, "RDATE:20270601T090000Z"),
            from_then_on("20270104T090000Z", "DTSTART:20270102T080000Z", "DURATION:PT3H"),
            MOVED,
        ),
        "01-02T08:00/01-02T11:00 01-12T15:00/01-12T16:00 01-16T08:00/01-16T11:00 05-30T08:00/05-30T11:00",
    ),
    "each range lasts until the next and follows the wall clock": (
        inline(
            event("UID:a", "DTSTART;TZID=Europe/Berlin:20270320T090000", "DURATION:PT1H", "RRULE:FREQ=WEEKLY;COUNT=4"),
            from_then_on("20270403T070000Z", "DTSTART:20270403T120000Z"),
            from_then_on("20270320T080000Z", "DTSTART:20270321T080000Z"),
        ),
        "03-21T08:00/03-21T09:00 03-28T07:00/03-28T08:00 04-03T12:00/04-03T13:00 04-10T12:00/04-10T13:00",
    ),
    "a range moves past occurrences into the present": (
        inline(
            event("UID:a", "DTSTART:20261201", "RRULE:FREQ=WEEKLY;COUNT=2"),
            from_then_on("20261201", "DTSTART:20261230"),
        ),
        "01-06T00:00/01-07T00:00",
    ),
    "a copied UID loses no freeze": (
        inline(event("UID:a", "DTSTART:20270201"), event("UID:a", "DTSTART:20270202", "DTEND:20270202")),
        "02-01T00:00/02-03T00:00",
    ),
    "P1D follows the wall clock and PT24H does not": (
        inline(
            event("DTSTART:20270327T120000", "DURATION:P1D"),
            event("DTSTART:20271030T120000", "DURATION:PT24H"),
            **BERLIN,
        ),
        "03-27T11:00/03-28T10:00 10-30T10:00/10-31T10:00",
    ),
    "the missing hour moves an event and the repeated hour counts once": (
        inline(
            event("DTSTART:20270328T023000", "DTEND:20270328T033000"),
            event("DTSTART:20271031T021500", "DTEND:20271031T024500"),
            **BERLIN,
        ),
        "03-28T01:30/03-28T02:30 10-31T00:15/10-31T00:45",
    ),
    "a zone's name wins over its VTIMEZONE": (inline(*WRONG_ZONE), "01-04T08:00/01-04T09:00"),
    "Windows and vendor names of zones": (
        inline(
            event(
                'DTSTART;TZID="W. Europe Standard Time":20270104T090000',
                "DTEND;TZID=/mozilla.org/20050126_1/America/New_York:20270104T090000",
            )
        ),
        "01-04T08:00/01-04T14:00",
    ),
    "a VTIMEZONE defines an unknown name": (
        inline(
            event("DTSTART;TZID=Customized Time Zone:20270327T090000", "DURATION:PT1H", "RRULE:FREQ=DAILY;COUNT=2"),
            OUTLOOK_ZONE,
        ),
        "03-27T08:00/03-27T09:00 03-28T07:00/03-28T08:00",
    ),
    "a VTIMEZONE gives an abbreviation its summer time": (
        inline(
            event("DTSTART;TZID=EST:20270701T090000", "DURATION:PT1H"),
            OUTLOOK_ZONE.replace("Customized Time Zone", "EST").replace("+0100", "-0500").replace("+0200", "-0400"),
        ),
        "07-01T13:00/07-01T14:00",
    ),
    "Exchange does not quote a TZID with a colon": (
        inline(
            event("DTSTART;TZID=(UTC+01:00) Amsterdam, Berlin:20270701T090000", "DURATION:PT1H"),
            OUTLOOK_ZONE.replace("Customized Time Zone", r"(UTC+01:00) Amsterdam\, Berlin"),
        ),
        "07-01T07:00/07-01T08:00",
    ),
    "an all-day series until midnight UTC includes that date": (
        inline(event("DTSTART:20270201", "RRULE:FREQ=DAILY;UNTIL=20270203T000000Z"), timezone="America/New_York"),
        "02-01T05:00/02-04T05:00",
    ),
    "an alarm's duration is not the event's": (
        inline(event("DTSTART:20270201", "BEGIN:VALARM", "DURATION:PT5M", "END:VALARM")),
        "02-01T00:00/02-02T00:00",
    ),
    "filter by category": (
        inline(*LABELLED, filter={"categories": ["FREEZE"], "excludeSummaries": ["draft"]}),
        "02-01T00:00/02-02T00:00",
    ),
    "filter by summary": (
        inline(*LABELLED, filter={"summaries": [", payments", "draft"], "excludeCategories": ["test"]}),
        "02-01T00:00/02-02T00:00",
    ),
    "lead and lag shorten a freeze and swallow a short one": (
        inline(event(*MONDAYS), dates=["2027-02-01"], leadTime="20m", lagTime="40m"),
        "02-01T00:40/02-01T23:40",
    ),
    "activeDuring with lead and lag joins freezes": (
        {"activeDuring": True, "dates": ["2027-02-01", "2027-02-03"], "leadTime": "20h", "lagTime": "4h"},
        "/01-31T04:00 02-04T04:00/",
    ),
    "validity clips": (
        {"dates": ["2027-02-01"], "validFrom": "2027-02-01T12:00:00Z", "validUntil": "2027-03-01T00:00:00Z"},
        "/02-02T00:00 03-01T00:00/",
    ),
    "an override lifts the rest of a freeze": (
        {
            "dates": ["2027-02-01", "2027-03-01"],
            "overrides": [{"name": "fix", "active": True, "from": "2027-02-01T12:00:00Z", "until": "nextTransition"}],
        },
        "02-01T00:00/02-01T12:00 03-01T00:00/03-02T00:00",
    ),
    "open-ended": (inline(event("DTSTART:20270201T000000Z", "DTEND:99991231T235959Z"), **BERLIN), "02-01T00:00/"),
}


def documents(spec: dict[str, Any], *others: dict[str, Any]) -> str:
    return "\n---\n".join(map(json.dumps, (schedule("ChangeFreezeSchedule", "freeze", spec), *others)))


def inactive(given: str) -> str:
    found = json.loads(shown("-f", "-", *YEAR, "-o", "json", given=given))
    edges = (each["at"][5:16] + (" " if each["active"] else "/") for each in found["transitions"])
    return ("" if found["initialActive"] else "/") + "".join(edges).strip()


AT = datetime(2027, 1, 4, 12, 30, tzinfo=UTC)
DECIDER = Decider(PROVIDER)


def decided(text: str) -> Any:
    return DECIDER.decide_now(DECIDER.prepare("", 1, {"calendar": text}), AT, Context("ns", "freeze"))
