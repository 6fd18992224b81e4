"""``rehearse`` writes nothing for a server that it must not lend, without consent, or without its rights."""

import asyncio
import json
from datetime import timedelta
from functools import partial

import pytest

from fivespot.api import names
from fivespot.apiserver import StatusError
from fivespot.apiserver.verbs.reviews import Reviews
from fivespot.cli.setup.demo.sample import HOURS, MARKET, STAND_INS, embedded_spec
from fivespot.controllers.scheduledmachineset import SETS
from fivespot.lending.child_kinds import MACHINE_NAME_LABEL
from fivespot.lending.kinds import SCHEDULED_MACHINES
from fivespot.providers.manual.provider import MANUAL_SCHEDULES
from fivespot.providers.registry import shipped_provider, shipped_resource
from fivespot.providers.sdk import build_controller
from fivespot.runtime.objects import rfc3339
from fivespot.runtime.resources import NODES, PODS
from fivespot.testing.cluster.rights import Rights
from fivespot.testing.clusterapi import SIMULATED, SIMULATED_LABEL
from fivespot.testing.clusterapi.core import CLUSTERS
from fivespot.testing.faults import Rule
from system.cli.lab import address

pytestmark = pytest.mark.contract("H3")

FREEZE = shipped_resource("ChangeFreezeSchedule")
COMPOSITE = shipped_resource("CompositeSchedule")


def reasons(theatre, arguments):
    code, outcomes = theatre.rehearse(arguments)
    assert (code, theatre.writes()) == (3, [])
    assert {each["result"] for each in outcomes.values()} == {"skipped"}
    return {name: each["reason"] for name, each in outcomes.items()}


def test_a_server_that_somebody_has_claimed_is_skipped(theatre):
    theatre.lend(*[{}] * 7)
    theatre.lab.run("reclaim lab-1 --for 5m")
    theatre.lab.run("reclaim lab-2 --from 12:25 --for 1h")
    theatre.rig.of(SCHEDULED_MACHINES, "lab-3").edit(enabled=False)
    theatre.rig.of(SCHEDULED_MACHINES, "lab-4").edit(killSwitch=True)
    theatre.lab.run("hold lab-5 --for 1h")
    theatre.copy("lab-6", "reclaiming", on=False)
    theatre.lab.run("reclaim reclaiming --for 1h")
    theatre.copy("lab-7", "lending", on=True)
    theatre.recorder.requests.clear()
    assert list(reasons(theatre, "sms/lab").values()) == [
        "Reclaimed",
        "Booked",
        "ScheduleDisabled",
        "KillSwitchActivated",
        "Held",
        "Reclaimed",
        "Lent",
    ]


def test_a_server_is_skipped_while_the_market_trades_that_its_schedule_excludes(theatre):
    # Its controller does not run, so only the market's own status can tell.
    theatre.rig.do(theatre.rig.cluster.install(shipped_provider(COMPOSITE.kind).definition()))
    theatre.lend({})
    theatre.rig.of(MARKET, "xetra").add({"exchange": "XETR"})
    theatre.rig.of(COMPOSITE, "closed").add({"not": [{"kind": MARKET.kind, "name": "xetra"}]})
    reference = {"apiVersion": COMPOSITE.api_version, "kind": COMPOSITE.kind, "name": "closed"}
    theatre.rig.of(SETS, "lab").edit(template={"spec": {"schedule": reference}})
    theatre.lab.until(1, "12:30")
    theatre.recorder.requests.clear()
    assert reasons(theatre, "lab-1") == {"lab-1": "TradingHours"}


def add_freeze(theatre, begins, **spec):
    """Add a freeze from a number of minutes after now, and run the controllers of freezes and composites."""
    cluster = theatre.rig.cluster
    providers = [shipped_provider(kind.kind) for kind in (FREEZE, COMPOSITE)]

    async def start():
        await cluster.install(*(each.definition() for each in providers))
        return cluster.clock.now()

    async def run_controllers():
        async with cluster.manager(*(partial(build_controller, each) for each in providers), name="freezes"):
            await asyncio.sleep(120)

    begin = theatre.rig.do(start()) + timedelta(minutes=begins)
    theatre.meanwhile(run_controllers())
    freeze = {"from": rfc3339(begin), "until": rfc3339(begin + timedelta(days=2))}
    theatre.rig.of(FREEZE, "audit").add({"freezes": [freeze], **spec})


AUDIT, NIGHTS = {"kind": FREEZE.kind, "name": "audit"}, {"kind": HOURS.kind, "name": "nights"}


