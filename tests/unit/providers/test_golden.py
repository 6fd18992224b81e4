"""Golden cases of the kinds that build on something else, through ``fivespot timeline`` and through the controllers.

Expected instants are worked out from the rule of each case, not recorded from the code. The last object is the subject.
"""

from __future__ import annotations

import json
import re
from datetime import datetime, timedelta
from itertools import pairwise
from pathlib import Path
from typing import Any, NamedTuple

import pytest

from fivespot.api import InvalidObject, validate
from fivespot.providers.registry import shipped_provider
from fivespot.runtime import ConfigError
from support.kind_pages import tables
from support.refused_specs import MISTAKES
from support.schedule_kinds import (
    COMPOSITE,
    HOURS,
    MANUAL,
    MIRROR,
    PROMETHEUS,
    Json,
    Schedules,
    body,
    composite,
    daily,
    grant,
    key_of,
    mirror,
    ref,
    switch,
)
from unit.cli.timeline.samples import run, write

MONDAY = datetime.fromisoformat("2026-01-05T00:00:00Z")


class Case(NamedTuple):
    """:param changes: the state on Monday at midnight UTC, then every change of that day."""

    objects: list[Json]
    changes: str

    @property
    def instants(self) -> list[str]:
        return [f"2026-01-05T{time}:00Z" for time in self.changes.split()[1:]]


def override(active: bool, start: str, end: str = "") -> list[Json]:
    until = f"2026-01-05T{end}:00Z" if end else "nextTransition"
    return [{"name": "by-hand", "active": active, "from": f"2026-01-05T{start}:00Z", "until": until}]


DAY, CORE, LUNCH = daily("day", "08:00", "18:00"), daily("core", "09:00", "17:00"), daily("lunch", "12:00", "13:00")
EVENING, NIGHT = daily("evening", "18:00", "22:00"), daily("night", "18:00", "08:00")
LONDON = daily("london", "08:00", "16:30", timezone="Europe/London")
NEW_YORK = daily("new-york", "09:30", "16:00", timezone="America/New_York")
KOLKATA = daily("kolkata", "09:15", "15:30", timezone="Asia/Kolkata")
WORK = composite("work", all=[DAY], none=[LUNCH])
WIDE = composite("wide", all=[LUNCH], leadTime="1h", lagTime="1h")
LONGER = daily("longer", "08:00", "18:00", overrides=override(True, "17:00", "20:00"))
BASED = body(MANUAL, "based", {"base": ref(EVENING)})
ON = switch("on", True)

COMPOSITES = {
    "all": Case([LONDON, NEW_YORK, composite("it", all=[LONDON, NEW_YORK])], "off 14:30 16:30"),
    "any": Case([LONDON, NEW_YORK, composite("it", any=[LONDON, NEW_YORK])], "off 08:00 21:00"),
    "not": Case([LUNCH, EVENING, composite("it", none=[LUNCH, EVENING])], "on 12:00 13:00 18:00 22:00"),
    "two of three": Case(
        [KOLKATA, LONDON, NEW_YORK, composite("it", atLeast=2, of=[KOLKATA, LONDON, NEW_YORK])],
        "off 08:00 10:00 14:30 16:30",
    ),
    "no gap at a seam": Case([DAY, NIGHT, composite("it", any=[DAY, NIGHT])], "on"),
    "no overlap at a seam": Case([DAY, NIGHT, composite("it", all=[DAY, NIGHT], lagTime="1h")], "off"),
    "a seam between levels": Case(
        [DAY, LUNCH, EVENING, WORK, BASED, composite("it", any=[WORK, BASED])], "off 08:00 12:00 13:00 22:00"
    ),
    "lead before every member": Case(
        [DAY, CORE, ON, composite("it", all=[DAY, CORE, ON], leadTime="2h")], "off 07:00 17:00"
    ),
    "lead and lag move the result": Case(
        [DAY, composite("it", none=[DAY], leadTime="15m", lagTime="30m")], "on 08:30 17:45"
    ),
    "lead and lag close a gap": Case(
        [DAY, LUNCH, WORK, composite("it", all=[WORK], leadTime="30m", lagTime="30m")], "off 07:30 18:30"
    ),
    "leads add up": Case([LUNCH, WIDE, composite("it", any=[WIDE], leadTime="2h", lagTime="5m")], "off 09:00 14:05"),
    "a start within the lag": Case([EVENING, composite("it", all=[EVENING], lagTime="3h")], "on 01:00 18:00"),
    "a member's override": Case(
        [LONGER, EVENING, composite("it", all=[LONGER, EVENING], leadTime="3h")], "off 15:00 20:00"
    ),
    "its own override": Case(
        [DAY, LUNCH, composite("it", all=[DAY], none=[LUNCH], overrides=override(False, "07:00", "12:30"))],
        "off 13:00 18:00",
    ),
}

