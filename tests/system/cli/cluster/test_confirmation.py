"""No view says more of a server than is known, judged against simulated servers that outlast their Machines."""

from __future__ import annotations

import asyncio
import csv
import io
import itertools
import json
import re
from contextlib import AsyncExitStack
from dataclasses import replace
from datetime import datetime, timedelta
from functools import partial

import pytest
from structlog.testing import capture_logs

from fivespot.api import names, scheduledmachineset
from fivespot.apiserver import ApiRequest
from fivespot.cli.setup.demo.sample import STAND_INS, embedded_spec
from fivespot.cli.shared.board.model import Board
from fivespot.cli.shared.board.view import _MARKS, _mark
from fivespot.controllers.scheduledmachineset import SETS, build
from fivespot.lending import kinds
from fivespot.runtime import Change, ChangeType, Key
from fivespot.testing.clusterapi import SimulatedHosts
from fivespot.testing.clusterapi.core import MACHINES
from fivespot.testing.faults import Fail, Rule
from fivespot.testing.system import EmbeddedSystem
from fivespot.testing.virtual_time import VirtualTimeLoop
from fivespot.views.summaries import summarize_machine
from support.fleet import SCHEDULED_MACHINES
from support.health_check import health_check
from support.page import shown
from support.targets import TABLE
from support.ui_fleet import HOURS

pytestmark = pytest.mark.contract("B4.10")

SILENT = "has been unreachable|was last heard from"
HOSTS = SimulatedHosts()
_addresses = (f"203.0.113.{number}" for number in itertools.count(1))


@pytest.fixture(scope="module")
def running():
    system = EmbeddedSystem(more_families=[replace(STAND_INS, remote=False)], hosts=HOSTS)
    stack = AsyncExitStack()
    with capture_logs(), asyncio.Runner(loop_factory=VirtualTimeLoop) as runner:
        runner.run(stack.enter_async_context(system))
        runner.run(system.cluster.install(scheduledmachineset.definition()))
        runner.run(stack.enter_async_context(system.cluster.manager(build, name="fleet")))
        yield runner, system
        runner.run(stack.aclose())


