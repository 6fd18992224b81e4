"""fivespot report, on histories that the controller wrote and on stored ones."""

from __future__ import annotations

import csv
import io
import re
from dataclasses import replace
from datetime import UTC, datetime, timedelta

import pytest
from matplotlib.image import imread

from fivespot.cli.daily.report.formats import as_csv, as_json, as_text
from fivespot.cli.daily.report.png import draw
from fivespot.cli.setup.demo.sample import HOURS, STAND_INS
from fivespot.history.record import read_history
from fivespot.history.replica_time import Replicas, advance_replica_time, read_replica_time
from fivespot.lending.kinds import CAPACITIES, MACHINES
from fivespot.providers.registry import shipped_resource
from fivespot.views.report.record import Record
from fivespot.views.report.rows import build_report
from support.fleet import SWITCHES

NOW = datetime(2027, 2, 1, 3, tzinfo=UTC)


def record(name, months="", *, namespace="a", schedule="Kind/nights", since="2026-12-05T00:00:00Z", **more):
    history = read_history({"since": since, "updated": "2027-01-31T22:00:00Z", "months": months, **more})
    return Record(MACHINES, namespace, name, schedule, history)


UP = {"wanted": "2027-01-31T22:00:00Z", "readySince": "2027-01-31T22:00:00Z"}
FLEET = (
    record("m10", "2026-12 3600 1 0 1 0 900 5\n2027-01 720000 20 1 19 1 241 101\n", current=UP),
    record("m9", "2027-01 36000 1 0 1 0 60 100\n", since="2027-01-20T00:00:00Z"),
    record("new", "damaged", namespace="b", schedule="Kind/days"),
)


def test_a_month_is_added_up_with_the_margins_that_would_have_been_enough() -> None:
    nights, days = as_json(build_report(FLEET, "2027-01", "schedule", NOW))["rows"]
    assert nights == {
        "namespace": "a",
        "name": "Kind/nights",
        "machines": 2,
        "withoutRecord": 0,
        "since": "2027-01-20T00:00:00Z",
        "hoursReady": 212,
        "activations": 21,
        "lateStarts": 1,
        "handbacks": 20,
        "lateHandbacks": 1,
        "onTime": 0.95,
        "enoughLeadTimeSeconds": 300,
        "enoughReserveSeconds": 180,
        "replicaHours": 212,
        "upOnTime": round(20 / 21, 6),
        "backOnTime": 0.95,
        "minutesLate": 0,
        "worstMinutesLate": 0,
        "lateWithoutMinutes": 1,
        "partlyUtc": False,
        "missedStarts": 0,
        "interruptedStays": 0,
        "unseenHandbacks": 0,
        "unconfirmedHandbacks": 0,
        "silentHandbacks": 0,
        "briefStays": None,
        "hoursOffered": None,
        "replicaHoursSaved": 0,
        "hoursWithoutManager": None,
    }
    assert (days["withoutRecord"], days["since"], days["onTime"]) == (1, None, None)


@pytest.mark.parametrize(("month", "hours", "unrecorded"), [("2026-12", 1, 2), ("2027-02", 3, 1), (None, 216, 1)])
def test_a_month_before_the_record_is_not_reported_as_idle(month, hours, unrecorded) -> None:
    total = as_json(build_report(FLEET, month, "namespace", NOW))["total"]
    assert (total["hoursReady"], total["withoutRecord"]) == (hours, unrecorded)


@pytest.mark.contract("E11")
@pytest.mark.parametrize(("month", "hours"), [("2027-01", 40 * 2), ("2027-02", 40 * 1 + 7 * 2)])
def test_the_replicas_of_a_capacity_count_in_the_month_in_which_they_were_ready(month, hours) -> None:
    stored = None
    for at, ready in (("01-31T22", 40), ("01-31T23", None), ("02-01T01", 7)):
        now = datetime.fromisoformat(f"2027-{at}:00Z")
        stored = read_replica_time(
            {"replicas": advance_replica_time(stored, None if ready is None else Replicas(ready), now)}
        )
    pool = replace(record("pool"), kind=CAPACITIES, replicas=stored)
    report = build_report([pool, FLEET[1]], month, "machine", NOW)
    total = as_json(report)["total"]
    assert total["replicaHours"] == hours + total["hoursReady"]
    assert f" {hours}.0 " in as_text(report, all_namespaces=False)


