"""A set in why, tree, doctor, report and on the board."""

import re
from contextlib import AsyncExitStack
from dataclasses import replace

import pytest

from fivespot.api import names, scheduledmachineset
from fivespot.cli.shared.board.informers import BoardInformers
from fivespot.cli.shared.board.model import Board
from fivespot.cli.shared.cluster.session import Session
from fivespot.contract.reclaim import read_ordinary_reclaim
from fivespot.controllers.scheduledmachineset import SETS, build
from fivespot.lending.kinds import LENDABLE
from support.fleet import SWITCHES
from support.lab import hosts, template
from support.shipped_roles import allow_viewing


@pytest.fixture(scope="module")
def fleet(running):
    runner, system = running
    runner.run(system.cluster.install(scheduledmachineset.definition()))
    stack = AsyncExitStack()
    yield runner.run(stack.enter_async_context(system.cluster.manager(build, name="fleet")))
    runner.run(stack.aclose())


def create(rig, listed, wait=120, **spec):
    shared = template()
    shared["spec"]["schedule"]["name"] = "hours"
    rig.of(SETS, "lab").add({"template": shared, "hosts": listed, **spec})
    rig.wait(wait)


def findings(rig):
    checks = rig.json(f"doctor -n {rig.namespace}")["checks"]
    return {each["code"] for check in checks if check["name"] == "machines" for each in check["findings"]} - {
        "SameInfrastructure"
    }


@pytest.mark.parametrize("code", ["SameInfrastructure", "SshKeyMissing"])
def test_doctor_advises_an_edit_of_the_set_and_not_of_its_member(fleet, rig, code):
    shared = template()
    shared["spec"]["infrastructureSpec"]["spec"] = {"hardwareName": "r1", "sshKeyRef": {"name": "no name"}}
    create(rig, [{"name": "a"}, {"name": "b"}], template=shared)
    checks = rig.json(f"doctor -n {rig.namespace}")["checks"]
    commands = {each["command"] for check in checks for each in check["findings"] if each["code"] == code}
    assert commands == {f"kubectl -n {rig.namespace} edit sms lab"}


def test_a_set_in_order_is_one_branch_and_one_row_of_the_report(fleet, rig):
    create(rig, hosts("ab"))
    assert rig.run("why sms/lab").exit_code == 0
    assert "2 hosts: 2 lent" in rig.json("why sms/lab")["headline"]
    [root] = rig.json("tree")
    assert [(each["name"], each["ok"]) for each in root["children"]] == [("lab", True), ("web", True)]
    [[branch]] = [each["children"] for each in rig.json("tree sms/lab")]
    assert [each["name"] for each in branch["children"]] == ["a", "b"]
    assert len(rig.json("report --by set")["rows"]) == 2
    assert findings(rig) == set()


def test_hosts_with_a_problem_are_named_and_come_first(fleet, rig):
    create(rig, [{"name": "a"}, {"name": "b", "infrastructure": {"create": "Fail"}}, {"name": "web"}], wait=200)
    assert rig.run("why sms/lab").exit_code == 1
    answer = rig.json("why sms/lab")
    assert [note["name"] for note in answer["trouble"]] == ["web", "b"]
    [[branch]] = [each["children"] for each in rig.json("tree sms/lab")]
    assert [each["name"] for each in branch["children"]] == ["web", "b", "a"]
    assert findings(rig) == {"MemberNameTaken", "MachineFailed"}

    allow_viewing(rig.cluster, "fleet")
    board = Board(lambda *_: None, str)
    informers = BoardInformers(board, fleet.manager.context.cache, rig.namespace)
    rig.do(informers.discover(Session(rig.cluster.connect("top"))))
    rig.wait(1)
    [row] = board.lendings[LENDABLE[SETS]].values()
    assert (row.name, row.schedule.name, bool(row.health.first_problem)) == ("sms/lab", "hours", True)


def test_why_points_to_the_set_where_that_decides(fleet, rig):
    create(rig, hosts("ab"), maxStarting=1, wait=10)
    assert f"fivespot why {rig.namespace}/sms/lab" in rig.run("why b").stdout
    assert findings(rig) == set()
    rig.of(SETS, "lab").edit(hosts=hosts("b"))
    rig.wait(5)
    commands = [each["command"] for each in rig.json("why a")["remedies"]]
    assert commands[0] == f"kubectl -n {rig.namespace} edit sms lab"


@pytest.mark.long
def test_why_leads_to_the_booking_that_keeps_a_removed_host(fleet, rig):
    create(rig, hosts("ab"))
    rig.run("reclaim a --from 2033-01-01T00:00:00Z --for 1h")
    rig.of(SETS, "lab").edit(hosts=hosts("b"))
    rig.wait(900)
    remedy = rig.json("why a")["remedies"][0]
    assert remedy["code"] == "ListBookings"
    [booking] = rig.json(remedy["command"].removeprefix("fivespot "))
    rig.run(f"reclaim a --end={booking['name']}")
    rig.wait(120)
    [[branch]] = [each["children"] for each in rig.json("tree sms/lab")]
    assert [each["name"] for each in branch["children"]] == ["b"]