class Lab:
    """The set ``lab`` with the one server ``desk``. It is lent from minute 0 to 20, and from 40 to 60."""

    def __init__(self, rig):
        self.rig = rig
        self.desk = rig.named("desk")
        self.address = next(_addresses)
        self.host = HOSTS[self.address]
        self.start = self.call(self.rig.cluster.clock.now).replace(second=0, microsecond=0)
        self._stack = AsyncExitStack()
        self.manager = rig.do(self._stack.enter_async_context(rig.system.manager())).manager

    def call(self, function, *arguments):
        """Call a function on the system's event loop, which has the clock."""

        async def on_loop():
            return function(*arguments)

        return self.rig.do(on_loop())

    def clock(self, minute):
        return f"{self.start + timedelta(minutes=minute):%H:%M}"

    def lend(self, *, guarded, **script):
        windows = [{"days": ["mon-sun"], "start": self.clock(at), "end": self.clock(at + 20)} for at in (0, 40)]
        self.rig.of(HOURS, "nights").add({"timezone": "UTC", "windows": windows})
        spec = {
            "clusterName": "prod",
            "schedule": {"apiVersion": HOURS.api_version, "kind": HOURS.kind, "name": "nights"},
            "nodeDrainTimeout": "3m",
            "handback": {"deadline": "0s", "onScheduleFailure": "HandBack", "enforceOnHost": guarded},
            "bootstrapSpec": embedded_spec(STAND_INS.bootstrap, {}),
            "infrastructureSpec": embedded_spec(STAND_INS.machine, {"address": self.address, **script}),
        }
        self.rig.of(SETS, "lab").add({"template": {"spec": spec}, "hosts": [{"name": "desk"}]})
        self.until(5)
        assert self.call(lambda: self.host.running) is ("failure" not in script)

    def until(self, minute):
        self.rig.wait((self.start + timedelta(minutes=minute) - self.call(self.rig.cluster.clock.now)).total_seconds())

    def check_health(self, timeout):
        self.rig.do(self._stack.enter_async_context(self.rig.cluster.manager(partial(health_check, timeout=timeout))))

    def stop_manager(self):
        self.rig.do(self._stack.aclose())

    def standing(self):
        return self.rig.do(shown(self.rig.client, self.rig.namespace, "desk"))["standing"]

    def doctor(self):
        return self.rig.json(f"doctor -n {self.rig.namespace} --check machines")["checks"][0]

    def metrics(self):
        return self.manager.context.metrics.render().decode()

    def row(self):
        """Return the cells of ``kubectl get sm desk`` by their columns."""
        path = f"/apis/{SCHEDULED_MACHINES.api_version}/namespaces/{self.rig.namespace}/scheduledmachines/desk"
        request = ApiRequest.of("GET", path, headers={"accept": TABLE})
        table = json.loads(self.rig.do(self.rig.cluster.server.handle(request)).body)
        cells = zip(table["columnDefinitions"], table["rows"][0]["cells"], strict=True)
        return {column["name"]: cell for column, cell in cells if not column.get("priority")}

    def is_unconfirmed(self):
        """Whether the views show the hand-back as not confirmed. They all have to agree."""
        rig = self.rig
        summary = summarize_machine(rig.do(rig.client.get(SCHEDULED_MACHINES, Key(rig.namespace, "desk"))))
        row = self.row()
        opinions = {
            "why": rig.run("why desk").exit_code == 1,
            "why of the set": rig.run("why sms/lab").exit_code == 1,
            "tree": bool(re.search(f"not confirmed|{SILENT}", rig.run("tree desk").stdout)),
            "timeline": bool(re.search(f"Not confirmed|{SILENT}", rig.run("timeline sms/lab").stdout)),
            "doctor": [each["code"] for each in self.doctor()["findings"]] == ["NotConfirmed"],
            "board": _MARKS[_mark(summary)] == "with a problem",
            "set": rig.of(SETS, "lab").status.get("notConfirmed") == 1,
            "get": bool(row["NotConfirmed"] or row["Unreachable"]),
            "owner": self.standing()["title"].startswith(("Return not confirmed", "Unreachable since")),
            "alert": f'fivespot_machine_not_confirmed{{name="desk",namespace="{rig.namespace}"' in self.metrics(),
        }
        assert len(set(opinions.values())) == 1, opinions
        return opinions["why"]


@pytest.fixture
def lab(rig):
    lab = Lab(rig)
    yield lab
    # The tests share a system, on which this server would be lent again.
    rig.of(HOURS, "nights").edit(enabled=False)
    lab.stop_manager()
    rig.cluster.faults.clear()


@pytest.mark.long(in_ci=[0])
@pytest.mark.parametrize("guarded", [False, True])
def test_an_ordinary_night_raises_nothing_and_only_a_receipt_is_called_a_confirmation(rig, lab, guarded):
    lab.lend(guarded=guarded)
    lab.until(23)
    assert not lab.is_unconfirmed()
    assert lab.standing()["title"] == "Yours"
    for said in (lab.standing()["note"], rig.run("why desk").stdout, rig.run("tree desk").stdout):
        assert ("confirmed" in said) is guarded
    assert [note["code"] for note in lab.doctor().get("notes", ())] == ([] if guarded else ["NoGuard"])
    assert rig.run(f"doctor -n {rig.namespace} --check machines --strict").exit_code == 0
    assert "no hand-back to confirm" in rig.refusal("confirm desk")


