"""What ``why`` and ``reclaim`` say in situations that the simulation of the views does not draw."""

import re
from datetime import datetime, timedelta

import pytest

from fivespot.api import names
from fivespot.cli.setup.demo.sample import STAND_INS
from fivespot.contract.guard import TAKE_BACK_COMMAND
from fivespot.controllers.scheduledmachineset import SETS
from fivespot.lending.kinds import SCHEDULED_MACHINES
from fivespot.runtime import ElectionSettings, Key, ManagerSettings, merge_patch
from fivespot.testing.clusterapi.core import MACHINES
from fivespot.testing.faults import Fail, Rule
from fivespot.views.facts import Claim, Fact
from fivespot.views.leaders import CLUSTER_API_LEASE, MANAGER_LEASE
from fivespot.views.server import Word
from support.ui_fleet import HOURS
from system.cli.why.lab_answers import codes, leave_lease, lent, reasons, why

pytestmark = pytest.mark.contract("B4.14")


@pytest.mark.parametrize(("lease", "reason"), [(MANAGER_LEASE, "NotReported"), (CLUSTER_API_LEASE, "ClusterAPIIdle")])
def test_a_lease_counts_until_somebody_else_is_seen_to_act(lab, lease, reason):
    lent(lab)
    leave_lease(lab, lease)
    lab.rig.wait(120)
    assert (reasons(why(lab)), why(lab)["verdict"], "07:00" in lab.run("why lab-1")) == ([reason], "NotAsWanted", False)
    lab.run("reclaim lab-1 --now --for 1h")
    lab.rig.wait(60)
    assert reasons(why(lab)) == []


@pytest.mark.parametrize(
    ("age", "duration"), [(timedelta(hours=1), 15), (timedelta(), 137)], ids=["slow clock", "long"]
)
def test_a_lease_that_only_seems_old_says_nothing_until_it_is(lab, age, duration):
    lent(lab)
    # A later report of the manager would show that the Lease is a leftover, whatever its age.
    lab.until(1, "21:00")
    leave_lease(lab, MANAGER_LEASE, age, duration)
    lab.rig.wait(30 if age else 200)
    assert reasons(why(lab)) == []
    lab.rig.wait(120)
    assert reasons(why(lab)) == ["NotReported"]


def test_the_lease_of_a_real_election_tells_that_its_manager_has_died(lab):
    lab.rig.do(lab.manager.stop())
    lab.until(1, "18:58")
    lab.rig.do(lab.rig.cluster.namespace(MANAGER_LEASE.namespace))
    election = ElectionSettings(*MANAGER_LEASE, "pod-1", names.ANNOTATION_RECONCILERS)
    scope = lab.rig.system.manager(settings=ManagerSettings(election=election))
    manager = lab.rig.do(scope.__aenter__())
    lent(lab)
    assert (reasons(why(lab)), "warning" in lab.rig.json("hold lab-1 --for 1h --dry-run")[0]) == ([], False)
    lab.rig.do(manager.kill())
    lab.rig.do(scope.__aexit__(None, None, None))
    lab.rig.wait(90)
    assert "warning" in lab.rig.json("hold lab-1 --for 1h --dry-run")[0]
    assert (reasons(why(lab)), codes(why(lab))[0]) == (["NotReported"], "CheckManager")


WITHOUT_A_MANAGER = """\
default/lab-1 was lent when its controller last reported.
No manager has acted on its reclaim. Its guard, a script on the server, will stop the jobs at
  Tue 2027-03-02 06:59:30, even offline.
To do      Start a manager, or read in the log of one that runs why it does not act:
             $ kubectl -n 5spot-system get deployments,pods,leases
           To get the server back meanwhile, run on the server:
             $ sudo /usr/local/bin/fivespot-host take-back
Contact    owner ana@example.com, server 192.0.2.101
Also       It is reclaimed by ana@example.com until Mon 2027-03-01 22:05.
Times are in Europe/Berlin.
"""


@pytest.mark.parametrize("status", [403, 500])
def test_without_the_leases_an_order_that_stays_unreported_tells(lab, status):
    lent(lab)
    lab.rig.cluster.faults.add(Rule(Fail(status), resource="leases"))
    assert why(lab)["verdict"] == "AsWanted"
    lab.rig.do(lab.manager.kill())
    [answer] = lab.rig.json("reclaim lab-1 --for 3h")
    assert (bool(answer["warning"]), answer["next"]) == (True, [])
    lab.rig.wait(70)
    assert (reasons(why(lab)), codes(why(lab))[:2]) == (["NotReported"], ["CheckManager", "TakeBack"])
    assert lab.run("why lab-1") == WITHOUT_A_MANAGER


