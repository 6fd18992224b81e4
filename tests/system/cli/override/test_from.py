"""``override set --from``: an override that begins later, beside those for now."""

from datetime import datetime, timedelta

import pytest

from support.fleet import SWITCHES

SCHEDULE = "manualschedule/hours"


def ahead(rig, minutes):
    async def now():
        return rig.cluster.clock.now()

    return (rig.do(now()).replace(microsecond=0) + timedelta(minutes=minutes)).isoformat()


def set_override(rig, flags):
    return rig.json(f"override set {SCHEDULE} {flags}")


def states(rig):
    rig.wait(5)
    return {row["name"]: row["state"] for row in rig.json(f"override list {SCHEDULE}")}


def test_the_machine_is_back_from_the_start_to_the_end(rig):
    rig.patch(spec={"handback": {"deadline": "0s"}})
    answer = set_override(rig, f"--off --from {ahead(rig, 60)} --for 2h")
    assert (answer["written"], answer["effective"], "warning" in answer) == (True, True, False)
    rig.wait(30 * 60)
    assert (rig.status["phase"], list(states(rig).values())) == ("Active", ["Pending"])
    for minutes, phase in ((30, "Inactive"), (118, "Inactive"), (10, "Active")):
        rig.wait(minutes * 60)
        assert rig.status["phase"] == phase


def test_a_time_of_day_ends_it_after_its_start(rig):
    entry = set_override(rig, "--off --from 2031-04-11 --until 06:30 --timezone Asia/Tokyo --dry-run")["override"]
    assert (entry["from"], entry["until"]) == ("2031-04-10T15:00:00Z", "2031-04-10T21:30:00Z")
    assert states(rig) == {}


def test_a_period_that_cannot_be_is_refused(rig):
    for flags in (f"--from {ahead(rig, -5)}", f"--from {ahead(rig, 90)} --until {ahead(rig, 30)}", "--from soon"):
        assert "--from" in rig.refusal(f"override set {SCHEDULE} --off {flags}")
    assert states(rig) == {}


def test_it_outlasts_what_is_set_and_cleared_before_it_begins(rig):
    set_override(rig, "--off --until forever")
    first = set_override(rig, f"--off --from {ahead(rig, 600)} --for 1d")
    assert (first["effective"], first["written"]) == (False, True)
    second = set_override(rig, f"--off --from {ahead(rig, 6000)} --for 1d")
    holidays = [each["override"]["name"] for each in (first, second)]
    assert states(rig) == {"by-hand": "InForce", **dict.fromkeys(holidays, "Pending")}

    assert "warning" not in set_override(rig, "--off --for 1h --force")
    assert rig.json(f"override clear {SCHEDULE}")["removed"] == ["by-hand"]
    assert rig.json(f"override clear {SCHEDULE}")["removed"] == []
    assert rig.json(f"override clear {SCHEDULE} --name {holidays[0]}")["removed"] == holidays[:1]
    assert rig.json(f"override clear {SCHEDULE} --all")["removed"] == holidays[1:]


def test_it_outlasts_what_is_set_and_cleared_while_it_is_in_force(rig):
    set_override(rig, f"--name holiday --off --from {ahead(rig, 60)} --for 1d")
    rig.wait(2 * 3600)
    set_override(rig, "--on --for 1h")
    assert rig.json(f"override clear {SCHEDULE}")["removed"] == ["by-hand"]
    assert states(rig) == {"holiday": "InForce"}
    rig.wait(24 * 3600)
    assert rig.json(f"override clear {SCHEDULE}")["removed"] == ["holiday"]


def test_it_neither_replaces_nor_is_replaced_without_a_warning(rig):
    now, later = "--name pause --off --for 1h", f"--name pause --off --from {ahead(rig, 300)} --for 1h"
    warned = [
        "pause" in set_override(rig, flags).get("warning", "") for flags in (now, later, later, now, f"{now} --force")
    ]
    assert warned == [False, True, False, True, False]


@pytest.mark.parametrize(("length", "warns"), [("2m", False), ("3h", True)])
def test_a_time_of_day_that_has_just_passed_is_named(rig, length, warns):
    passed = datetime.fromisoformat(ahead(rig, -10))
    answer = set_override(rig, f"--off --from {passed:%H:%M} --for {length} --timezone UTC")
    assert ("--from" in answer.get("warning", "")) is warns


@pytest.mark.parametrize("end", ["", "--for 3d"])
def test_a_time_of_day_that_comes_soon_is_not_taken_for_that_of_yesterday(rig, end):
    coming = datetime.fromisoformat(ahead(rig, 7 * 60))
    assert "--from" not in set_override(rig, f"--off --from {coming:%H:%M} {end} --timezone UTC").get("warning", "")


@pytest.mark.parametrize(("length", "too_short"), [("4m", True), ("4h", False)])
def test_the_window_that_it_opens_is_judged_by_its_own_length(rig, length, too_short):
    rig.patch(spec={"handback": {"deadline": "0s"}})
    rig.of(SWITCHES, "hours").edit(enabled=False)
    rig.wait(20 * 60)
    answer = set_override(rig, f"--on --from {ahead(rig, 120)} --for {length}")
    assert ("web" in answer.get("warning", "")) is too_short


@pytest.mark.parametrize("end", ["--for 3d", "--until forever", ""])
@pytest.mark.parametrize("second", ["--on --for 1h", "--off --for 1h"])
def test_a_short_override_does_not_cancel_a_longer_stop_of_lending(rig, end, second):
    set_override(rig, f"--off {end}")
    assert "--force" in rig.refusal(f"override set {SCHEDULE} {second}")
    rig.wait(2 * 3600)
    assert rig.find_machine() is None
    assert set_override(rig, f"{second} --force")["written"]


def test_a_named_override_interrupts_a_stop_of_lending_which_then_goes_on(rig):
    set_override(rig, "--off --for 3d")
    rig.wait(900)
    set_override(rig, "--on --for 1h --name rehearsal")
    rig.wait(600)
    assert rig.is_up
    rig.wait(2 * 3600)
    assert rig.find_machine() is None


@pytest.mark.parametrize(
    ("first", "wait", "second"),
    [
        ("--off --for 1h", 0, "--off --for 2h"),
        ("--off --for 1h", 0, "--off --until forever"),
        ("--off --for 1h", 3700, "--off --for 5m"),
    ],
)
def test_a_stop_of_lending_is_extended_or_repeated_without_force(rig, first, wait, second):
    set_override(rig, first)
    rig.wait(wait)
    assert set_override(rig, second)["written"]