@pytest.mark.long(in_ci=[0])
@pytest.mark.contract("B18.12")
@pytest.mark.parametrize(("step", "is_unconfirmed"), [("run command", True), ("connect to host", False)])
def test_a_join_that_broke_off_is_unconfirmed_everywhere(rig, lab, step, is_unconfirmed):
    lab.lend(guarded=True, create="Fail", failure=f"failed to provision RemoteMachine: failed to {step}: EOF")
    lab.until(22)
    # An edit ends the warning of the missed start, and leaves the hand-back unconfirmed.
    rig.of(SETS, "lab").edit(template={"spec": {"nodeDrainTimeout": "2m"}})
    lab.until(23)
    assert lab.is_unconfirmed() is is_unconfirmed
    assert (lab.standing()["title"] == "Yours") is not is_unconfirmed
    assert rig.json("report desk")["total"]["unconfirmedHandbacks"] == is_unconfirmed


@pytest.mark.long
@pytest.mark.parametrize("guarded", [False, True])
def test_a_server_that_is_cut_off_is_unconfirmed_everywhere_until_it_joins_again(rig, lab, guarded):
    lab.lend(guarded=guarded)
    lab.call(lab.host.fail, "cut off")
    lab.until(23)
    assert lab.is_unconfirmed()
    assert (lab.desk.state("Ready")[0], rig.of(SETS, "lab").state("Ready")[0]) == ("True", "True")

    total = rig.json("report desk")["total"]
    counted = "silentHandbacks" if guarded else "unconfirmedHandbacks"
    assert (total[counted], total["lateHandbacks"]) == (1, 0)
    # With the guard it is silent, and so in no share.
    assert total["backOnTime"] == total["onTime"] == (None if guarded else 0)
    [row] = csv.DictReader(io.StringIO(rig.run("report desk -o csv").stdout))
    assert row[counted] == "1"
    assert ("UNREACHABLE" if guarded else "NOT CONFIRMED") in rig.run("report desk").stdout

    lab.call(lab.host.recover)
    lab.until(45)
    assert not lab.is_unconfirmed()
    assert f'fivespot_machine_unconfirmed_handbacks_total{{namespace="{rig.namespace}"}} 1' in lab.metrics()


def test_a_confirmation_ends_one_hand_back_and_no_later_one(rig, lab):
    lab.lend(guarded=True)
    lab.call(lab.host.fail, "off")
    lab.until(23)
    [remedy] = [each for each in rig.json("why desk")["remedies"] if each["code"] == "ConfirmHandback"]
    first_night = remedy["command"].removeprefix("fivespot ")
    assert rig.run(first_night).exit_code == 0
    lab.until(25)
    assert not lab.is_unconfirmed()
    assert lab.standing()["title"] == "Yours"

    lab.call(lab.host.recover)
    lab.until(45)
    second_uid = lab.desk.status["machineRef"]["uid"]
    lab.call(lab.host.fail, "off")
    lab.until(63)
    assert second_uid in rig.refusal(first_night)
    assert lab.is_unconfirmed()
    assert rig.run("confirm desk").exit_code == 0
    lab.until(65)
    assert not lab.is_unconfirmed()
    assert rig.json("report desk")["total"]["silentHandbacks"] == 2


@pytest.mark.long
@pytest.mark.parametrize("guarded", [False, True])
def test_a_lost_server_shows_in_its_row_and_is_confirmed_once_its_machine_is_gone(rig, lab, guarded):
    lab.lend(guarded=guarded, deleteAfterSeconds=600)
    assert "NOTCONFIRMED" not in rig.refusal("confirm desk")
    lab.call(lab.host.fail, "cut off")
    lab.until(22)
    row = lab.row()
    assert row["Unreachable" if guarded else "Late"]
    assert bool(row["NotConfirmed"] or row["Unreachable"]) is ("notConfirmed" in rig.of(SETS, "lab").status)
    for name in ("desk", "sms/lab"):
        assert re.search("desk.*NOTCONFIRMED", rig.refusal(f"confirm {name}"))

    lab.until(35)
    assert lab.row()["NotConfirmed"]
    confirmed = rig.run("confirm desk")
    assert (confirmed.exit_code, confirmed.stderr) == (0, "")
    lab.until(36)
    assert not lab.is_unconfirmed()