def test_a_cluster_that_cluster_api_cannot_reach_is_not_blamed_on_the_server(lab):
    lent(lab)
    lab.rig.do(lab.rig.system.cluster_api.kill())
    down = {"type": "NodeReady", "status": "Unknown", "reason": "ConnectionDown"}
    conditions = [{**down, "lastTransitionTime": "2027-03-01T18:05:00Z"}]
    change = merge_patch({"status": {"conditions": conditions}})
    lab.rig.do(lab.rig.client.patch(MACHINES, Key("default", "lab-1"), change, subresource="status"))
    lab.rig.wait(30)
    answer = why(lab)
    assert ("ClusterAPIIdle" in reasons(answer), codes(answer)[0]) == (True, "CheckCluster")
    assert "CheckServer" not in codes(answer)


@pytest.mark.parametrize("named", [{"name": "nigths"}, {"kind": "ManualSchedule"}, {"kind": "TimeBasedSchedule"}])
def test_the_nearest_schedule_is_suggested(lab, named):
    lab.lend({})
    lab.rig.wait(10)
    lab.rig.of(SETS, "lab").edit(template={"spec": {"schedule": named}})
    lab.rig.wait(30)
    first = why(lab)["remedies"][0]
    assert (f"{HOURS.kind} nights" in first["problem"], first["command"].split()[-3:]) == (True, ["edit", "sms", "lab"])
    assert first["command"] in lab.run("why lab-1")


def test_a_close_without_notice_needs_nobody_while_its_drain_takes_its_course(lab):
    lab.until(1, "18:59")
    lab.lend({"deleteAfterSeconds": 900}, enforceOnHost=False)
    lab.until(1, "19:05")
    lab.run("override set tbss/nights --off --for 5h")
    assert ("Nothing" in lab.run("why lab-1"), "1 on its way back" in lab.run("why sms/lab")) == (True, True)
    for view in ("tree", "why sms/lab", "doctor --check machines"):
        assert not re.search(r"\blate\b|was to be back", lab.rig.run(view).output), view
    lab.until(1, "19:10")
    assert ("late" in lab.run("tree"), lab.rig.run("doctor --check machines").exit_code) == (True, 1)
    assert ("Nothing" in lab.run("why lab-1"), "1 late" in lab.run("why sms/lab")) == (False, True)


def test_a_server_that_was_never_lent_has_no_time_since_which_it_is_back(lab):
    lab.until(1, "12:00")
    lab.lend({})
    lab.rig.wait(10)
    lab.rig.named("lab-1").edit(killSwitch=True)
    lab.rig.wait(600)
    assert "2027" not in why(lab)["headline"]


def test_the_morning_after_a_failed_join_has_the_command_that_finds_its_cause(lab):
    lent(lab, {"create": "Never"})
    lab.fail_join(1, "failed to run command: Process exited with status 3")
    lab.until(2, "08:00")
    text = lab.run("why lab-1")
    assert "kubectl get pods -A" in text
    assert "fivespot confirm" in text


@pytest.mark.parametrize("taken_back", [True, False])
def test_a_receipt_counts_although_no_manager_has_stored_it(lab, taken_back):
    lent(lab)
    lab.rig.do(lab.manager.kill())
    lab.run("reclaim lab-1 --for 20h")
    if taken_back:
        lab.take_back(1)
    lab.until(*(1, "19:30") if taken_back else (2, "08:00"))
    answer = why(lab)
    assert ("vacated" in answer["health"], "back with its owner" in answer["headline"]) == (True, True)
    assert ("CheckManager" in codes(answer), "TakeBack" in codes(answer)) == (True, False)
    assert "Nothing" not in lab.run("why lab-1")


def test_a_drain_that_a_hold_has_delayed_counts_from_its_real_start(rig):
    rig.edit(nodeDrainTimeout="10m")
    rig.of(rig.system.family.machine).edit(deleteAfterSeconds=600)
    end = rig.json("hold web --for 5m")[0]["hold"]["until"]
    rig.edit(enabled=False)
    rig.wait(305)
    due = datetime.fromisoformat(re.search(r"\d{4}-\S+Z", rig.json("why web")["headline"])[0])
    assert abs(due - datetime.fromisoformat(end) - timedelta(minutes=10)) <= timedelta(seconds=5)


