"""`fivespot why` on a real server, compared with the status that the manager writes."""

from __future__ import annotations

import asyncio
import json
import os
import subprocess
import sys
from collections.abc import Callable, Iterator
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

import click
import pytest

from controlplane import Api, ControlPlane
from fivespot.cli.daily.why.ask import WhyQuery
from fivespot.cli.daily.why.render import render
from fivespot.cli.shared.cluster.selection import Selection
from fivespot.cli.shared.cluster.session import Session
from fivespot.runtime import ConfigError, connect
from fivespot.views.explanation.brief import brief
from fivespot.views.explanation.document import to_json
from fivespot.views.explanation.explain import Explanation
from fivespot.views.explanation.verdict import Settled
from fivespot.views.facts import Claim
from harness import ManagerProcess
from harness.providers import PROVIDER_GROUP, ProviderKind
from support import eventually
from support.busy_machine import HANG_SECONDS
from support.machines import MACHINE
from support.measurements import caught_up
from support.refusals import foreign, machine_quota
from support.rig import BOOTSTRAP, MACHINES, Rig

Json = dict[str, Any]
Why = Callable[..., Explanation]
SECRET = "Pr1v4te"


@pytest.fixture(scope="module")
def provider(control_plane: ControlPlane) -> Iterator[ProviderKind]:
    kind = ProviderKind(control_plane.api, "WhyPlayed")
    kind.install()
    yield kind
    kind.remove(wait=False)


@pytest.fixture(scope="module")
def administrator(control_plane: ControlPlane, tmp_path_factory: pytest.TempPathFactory) -> Path:
    return control_plane.kubeconfig(tmp_path_factory.mktemp("why") / "kubeconfig")


@pytest.fixture
def rig(api: Api, namespace: str, provider: ProviderKind, manager: ManagerProcess) -> Rig:
    """A namespace with a Cluster, an inactive schedule ``hours``, and the manager running."""
    provider.create(namespace, active=False)
    # Otherwise the manager may see the first machine before the verdict, and report that.
    caught_up(manager, api.get(provider.api_version, provider.kind, "hours", namespace))
    return Rig(api, namespace, provider=provider)


@pytest.fixture
def why(rig: Rig, administrator: Path) -> Why:
    """Run `fivespot why` for the rig's machine, by default as the administrator."""

    def look(kubeconfig: Path | None = None) -> Explanation:
        found = asyncio.run(ask(f"{rig.namespace}/{rig.name}", str(kubeconfig or administrator)))
        text = click.unstyle(render(found))
        assert text.splitlines()[0]
        assert SECRET not in text
        return found

    return look


async def ask(name: str, kubeconfig: str) -> Explanation:
    async with await connect(kubeconfig=kubeconfig) as connection:
        [found] = await WhyQuery(Selection((name,))).ask(Session(connection))
    assert isinstance(found, Explanation)
    return found


def in_hours(hours: float) -> str:
    return (datetime.now(UTC) + timedelta(hours=hours)).replace(microsecond=0).isoformat().replace("+00:00", "Z")


def decider(found: Explanation) -> str:
    [name] = [rung.name for rung in found.precedence if rung.decides]
    return name


def commands(found: Explanation) -> str:
    return "\n".join(remedy.command for remedy in found.remedies)


def agrees(rig: Rig, found: Explanation) -> None:
    """Check that its answer equals the controller's report: the same code evaluates the same state."""
    status = rig.status
    [ready] = [condition for condition in status["conditions"] if condition["type"] == "Ready"]
    assert (found.phase, found.reason, found.message) == (status["phase"], ready["reason"], status["message"])
    assert (found.settled is Settled.AS_WANTED) is (ready["status"] == "True")
    assert found.reported is None


def test_a_machine_from_down_over_up_to_the_end_of_its_grace(rig: Rig, why: Why) -> None:
    ends = in_hours(2)
    rig.provider.status(rig.namespace, nextTransitionTime=ends)
    rig.create(gracefulShutdownTimeout="1h")
    rig.wait_phase("Inactive", "ScheduleInactive")
    found = why()
    agrees(rig, found)
    assert found.headline.startswith(f"{rig.namespace}/web is back with its owner until ")
    assert (found.up, found.decided_by, decider(found)) == (False, "ScheduleInactive", "WhyPlayed/hours")
    [begins] = found.next
    assert begins.at == datetime.fromisoformat(ends)
    assert begins.what == "schedule hours opens, and the server is lent"

    rig.active(True)
    rig.wait_phase("Active", "MachineCreated")
    found = why()
    agrees(rig, found)
    assert found.headline_facts.place[0].claim is Claim.JOINING
    assert f"kubectl -n {rig.namespace} describe machines.cluster.x-k8s.io web" in commands(found)

    rig.node_ready()
    rig.wait_phase("Active", "MachineReady")
    found = why()
    agrees(rig, found)
    assert found.headline.startswith(f"{rig.namespace}/web is lent until ")
    assert (found.up, found.due, found.remedies) == (True, (), ())
    assert [entry.what for entry in found.next] == [
        "schedule hours closes, and a grace period of 1 h begins (gracefulShutdownTimeout)"
    ]

    rig.active(False)
    status = rig.wait_phase("ShuttingDown", "GracePeriodActive")
    found = why()
    agrees(rig, found)
    assert f"is lent until its drain begins at {status['nextCleanup']}" in found.headline
    assert found.next[0].at == datetime.fromisoformat(status["nextCleanup"])
    rig.provider.status(rig.namespace, nextTransitionTime=in_hours(0.5))
    assert "opens again before the grace period ends, so the server stays lent" in why().next[0].what