SHARED, BREAK = daily("calendars/shared", "08:00", "18:00"), daily("calendars/break", "12:00", "13:00")
GRANT, OURS = grant(SHARED, "default"), mirror("ours", SHARED)
RELAY = mirror("region/relay", SHARED)
EARLY = daily("calendars/early", "08:00", "18:00", timezone="Asia/Kathmandu", leadTime="20m")
CLOSED = daily("calendars/closed", "08:00", "18:00", overrides=override(False, "10:00", "11:00"))
SHIFTS = composite("calendars/shifts", all=[SHARED], none=[BREAK])

MIRRORS = {
    "granted by name": Case([SHARED, GRANT, OURS], "off 08:00 18:00"),
    "granted by kind": Case(
        [BREAK, grant(BREAK, "default", to={"kind": HOURS}), mirror("it", BREAK)], "off 12:00 13:00"
    ),
    "granted to all": Case([SHARED, grant(SHARED, "*"), OURS], "off 08:00 18:00"),
    "its own namespace": Case([NIGHT, mirror("it", NIGHT)], "on 08:00 18:00"),
    "two hops": Case(
        [SHARED, grant(SHARED, "region"), RELAY, grant(RELAY, "default"), mirror("it", RELAY)], "off 08:00 18:00"
    ),
    "the source's zone and lead": Case([EARLY, grant(EARLY, "default"), mirror("it", EARLY)], "off 01:55 12:15"),
    "the source's override": Case(
        [CLOSED, grant(CLOSED, "default"), mirror("it", CLOSED)], "off 08:00 10:00 11:00 18:00"
    ),
    "the mirror's override": Case(
        [SHARED, GRANT, mirror("it", SHARED, overrides=override(True, "06:00"))], "off 06:00 18:00"
    ),
    "of a composite": Case(
        [SHARED, BREAK, SHIFTS, grant(SHIFTS, "default"), mirror("it", SHIFTS)], "off 08:00 12:00 13:00 18:00"
    ),
    "in a composite": Case(
        [SHARED, GRANT, OURS, EVENING, composite("it", any=[OURS, EVENING], leadTime="1h")], "off 07:00 22:00"
    ),
}
CASES = COMPOSITES | MIRRORS

BAND = {"deactivateBelow": 5}
QUERIES: dict[str, tuple[Json, str, str]] = {
    # Fields beside activateAbove: 10; one value a minute, "-" for none; the changes.
    "one threshold": ({}, "0 10 11 11 10 0", "off 00:02 00:04"),
    "high at the start": ({}, "11 11 0", "on 00:02"),
    "a band": (BAND, "7 11 7 5 4.9 7 10", "off 00:01 00:04"),
    "for, both ways": ({"for": "2m"}, "0 11 11 11 0 0 0", "off 00:03 00:06"),
    "spikes": ({"for": "2m"}, "11 11 0 11 11 0", "off"),
    "the band ends the wait": ({"for": "1m", **BAND}, "11 11 0 7 0 0", "off 00:01 00:05"),
    "a gap holds": ({}, "0 11 - - 0", "off 00:01 00:04"),
    "a gap restarts the wait": ({"for": "2m"}, "11 11 - 11 11 11", "off 00:05"),
    "NaN is not empty": ({"onEmpty": "Inactive"}, "11 NaN - 11", "on 00:02 00:03"),
    "empty is active": ({"onEmpty": "Active", "for": "1m"}, "0 0 - - 0 0", "off 00:03 00:05"),
    "infinities": ({}, "0 +Inf -Inf", "off 00:01 00:02"),
    "the band under an override": (
        {"overrides": override(False, "00:01", "00:03"), **BAND},
        "11 7 7 7",
        "on 00:01 00:03",
    ),
}