def move_to_another_server(rig):
    address = next(_addresses)
    rig.of(SETS, "lab").edit(hosts=[{"name": "desk", "infrastructure": {"address": address}}])
    return HOSTS[address]


@pytest.mark.contract("B18.2")
def test_a_set_is_confirmed_with_all_its_open_hand_backs(rig, lab):
    lab.lend(guarded=False)
    assert rig.refusal("confirm sms/lab")
    lab.call(lab.host.fail, "off")
    lab.until(23)
    second = move_to_another_server(rig)
    lab.until(45)
    lab.call(second.fail, "off")
    lab.until(63)
    assert "--uid" in rig.refusal("confirm sms/lab --uid one")
    assert len(rig.run("confirm sms/lab").stdout.splitlines()) == 2
    lab.until(64)
    assert not lab.is_unconfirmed()


@pytest.mark.long
@pytest.mark.contract("B18.15")
def test_a_silent_server_is_neither_late_nor_back_while_its_provider_is_slow(rig, lab):
    lab.lend(guarded=True, deleteAfterSeconds=480)
    lab.call(lab.host.fail, "off")
    lab.until(8)
    assert f'fivespot_machine_silent{{name="desk",namespace="{rig.namespace}"' in lab.metrics()
    for minute in (8, 23, 30):
        lab.until(minute)
        assert minute == 8 or lab.is_unconfirmed()
        assert lab.clock(5) in lab.standing()["title"]
        assert "fivespot-host status" in lab.standing()["note"]
        assert all(re.search(SILENT, rig.run(f"{view} desk").stdout) for view in ("why", "tree"))
    total = rig.json("report desk")["total"]
    assert (total["unconfirmedHandbacks"], total["silentHandbacks"], total["lateHandbacks"]) == (0, 1, 0)
    assert total["backOnTime"] is None
    assert f'fivespot_machine_silent_handbacks_total{{namespace="{rig.namespace}"}} 1' in lab.metrics()


@pytest.mark.long
@pytest.mark.contract("B18.15")
def test_a_receipt_counts_beside_an_unconfirmed_handback_of_the_former_server(rig, lab):
    lab.lend(guarded=True)
    lab.call(lab.host.fail, "off")
    lab.until(23)
    move_to_another_server(rig)
    lab.until(63)
    assert lab.standing()["title"] == "Yours"
    assert lab.address in rig.run("why desk").stdout


@pytest.mark.long
@pytest.mark.contract("B12.8")
def test_every_view_keeps_the_cause_of_a_missed_start_by_day(rig, lab):
    lab.lend(guarded=True)
    lab.until(23)
    lab.call(lab.host.fail, "sshd down")
    lab.until(48)
    assert lab.standing()["title"] == "Has not joined"
    lab.until(65)
    for view in (
        "why desk",
        "why sms/lab",
        "tree desk",
        "timeline sms/lab",
        f"doctor -n {rig.namespace} --check machines",
    ):
        assert "off or unreachable" in " ".join(rig.run(view).stdout.split()), view
    move_to_another_server(rig)
    lab.until(66)
    assert rig.json("why desk")["health"]["problems"] == []


def test_of_several_hand_backs_one_is_named_and_no_confirmation_erases_another(rig):
    entries = [{"machineUID": uid, "reason": "NoReceipt", "since": "2026-01-02T07:00:00Z"} for uid in ("one", "two")]
    rig.patch(status={"unconfirmedHandbacks": entries})
    assert "--uid two" in rig.refusal("confirm web")
    assert rig.run("confirm web --uid one").exit_code == 0
    assert rig.refusal("confirm web --uid two")
    assert rig.get()["metadata"]["annotations"] == {names.ANNOTATION_CONFIRMED: "one"}