def test_the_name_of_a_set_stands_for_its_members(fleet, rig):
    create(rig, hosts("ab"), wait=10)
    for command in ("hold sms/lab --for 1h", f"reclaim scheduledmachineset/lab -n {rig.namespace} --for 1h"):
        assert [each["machine"] for each in rig.json(command)] == [f"{rig.namespace}/{n}" for n in "ab"]
    assert read_ordinary_reclaim(rig.named("a").get()["metadata"]["annotations"]).limited
    assert "sms/lab" in rig.refusal("why lab")
    assert "ManualSchedule/hours" in rig.refusal("override set sms/lab --off")


def test_a_machine_in_a_namespace_called_sms_is_still_found(fleet, rig):
    rig.do(rig.cluster.namespace("sms"))
    replace(rig, namespace="sms", name="gateway").create()
    rig.wait(5)
    assert rig.json("why sms/gateway")["machine"] == "sms/gateway"
    assert [each["machine"] for each in rig.json("hold sms/gateway --for 1h")] == ["sms/gateway"]


def test_doctor_finds_a_member_whose_set_is_gone(fleet, rig):
    rig.patch(metadata={"labels": {names.LABEL_SET: "gone"}})
    assert findings(rig) == {"SetMissing"}


@pytest.mark.long
def test_a_removed_host_stays_in_the_report_and_doctor_explains_one_that_outlives_its_set(fleet, rig):
    create(rig, hosts("ab"), wait=1000)
    rig.of(SETS, "lab").edit(hosts=hosts("a"))
    rig.wait(200)
    rows = {row["name"]: row for row in rig.json(f"report -l {names.LABEL_SET}=lab")["rows"]}
    assert [(name, row["machines"], row["handbacks"]) for name, row in rows.items()] == [
        ("a", 1, 0),
        ("former hosts of lab", 0, 1),
    ]
    rig.named("a").edit(killSwitch=True)
    rig.of(SETS, "lab").delete()
    rig.wait(60)
    assert findings(rig) == {"MemberKept"}


def test_the_commands_lead_to_a_booking_after_its_host_is_renamed_or_moved(fleet, rig):
    create(rig, [{"name": "old", "hostID": "1"}, {"name": "moved", "hostID": "2"}])
    rig.run("reclaim old moved --from 2033-01-01T00:00:00Z --for 1h")
    moved = {"name": "moved", "hostID": "3", "owners": {"groups": ["physics"]}}
    rig.of(SETS, "lab").edit(hosts=[{"name": "new", "hostID": "1"}, moved])
    for enabled in (False, True):
        rig.of(SETS, "lab").edit(template={"spec": {"enabled": enabled}})
        rig.wait(200)
    assert [each["machine"] for each in rig.json("reclaim new --list")] == [f"{rig.namespace}/old"]
    assert "kubectl delete" not in rig.run("why sms/lab").output
    assert findings(rig) == {"MemberKept", "WaitingForBooking"}
    [remedy] = rig.json("why moved")["remedies"]
    [booking] = rig.json(remedy["command"].removeprefix("fivespot "))
    rig.run(f"reclaim moved --end={booking['name']}")
    rig.wait(120)
    assert rig.named("moved").status["phase"] == "Active"


@pytest.mark.long
@pytest.mark.contract("B15.7")
def test_every_booking_of_a_former_name_is_forecast_and_listed_after_an_edit_of_the_address(fleet, rig):
    def listed(name, address):
        return [{"name": name, "infrastructure": {"address": address}}]

    def predicted():
        [table] = rig.json("timeline bench --from 2034-05-01T00:00:00Z --to 2034-05-09T00:00:00Z")["machines"]
        return [window["goneBy"] for window in table["windows"] if window["goneBy"]]

    starts = [f"2034-05-0{day}T09:00:00Z" for day in (2, 4, 7)]
    create(rig, listed("desk", "198.51.100.7"))
    for start in starts:
        rig.run(f"reclaim desk --from {start} --for 3h")
    for address in ("198.51.100.7", "198.51.100.8"):
        rig.of(SETS, "lab").edit(hosts=listed("bench", address))
        rig.wait(400)
        assert predicted() == starts
        assert [each["from"] for each in rig.json("reclaim bench --list")] == starts


def test_timeline_and_report_take_a_set_for_its_hosts(fleet, rig):
    create(rig, hosts("ab"))
    assert [each["names"] for each in rig.json("timeline sms/lab")["machines"]] == [["a", "b"]]

    def reported(names):
        return [row["name"] for row in rig.json(f"report {names}")["rows"]]

    assert reported("sms/lab") == ["a", "b"]
    assert reported("web b") == ["b", "web"]
    assert reported("manualschedule/hours sms/lab") == ["a", "b", "web"]
    assert "did you mean lab?" in rig.refusal("report sms/lap")


