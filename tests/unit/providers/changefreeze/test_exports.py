"""Feeds as calendar programs write them give the freezes of a clean feed, or a message that names the cause."""

import random
from base64 import b64encode
from datetime import UTC, datetime, timedelta
from textwrap import indent
from zoneinfo import ZoneInfo

import pytest

from fivespot.providers.sdk import Context
from harness.feeds import config_map, event, feed, recurring
from unit.cli.timeline.samples import run, shown
from unit.providers.changefreeze.cases import AT, DECIDER, decided, documents, inactive

pytestmark = pytest.mark.contract("C4")

EVENING = ("DTSTART:20270201T180000Z", "DTEND:20270201T220000Z")
CLEAN = feed(event(*EVENING))


def frozen(text, **spec):
    return inactive(documents({"calendar": text, **spec}))


QUIRKS = {
    "a text with raw line breaks": feed(event("DESCRIPTION:one", "two, three", "", "- four", *EVENING)),
    "a text that looks like properties": feed(
        event("DESCRIPTION:CHG42", "Owner: ops", "Duration: 4 hours", "Status: cancelled", "End: Monday", *EVENING)
    ),
    "a stray line in the calendar": feed("X-WR-CALNAME:a", "b c", event(*EVENING)),
    "a stray line in an alarm": feed(event(*EVENING, "BEGIN:VALARM", "TRIGGER", "END:VALARM")),
    "a property without a value": feed(event("ORGANIZER", "ATTENDEE;CN=a", "SUMMARY;LANGUAGE=en", *EVENING)),
    "broken parameters of a summary": feed(event('SUMMARY;;X="a:b', *EVENING)),
    "a summary in two languages": feed(event("SUMMARY;LANGUAGE=en:freeze", "SUMMARY;LANGUAGE=fr:gel", *EVENING)),
    "a very long summary": feed(event("SUMMARY:" + "x" * 20_000, *EVENING)),
    "empty properties": feed(event(*EVENING, "RRULE:", "EXRULE:", "DURATION:", "RECURRENCE-ID:", "SEQUENCE:")),
    "repeated properties": feed("METHOD:PUBLISH", "METHOD:PUBLISH", event(*EVENING, *EVENING)),
    "a duration that agrees": feed(event(*EVENING, "DURATION:PT240M")),
    "a duration of nothing": feed(event(*EVENING, "DURATION:P0D")),
    "a duration and an end without length": feed(event(EVENING[0], "DTEND:20270201T180000Z", "DURATION:PT4H")),
    "headers of a response": f"HTTP/1.1 200 OK\r\nContent-Type: text/calendar\r\n\r\n{CLEAN}",
    "a remark of the server": f"{CLEAN.rstrip()}<!-- 0.2 s -->\n  </body>",
    "files joined with blank lines and spaces": f"\n {feed()}\n \n\t  {CLEAN}",
    "files joined with a space": f"{feed().rstrip()} {CLEAN}",
    "an indented file after another": feed() + "\n" + indent(CLEAN.replace("DTEND:2027", "DTEND:20\r\n 27"), "  "),
    "a file after an indented one": indent(feed(), " ") + CLEAN.replace("DTEND:2027", "DTEND:20\r\n 27"),
    "files joined without a line break": feed().rstrip() + "\ufeff" + CLEAN,
}


@pytest.mark.parametrize("text", QUIRKS.values(), ids=QUIRKS)
def test_a_quirk_that_leaves_the_times_clear_changes_nothing(text):
    assert frozen(text) == "02-01T18:00/02-01T22:00"


def test_the_second_line_of_a_summary_counts_for_the_filter():
    text = feed(event("SUMMARY:year-end", "freeze (draft)", *EVENING), event("DTSTART:20270301"))
    assert frozen(text, filter={"excludeSummaries": ["draft"]}) == "03-01T00:00/03-02T00:00"