def test_a_schedule_tells_when_a_holiday_begins_and_to_when_it_moves_the_next_opening(lab):
    lent(lab)
    lab.run("override set tbss/nights --off --from 2027-03-02T12:34 --until 2027-03-04T12:00")
    assert ("12:34" in lab.run("why tbss/nights"), "12:34" in lab.run("tree")) == (True, False)
    lab.until(2, "08:00")
    assert "2027-03-04 19:00" in lab.run("tree")


@pytest.mark.parametrize("released", [True, False])
def test_a_hold_that_is_over_is_no_cause_although_no_manager_has_reported_its_end(lab, released):
    lent(lab)
    lab.run("hold lab-1 --for 10m")
    lab.rig.do(lab.manager.kill())
    leave_lease(lab, MANAGER_LEASE)
    lab.rig.wait(120)
    assert "held" in why(lab)["headline"]
    if released:
        lab.run("release lab-1")
    lab.rig.wait(5 if released else 600)
    assert (reasons(why(lab)), "held" in why(lab)["headline"]) == (["NotReported"], False)


def test_while_cluster_api_is_down_a_server_that_may_have_been_taken_back_is_not_said_to_be_lent(lab):
    lent(lab)
    lab.rig.do(lab.rig.system.cluster_api.kill())
    leave_lease(lab, CLUSTER_API_LEASE)
    lab.run("reclaim lab-1 --for 3h")
    lab.take_back(1)
    lab.until(1, "20:00")
    assert Claim.LATE_UNCONFIRMED.wording.partition("{")[0] in why(lab)["headline"]


def test_a_reclaim_of_an_unreachable_server_names_the_take_back(lab):
    lent(lab)
    lab.set_fault(1, "cut off")
    lab.until(1, "21:30")
    assert "TakeBack" not in codes(why(lab))
    [answer] = lab.rig.json("reclaim lab-1 --for 3h")
    assert TAKE_BACK_COMMAND in answer["warning"]


def test_no_take_back_is_offered_for_a_server_that_has_not_joined(lab):
    lent(lab, {"create": "Never"})
    lab.run("reclaim lab-1 --for 3h")
    lab.rig.wait(90)
    assert (codes(why(lab))[0], "TakeBack" in codes(why(lab))) == ("DescribeMachine", False)


def test_a_set_says_once_that_its_late_hosts_are_without_a_manager(lab):
    lent(lab)
    lab.rig.do(lab.manager.kill())
    leave_lease(lab, MANAGER_LEASE)
    lab.until(2, "08:00")
    [cause] = why(lab, "sms/lab")["causes"]
    assert cause["message"].count(Word.WITHOUT_MANAGER) == 1


@pytest.mark.parametrize(("start", "is_at_risk"), [("2027-03-01T23:00", True), ("2027-03-03T18:00", False)])
def test_a_booking_of_an_unreachable_server_warns_only_if_its_guard_stops_too_late(lab, start, is_at_risk):
    lent(lab)
    lab.set_fault(1, "cut off")
    lab.until(1, "20:30")
    warning = lab.rig.json(f"reclaim lab-1 --from {start} --for 3h")[0].get("warning", "")
    assert (bool(warning), TAKE_BACK_COMMAND in warning) == (is_at_risk, is_at_risk)


@pytest.mark.parametrize("when", ["", "--dry-run", "--from 2027-03-01T23:00"])
def test_a_reclaim_through_an_idle_sibling_blames_no_manager(lab, when):
    lent(lab)
    lab.rig.named("copy").add(lab.rig.named("lab-1").get()["spec"] | {"enabled": False})
    lab.until(1, "20:00")
    [answer] = lab.rig.json(f"reclaim copy --for 2h {when}")
    assert (answer.get("warning", ""), Claim.DRAIN_BEGINS.wording in str(answer["next"])) == ("", True)


def test_a_reclaim_through_an_idle_sibling_warns_without_a_manager(lab):
    lent(lab)
    lab.rig.named("copy").add(lab.rig.named("lab-1").get()["spec"] | {"enabled": False})
    lab.until(1, "20:00")
    lab.rig.do(lab.manager.kill())
    [answer] = lab.rig.json("reclaim copy --for 2h")
    assert "no manager" in answer["warning"]


