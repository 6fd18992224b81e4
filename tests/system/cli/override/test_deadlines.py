"""``override`` warns of a close that leaves lent machines too little time, and of no other."""

import pytest

from support.fleet import SWITCHES

DEADLINE = {"handback": {"deadline": "0s", "reserve": "3m"}, "nodeDrainTimeout": "7m"}
SCHEDULE = "manualschedule/hours"


@pytest.fixture
def lent(rig):
    """``web`` has a deadline, and an override keeps its schedule open for two hours."""
    rig.patch(spec=DEADLINE)
    rig.run(f"override set {SCHEDULE} --on --for 2h --force")
    rig.of(SWITCHES, "hours").edit(enabled=False)
    rig.wait(15)
    return rig


@pytest.mark.parametrize(
    ("command", "warns"),
    [
        (f"set {SCHEDULE} --off --for 1h --name repair", True),
        (f"clear {SCHEDULE}", True),
        (f"set {SCHEDULE} --on --for 9m", True),
        (f"set {SCHEDULE} --on --for 11m", False),
        (f"set {SCHEDULE} --on --for 5h", False),
    ],
)
def test_it_warns_exactly_when_the_hand_back_has_to_begin_at_once(lent, command, warns):
    warning = lent.json(f"override {command}").get("warning", "")
    assert ("web" in warning) is warns
    lent.wait(15)
    assert (lent.status["phase"] != "Active") is warns


def test_a_dry_run_warns_and_leaves_the_machine(lent):
    assert "web" in lent.run(f"override set {SCHEDULE} --off --for 1h --dry-run").stderr
    lent.wait(15)
    assert lent.status["phase"] == "Active"


@pytest.mark.parametrize("spec", [{"handback": None}, {"handback": {"deadline": "30m"}}, {"enabled": False}])
def test_a_machine_that_has_time_or_is_down_gets_no_warning(lent, spec):
    lent.patch(spec=spec)
    lent.wait(120)
    assert "warning" not in lent.json(f"override set {SCHEDULE} --off --for 1h")


def test_the_machines_of_a_schedule_that_builds_on_it_are_named(lent):
    base = {"kind": "ManualSchedule", "name": "hours"}
    lent.of(SWITCHES, "team").add({"base": base})
    lent.wait(15)
    lent.patch(spec={"schedule": {"name": "team"}})
    lent.wait(15)
    assert "web" in lent.json(f"override set {SCHEDULE} --off --for 1h")["warning"]


def test_the_command_that_it_suggests_takes_the_machine_back_on_time(lent):
    warning = lent.json(f"override set {SCHEDULE} --off --for 1h --dry-run")["warning"]
    lent.run(warning.rpartition("fivespot ")[2].replace("DURATION", "1h"))
    lent.wait(15 * 60)
    assert "machineRef" not in lent.status
    total = lent.json("report")["total"]
    assert (total["handbacks"], total["lateHandbacks"]) == (1, 0)


@pytest.mark.parametrize(("minutes", "too_late"), [(1, False), (3, True)])
def test_an_extension_names_the_machines_that_it_can_no_longer_keep(lent, minutes, too_late):
    lent.run(f"override set {SCHEDULE} --on --for 12m")
    lent.wait(minutes * 60)
    warning = lent.json(f"override set {SCHEDULE} --on --for 3h").get("warning", "")
    lent.wait(180)
    assert ("web" in warning) is too_late
    assert ("machineRef" not in lent.status) is too_late


@pytest.mark.parametrize(("length", "too_short"), [("9m", True), ("12m", False)])
def test_an_opening_names_the_machines_for_which_it_is_too_short(lent, length, too_short):
    lent.run(f"override clear {SCHEDULE}")
    lent.wait(300)
    warning = lent.json(f"override set {SCHEDULE} --on --for {length}").get("warning", "")
    lent.wait(30)
    assert ("web" in warning) is too_short
    assert ("machineRef" not in lent.status) is too_short