def test_the_table_has_a_row_for_each_machine_and_the_total() -> None:
    lines = as_text(build_report(FLEET, "2027-01", "machine", NOW), all_namespaces=True).splitlines()
    assert [" ".join(line.split()) for line in lines[3:7]] == [
        "a m9 10.0 ? 1 0 100 % 0 0 100 % 1m 2m 2027-01-20",
        "a m10 202.0 ? 20 1 95 % 1 ? 95 % 5m 3m 2027-01-01",
        "b new - - - - - - - - - - no record",
        "TOTAL 212.0 ? 21 1 95 % 1 ? 95 % 5m 3m 2027-01-01",
    ]


def figures(text, name):
    """Return the cells that follow a name, in all tables."""
    rows = [re.split(r" {3,}", line) for line in text.splitlines() if line.startswith(name)]
    return [cell for row in rows for cell in row if re.fullmatch(r"[-?+%.\d m]+", cell)]


@pytest.mark.parametrize("width", [40, 80, 120, 200])
@pytest.mark.parametrize("namespaces", [False, True])
def test_a_narrow_table_has_every_figure_and_the_whole_of_a_long_name(width, namespaces) -> None:
    owner = "User/" + "z" * 70
    detail = {"since": "2026-12-05T00:00:00Z", "monthMarks": "2027-01 m2 i3 u4 n5 q1\n"}
    host = replace(record("host", "2027-01 9000 11 1 8 2 900 90\n", detail=detail), owners=[owner, "User/ana"])
    report = build_report([host, replace(FLEET[0], owners=["User/ana"])], "2027-01", "owner", NOW)
    wide, narrow = (as_text(report, all_namespaces=namespaces, width=each) for each in (None, width))
    assert max(map(len, narrow.splitlines())) <= width < max(map(len, wide.splitlines()))
    for name in ("TOTAL", "a  ") if namespaces else ("TOTAL", "ana", "zzz"):
        assert sorted(figures(narrow, name)) == sorted(figures(wide, name)) != []
    assert figures(narrow, "TOTAL") == figures(wide, "TOTAL")
    assert narrow.split("\n\n")[1].count("z") == owner.count("z")


@pytest.mark.long
def test_only_a_terminal_that_is_too_narrow_changes_the_table(rig, monkeypatch) -> None:
    rig.wait(3600)
    monkeypatch.setenv("COLUMNS", "80")
    piped = rig.run("report").stdout
    assert max(map(len, piped.splitlines())) > 80
    monkeypatch.setattr("click.testing._NamedTextIOWrapper.isatty", lambda _: True)
    assert max(map(len, rig.run("report").stdout.splitlines())) <= 80
    monkeypatch.setenv("COLUMNS", "250")
    assert rig.run("report").stdout.split("\n\n")[1] == piped.split("\n\n")[1]


@pytest.mark.parametrize(
    "name", ["=1+1", "+1", "-1", "@a", "\ta", "007", "1e5", "mar-1", "true", "(1)", "1-june", "sept2", "3-4", "9am"]
)
def test_names_stay_text_in_a_spreadsheet(name) -> None:
    text = as_csv(build_report([record(name), record('market,"1"')], None, "machine", NOW))
    assert {row["name"] for row in csv.DictReader(text.splitlines())} == {f"'{name}", 'market,"1"'}


@pytest.mark.parametrize("name", ["marvin-2", "decoder7", "junction-10", "may", "3d-render", "mar-1-gpu", "(none)"])
def test_names_that_a_spreadsheet_leaves_alone_stay_plain(name) -> None:
    text = as_csv(build_report([record(name)], None, "machine", NOW))
    assert [row["name"] for row in csv.DictReader(text.splitlines())] == [name]


@pytest.mark.long
def test_the_picture_shows_the_figures() -> None:
    pictures = [draw(build_report(FLEET, month, "machine", NOW)) for month in ("2027-01", "2027-01", "2027-02")]
    assert pictures[0].startswith(b"\x89PNG")
    assert pictures[0] == pictures[1] != pictures[2]


def troubled_owners():
    detail = {"since": "2027-01-05T00:00:00Z", "monthMarks": "2027-01 m2 i3 u4 n5 q1\n"}
    host = record("host", "2027-01 9000000 110 11 80 22 900 90\n", since=detail["since"], detail=detail)
    owners = ["User/" + "W" * 60 + "@example.com", "User/ida", "Group/ida"]
    return build_report([replace(host, owners=owners)], "2027-01", "owner", NOW)


def test_people_read_a_users_bare_name_and_programs_its_kind_too() -> None:
    report = troubled_owners()
    report = replace(report, rows=report.rows[::-1])
    text = as_text(report, all_namespaces=False)
    assert ("User/" in text, "\nida " in text, "\nGroup/ida " in text) == (False, True, True)
    assert "User/ida" in as_csv(report)
    assert "User/ida" in [row["name"] for row in as_json(report)["rows"]]