@pytest.mark.parametrize("dry_run", ["", "--dry-run"])
@pytest.mark.parametrize("time", ["13:00", "20:00"])
def test_the_end_of_a_reclaim_blames_no_manager_that_holds_its_lease(lab, time, dry_run):
    lab.until(1, "12:00")
    lab.lend({})
    lab.until(1, time)
    lab.run("reclaim lab-1 --for 2h")
    lab.rig.wait(1800)
    leave_lease(lab, MANAGER_LEASE)
    [answer] = lab.rig.json(f"reclaim lab-1 --end {dry_run}")
    assert answer.get("warning", "") == ""


def test_a_reclaim_during_a_join_sends_nobody_to_the_operators(lab):
    lab.until(1, "18:59")
    lab.lend({"createAfterSeconds": 240})
    lab.until(1, "19:02")
    [answer] = lab.rig.json("reclaim lab-1 --for 2h")
    assert "people who run" not in answer["warning"]


def add_sibling_for_sundays(lab):
    window = {"days": ["sun"], "start": "08:00", "end": "18:00"}
    lab.rig.of(HOURS, "sundays").add({"timezone": "Europe/Berlin", "windows": [window]})
    spec = lab.rig.named("lab-1").get()["spec"]
    lab.rig.named("copy").add(spec | {"schedule": spec["schedule"] | {"name": "sundays"}})


def test_a_server_that_two_schedules_lend_is_promised_only_for_its_reclaim(lab):
    lent(lab)
    add_sibling_for_sundays(lab)
    lab.until(2, "12:00")
    assert "until" not in lab.run("why copy").splitlines()[0]
    lab.run("reclaim copy --for 2h")
    lab.rig.wait(5)
    assert "at least Tue 2027-03-02 14:00" in lab.run("why copy").splitlines()[0]


def test_an_opening_promises_no_server_that_another_schedule_may_still_lend(lab):
    lent(lab)
    add_sibling_for_sundays(lab)
    lab.until(2, "12:00")
    said = [event["what"] for event in why(lab, "copy")["next"]]
    assert said == [Fact(Claim.OPENS_IF_IT_IS_FREE, words="sundays").what]


def test_a_reclaim_warns_of_a_hand_back_that_a_sibling_has_not_confirmed(lab):
    lab.until(1, "18:59")
    lab.lend({}, enforceOnHost=False)
    lab.until(1, "21:00")
    add_sibling_for_sundays(lab)
    lab.set_fault(1, "cut off")
    lab.until(2, "08:00")
    [answer] = lab.rig.json("reclaim copy --for 1h")
    assert "default/lab-1" in answer["warning"]


def test_the_end_of_a_reclaim_is_named_while_a_sibling_still_has_the_server(lab):
    lent(lab)
    add_sibling_for_sundays(lab)
    lab.until(1, "20:00")
    lab.run("reclaim copy --for 2h")
    lab.rig.wait(5)
    assert "2027-03-01T21:00:00Z" in why(lab, "copy")["headline"]


def test_a_hold_is_not_said_to_keep_a_machine_that_is_deleted(lab):
    lent(lab, {"deleteAfterSeconds": 300})
    lab.run("reclaim lab-1 --now --for 2h")
    lab.rig.wait(30)
    lab.run("reclaim lab-1 --end")
    lab.run("hold lab-1 --for 1h")
    lab.rig.wait(5)
    headline = why(lab)["headline"]
    assert ("held" in headline, Claim.HELD.wording.partition(",")[0] in headline.lower()) == (True, False)


def test_the_end_of_a_reclaim_does_not_move_the_drain_that_it_began(lab):
    lent(lab, {"deleteAfterSeconds": 580})
    lab.run("reclaim lab-1 --now --for 2h")
    lab.rig.wait(420)
    lab.run("reclaim lab-1 --end")
    lab.rig.wait(5)
    assert "2027-03-01T18:15:0" in why(lab)["headline"]


@pytest.mark.parametrize("denied", [("machines", "clusters"), ("clusters",), ()])
def test_more_rights_never_hide_why_a_clean_up_hangs(lab, denied):
    lent(lab, {"delete": "Never"})
    lab.until(2, "08:30")
    assert "DeletionStalled" in reasons(why(lab))
    lab.rig.do(lab.manager.kill())
    for resource in (*denied, STAND_INS.machine.plural, STAND_INS.bootstrap.plural):
        lab.rig.cluster.faults.add(Rule(Fail(403), resource=resource))
    answer = why(lab)
    assert ("DeletionStalled" in reasons(answer), answer["verdict"]) == (True, "NotAsWanted")
    assert STAND_INS.machine.kind in answer["headline"]