@pytest.mark.long(in_ci=[0, 1])
@pytest.mark.parametrize(
    ("begins", "spec", "rule", "is_skipped"),
    [
        (20, {}, {"all": [NIGHTS, AUDIT]}, True),
        (-60, {}, None, True),
        (-60, {}, {"all": [NIGHTS, AUDIT]}, True),
        (-60, {"activeDuring": True}, {"all": [NIGHTS], "not": [AUDIT]}, True),
        (60, {}, {"all": [NIGHTS, AUDIT]}, False),
        (-60, {"activeDuring": True}, {"all": [NIGHTS, AUDIT]}, False),
    ],
)
def test_a_server_is_skipped_during_a_freeze_that_its_schedule_excludes(theatre, begins, spec, rule, is_skipped):
    theatre.lend({})
    add_freeze(theatre, begins, **spec)
    if rule:
        theatre.rig.of(COMPOSITE, "thawed").add(rule)
    theatre.edit_template(schedule={"kind": COMPOSITE.kind, "name": "thawed"} if rule else AUDIT)
    theatre.rig.wait(120)
    outcome = theatre.rehearse("lab-1")[1]["lab-1"]
    if is_skipped:
        assert (outcome["reason"], "audit" in outcome["cause"], theatre.writes()) == ("ChangeFreeze", True, [])
        assert "audit" in theatre.rig.run(outcome["remedies"][0]["command"].removeprefix("fivespot ")).stdout
    else:
        assert outcome["result"] == "passed"


def test_a_server_is_skipped_from_shortly_before_its_night_until_it_is_back(theatre):
    theatre.lend({})
    theatre.lab.until(1, "18:31")
    assert reasons(theatre, "lab-1") == {"lab-1": "OpensSoon"}
    theatre.lab.until(1, "19:10")
    assert reasons(theatre, "lab-1") == {"lab-1": "Lent"}
    theatre.lab.until(2, "06:58")
    assert reasons(theatre, "lab-1") == {"lab-1": "ScheduleActive"}


def test_an_opening_or_a_booking_after_the_end_is_no_obstacle(theatre):
    theatre.lend({})
    theatre.lab.until(1, "18:31")
    theatre.lab.run("reclaim lab-1 --from 18:55 --for 1h")
    assert theatre.rehearse("lab-1 --for 20m")[0] == 0


def test_a_spec_that_no_twin_could_lend_is_skipped(theatre):
    theatre.lend({}, {})
    theatre.copy("lab-1", "cloud", on=False, infrastructureSpec=embedded_spec(SIMULATED.machine, {"address": "a"}))
    theatre.copy("lab-2", "pooled", on=False, infrastructureSpec=embedded_spec(STAND_INS.machine, {"pool": "racks"}))
    assert reasons(theatre, "cloud pooled") == {"cloud": "NoAddress", "pooled": "NoAddress"}


def test_a_set_does_not_pass_while_a_host_has_no_member(theatre):
    theatre.lend({})
    theatre.copy("lab-1", "lab-2", on=False)
    hosts = theatre.rig.of(SETS, "lab").get()["spec"]["hosts"]
    theatre.rig.of(SETS, "lab").edit(hosts=[*hosts, {"name": "lab-2", "infrastructure": {"address": "192.0.2.102"}}])
    theatre.rig.wait(30)
    code, outcomes = theatre.rehearse("sms/lab")
    assert (code, outcomes["lab-1"]["result"], outcomes["lab-2"]["reason"]) == (3, "passed", "NotMade")
    assert "lab-2" in theatre.lab.run(outcomes["lab-2"]["remedies"][0]["command"])


def test_a_server_whose_schedule_is_misspelt_passes_with_a_warning(theatre):
    theatre.lend({})
    theatre.edit_template(schedule={"name": "nigths"})
    assert theatre.rehearse("lab-1")[0] == 0
    warning, _last_clean_up = json.loads(theatre.result.stdout)["warnings"]
    assert "nigths" in theatre.lab.run(warning.rpartition(": ")[2])


def test_a_server_with_two_names_is_rehearsed_once(theatre):
    theatre.lend({})
    theatre.copy("lab-1", "second", on=False)
    code, outcomes = theatre.rehearse("lab-1 second")
    assert (code, outcomes["lab-1"]["result"], outcomes["second"]["reason"]) == (3, "passed", "SameServer")


def test_somebody_elses_object_with_the_twins_name_is_left_alone(theatre):
    theatre.lend({}, {})
    theatre.copy("lab-2", "lab-1-rehearsal", on=False)
    before = theatre.rig.of(SCHEDULED_MACHINES, "lab-1-rehearsal").get()
    code, outcomes = theatre.rehearse("lab-1")
    assert (code, outcomes["lab-1"]["reason"], theatre.left()) == (1, "NameTaken", [])
    assert theatre.rig.of(SCHEDULED_MACHINES, "lab-1-rehearsal").get() == before
    assert "overrides" not in theatre.rig.of(MANUAL_SCHEDULES, "lab-1-rehearsal").get()["spec"]


@pytest.mark.contract("H5")
def test_it_names_the_servers_and_lends_them_only_after_a_yes(theatre):
    theatre.lend({}, {})
    assert "--yes" in theatre.rig.refusal("rehearse sms/lab")
    declined = theatre.answer("sms/lab", "")
    assert ("lab-1, lab-2" in declined.stderr, declined.exit_code != 0, theatre.writes()) == (True, True, [])
    assert theatre.answer("sms/lab", "y").exit_code == 0