@pytest.mark.long
def test_no_text_runs_out_of_the_picture() -> None:
    report = troubled_owners()
    totals = report.total.totals._replace(lacking=0, offered_seconds=10**9, unmanaged_seconds=10**8)
    report = replace(report, total=replace(report.total, totals=totals, not_back=["host"] * 1200))
    pixels = imread(io.BytesIO(draw(report)))
    assert pixels[:, :4].min() == pixels[:, -4:].min() == 1


def test_the_report_shows_what_the_controller_recorded(rig, tmp_path) -> None:
    rig.named("other").create()
    rig.patch(metadata={"labels": {"rack": "r1"}})
    rig.wait(3600)
    assert rig.json("report --month all")["total"]["hoursReady"] == pytest.approx(2, abs=0.05)
    rig.of(SWITCHES, "hours").edit(enabled=False)
    rig.wait(3600)
    [row] = rig.json(f"report --month all -l rack=r1 --png {tmp_path}/a.png")["rows"]
    assert (row["name"], row["activations"], row["handbacks"], row["onTime"]) == ("web", 1, 1, 1)
    assert row["hoursReady"] == pytest.approx(1, abs=0.05)
    assert (tmp_path / "a.png").read_bytes().startswith(b"\x89PNG")
    assert "ManualSchedule/hours" in rig.run("report --by schedule").stdout


@pytest.mark.parametrize("month", ["2027-13", "january", "2027-1", "2999-01"])
def test_a_month_that_cannot_be_reported_is_refused(rig, month) -> None:
    assert "--month" in rig.refusal(f"report --month {month}")


def test_a_host_that_never_came_up_did_nothing_on_time() -> None:
    fleet = [record("dead", "2027-01 0 18 18 18 0 0 60\n"), record("fine", "2027-01 7200 2 0 2 1 60 60\n")]
    report = as_json(build_report(fleet, "2027-01", "machine", NOW))
    shares = [(row["upOnTime"], row["backOnTime"], row["onTime"]) for row in (*report["rows"], report["total"])]
    assert shares == [(0, None, None), (1, 0.5, 0.5), (0.1, 0.5, 0.5)]


def test_each_owner_has_the_hours_of_their_machines_and_the_total_has_them_once(rig) -> None:
    rig.edit(owners={"users": ["ada"], "groups": ["physics"]})
    rig.named("second").create(owners={"users": ["ada"]})
    rig.named("third").create()
    rig.wait(3600)
    report = rig.json("report --month all --by owner")
    hours = {row["name"]: round(row["hoursReady"]) for row in report["rows"]}
    assert (hours, round(report["total"]["hoursReady"])) == ({"(none)": 1, "Group/physics": 1, "User/ada": 2}, 3)


def test_every_format_has_the_months_of_the_schedule_unless_a_zone_is_named(rig) -> None:
    hours = shipped_resource("TimeBasedSpotSchedule")
    spec = {"timezone": "America/Lima", "daysOfWeek": ["mon"], "hoursOfDay": ["3"]}
    rig.of(hours, "lima").add(spec)
    rig.named("far").create(schedule={"apiVersion": hours.api_version, "kind": hours.kind, "name": "lima"})
    assert "(America/Lima)" in rig.run("report far").stdout
    assert rig.json("report far")["timezone"] == "America/Lima"
    [row] = csv.DictReader(rig.run("report far -o csv").stdout.splitlines())
    assert row["timezone"] == "America/Lima"
    [row] = csv.DictReader(rig.run("report far -o csv --timezone Asia/Tokyo").stdout.splitlines())
    assert row["timezone"] == "Asia/Tokyo"


@pytest.mark.contract("B14.9")
def test_only_what_was_seen_in_time_is_on_time() -> None:
    detail = {"since": "2026-12-05T00:00:00Z", "monthMarks": "2027-01 m2 i3 u4 s100 t30\n"}
    waiting = {"wanted": "2027-01-31T22:00:00Z"}
    host = record("host", "2027-01 9000 11 1 8 2 900 9000\n", detail=detail, current=waiting)
    report = build_report([host], "2027-01", "machine", NOW)
    total = as_json(report)["total"]
    assert (total["upOnTime"], total["backOnTime"], total["onTime"]) == (0.7, 0.25, 0.25)
    row = as_text(report, all_namespaces=False).splitlines()[3]
    assert " ".join(row.split()) == "host 2.5 ? 11 1 2 70 % 3 2 ? 4 25 % 2m 1m 2027-01-01"
    assert as_csv(report).splitlines()[1].split(",")[20:] == ["UTC", "2", "3", "4", "0", "0", "", "", "", "0.0"]