@pytest.mark.parametrize(
    ("text", "message"),
    [
        (feed(event(*EVENING, "RRULE:FREQ=DAILY;", "COUNT=2")), "line 6: expected NAME:VALUE"),
        (feed(event(*EVENING, "DESCRIPTION:a", "RRULE FREQ=DAILY")), "line 6: expected NAME:VALUE"),
        (feed(event(*EVENING, "RRULE;FREQ=DAILY")), "line 5: RRULE: expected a colon"),
        (feed(event(*EVENING, "DURATION:PT1H")), "line 5: DURATION: contradicts DTEND"),
        (feed(event(*EVENING, "RRULE:FREQ=DAILY", "RRULE:FREQ=WEEKLY")), "line 6: RRULE: occurs twice"),
        (feed() + event(*EVENING), "line 3: expected BEGIN:VCALENDAR; this event is outside"),
    ],
)
def test_a_flaw_that_leaves_the_times_in_doubt_is_refused(text, message):
    assert decided(text).message.startswith(f"spec.calendar: {message}")


ZONES = ["Pacific/Honolulu", "America/St_Johns", "UTC", "Europe/Berlin", "Asia/Kathmandu", "Pacific/Auckland"]


def in_utc(zone, *reading):
    return f"{datetime(*reading, tzinfo=ZoneInfo(zone)).astimezone(UTC):%Y%m%dT%H%M%SZ}"


@pytest.mark.parametrize("organiser", ZONES)
@pytest.mark.parametrize("reader", ["America/Los_Angeles", "UTC", "Asia/Tokyo"])
def test_the_dates_of_an_all_day_series_do_not_depend_on_the_zone_of_its_organiser(organiser, reader):
    def series(until, excluded, moved):
        daily = event("UID:a", "DTSTART:20270201", f"RRULE:FREQ=DAILY;UNTIL={until}", f"EXDATE:{excluded}")
        return frozen(feed(daily, event("UID:a", f"RECURRENCE-ID:{moved}", "DTSTART:20270301")), timezone=reader)

    expected = series("20270209", "20270203", "20270206")
    for last in [(0, 0), (23, 59), (23, 59, 59)]:
        midnights = (in_utc(organiser, 2027, 2, day) for day in (3, 6))
        assert series(in_utc(organiser, 2027, 2, 9, *last), *midnights) == expected


def test_a_midnight_near_the_date_line_is_that_of_the_schedule_if_it_fits():
    text = feed(event("DTSTART:20270201", "RRULE:FREQ=DAILY;UNTIL=20270203T110000Z"))
    assert frozen(text, timezone="Pacific/Pago_Pago") == "02-01T11:00/02-04T11:00"


def test_a_floating_end_of_an_all_day_series_is_its_last_date():
    assert frozen(feed(event("DTSTART:20270201", "RRULE:FREQ=DAILY;UNTIL=20270203T180000"))).endswith("02-04T00:00")


def warnings(text, **spec):
    return shown("-f", "-", "--from", "2027-01-01", given=documents({"calendar": text, **spec}))


def message(method, sent, *lines):
    return feed(f"METHOD:{method}", event("UID:a", f"DTSTAMP:202612{sent}T090000Z", *lines))


MOVED = ("RECURRENCE-ID:20270215", "DTSTART:20270217")


@pytest.mark.parametrize(
    ("series", "expected"),
    [
        (("DTSTART:20270208", "RRULE:FREQ=WEEKLY;COUNT=2"), "02-08T00:00/02-09T00:00 02-17T00:00/02-18T00:00"),
        (("DTSTART:20270208", "RDATE:20270215"), "02-08T00:00/02-09T00:00 02-17T00:00/02-18T00:00"),
        (("DTSTART:20270208", "RRULE:FREQ=WEEKLY;COUNT=2", "EXDATE:20270215"), "02-08T00:00/02-09T00:00"),
        (("DTSTART:20270208", "RRULE:FREQ=WEEKLY;UNTIL=20270214"), "02-08T00:00/02-09T00:00"),
        (("DTSTART:20270202", "RRULE:FREQ=WEEKLY;COUNT=2"), "02-02T00:00/02-03T00:00 02-09T00:00/02-10T00:00"),
        (("DTSTART:20270208",), "02-08T00:00/02-09T00:00"),
    ],
    ids=["kept", "listed", "deleted", "cut off", "other days", "no series"],
)
def test_a_moved_occurrence_counts_while_newer_revisions_of_its_series_have_it(series, expected):
    assert frozen(feed(event("UID:a", "SEQUENCE:1", *MOVED), event("UID:a", "SEQUENCE:2", *series))) == expected
    assert frozen(message("REQUEST", "01", *MOVED) + message("REQUEST", "02", *series)) == expected