def test_a_schedule_without_a_verdict_in_each_of_its_four_ways(rig: Rig, why: Why) -> None:
    rig.create(gracefulShutdownTimeout="1h")
    rig.active(True)
    rig.wait_phase("Active", "MachineCreated")
    rig.node_ready()
    rig.wait_phase("Active", "MachineReady")

    rig.provider.ready(rig.namespace, ready="False", reason="Odd", message="the source is away")
    rig.wait_condition("Ready", "False", "ProviderNotReady")
    found = why()
    agrees(rig, found)
    assert "and no end is known" in found.headline
    assert "The schedule counts as active until it gives a verdict." in found.headline
    assert "is not Ready: the source is away" in found.headline
    assert (found.schedule.resolved, found.up) == (False, True)
    assert f"kubectl -n {rig.namespace} describe whyplayeds.{PROVIDER_GROUP} hours" in commands(found)

    rig.provider.status(rig.namespace, active=None, conditions=None)
    rig.wait_condition("Ready", "False", "StatusActiveMissing")
    found = why()
    agrees(rig, found)
    assert "Its controller has not written one yet or is not running" in found.headline

    rig.edit(schedule={"name": "gone"})
    rig.wait_condition("Ready", "False", "ProviderNotFound")
    found = why()
    agrees(rig, found)
    assert "Its schedule gives no verdict" in found.headline
    assert "counts as active" not in found.headline
    assert [entry.state for entry in found.precedence][-1] == "no verdict, and never was one: not active"
    assert f"kubectl -n {rig.namespace} get whyplayeds.{PROVIDER_GROUP}" in commands(found)

    rig.edit(schedule={"kind": "NotInstalled"})
    rig.wait_condition("Ready", "False", "ProviderCRDNotInstalled")
    found = why()
    agrees(rig, found)
    assert "install the provider, or correct spec.schedule.kind" in found.headline
    assert f"kubectl api-resources --api-group={PROVIDER_GROUP}" in commands(found)


def test_who_decides_before_the_schedule(rig: Rig, why: Why) -> None:
    rig.create()
    rig.active(True)
    rig.wait_phase("Active", "MachineCreated")
    rig.edit(enabled=False)
    rig.wait_phase("Disabled", "ScheduleDisabled")
    found = why()
    agrees(rig, found)
    assert (decider(found), found.settled, found.because) == (
        "spec.enabled",
        Settled.AS_WANTED,
        "spec.enabled is false",
    )
    [remedy] = found.remedies
    assert remedy.command == (
        f'kubectl -n {rig.namespace} patch scheduledmachines web --type=merge -p \'{{"spec":{{"enabled":true}}}}\''
    )
    rig.edit(enabled=True, killSwitch=True)
    rig.wait_phase("Terminated", "KillSwitchActivated")
    found = why()
    agrees(rig, found)
    assert decider(found) == "spec.killSwitch"
    assert brief(found).cause == "Its kill switch is on."
    assert '{"spec":{"killSwitch":false}}' in commands(found)
    # The schedule's next change would change nothing.
    rig.provider.status(rig.namespace, nextTransitionTime=in_hours(1))
    assert why().next == ()