def test_a_server_that_may_answer_again_is_not_said_to_be_unreachable_and_the_advice_ends_the_warning(lab):
    lent(lab)
    lab.set_fault(1, "cut off")
    lab.until(1, "19:08")
    assert "has been unreachable since" in why(lab)["headline"]
    lab.until(2, "08:00")
    lab.set_fault(1, None)
    lab.until(2, "14:00")
    assert all("was last heard from" in " ".join(lab.run(view).split()) for view in ("why lab-1", "tree"))
    lab.run(re.search(r"\$ (fivespot confirm .*)", lab.run("why lab-1"))[1])
    assert why(lab)["verdict"] == "AsWanted"


def test_a_guard_that_has_not_heard_a_new_time_is_said_to_keep_the_former_one(lab):
    lent(lab)
    lab.set_fault(1, "cut off")
    lab.until(1, "19:07")
    lab.rig.of(HOURS, "nights").edit(windows=[{"days": ["mon-fri"], "start": "19:00", "end": "09:00"}])
    lab.until(1, "19:09")
    status = lab.rig.named("lab-1").get()["status"]
    assert status["host"]["stopTime"] == "2027-03-02T07:59:30Z"
    [late] = (each["message"] for each in status["conditions"] if each["type"] == "Late")
    for said in (late, why(lab)["headline"]):
        assert ("05:59:30" in said, "07:59:30" in said) == (True, False), said


def test_a_new_time_is_not_promised_of_the_guard_while_cluster_api_cannot_pass_it_on(lab):
    lent(lab)
    lab.until(1, "21:00")
    lab.rig.do(lab.rig.system.cluster_api.kill())
    leave_lease(lab, CLUSTER_API_LEASE)
    lab.until(1, "21:05")
    assert "05:59:30" in why(lab)["headline"]
    lab.rig.of(HOURS, "nights").edit(windows=[{"days": ["mon-fri"], "start": "19:00", "end": "05:00"}])
    lab.until(1, "21:10")
    headline = why(lab)["headline"]
    assert ("may not have heard" in headline, "03:59:30" in headline) == (True, False), headline


def test_a_night_that_is_handed_back_is_not_called_too_short(lab):
    lent(lab)
    lab.until(2, "06:58")
    assert why(lab)["headline"].endswith("closes at 2027-03-02T06:00:00Z.")


@pytest.mark.parametrize(
    "shortened",
    [
        lambda lab: lab.rig.of(HOURS, "nights").edit(windows=[{"days": ["mon"], "start": "19:00", "end": "19:05"}]),
        lambda lab: lab.run("override set tbss/nights --off --from 19:05 --for 20h"),
    ],
    ids=["by its hours", "by an override"],
)
def test_no_lending_is_promised_in_a_window_that_is_too_short(lab, shortened):
    lab.lend({})
    lab.until(1, "13:00")
    assert "until Mon 2027-03-01 19:00." in lab.run("why lab-1")
    shortened(lab)
    lab.until(1, "14:00")
    text = " ".join(lab.run("why lab-1").split())
    assert ("until at least Mon 2027-03-01 19:00." in text, "too short" in text, "is lent" in text) == (
        True,
        True,
        False,
    )
    lab.until(1, "19:03")
    assert ("too little time" in why(lab)["headline"], "machineRef" in lab.rig.named("lab-1").status) == (True, False)


def test_an_opening_that_an_override_has_cancelled_is_not_announced(lab):
    lab.lend({})
    lab.run("override set tbss/nights --off --from 18:00 --until 2027-03-03T12:00")
    answer = why(lab)
    assert "until 2027-03-03T18:00:00Z" in answer["headline"]
    assert "2027-03-03T18:00:00Z" in answer["schedule"]["message"]


@pytest.mark.parametrize(("version", "expected"), [("v1beta2", ["ClusterAPIIdle"]), ("v1beta1", [])])
def test_a_deleted_machine_that_stays_ready_shows_an_idle_cluster_api_only_from_v1beta2_on(lab, version, expected):
    lent(lab)
    lab.rig.do(lab.rig.system.cluster_api.kill())
    lab.run("reclaim lab-1 --now --for 3h")
    lab.rig.wait(90)
    lab.rig.do(lab.manager.kill())
    reference = merge_patch({"status": {"machineRef": {"apiVersion": f"cluster.x-k8s.io/{version}"}}})
    lab.rig.do(lab.rig.client.patch(SCHEDULED_MACHINES, Key("default", "lab-1"), reference, subresource="status"))
    assert reasons(why(lab)) == expected