def test_the_invitation_that_was_sent_last_counts_wherever_it_stands():
    first, second = message("REQUEST", "01", "DTSTART:20270201"), message("REQUEST", "20", "DTSTART:20270301")
    assert frozen(second + message("CANCEL", "10") + first) == "03-01T00:00/03-02T00:00"
    assert frozen(message("CANCEL", "21") + first + second) == ""


def test_exported_events_with_one_uid_all_count_with_a_warning():
    text = message("PUBLISH", "01", "DTSTART:20270201") + message("PUBLISH", "20", "DTSTART:20270202")
    assert frozen(text) == "02-01T00:00/02-03T00:00"
    assert "raise its SEQUENCE" in warnings(text)


def test_flaws_of_a_revision_number_or_stamp_do_not_matter_without_another_revision():
    assert frozen(feed("METHOD:REQUEST", event("SEQUENCE:1.0", "DTSTAMP:today", *EVENING))) == frozen(CLEAN)


@pytest.mark.parametrize("end", ["235900", "235959"])
def test_events_that_end_a_day_at_its_last_minute_join_the_next(end):
    times = ("DTSTART;TZID=Asia/Tokyo:20270201T000000", f"DTEND;TZID=Asia/Tokyo:20270201T{end}")
    text = feed(event(*times, "RRULE:FREQ=DAILY;COUNT=20"))
    assert frozen(text, timezone="Asia/Tokyo", dates=["2027-02-21"]) == "01-31T15:00/02-21T15:00"


def test_a_decision_within_the_last_minute_sees_the_event_before():
    text = feed(
        event("DTSTART:20270104T000000Z", "DTEND:20270104T122930Z"), event("DTSTART:20270104T123030Z", "DURATION:PT1H")
    )
    assert not decided(text).active


def test_a_gap_of_two_minutes_stays():
    text = feed(event("DTSTART:20270201T000000Z", "DTEND:20270201T235800Z"), event("DTSTART:20270202"))
    assert frozen(text) == "02-01T00:00/02-01T23:58 02-02T00:00/02-03T00:00"


CLOSED = "X-CALENDAR-TYPE:DEFAULT_CLOSED"


@pytest.mark.parametrize(
    ("text", "spec", "expected"),
    [
        (feed(CLOSED), {}, "/"),
        (feed(CLOSED), {"leadTime": "1h"}, "/"),
        (feed("X-CALENDAR-TYPE:DEFAULT_OPEN", event(*EVENING)), {}, "02-01T18:00/02-01T22:00"),
        (
            feed(CLOSED, event(*EVENING, "RRULE:FREQ=WEEKLY;COUNT=2")),
            {},
            "/02-01T18:00 02-01T22:00/02-08T18:00 02-08T22:00/",
        ),
        (feed(CLOSED, event(*EVENING)), {"leadTime": "1h", "lagTime": "30m"}, "/02-01T17:00 02-01T22:30/"),
        (feed(CLOSED, event(*EVENING)), {"activeDuring": True}, "02-01T18:00/02-01T22:00"),
        (feed(CLOSED, event("DTSTART:20261201", "DTEND:20270301")) + CLEAN, {}, "02-01T18:00/02-01T22:00 03-01T00:00/"),
        (feed(CLOSED, event("DTSTART:20270201")) + feed(CLOSED, event(*EVENING)), {}, "/02-01T18:00 02-01T22:00/"),
        (feed(CLOSED, recurring("FREQ=DAILY;UNTIL=20270110", duration="PT23H59M")), {}, "01-10T23:59/"),
    ],
)
def test_a_calendar_that_is_closed_by_default_freezes_between_its_events(text, spec, expected):
    assert frozen(text, **spec) == expected


