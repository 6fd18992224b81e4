"""A TZID is resolved by its name, by its definition or by the places that Windows shows."""

from __future__ import annotations

import pytest

from fivespot.schedule import load_zone
from fivespot.schedule.freeze.components import Property, read_calendars
from fivespot.schedule.freeze.events import FeedError
from fivespot.schedule.freeze.timezones import Timezones
from fivespot.schedule.freeze.values import read_time
from fivespot.schedule.work import Work
from unit.schedule.freeze.steps import result_of


def observance(before, after, start="20200101T000000", more=""):
    return f"BEGIN:STANDARD\nDTSTART:{start}\nTZOFFSETFROM:{before}\nTZOFFSETTO:{after}\n{more}\nEND:STANDARD"


def resolved(tzid, definition=None, at="20270115T120000"):
    defined = "" if definition is None else f"BEGIN:VTIMEZONE\nTZID:{tzid}\n{definition}\nEND:VTIMEZONE"
    zones, source = Timezones(Work()), Property(1, "DTSTART", at, tzid)
    zones.enter(result_of(read_calendars(f"BEGIN:VCALENDAR\n{defined}\nEND:VCALENDAR", Work()))[0])
    return zones, source, read_time(source, at, result_of(zones.zone(source, load_zone("UTC"))))


def hours_east(*arguments):
    time = resolved(*arguments)[2]
    return (time.reading - time.instant) / 3600


@pytest.mark.parametrize(
    ("tzid", "definition", "hours"),
    [
        ("/vendor/1/America/Argentina/Salta", None, -3),
        ("/vendor/1/Japan", None, 9),
        ("tzone://Microsoft/Utc", None, 0),
        ("(UTC) Coordinated Universal Time", None, 0),
        ("(UTC-03:30) Newfoundland", None, -3.5),
        ("(UTC+02:00) Berlin, Athens", None, 2),
        ("Europe/Berlin", "", 1),
        ("Europe/Berlin", observance("+0300", "+0300"), 1),
        ("GMT", observance("+0300", "+0300"), 3),
    ],
    ids=lambda value: str(value)[:30],
)
def test_a_known_name_wins_over_its_definition_unless_it_is_an_abbreviation(tzid, definition, hours):
    assert hours_east(tzid, definition) == hours


def test_a_zone_that_is_neither_known_nor_well_defined_is_refused():
    for arguments in [
        ("(UTC+02:00) Berlin",),
        ("vendor/Europe/Berlin",),
        ("Own", ""),
        ("Own", observance("+0100", "00100")),
        ("Own", observance("+0100", "+0200", more="RRULE:FREQ=HOURLY;UNTIL=20210101")),
    ]:
        with pytest.raises(FeedError):
            resolved(*arguments)


@pytest.mark.parametrize(("until", "hours"), [("20210331T230000Z", 2), ("20210331T225959Z", 1)])
def test_the_rule_of_a_definition_includes_the_instant_of_its_end(until, hours):
    summer = observance("+0100", "+0200", "20200401T000000", f"RRULE:FREQ=YEARLY;UNTIL={until}")
    winter = observance("+0200", "+0100", "20201001T000000", "RDATE:20211001T000000")
    found = [hours_east("Own", f"{winter}\n{summer}", f"{year}0701") for year in range(2019, 2023)]
    assert found == [1, 2, hours, 1]


def test_a_definition_that_is_wrong_in_summer_is_reported_once_and_only_for_a_series():
    zones, source, start = resolved("Europe/Berlin", observance("+0100", "+0100"))
    assert not zones.contradiction(source, start, recurs=False)
    assert zones.contradiction(source, start, recurs=True)
    assert not zones.contradiction(source, start, recurs=True)