@pytest.mark.contract("H5")
def test_all_missing_rights_are_named_at_once(theatre, monkeypatch):
    def review(self, group, kind, spec):
        asked = spec["resourceAttributes"]
        return {"allowed": (asked["verb"], asked["resource"]) not in {("delete", "manualschedules"), ("list", "nodes")}}

    theatre.lend({})
    monkeypatch.setattr(Reviews, "_status", review)
    refusal = theatre.rig.refusal("rehearse lab-1 --yes")
    assert ("delete manualschedules" in refusal, "list nodes" in refusal, "pods" in refusal) == (True, True, False)
    assert theatre.writes() == []


@pytest.mark.contract("H5")
def test_the_rights_that_the_help_states_suffice_for_a_pass_and_for_a_cause(theatre):
    def rule(resource, verbs):
        return {"apiGroups": [resource.group], "resources": [resource.plural], "verbs": verbs.split()}

    in_namespace = [
        rule(SCHEDULED_MACHINES, "get list watch create patch delete"),
        rule(MANUAL_SCHEDULES, "get list create patch delete"),
        rule(HOURS, "get"),
        rule(PODS, "list watch create delete"),
    ]
    reviews = {"apiGroups": ["authorization.k8s.io"], "resources": ["selfsubjectaccessreviews"], "verbs": ["create"]}
    rights = theatre.rig.cluster._rights["cli"] = Rights("cli")
    rights.bind(
        [
            {"kind": "Role", "metadata": {"namespace": "default"}, "rules": in_namespace},
            {"kind": "ClusterRole", "rules": [rule(NODES, "list"), reviews]},
        ],
        owner_rights=True,
    )
    theatre.lend({}, {})
    theatre.lab.set_fault(2, "off")
    _, outcomes = theatre.rehearse("lab-1 lab-2")
    assert (outcomes["lab-1"]["result"], theatre.left()) == ("passed", [])
    assert "off or unreachable" in outcomes["lab-2"]["cause"]


@pytest.mark.contract("H5")
def test_a_refusal_by_an_admission_policy_comes_before_anything_is_written(theatre):
    class Refuse:
        async def apply(self, request, handler):
            return StatusError(403, "Forbidden", "you may not create machines.cluster.x-k8s.io").response()

    theatre.lend({})
    theatre.rig.cluster.faults.clear()
    theatre.rig.cluster.faults.add(Rule(Refuse(), verb="create", resource="scheduledmachines"), Rule(theatre.recorder))
    assert "may not create machines" in theatre.rig.refusal("rehearse lab-1 --yes")
    assert theatre.writes() == []


def test_what_would_fail_every_server_is_refused_ahead(theatre):
    theatre.lend({})
    assert "at least 5m" in theatre.rig.refusal("rehearse lab-1 --yes --for 4m")
    assert "24h" in theatre.rig.refusal("rehearse lab-1 --yes --for 25h")
    theatre.rig.of(NODES, "permanent", "").edit(unschedulable=True)
    assert "no permanent node" in theatre.rig.refusal("rehearse lab-1 --yes")
    theatre.rig.of(CLUSTERS, "prod").annotate({names.ANNOTATION_CONNECT: "the uid of another cluster"})
    assert "--workload-kubeconfig" in theatre.rig.refusal("rehearse lab-1 --yes")
    assert theatre.writes() == []


def add_node(theatre, name, *, joined_as=None, at=None, **spec):
    labels = {SIMULATED_LABEL: "", **({MACHINE_NAME_LABEL: joined_as} if joined_as else {})}
    addresses = [{"type": "InternalIP", "address": at}] if at else []
    status = {"addresses": addresses, "conditions": [{"type": "Ready", "status": "True"}]}
    theatre.rig.do(
        theatre.client.create(NODES, {"metadata": {"name": name, "labels": labels}, "spec": spec, "status": status})
    )


def test_the_peer_runs_neither_on_a_lent_node_nor_on_a_server_that_should_be_back(theatre):
    theatre.lend({}, {}, {}, {}, {})
    theatre.rig.of(NODES, "permanent", "").edit(unschedulable=True)
    tainted = [{"key": "node-role.kubernetes.io/control-plane", "effect": "NoSchedule"}]
    add_node(theatre, "master", joined_as="master", providerID="remote-machine://192.0.2.1:22", taints=tainted)
    add_node(theatre, "registered-again", joined_as="no-longer-listed")
    add_node(theatre, "never-deleted", joined_as="lab-3", providerID="remote-machine://desk:22")
    add_node(theatre, "lab-4")
    add_node(theatre, "other-distribution", at=address(5))
    theatre.copy("lab-2", "always", on=True)
    theatre.rig.wait(120)
    assert theatre.rehearse("lab-1")[0] == 0
    assert theatre.created(PODS)[0]["spec"]["nodeName"] == "master"