def test_a_closed_calendar_is_the_opposite_of_an_open_one_at_every_instant():
    rng = random.Random(1)
    for _ in range(40):
        rules = (f"FREQ=HOURLY;INTERVAL={rng.randint(2, 9)};COUNT=9" for _ in range(3))
        events = [
            recurring(rule, f"20270104T{rng.randrange(24):02}0000Z", f"PT{rng.choice([59, 60, 179])}M")
            for rule in rules
        ]
        opened, closed = (DECIDER.prepare("", 1, {"calendar": feed(kind, *events)}) for kind in ("", CLOSED))
        for minutes in rng.sample([60 * hour + minute for hour in range(-14, 70) for minute in (29, 30)], 30):
            at = AT + timedelta(minutes=minutes)
            first, second = (DECIDER.decide_now(each, at, Context("ns", "a")) for each in (opened, closed))
            assert (first.active, first.until) == (not second.active, second.until), (events, at)


def test_events_that_are_over_do_not_count_against_the_limit():
    history = [recurring("FREQ=DAILY;UNTIL=20200105"), event("DTSTART:20200101")] * 2001
    assert decided(feed(*history, event(*EVENING))).until == datetime(2027, 2, 1, 18, tzinfo=UTC)


def test_feeds_are_called_out_of_date_a_day_after_their_last_event():
    text = feed(event("DTSTART:20200101"), recurring("FREQ=DAILY;COUNT=3", "20270104T120000Z"))
    prepared = DECIDER.prepare("", 1, {"calendar": text})
    verdicts = [DECIDER.decide_now(prepared, AT + timedelta(days), Context("ns", "a")) for days in range(5)]
    assert [bool(each.conditions) for each in verdicts] == [False, False, False, True, True]
    assert "are over" in warnings(feed(event("DTSTART:20200101")))


@pytest.mark.parametrize(
    ("name", "zone"),
    [
        ("(UTC-08:00) Pacific Time (US & Canada)", "America/Los_Angeles"),
        ("(GMT-05.00) Eastern Time (US & Canada)", "America/New_York"),
        ("(UTC-07:00) Arizona", "America/Phoenix"),
        ("(UTC-06:00) Guadalajara, Mexico City, Monterrey", "America/Mexico_City"),
        ("(UTC-03:30) Newfoundland", "America/St_Johns"),
        ("(UTC) Coordinated Universal Time", "UTC"),
        ("tzone://Microsoft/Utc", "UTC"),
        ("(GMT) Greenwich Mean Time : Dublin, Edinburgh, Lisbon, London", "Europe/London"),
        ("(UTC+00:00) Monrovia, Reykjavik", "Atlantic/Reykjavik"),
        ("(GMT+01.00) Sarajevo/Warsaw/Zagreb", "Europe/Warsaw"),
        ("(UTC+01:00) Amsterdam, Berlin, Bern, Rom, Stockholm, Wien", "Europe/Berlin"),
        ("(UTC+05:30) Chennai, Kolkata, Mumbai, New Delhi", "Asia/Kolkata"),
        ("(UTC+10:00) Canberra, Melbourne, Sydney", "Australia/Sydney"),
    ],
)
def test_a_display_name_of_windows_needs_no_definition(name, zone):
    def monthly(tzid):
        return frozen(feed(event(f'DTSTART;TZID="{tzid}":20270120T120000', "DURATION:PT1H", "RRULE:FREQ=MONTHLY")))

    assert monthly(name) == monthly(zone)


@pytest.mark.parametrize("name", ["(UTC+03:00) Berlin", "(UTC-06:00) Central America", "(UTC+01:00) Nowhere"])
def test_an_offset_alone_is_not_taken_for_a_zone(name):
    assert "no VTIMEZONE defines it" in decided(feed(event(f'DTSTART;TZID="{name}":20270120T120000'))).message


def test_utf_16_that_passes_for_text_is_read():
    source = config_map("changes", CLEAN.encode("utf-16-le").decode())
    assert inactive(documents({"configMaps": [{"name": "changes"}]}, source)) == frozen(CLEAN)


def stored(saved, **wanted):
    """Return a schedule with a filter, and its feed as kubectl stores a file that is not UTF-8."""
    source = config_map("changes", feed()) | {"binaryData": {"a.ics": b64encode(saved).decode()}}
    return documents({"configMaps": [{"name": "changes"}], **({"filter": wanted} if wanted else {})}, source)