def timeline(folder: Path, objects: list[Json], *more: str) -> Any:
    path = write(folder / "objects.yaml", *objects)
    result = run("-f", str(path), "--name", ref(objects[-1])["name"], "-o", "json", *more)
    if result.exception is not None:
        raise result.exception
    return json.loads(result.output)


def changes(found: Json) -> str:
    times = [each["at"].removeprefix("2026-01-05T").removesuffix(":00Z") for each in found["transitions"]]
    return " ".join(["on" if found["initialActive"] else "off", *times])


def samples(folder: Path, values: str, step: int = 60) -> tuple[str, str]:
    points = [[MONDAY.timestamp() + step * n, value] for n, value in enumerate(values.split()) if value != "-"]
    (folder / "samples.json").write_text(json.dumps({"data": {"result": [{"metric": {}, "values": points}]}}))
    return "--samples", f"busy={folder / 'samples.json'}"


def busy(**spec: Any) -> Json:
    return body(PROMETHEUS, "busy", {"query": "jobs", "activateAbove": 10, **spec})


@pytest.mark.contract("C6", "C11", "C12")
@pytest.mark.parametrize("case", CASES.values(), ids=CASES)
def test_the_timeline_has_exactly_the_expected_changes(tmp_path: Path, case: Case) -> None:
    assert changes(timeline(tmp_path, case.objects, "--from", MONDAY.isoformat(), "--to", "+24h")) == case.changes


@pytest.mark.contract("C6", "C11", "C12")
@pytest.mark.parametrize("case", CASES.values(), ids=CASES)
async def test_the_controllers_announce_and_make_the_same_changes_although_members_are_written_late(
    schedules: Schedules, case: Case
) -> None:
    subject = case.objects[-1]
    await schedules.create(*case.objects)
    async with schedules.manager():
        status = await schedules.status(subject, 10)
        assert status["active"] is case.changes.startswith("on")
        schedules.delays = {key_of(each).name: 0.5 * n for n, each in enumerate(case.objects[:-1])}
        for instant in [*case.instants, None]:
            at = datetime.fromisoformat(instant) if instant else MONDAY + timedelta(days=1)
            await schedules.sleep_until((at - MONDAY) / timedelta(hours=1) - 0.01)
            before = await schedules.status(subject)
            assert before["lastTransitionTime"] == status["lastTransitionTime"], "it has flapped"
            if instant is not None:
                assert status["nextTransitionTime"] == before["nextTransitionTime"] == instant
                status = await schedules.status(subject, 60)
                assert status["active"] is not before["active"]
                assert 0 <= (datetime.fromisoformat(status["lastTransitionTime"]) - at).total_seconds() <= 5


@pytest.mark.contract("C5")
@pytest.mark.parametrize(("spec", "values", "expected"), QUERIES.values(), ids=QUERIES)
def test_recorded_values_give_the_expected_changes(tmp_path: Path, spec: Json, values: str, expected: str) -> None:
    assert changes(timeline(tmp_path, [busy(**spec)], *samples(tmp_path, values))) == expected


def test_a_step_longer_than_the_interval_is_no_outage(tmp_path: Path) -> None:
    hourly = samples(tmp_path, "0 0 11 11 0 0", 3600)
    assert changes(timeline(tmp_path, [busy(**{"for": "5m"})], *hourly)) == "off 03:00 05:00"


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_specs_and_samples_are_read_as_windows_saves_them(tmp_path: Path, encoding: str) -> None:
    arguments = ("-f", str(write(tmp_path / "busy.yaml", busy())), *samples(tmp_path, "0 11"), "-o", "json")
    for path in tmp_path.iterdir():
        path.write_text(path.read_text(), encoding, newline="\r\n")
    assert changes(json.loads(run(*arguments).output)) == "off 00:01"