def test_why_prints_a_cause_once_and_counts_more_hosts_than_the_status_names(fleet, rig):
    shared = template(clusterName="prdo")
    shared["spec"]["schedule"]["name"] = "hours"
    listed = hosts("abcdefghijklmnopqrstuv")
    rig.of(SETS, "lab").add({"template": shared, "hosts": [*listed, {"name": "web"}]})
    rig.wait(60)
    answer = rig.json("why sms/lab")
    causes = {each["reason"]: each["hosts"] for each in answer["causes"]}
    assert causes == {"MemberNameTaken": ["web"], "ClusterNotFound": [each["name"] for each in listed]}
    assert len(answer["trouble"]) == 20
    text = rig.run("why sms/lab").stdout
    assert (text.count("prdo"), "and 17 more" in text) == (1, True)


@pytest.mark.long
def test_a_host_with_its_own_hours_is_in_order_while_those_of_the_set_are_closed(fleet, rig):
    rig.of(SWITCHES, "away").add({"enabled": True})
    create(rig, [{"name": "a"}, {"name": "b", "schedule": template()["spec"]["schedule"] | {"name": "away"}}])
    rig.active(False)
    rig.wait(300)
    assert (rig.run("why sms/lab").exit_code, findings(rig)) == (0, set())
    assert rig.json("why sms/lab")["otherSchedules"] == {"ManualSchedule/away": ["b"]}
    assert "ManualSchedule/away" in rig.run("why sms/lab").stdout
    tree = {
        root["name"]: [(each["name"], each["ok"]) for each in root["children"]] for root in rig.json("tree sms/lab")
    }
    assert tree == {"away": [("b", True)], "hours": [("lab", True)]}
    assert "ManualSchedule/away" in rig.run("timeline sms/lab").stderr
    assert len(rig.json("report sms/lab --by schedule")["rows"]) == 2


@pytest.mark.long
def test_every_view_says_whose_server_is_late_and_where_it_is(fleet, rig):
    stuck = {"address": "198.51.100.77", "delete": "Never"}
    create(rig, [{"name": "a", "owners": {"groups": ["acoustics"]}, "infrastructure": stuck}, {"name": "b"}])
    assert "acoustics" not in rig.run("tree").stdout
    rig.of(SWITCHES, "hours").edit(enabled=False)
    rig.wait(3600)
    for command in ("why a", "why --all", "why sms/lab", "tree", f"doctor -n {rig.namespace} --check machines"):
        said = rig.run(command).stdout
        assert ("acoustics" in said, "198.51.100.77" in said) == (True, True), said
        assert "kubectl" not in said.partition("To do")[0]
    [repair] = [each["command"] for each in rig.json("why a")["remedies"] if each["code"] == "RepairChild"]
    assert repair in rig.named("a").condition("Stalled")["message"]


def test_why_names_each_host_that_does_not_follow_the_schedule(fleet, rig):
    create(rig, hosts("abcde"))
    assert rig.json("why sms/lab")["overruled"] == []
    rig.named("e").edit(enabled=False)
    rig.run("reclaim a --for 72h --now --reason thesis")
    rig.run("hold b c --for 1h")
    rig.wait(120)
    found = {each["reason"]: each["hosts"] for each in rig.json("why sms/lab")["overruled"]}
    assert found == {"Reclaimed": ["a"], "Paused": ["b", "c"], "ScheduleDisabled": ["e"]}
    assert re.search(r" a: reclaimed .*thesis", rig.run("why sms/lab").stdout)


@pytest.mark.long
def test_why_names_a_screenful_of_such_hosts_and_all_of_them_on_request(fleet, rig):
    shared = template()
    shared["spec"]["enabled"] = False
    create(rig, [{"name": f"desk-{number}"} for number in range(60)], template=shared)
    named = [len(set(re.findall(r"desk-\s*\d+", rig.run(f"why sms/lab {flag}").stdout))) for flag in ("", "--details")]
    assert named == [48, 60]
    assert "and 12 more" in rig.run("why sms/lab").stdout


@pytest.mark.long
def test_a_member_of_a_deleted_set_is_lent_again_by_a_new_set_and_not_by_an_edit(fleet, rig):
    create(rig, hosts("ab"))
    rig.run("reclaim a --for 1h --now")
    rig.of(SETS, "lab").delete()
    rig.wait(1)
    assert "is being deleted" in rig.json("why sms/lab")["headline"]
    for name in "ab":
        codes = [each["code"] for each in rig.json(f"why {name}")["remedies"]]
        assert ("CreateSet" in codes, "EditSet" in codes) == (True, False)
    rig.wait(900)
    create(rig, hosts("ab"), wait=3600)
    assert "2 hosts: 2 lent" in rig.json("why sms/lab")["headline"]
