"""The status of a set for each state of its members."""

import pytest

from fivespot.controllers.scheduledmachineset.decide import Action, FailedStep, decide
from fivespot.controllers.scheduledmachineset.member import Note
from fivespot.controllers.scheduledmachineset.status import build_status
from fivespot.lending.former_hosts import FormerHosts
from fivespot.lending.status import SetStatus
from unit.controllers.scheduledmachineset.build import (
    CLOSED,
    DUE,
    IN_GRACE,
    RECLAIMED,
    STARTING,
    UP,
    WAITING,
    leaving,
    member,
    snapshot,
    stating,
    wanted,
)

pytestmark = pytest.mark.contract("D6")

A = member("a", status=UP)
LATE = stating(STARTING, Late="True NotReadyInTime")
STALLED = stating(DUE, Stalled="True ReferencesInvalid")
SETTLED, CHANGING = ("Ready", "HostsSettled"), ("Reconciling", "HostsChanging")


def status(listed, *members, **more):
    seen = snapshot(wanted(listed), *members, **more)
    return build_status(seen, decide(seen), SetStatus(), 1, FormerHosts())


def verdict(found):
    """The one condition that is true, and its reason."""
    [true] = [each for each in found["conditions"] if each["status"] == "True"]
    return true["type"], true["reason"]


def host_notes(found):
    return [f"{each['name']} {each['reason']}" for each in found.get("trouble", ())]


@pytest.mark.parametrize(
    ("other", "expected"),
    [
        (CLOSED, SETTLED),
        (STARTING, CHANGING),
        (IN_GRACE, ("Reconciling", "GracePeriodActive")),
        (stating(UP, Paused="True"), ("Ready", "HostsPaused")),
        (stating(STARTING, Paused="True"), ("Reconciling", "HostsPaused")),
        (stating(UP, Ready="False ProviderNotReady"), ("Reconciling", "ProviderNotReady")),
        (stating(CLOSED, Launchable="False"), ("Reconciling", "HostsInTrouble")),
        (stating(CLOSED, Launchable="False UnknownFields"), SETTLED),
        (STALLED, ("Stalled", "HostsInTrouble")),
    ],
)
def test_a_set_is_as_healthy_as_its_worst_member(other, expected):
    assert verdict(status("ab", A, member("b", status=other))) == expected


@pytest.mark.parametrize(
    ("other", "counted"),
    [
        (member("b", status=UP), "wanted ready"),
        (member("b", status=IN_GRACE), ""),
        (member("b", status=WAITING), "wanted waiting"),
        (member("b", status=LATE), "wanted late"),
        (member("b", status=stating(Scheduled="False ServerTakenBack")), "blocked"),
        (member("b", status=stating(Launchable="False")), "notLaunchable"),
        (member("b", status=stating(UpToDate="False")), "outdated"),
        (member("b", revision="earlier"), "outdated"),
        (member("b", spec={"priority": 9}), "outdated"),
        (member("b", spec={"clusterName": "batch"}, status=UP), "outdated"),
        (leaving("x", status=LATE), "late removing"),
    ],
)
def test_a_member_is_counted_for_what_applies_to_it(other, counted):
    found = status("b", other)
    fields = "wanted", "ready", "waiting", "blocked", "late", "outdated", "notLaunchable", "removing"
    assert {field: found[field] for field in fields if found[field]} == dict.fromkeys(counted.split(), 1)
    assert found["phase"] == ("Active" if "wanted" in counted else "Inactive")


@pytest.mark.parametrize(
    ("changes", "expected", "notes"),
    [
        ({"status": UP, "stops": ()}, CHANGING, []),
        ({"status": LATE}, ("Reconciling", "HostsInTrouble"), ["x NotReadyInTime"]),
        ({"status": CLOSED}, CHANGING, []),
        ({"status": stating(CLOSED, Launchable="False"), "stops": ()}, SETTLED, ["x MemberKept"]),
    ],
)
def test_a_member_off_the_list_matters_until_it_is_down_and_kept(changes, expected, notes):
    found = status("a", A, leaving("x", **changes))
    assert (verdict(found), host_notes(found)) == (expected, notes)


@pytest.mark.contract("D7")
@pytest.mark.parametrize(
    ("down", "marks", "expected", "reason"),
    [
        (True, {}, CHANGING, "WaitingForServer"),
        (False, RECLAIMED, CHANGING, "ServerTakenBack"),
        (True, RECLAIMED, SETTLED, "ServerTakenBack"),
    ],
)
def test_a_host_of_another_set_is_waited_for_unless_its_owner_has_it(down, marks, expected, reason):
    found = status("ab", A, awaited={"b": leaving("b", down=down, annotations=marks)})
    assert (verdict(found), host_notes(found), found["blocked"]) == (expected, [f"b {reason}"], 1)


@pytest.mark.parametrize(
    ("lasting", "phase", "expected"),
    [(True, "Error", ("Stalled", "MemberRefused")), (False, "Active", ("Reconciling", "HostsInTrouble"))],
)
def test_a_failed_write_stalls_the_set_only_if_a_person_has_to_help(lasting, phase, expected):
    failed_steps = {(Action.CREATE, "b"): FailedStep(Note("MemberRefused", "no"), 60.0, lasting)}
    found = status("ab", A, failed_steps=failed_steps)
    assert (found["phase"], verdict(found), found["notLaunchable"]) == (phase, expected, 1)
    assert verdict(status("a", A, failed_steps=failed_steps)) == SETTLED


def test_the_administrators_stop_shows_only_while_it_holds_up_a_write():
    stop = {"restriction": "stopped by ana", "stopped": True}
    held, starting = status("ab", A, **stop), status("a", member("a", status=STARTING), **stop)
    assert (verdict(held), held["conditions"][0]["message"]) == (("Reconciling", "HostsPaused"), "stopped by ana")
    assert (verdict(starting), starting["conditions"][0]["message"]) == (CHANGING, starting["message"])


def test_the_twenty_most_urgent_hosts_are_named_once_each():
    listed, statuses = "abcdefghijklmnopqrstu", {"t": STALLED, "u": LATE}
    found = status(listed, *(member(name, spec={"priority": 9}, status=statuses.get(name)) for name in listed))
    assert host_notes(found) == [
        "u NotReadyInTime",
        "t ReferencesInvalid",
        *(f"{name} MemberEdited" for name in listed[:18]),
    ]
