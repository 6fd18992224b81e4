"""What the views say while a request of the manager keeps failing, or after somebody else has deleted a Machine."""

import re

import pytest

from fivespot.api import names
from fivespot.lending.kinds import SCHEDULED_MACHINES
from fivespot.runtime import Key, merge_patch
from fivespot.testing.clusterapi.core import MACHINES
from fivespot.testing.faults import Fail, Rule
from fivespot.views.leaders import CLUSTER_API_LEASE, MANAGER_LEASE
from system.cli.why.lab_answers import codes, leave_lease, lent, reasons, why

pytestmark = pytest.mark.contract("B4.14")

KEY = Key("default", "lab-1")
WEBHOOK = "validation.machine.cluster.x-k8s.io"
WEBHOOK_DOWN = Fail(500, message=f'failed calling webhook "{WEBHOOK}": connection refused')


def status(lab):
    return lab.rig.do(lab.rig.client.get(SCHEDULED_MACHINES, KEY)).decode()["status"]


def fail(lab, verb, fault=WEBHOOK_DOWN):
    """Let the creation or the deletion of the Machine fail from now on."""
    lent(lab)
    if verb == "create":
        lab.until(2, "19:00")
        lab.run("reclaim lab-1 --now --until 19:20")
        lab.until(2, "19:19")
    lab.rig.cluster.faults.add(Rule(fault, verb=verb, resource="machines"))
    if verb == "create":
        lab.until(2, "19:20")
    else:
        lab.run("reclaim lab-1 --now --for 5h")


@pytest.mark.long(in_ci=[0])
@pytest.mark.parametrize(
    "fault", [WEBHOOK_DOWN, Fail(403, message=f"{WEBHOOK} denied the request")], ids=["500", "403"]
)
@pytest.mark.parametrize(("verb", "start"), [("create", "19:20"), ("delete", "19:05")])
def test_every_view_shows_a_request_that_keeps_failing_and_since_when(lab, verb, start, fault):
    fail(lab, verb, fault)
    lab.rig.wait(600)
    for command in ("why lab-1", "why sms/lab", "tree", "doctor --check machines"):
        said = " ".join(lab.run(command).split())
        assert WEBHOOK in said, command
        assert re.search(r"failing since [^:]*\d\d:" + start[3:], said), said
    answer = why(lab)
    assert answer["verdict"] == "NotAsWanted"
    assert codes(answer)[0] == ("CheckAPIServer" if fault is WEBHOOK_DOWN else "ListAdmissionRules")
    assert ("TakeBack" in codes(answer)) is (verb == "delete")

    lab.rig.cluster.faults.clear()
    lab.rig.wait(600)
    assert (reasons(why(lab)), "requestFailingSince" in status(lab)) == ([], False)


def test_a_request_that_has_only_just_failed_is_no_problem(lab):
    fail(lab, "delete")
    lab.rig.wait(20)
    assert ("requestFailingSince" in status(lab), reasons(why(lab))) == (True, [])


def test_the_start_of_the_failure_outlasts_a_manager(lab):
    fail(lab, "delete")
    lab.rig.wait(120)
    since = status(lab)["requestFailingSince"]
    lab.rig.do(lab.manager.stop())
    lab.start_next_manager()
    lab.rig.wait(120)
    assert status(lab)["requestFailingSince"] == since


def test_a_failure_that_an_earlier_release_reported_is_shown_without_a_time(lab):
    fail(lab, "delete")
    lab.rig.wait(20)
    lab.rig.do(lab.manager.stop())
    as_released = merge_patch({"status": {"requestFailingSince": None}})
    lab.rig.do(lab.rig.client.patch(SCHEDULED_MACHINES, KEY, as_released, subresource="status"))
    answer = why(lab)
    assert (WEBHOOK in answer["headline"], "failing since" in answer["headline"]) == (True, False)
    assert codes(answer)[0] == "CheckAPIServer"


def test_the_manager_is_not_blamed_if_no_lease_is_renewed(lab):
    lent(lab)
    for lease in (MANAGER_LEASE, CLUSTER_API_LEASE):
        leave_lease(lab, lease)
    lab.rig.wait(120)
    answer = why(lab)
    assert (codes(answer)[0], "CheckManager" in codes(answer)) == ("CheckAPIServer", False)


def test_the_time_of_a_return_stays_after_somebody_else_has_deleted_the_machine(lab):
    lent(lab, {"deleteAfterSeconds": 540})
    machine = lab.rig.do(lab.rig.client.get(MACHINES, KEY))
    lab.rig.do(lab.rig.client.delete(MACHINES, KEY, uid=machine.head.uid))
    lab.rig.wait(60)
    lab.run("reclaim lab-1 --for 5h")
    said = []
    for seconds in (30, 150):
        lab.rig.wait(seconds)
        said.append(why(lab)["headline"])
    assert status(lab)["machineDeletionTime"].startswith("2027-03-01T18:05:0")
    assert said[0] == said[1]


@pytest.mark.parametrize("ends_by", ["recovery", "release"])
def test_a_hold_that_cannot_reach_the_guard_is_a_failing_request_and_promises_no_time(lab, ends_by):
    lent(lab)
    lab.rig.cluster.faults.add(Rule(WEBHOOK_DOWN, verb="patch", resource="machines"))
    lab.run("hold lab-1 --until 12:00")
    lab.rig.wait(600)
    for command in ("why lab-1", "tree", "doctor --check machines"):
        assert WEBHOOK in " ".join(lab.run(command).split()), command
    assert "12:00" not in " ".join(
        each["what"] + str(each["at"]) for each in why(lab)["next"] if "drain" in each["what"]
    )

    if ends_by == "recovery":
        lab.rig.cluster.faults.clear()
    else:
        lab.run("release lab-1")
    lab.rig.wait(600)
    assert "requestFailingSince" not in status(lab)
    assert WEBHOOK not in lab.run("why lab-1")


@pytest.mark.contract("B18.6")
def test_a_kill_switch_whose_deletion_fails_stops_the_jobs_and_leaves_the_machine_at_rest(lab):
    lent(lab)
    lab.rig.cluster.faults.add(Rule(WEBHOOK_DOWN, verb="delete", resource="machines"))
    lab.rig.named("lab-1").edit(killSwitch=True)
    lab.rig.wait(300)
    before = lab.rig.do(lab.rig.client.get(MACHINES, KEY)).head
    lab.rig.wait(300)
    assert lab.rig.do(lab.rig.client.get(MACHINES, KEY)).head.version == before.version
    assert before.labels[names.LABEL_STOP_AT] == "now"
    assert "requestFailingSince" in status(lab)