def labelled(*lines):
    return feed(event(*lines, *EVENING))


def refusal(given):
    return str(run("-f", "-", given=given).exception)


@pytest.mark.parametrize(
    ("code_page", "word"), [("cp1250", "Zamrożenie"), ("cp1251", "черновик"), ("cp932", "凍結"), ("cp936", "冻结")]
)
def test_another_code_page_matters_only_to_a_filter_in_its_script(code_page, word):
    text = labelled(f"SUMMARY:{word} ERP")
    saved = text.encode(code_page)
    assert inactive(stored(saved)) == inactive(stored(saved, summaries=["erp"])) == frozen(CLEAN)
    for field in ("summaries", "excludeSummaries"):
        assert "a.ics: is not UTF-8" in refusal(stored(saved, **{field: [word]}))
    for encoding in ("utf-8-sig", "utf-16"):
        assert inactive(stored(text.encode(encoding), summaries=[word])) == frozen(CLEAN)
    elsewhere = labelled("SUMMARY:ERP", f"LOCATION:{word}").encode(code_page)
    assert inactive(stored(elsewhere, excludeSummaries=[word])) == frozen(CLEAN)


def test_a_word_in_windows_1252_is_found_across_a_fold_and_an_escape():
    saved = labelled("SUMMARY:BÜRO\\, S", " üd").encode("cp1252")
    assert inactive(stored(saved, summaries=["Büro, Süd"])) == frozen(CLEAN)


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig"])
def test_a_damaged_character_matters_only_to_a_filter_beyond_ascii(encoding):
    saved = labelled("SUMMARY:Clôture", "DESCRIPTION:?").encode(encoding).replace(b"?", b"\xe2\x80")
    assert inactive(stored(saved, summaries=["ture"])) == frozen(CLEAN)
    assert "is not UTF-8" in refusal(stored(saved, summaries=["clôture"]))


def test_exports_in_two_encodings_do_not_lose_the_freezes_of_one():
    text = labelled("SUMMARY:Clôture")
    assert "is not UTF-8" in refusal(stored(text.encode("cp1252") + text.encode(), summaries=["clôture"]))


def test_a_character_that_ends_like_a_backslash_does_not_hide_the_next_category():
    saved = labelled("CATEGORIES:予定表,freeze").encode("cp932")
    assert "is not UTF-8" in refusal(stored(saved, categories=["freeze"]))


CANCELLED = feed(event("SUMMARY:Canceled: Release", "STATUS:CONFIRMED", *EVENING))


def test_a_meeting_that_exchange_has_cancelled_counts_as_a_freeze_with_a_warning():
    assert frozen(CANCELLED) == "02-01T18:00/02-01T22:00"
    [warning] = decided(CANCELLED).conditions
    assert "excludeSummaries" in warning.message
    assert frozen(CANCELLED, filter={"excludeSummaries": ["Canceled:"]}) == ""


def test_a_meeting_that_exchange_has_cancelled_lends_nothing():
    assert frozen(CANCELLED, activeDuring=True) == frozen(feed(), activeDuring=True) != frozen(CLEAN, activeDuring=True)


@pytest.mark.parametrize(
    ("defined", "expected"), [(True, "02-01T15:00/02-01T19:00"), (False, "02-01T18:00/02-01T22:00")]
)
def test_an_empty_tzid_means_the_zone_without_a_name_if_there_is_one(defined, expected):
    rule = ("BEGIN:STANDARD", "DTSTART:16010101T000000", "TZOFFSETFROM:+0300", "TZOFFSETTO:+0300", "END:STANDARD")
    zone = ("BEGIN:VTIMEZONE", "TZID:", *rule, "END:VTIMEZONE") if defined else ()
    named = event("DTSTART;TZID=:20270201T180000", "DTEND;TZID=:20270201T220000")
    floating = event("DTSTART:20270202T180000", "DTEND:20270202T220000")
    assert frozen(feed(*zone, named, floating)).split() == [expected, "02-02T18:00/02-02T22:00"]