@pytest.mark.contract("B18.15")
def test_silent_hand_backs_are_counted_by_themselves_and_in_no_share() -> None:
    detail = {"since": "2026-12-05T00:00:00Z", "monthMarks": "2027-01 n12 q10\n"}
    report = build_report([record("host", "2027-01 9000 30 0 30 3 0 0\n", detail=detail)], "2027-01", "machine", NOW)
    total = as_json(report)["total"]
    assert (total["backOnTime"], total["onTime"]) == (0.75, 0.75)
    assert (total["handbacks"], total["unconfirmedHandbacks"], total["silentHandbacks"]) == (30, 2, 10)
    assert " 2 10 75 % " in " ".join(as_text(report, all_namespaces=False).split())


@pytest.mark.contract("B14.10")
@pytest.mark.parametrize(
    ("month", "cell", "hours"), [("2026-12", "?", None), ("2027-01", "5.0+", None), ("2027-02", "2.0", 2)]
)
def test_the_hours_offered_are_known_from_the_first_whole_month_after_an_upgrade(month, cell, hours) -> None:
    windows = {"since": "2027-01-20T00:00:00Z", "months": "2027-01 18000 0\n2027-02 7200 0\n"}
    report = build_report([record("host", "2026-12 3600 1 0 1 0 0 0\n", windows=windows)], month, "machine", NOW)
    assert as_json(report)["total"]["hoursOffered"] == hours
    assert as_text(report, all_namespaces=False).splitlines()[3].split()[2] == cell


def notes(records, month="2027-01"):
    return as_text(build_report(records, month, "machine", NOW), all_namespaces=False).split("\n\n")[-1]


@pytest.mark.parametrize(
    ("records", "month", "note"),
    [
        (FLEET[:2], "2026-10", "No record for 2026-10. The record begins on 2026-12-05."),
        (FLEET[:2], "2026-12", "No record of 1 machine for 2026-12. The record begins on 2027-01-20."),
        (FLEET[2:], None, "No record. The record begins when the manager next updates the status."),
    ],
)
def test_a_month_without_a_record_says_when_the_record_begins(records, month, note) -> None:
    assert notes(records, month).splitlines()[-1] == note


@pytest.mark.parametrize(
    ("lead", "reserve", "remarks"),
    [
        (None, None, []),
        (241, 121, []),
        (240, 121, ["The leadTime of Kind/nights is too short. Raise it to 5m."]),
        (None, 120, ["The handback.reserve of m10 is too short. Raise it to 3m."]),
        (None, 0, ["The handback.reserve of m10, m9 is too short. Raise it to 3m."]),
    ],
)
def test_only_a_setting_that_is_too_short_gets_a_remark(lead, reserve, remarks) -> None:
    lead, reserve = (None if each is None else timedelta(seconds=each) for each in (lead, reserve))
    text = notes([replace(each, lead_time=lead, reserve=reserve) for each in FLEET[:2]])
    assert [line for line in text.splitlines() if re.search("lead|reserve", line, re.IGNORECASE)] == remarks


def test_the_settings_are_read_from_the_cluster(lab) -> None:
    lab.lend({"deleteAfterSeconds": 50}, reserve="1m")
    lab.rig.of(HOURS, "nights").edit(leadTime="1m")
    lab.until(3, "08:00")
    text = lab.run("report")
    assert "The leadTime of TimeBasedSpotSchedule/nights is too short. Raise it to 2m." in text
    assert "The handback.reserve of lab-1 is too short. Raise it to 2m." in text


@pytest.mark.parametrize("fault", ["cut off", None])
def test_a_server_that_is_not_back_yet_is_named_until_it_is(lab, fault) -> None:
    lab.lend({}, {"delete": "Never"}, **({} if fault else {"enforceOnHost": False}))
    lab.until(2, "06:40")
    if fault:
        lab.set_fault(2, fault)
    lab.until(2, "06:58")
    assert "not back" not in lab.run("report").lower()
    for time in ("07:10", "09:30"):
        lab.until(2, time)
        text = lab.run("report --by owner")
        assert ("1 not back yet: lab-2." in text, "NOT BACK YET" in text) == (True, True), text
    assert "not back" not in lab.run("report --month 2027-02").lower()
    lab.set_fault(2, None)
    lab.rig.of(STAND_INS.machine, "lab-2").edit(delete="Succeed")
    lab.until(2, "10:30")
    assert "not back" not in lab.run("report").lower()