@pytest.mark.long
def test_a_server_with_a_receipt_is_the_owners_although_its_provider_is_slow(rig, lab):
    lab.lend(guarded=True, deleteAfterSeconds=720)
    lab.until(23)
    assert (lab.call(lambda: lab.host.running), "machineRef" in lab.desk.status) == (False, True)
    assert lab.standing()["title"] == "Yours"
    assert rig.json("why desk")["health"]["problems"] == []


def test_after_a_take_back_the_owner_reads_when_the_server_is_lent_again(rig, lab):
    lab.lend(guarded=True)
    lab.call(lab.host.take_back)
    lab.until(10)
    assert not lab.is_unconfirmed()
    assert lab.standing()["title"] == "Yours"
    assert lab.clock(40) in lab.standing()["note"]


@pytest.mark.long
def test_a_take_back_that_no_close_will_end_has_a_remedy(rig, lab):
    lab.lend(guarded=True)
    lab.call(lab.host.take_back)
    lab.until(6)
    assert not rig.json("why desk")["remedies"]
    rig.of(HOURS, "nights").edit(windows=[{"days": ["mon-sun"], "start": "00:00", "end": "24:00"}])
    lab.until(7)
    [remedy] = rig.json("why desk")["remedies"]
    assert remedy["code"] == "ReopenSchedule"
    assert "desk" in rig.run(remedy["command"].removeprefix("fivespot ")).stdout
    for minute, enabled in ((8, False), (11, True)):
        rig.of(HOURS, "nights").edit(enabled=enabled)
        lab.until(minute)
    assert lab.call(lambda: lab.host.running)


@pytest.mark.long
@pytest.mark.contract("D9.4")
def test_a_removed_member_whose_take_back_has_no_end_stays_until_it_is_deleted_as_advised(rig, lab):
    lab.lend(guarded=True)
    lab.call(lab.host.take_back)
    rig.of(HOURS, "nights").edit(windows=[{"days": ["mon-sun"], "start": "00:00", "end": "24:00"}])
    lab.until(7)
    rig.of(SETS, "lab").edit(hosts=[{"name": "bench"}])
    lab.desk.edit(schedule={"name": "retired"})
    lab.until(25)
    assert rig.named("bench").state("Scheduled") == ("False", "ServerTakenBack")
    controls = rig.json("why bench")["wanted"]["precedence"]
    assert [control["name"] for control in controls if control["decides"]] == ["another name of the server"]
    assert "DeleteMember" in [remedy["code"] for remedy in rig.json("why desk")["remedies"]]
    lab.desk.delete()
    for minute, enabled in ((26, False), (29, True)):
        rig.of(HOURS, "nights").edit(enabled=enabled)
        lab.until(minute)
    assert lab.desk.find() is None
    assert lab.call(lambda: lab.host.running)


def branch_of_bench(rig, root):
    branches = rig.json(f"tree {root}")
    while (branch := branches.pop())["name"] != "bench":
        branches += branch["children"]
    return branch


@pytest.mark.long
@pytest.mark.parametrize("old_name_moves", [False, True])
def test_the_views_of_a_servers_new_name_keep_the_unconfirmed_handback(rig, lab, old_name_moves):
    lab.lend(guarded=False)
    lab.call(lab.host.fail, "cut off")
    lab.until(23)
    moved = [{"name": "desk", "infrastructure": {"address": next(_addresses)}}] if old_name_moves else []
    rig.of(SETS, "lab").edit(hosts=[{"name": "bench"}, *moved])
    lab.until(25)
    assert "not confirmed" in rig.do(shown(rig.client, rig.namespace, "bench"))["standing"]["title"]
    assert rig.of(SETS, "lab").status["notConfirmed"] == 1
    answer = rig.json("why bench")
    assert answer["verdict"] == "NotAsWanted"
    assert [problem["code"] for problem in answer["health"]["problems"]] == ["NotConfirmed"]
    for root in ("bench", "sms/lab", f"{HOURS.kind}/nights", ""):
        branch = branch_of_bench(rig, root)
        assert (branch["ok"], branch["health"]["problems"]) == (False, answer["health"]["problems"])
    board = Board(lambda *_: None, str)
    for obj in rig.do(rig.client.list(SCHEDULED_MACHINES, rig.namespace)):
        board.lending_changed(kinds.MACHINES, Change(ChangeType.ADDED, obj))
    assert "bench" in [row.name for row in board.rows_at(lab.call(rig.cluster.clock.now)) if row.health.not_confirmed]
    assert "not confirmed" in rig.json("timeline bench")["machines"][0]["note"]
    assert f"{1 + len(moved)} not confirmed" in rig.run(f"why {HOURS.kind}/nights").stdout
    rig.run("confirm desk" if old_name_moves else "confirm bench")
    lab.until(26)
    assert rig.run("why bench").exit_code == 0
    assert branch_of_bench(rig, "bench")["ok"]