def test_a_query_counts_only_within_the_hours_that_it_is_combined_with(tmp_path: Path) -> None:
    hourly = samples(tmp_path, "0 0 0 0 0 0 0 11 11 0 11 - - - - - - - - - 11", 3600)
    found = timeline(tmp_path, [DAY, busy(), composite("it", all=[DAY, busy()])], *hourly)
    assert changes(found) == "off 08:00 09:00 10:00 18:00"


CALENDARS = {
    each["name"]: each for each in json.loads((Path(__file__).parents[1] / "schedule/golden.json").read_bytes())
}


@pytest.mark.parametrize(
    "name", ["xnys-thanksgiving-week-2026", "xhkg-half-days-and-lunar-new-year-eve", "newyork-change-freeze-ical"]
)
def test_exchanges_and_freezes_keep_their_instants_behind_a_mirror_and_a_negation(tmp_path: Path, name: str) -> None:
    golden = CALENDARS[name]
    source = body(golden["object"]["kind"], "calendars/source", golden["object"]["spec"])
    image = mirror("image", source)
    objects = [source, grant(source, "default"), image, composite("it", none=[image], leadTime="10m")]
    found = timeline(tmp_path, objects, "--from", golden["from"], "--to", golden["to"])
    lead = timedelta(minutes=0 if source["kind"] == "CapitalMarketsSchedule" else 10)  # it stops at a session
    margin = timedelta(minutes=15 if source["kind"] == "CapitalMarketsSchedule" else 0)
    assert [(datetime.fromisoformat(each["at"]), each["active"]) for each in found["transitions"]] == [
        (datetime.fromisoformat(each["at"]) - (margin if each["active"] else lead), not each["active"])
        for each in golden["transitions"]
    ]


LOOP = composite("loop", all=[composite("it")])


@pytest.mark.parametrize(
    ("objects", "words"),
    [
        ([SHARED, OURS], "NotGranted: no ScheduleGrant allows namespace default"),
        ([SHARED, grant(SHARED, "other"), OURS], "NotGranted"),
        ([LOOP, composite("it", all=[LOOP])], "CompositeCycle: the references form a cycle"),
        ([DAY, WORK], "names TimeBasedSpotSchedule/lunch, which the files do not contain"),
        ([busy()], "--samples busy=FILE"),
    ],
)
def test_a_timeline_that_cannot_be_computed_says_why(tmp_path: Path, objects: list[Json], words: str) -> None:
    with pytest.raises(ConfigError, match=words):
        timeline(tmp_path, objects)


@pytest.mark.parametrize("text", ["", "[]", '[{"values": [[1, "x"], [2, "1"]]}]', '[{"values": [[1e30, "1"]]}]'])
def test_samples_that_are_no_range_result_are_refused(tmp_path: Path, text: str) -> None:
    (tmp_path / "bad.json").write_text(text)
    with pytest.raises(ConfigError, match=r"--samples .*bad\.json: "):
        timeline(tmp_path, [busy()], "--samples", f"busy={tmp_path / 'bad.json'}")


# The pages -----------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize("kind", [COMPOSITE, MIRROR])
def test_the_table_on_a_page_lists_every_change_of_the_schedule_above_it(tmp_path: Path, kind: str) -> None:
    [(objects, rows)] = tables(kind, "Opens (UTC)")
    stated = [{"at": row[column], "active": column == 0} for row in rows for column in (0, 1)]
    period = ("--from", f"{rows[0][0][:10]}T00:00:00Z", "--to", f"{rows[-1][1][:10]}T23:59:59Z")
    assert timeline(tmp_path, objects, *period)["transitions"] == stated


def test_the_values_on_the_page_give_the_stated_verdicts(tmp_path: Path) -> None:
    [([example], rows)] = tables(PROMETHEUS, "Time")
    values = samples(tmp_path, " ".join(row[1].replace("empty", "-") for row in rows))
    stated = [row[0] for before, row in pairwise(rows) if before[2] != row[2]]
    assert changes(timeline(tmp_path, [busy(**example["spec"])], *values)).split() == ["off", *stated]


def test_common_mistakes_get_their_remedies() -> None:
    for kind, spec, message in MISTAKES:
        with pytest.raises(InvalidObject, match=re.escape(message)):
            validate(shipped_provider(kind).model, spec)