def test_what_is_in_the_way_of_a_machine(rig: Rig, why: Why) -> None:
    theirs = rig.api.create(foreign(BOOTSTRAP, rig.namespace))
    rig.create(clusterName="nowhere")
    rig.active(True)
    rig.wait_phase("Pending", "ClusterNotFound")
    found = why()
    agrees(rig, found)
    assert f"Cluster {rig.namespace}/nowhere does not exist" in found.headline
    assert f"kubectl -n {rig.namespace} get clusters.cluster.x-k8s.io" in commands(found)
    rig.delete()
    eventually(lambda: rig.find() is None, what="it is gone")

    rig.create()
    rig.wait_phase("Error", "MachineCreationFailed")
    found = why()
    agrees(rig, found)
    assert "A step has failed: StandInBootstrap" in found.headline
    assert f"kubectl -n {rig.namespace} get standinbootstraps.bootstrap.cluster.x-k8s.io web -o yaml" in commands(found)
    assert theirs["metadata"]["name"] == "web"

    machine_quota(rig.api, rig.namespace, 0)
    rig.api.delete(*BOOTSTRAP, "web", rig.namespace)
    eventually(lambda: "exceeded quota" in rig.status["message"], what="the quota is in the way now")
    found = why()
    agrees(rig, found)
    assert "exceeded quota: machines" in found.headline
    assert f"kubectl -n {rig.namespace} describe resourcequota" in commands(found)
    assert found.next[0].what.startswith("the step is retried within 5 min")


def test_a_pause_holds_what_is_due(rig: Rig, why: Why) -> None:
    rig.create()
    rig.wait_phase("Inactive", "ScheduleInactive")
    rig.api.patch("cluster.x-k8s.io/v1beta2", "Cluster", "prod", rig.namespace, {"spec": {"paused": True}})
    # Should the manager hear of the schedule first, there would be a machine.
    rig.wait_condition("Paused", "True")
    rig.active(True)
    rig.wait_phase("Pending", "Paused")
    found = why()
    agrees(rig, found)
    assert "It stays as it is, because Cluster prod is paused." in found.headline
    assert ("Paused", "Cluster prod is paused") in [(said.type, said.message) for said in found.also]
    assert f"kubectl -n {rig.namespace} patch clusters.cluster.x-k8s.io prod" in commands(found)
    assert [rung.state for rung in found.precedence if rung.name == "Cluster prod"] == ["is paused"]


def test_a_lost_machine_waits_for_its_replacement(rig: Rig, why: Why) -> None:
    rig.create()
    rig.active(True)
    rig.wait_phase("Active", "MachineCreated")
    # As if others had been lost: the wait then is 80 s, long enough to be looked at on a busy machine.
    earlier = {"count": 3, "lastTime": in_hours(0), "uid": "of-an-earlier-machine"}
    rig.api.patch_status(*MACHINE, "web", rig.namespace, {"replacements": earlier})
    rig.api.delete(*MACHINES, "web", rig.namespace)
    rig.wait_phase("Pending", "ReplacementDelayed")
    found = why()
    agrees(rig, found)
    assert "Replacement 4 is created at" in found.headline
    [due] = [entry.at for entry in found.next if entry.what == "replacement 4 is created"]
    assert due is not None
    assert timedelta(0) < due - found.at <= timedelta(seconds=81)
    assert f"kubectl -n {rig.namespace} events --for ScheduledMachine/web" in commands(found)


def test_a_deletion_tells_what_it_waits_for(rig: Rig, why: Why) -> None:
    rig.create()
    rig.active(True)
    rig.wait_phase("Active", "MachineCreated")
    rig.hold_machine()
    rig.delete()
    rig.wait_phase("ShuttingDown", "NodeDraining")
    found = why()
    assert found.headline_facts.where.startswith(f"{rig.namespace}/web is on its way back")
    assert brief(found).cause == "Its ScheduledMachine is being deleted."
    assert (found.decided_by, decider(found)) == ("Deletion", "deletion of the ScheduledMachine")
    assert found.settled is Settled.NOT_AS_WANTED
    rig.let_machine_go()
    eventually(lambda: rig.find() is None, what="it is gone")
    with pytest.raises(ConfigError, match=f"there is no ScheduledMachine web in namespace {rig.namespace}"):
        why()


# Rights --------------------------------------------------------------------------------------------------------------


def person(plane: ControlPlane, namespace: str, folder: Path, name: str, *resources: tuple[str, str]) -> Path:
    """A kubeconfig of somebody who may get these resources (group, plural) in the namespace, and nothing else."""
    api, rbac = plane.api, "rbac.authorization.k8s.io/v1"
    rules = [{"apiGroups": [group], "resources": [plural], "verbs": ["get"]} for group, plural in resources]
    metadata = {"name": name, "namespace": namespace}
    user = user_of(namespace, name)
    subject = {"kind": "User", "name": user, "apiGroup": "rbac.authorization.k8s.io"}
    role = {"kind": "Role", "name": name, "apiGroup": "rbac.authorization.k8s.io"}
    api.create({"apiVersion": rbac, "kind": "Role", "metadata": metadata, "rules": rules})
    binding = {"apiVersion": rbac, "kind": "RoleBinding", "metadata": metadata}
    api.create({**binding, "subjects": [subject], "roleRef": role})
    group, plural = resources[-1]
    attributes = {"verb": "get", "group": group, "resource": plural, "namespace": namespace}
    review = {"spec": {"user": user, "resourceAttributes": attributes}}
    reviews = "/apis/authorization.k8s.io/v1/subjectaccessreviews"
    eventually(lambda: api.request("POST", reviews, review)["status"]["allowed"], what="the role counts")
    return plane.user_kubeconfig(folder / name, user, namespace=namespace)