def test_unhook_lets_a_deletion_end_without_a_manager_and_leaves_the_hooks_of_others(rig, lab):
    foreign_hook = "pre-terminate.delete.hook.machine.cluster.x-k8s.io/backup"
    lab.lend(guarded=True)
    assert "desk" in rig.run("unhook").stderr
    machine = rig.of(MACHINES, "desk")
    machine.annotate({foreign_hook: ""})
    lab.until(14.9)
    lab.call(lab.host.fail, "cut off")
    lab.until(15.1)
    lab.stop_manager()
    lab.until(30)
    assert names.ANNOTATION_RECEIPT_HOOK in machine.get()["metadata"]["annotations"]

    rig.cluster.faults.add(Rule(Fail(403), verb="patch", resource="machines"))
    assert rig.run("unhook -A").exit_code == 1
    rig.cluster.faults.clear()
    assert rig.run("unhook -A").exit_code == 0
    assert [key for key in machine.get()["metadata"]["annotations"] if ".hook." in key] == [foreign_hook]
    machine.annotate({foreign_hook: None})
    lab.until(33)
    assert machine.find() is None


@pytest.mark.long
def test_a_former_name_shows_the_latest_receipt_and_says_who_lends_the_server_without_its_booking(rig, lab):
    lab.lend(guarded=True)
    rig.of(SETS, "lab").edit(template={"spec": {"owners": {"users": ["user4"]}}})
    lab.until(6)
    assert rig.run(f"reclaim desk --from {lab.clock(120)} --for 1h").exit_code == 0
    rig.of(SETS, "lab").edit(hosts=[{"name": "bench"}])
    lab.desk.delete()
    lab.until(23)
    last_receipt = rig.named("bench").status["host"]["vacatedTime"]
    assert lab.desk.status["host"]["vacatedTime"] < last_receipt
    assert f"{datetime.fromisoformat(last_receipt):%H:%M}" in lab.standing()["note"]
    [remedy] = re.findall("fivespot (reclaim [^;]+)", lab.desk.status["message"])
    assert "bench" in rig.run(remedy).stdout
    lab.until(24)
    assert lab.desk.find() is None


@pytest.mark.long
@pytest.mark.contract("B18.17")
def test_a_server_that_is_off_stays_one_problem_when_a_health_check_replaces_its_machine(rig, lab):
    def told():
        [finding] = lab.doctor()["findings"]
        hosts = rig.run("why sms/lab").stdout.partition("Hosts")[2].partition("Schedule")[0]
        return [" ".join(text.split()) for text in (finding["problem"], hosts, rig.run("why --all").stdout)]

    lab.lend(guarded=True)
    lab.check_health(timeout=60)
    lab.call(lab.host.fail, "cut off")
    for minute in (6, 7.5, 10):
        lab.until(minute)
        assert all(len(re.findall(SILENT, text)) == 1 and ";" not in text for text in told()), (minute, told())
    assert lab.desk.status["replacements"]["count"] == 1

    # A take-back is news, but no problem for doctor.
    lab.call(lab.host.take_back)
    lab.call(lab.host.recover)
    lab.until(14)
    assert all("has taken the server back" in text for text in told()[1:]), told()