def user_of(namespace: str, name: str) -> str:
    # It stands in a certificate, which limits its length.
    return f"{name}-of-{namespace[-12:]}"


OWN = ("5spot.finos.org", "scheduledmachines")
SCHEDULES = (PROVIDER_GROUP, "whyplayeds")
CAPI = ("cluster.x-k8s.io", "*")
CHILDREN = (("bootstrap.cluster.x-k8s.io", "*"), ("infrastructure.cluster.x-k8s.io", "*"))


def test_the_rights_of_a_person_in_one_namespace_are_enough(
    rig: Rig, why: Why, control_plane: ControlPlane, tmp_path: Path
) -> None:
    rig.create()
    rig.active(True)
    rig.wait_phase("Active", "MachineCreated")
    rig.node_ready()
    rig.wait_phase("Active", "MachineReady")
    mark = control_plane.audit_log.mark()
    reader = person(control_plane, rig.namespace, tmp_path, "whole", OWN, CAPI, *CHILDREN, SCHEDULES)
    found = why(reader)
    agrees(rig, found)
    assert found.settled is Settled.AS_WANTED
    # CRDs are cluster-scoped, so this user learns what is served from discovery.
    assert {unread.resource for unread in found.unread} == {"customresourcedefinitions.apiextensions.k8s.io"}
    assert all(unread.instead for unread in found.unread)
    verbs = {
        event["verb"]
        for event in control_plane.audit(since=mark)
        if event["user"]["username"] == user_of(rig.namespace, "whole")
    }
    assert verbs == {"get"}, "it reads, and nothing else"

    reader = person(control_plane, rig.namespace, tmp_path, "blind", OWN, CAPI, *CHILDREN)
    found = why(reader)
    # The controller's report is current, so it answers for the schedule that this user cannot read.
    agrees(rig, found)
    assert found.settled is Settled.AS_WANTED
    assert [unread.denied for unread in found.unread if unread.resource == f"whyplayeds.{PROVIDER_GROUP}"] == [True]

    reader = person(control_plane, rig.namespace, tmp_path, "narrow", OWN, SCHEDULES)
    assert why(reader).settled is Settled.AS_WANTED, "by the controller's report, as under the shipped roles"
    reader = person(control_plane, rig.namespace, tmp_path, "stranger", SCHEDULES)
    with pytest.raises(
        ConfigError, match=r"you may not read ScheduledMachine .*kubectl auth can-i get scheduledmachines"
    ):
        why(reader)


@pytest.mark.contract("B4.8")
def test_nothing_of_an_embedded_spec_is_reported(rig: Rig, why: Why) -> None:
    secret = {"token": f"{SECRET}-token", "files": [{"content": f"password={SECRET}"}]}
    rig.create(
        bootstrapSpec={
            "apiVersion": "bootstrap.cluster.x-k8s.io/v1beta1",
            "kind": "StandInBootstrap",
            "spec": secret,
        },
        infrastructureSpec={
            "apiVersion": "infrastructure.cluster.x-k8s.io/v1beta1",
            "kind": "NotInstalledMachine",
            "spec": {"userData": SECRET},
        },
    )
    rig.active(True)
    rig.wait_phase("Error", "MachineCreationFailed")
    found = why()
    agrees(rig, found)
    assert "kubectl api-resources --api-group=infrastructure.cluster.x-k8s.io" in commands(found)
    assert SECRET not in json.dumps(to_json(found))


# The command ---------------------------------------------------------------------------------------------------------


def test_the_command_connects_by_the_context_and_tells_by_its_exit_code(
    rig: Rig, control_plane: ControlPlane, tmp_path: Path
) -> None:
    rig.create()
    rig.wait_phase("Inactive", "ScheduleInactive")
    kubeconfig = control_plane.kubeconfig(tmp_path / "local", namespace=rig.namespace)
    done = subprocess.run(
        [sys.executable, "-m", "fivespot.cli", "why", "web"],
        capture_output=True,
        text=True,
        check=False,
        timeout=HANG_SECONDS,
        env={**os.environ, "KUBECONFIG": str(kubeconfig)},
    )
    assert (done.returncode, done.stderr) == (0, "")
    assert "Its schedule hours is inactive." in done.stdout
    assert len(done.stdout.splitlines()) <= 6
    assert "\x1b" not in done.stdout
