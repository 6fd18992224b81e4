"""``kubectl fivespot`` on a real control plane with Cluster API, and the pages that show its output."""

from __future__ import annotations

import json
import shlex
import signal
import subprocess
from collections.abc import Callable
from pathlib import Path

import pytest

from fivespot.api import names
from fivespot.cli.setup.doctor.checks import CHECK_NAMES
from harness import FLEET_ACCOUNT, MANIFESTS, SYSTEM_NAMESPACE, ManagerProcess
from support import eventually
from support.environment import Environment
from support.machines import machine, reference, schedule
from support.transcript import replay, shell, shell_environment

Shell = dict[str, str]

TEAM = "team-a"
OFFICE = {"timezone": "Europe/Berlin", "windows": [{"days": ["mon-fri"], "start": "08:00", "end": "18:00"}]}
SLOW_CLOCK = """
from datetime import UTC, datetime, timedelta
from fivespot.runtime.clock import SystemClock
SystemClock.now = lambda self: datetime.now(UTC) - timedelta(minutes=5)
"""


def user(environment: Environment, home: Path, name: str = "alice", group: str | None = "system:masters") -> Shell:
    config = environment.plane.user_kubeconfig(home / f"{name}.kubeconfig", name, group=group, namespace=TEAM)
    return shell_environment(home, environment.plane.binaries.kubectl, config)


def run(script: str, who: Shell) -> str:
    done = shell(script, who)
    assert done.returncode == 0, done.stdout
    return done.stdout


def findings(flags: str, who: Shell) -> dict[str, list[str]]:
    report = json.loads(shell(f"kubectl fivespot doctor -o json {flags}", who).stdout)
    return {check["name"]: [finding["code"] for finding in check["findings"]] for check in report["checks"]}


def add_machine(environment: Environment, name: str, follows: str = "build-farm") -> None:
    family = environment.family
    kinds = {"bootstrapSpec": family.bootstrap, "infrastructureSpec": family.machine}
    specs = {field: {"apiVersion": kind.api_version, "kind": kind.kind, "spec": {}} for field, kind in kinds.items()}
    environment.api.create(machine(name, TEAM, schedule=reference(kind="ManualSchedule", name=follows), **specs))


def populate(environment: Environment, who: Shell) -> None:
    """Create the namespace of the pages: two schedules, and two machines that are up."""
    run(f"kubectl create namespace {TEAM}", who)
    environment.create_cluster(TEAM)
    environment.api.create(schedule("office-hours", TEAM, OFFICE))
    environment.api.create(schedule("build-farm", TEAM, {"enabled": True}) | {"kind": "ManualSchedule"})
    run("kubectl wait manualschedule/build-farm --for=condition=Ready", who)
    for name in ("ci-1", "ci-2"):
        add_machine(environment, name)
    run("kubectl wait sm --all --for=condition=MachineReady --timeout=2m", who)


def test_doctor_accepts_the_shipped_definitions_roles_and_policies(environment: Environment, tmp_path: Path) -> None:
    found = findings("-n default --check crds --check rights --check policies", user(environment, tmp_path))
    assert found == {"crds": [], "rights": [], "policies": []}


def test_the_role_for_editors_allows_a_reclaim_under_the_users_name(environment: Environment, tmp_path: Path) -> None:
    alice, carol = user(environment, tmp_path), user(environment, tmp_path, "carol", None)
    namespace = environment.namespace("owner")
    environment.api.create(machine("web", namespace))
    reclaim = f"fivespot reclaim -n {namespace} --all --for 1h"
    run(f"kubectl apply --server-side -f {shlex.quote(str(MANIFESTS))}/users/user-roles.yaml", alice)

    def attempt(role: str) -> subprocess.CompletedProcess[str]:
        run(f"kubectl -n {namespace} create rolebinding {role} --clusterrole=5spot-{role} --user=carol", alice)
        verb = "patch" if role == "edit" else "list"
        eventually(lambda: shell(f"kubectl -n {namespace} auth can-i {verb} sm", carol).returncode == 0)
        return shell(reclaim, carol)

    assert attempt("view").returncode == 1
    done = attempt("edit")
    assert (done.returncode, "reclaimed by carol" in done.stdout) == (0, True), done.stdout
    # The role does not cover Machines, so the command waits for the controller's answer.
    assert "  now: " in done.stdout
    environment.delete_namespace(namespace)


@pytest.mark.long
def test_doctor_trusts_a_labelled_deployment_only_if_an_administrator_named_its_account(
    environment: Environment, tmp_path: Path, request: pytest.FixtureRequest
) -> None:
    alice, namespace = user(environment, tmp_path), environment.namespace("bait", cluster=None)
    checks, label = "-n default --check versions --check manager --check policies", "app.kubernetes.io/name=fivespot"
    cleanup = f"kubectl -n {namespace} delete --ignore-not-found deployment/bait clusterrolebinding/{namespace}"
    request.addfinalizer(lambda: run(cleanup, alice))
    run(f"kubectl -n {namespace} create deployment bait --replicas=0 --image=fivespot:0.0.1 -- manager", alice)
    run(f"kubectl -n {namespace} label deployment bait {label}", alice)
    found = findings(f"{checks} --check rights", alice)
    assert "UnknownManager" in found.pop("manager")
    assert found == {"versions": [], "rights": [], "policies": []}

    grant = f"--clusterrole=5spot-runtime --serviceaccount={namespace}:default"
    run(f"kubectl create clusterrolebinding {namespace} {grant}", alice)
    run(f"kubectl label clusterrolebinding {namespace} {label}", alice)
    found = findings(checks, alice)
    assert set(found.pop("manager")) == {"ManagerDown"}
    assert found == {"versions": ["VersionSkew"], "policies": ["PolicyNotInForce"]}


# Kubernetes 1.34 quotes the type of a value that fails a rule, and not the value.
@pytest.mark.long
@pytest.mark.usefixtures("newest_kubernetes")
@pytest.mark.timeout(900)
def test_the_pages_show_what_the_plugin_prints(own_environment: Callable[..., Environment], tmp_path: Path) -> None:
    environment = own_environment()
    alice, bob = user(environment, tmp_path), user(environment, tmp_path, "bob", None)
    populate(environment, alice)
    assert run("kubectl __complete fivespot why ci 2>/dev/null", alice).split() == ["ci-1", "ci-2", ":4"]

    run("kubectl create role look --verb=get,list --resource=scheduledmachines", alice)
    run("kubectl create rolebinding look --role=look --user=bob", alice)
    assert "not readable" in run("kubectl fivespot tree", bob)
    assert shell("kubectl fivespot hold ci-1 --for 1h", bob).returncode == 1
    assert {code for codes in findings(f"-n {TEAM}", bob).values() for code in codes} == {"NotChecked"}

    with subprocess.Popen(["kubectl", "fivespot", "top", "-o", "json"], env=alice, stdout=subprocess.PIPE) as top:
        assert top.stdout is not None
        try:
            messages = (json.loads(line)["message"] for line in top.stdout)
            assert any(message.startswith("Active") for message in messages)
            run("kubectl fivespot hold ci-2 --for 5s", alice)
            assert any(message.startswith("held by alice") for message in messages)
            assert "resumed" in messages
        finally:
            top.send_signal(signal.SIGINT)
    assert top.returncode == 0

    replay(Path(__file__).with_name("daily_commands.md"), alice)
    replay(Path(__file__).with_name("mistakes.md"), alice)


@pytest.mark.long
@pytest.mark.timeout(900)
def test_doctor_finds_a_fault_of_each_sort(own_environment: Callable[..., Environment], tmp_path: Path) -> None:
    environment = own_environment()
    alice = user(environment, tmp_path)
    populate(environment, alice)
    assert findings("--check manager", alice) == {"manager": ["ManagerDown"]}
    shipped = environment.api.get("apps/v1", "Deployment", FLEET_ACCOUNT, SYSTEM_NAMESPACE)["spec"]["template"]["spec"]
    arguments = [each for each in shipped["containers"][0]["args"][1:] if each != "--metrics-secure"]
    with ManagerProcess(environment.plane, *arguments, account=FLEET_ACCOUNT):
        run(f"kubectl -n {SYSTEM_NAMESPACE} wait --for=create lease/5spot-fleet-leader", alice)
        run("kubectl fivespot doctor --strict", alice)
    run(f"kubectl -n {SYSTEM_NAMESPACE} scale deployment/{FLEET_ACCOUNT} --replicas=0", alice)

    environment.manager.stop()
    (tmp_path / "sitecustomize.py").write_text(SLOW_CLOCK)
    variables = {"PYTHONPATH": str(tmp_path), "POD_NAME": "5spot-controller-x7k2p"}
    with ManagerProcess(environment.plane, "--enable-leader-election", environment=variables) as manager:
        plant_faults(environment, alice)
        expected = {
            "versions": ["VersionSkew"],
            "crds": ["CrdOutdated", "CrdVersionSkew"],
            "takeover": [],
            "manager": ["Stopped"],
            "namespaces": [],
            "rights": ["RightMissing"],
            "surplus": [],
            "policies": ["PolicyNotInForce"],
            "clock": ["ManagerClockSkew"],
            "messages": [],
            "endpoints": [],
            "providers": ["ProviderSilent", "ScheduleNotReady"],
            "verdicts": [],
            "clusters": [],
            "keys": [],
            "hosts": [],
            "add-ons": [],
            "machines": ["MachineFailed"],
            "orphans": ["Orphan"],
            "finalizers": ["FinalizerStuck"],
        }
        assert tuple(expected) == CHECK_NAMES
        assert findings("--stuck-after 0s", alice) == expected
        replay(Path(__file__).with_name("doctor.md"), alice)

        # Every command that it suggests can be run, and those that promise a repair keep the promise.
        (tmp_path / "manifests").symlink_to(MANIFESTS)
        report = json.loads(shell("fivespot doctor --stuck-after 0s -o json", alice).stdout)
        for command in (finding["command"] for check in report["checks"] for finding in check["findings"]):
            done = shell(command, alice)
            assert done.returncode == command.startswith(("fivespot why", "kubectl auth can-i")), done.stdout
        repaired = ("crds", "manager", "policies", "orphans")
        # No command changes the Deployment's image, which stays older than the definitions.
        left = {name: [] for name in repaired} | {"crds": ["CrdVersionSkew"]}
        assert findings(" ".join(f"--check {name}" for name in repaired), alice) == left

        manager.kill()
        assert findings("--check manager", alice) == {"manager": ["ManagerDown"]}


def plant_faults(environment: Environment, who: Shell) -> None:
    api, kind = environment.api, environment.family.bootstrap
    api.create(schedule("nights", TEAM, {**OFFICE, "timezone": "Europe/Munich"}))
    environment.schedules.create(TEAM, "spot-price", active=True, nextTransitionTime="2020-01-01T06:00:00Z")
    add_machine(environment, "ci-3", "bulid-farm")
    for name, finalizers in (("ci-8", []), ("ci-9", ["example.com/revoke-token"])):
        metadata = {"name": name, "namespace": TEAM, "labels": {names.LABEL_MACHINE: name}, "finalizers": finalizers}
        api.create({"apiVersion": kind.api_version, "kind": kind.kind, "metadata": metadata, "spec": {}})
    api.delete(kind.api_version, kind.kind, "ci-9", TEAM)
    role = api.get("rbac.authorization.k8s.io/v1", "ClusterRole", "5spot-scheduledmachine-controller")
    next(rule for rule in role["rules"] if rule["resources"] == ["machines"])["verbs"].remove("delete")
    api.replace(role)
    field = "/spec/versions/0/schema/openAPIV3Schema/properties/status/properties/replacements"
    run(
        f"""
        kubectl wait tbss/nights sm/ci-3 --for=condition=Ready=false --timeout=1m
        kubectl patch crd {names.PLURAL}.{names.GROUP} --type=json -p '[{{"op": "remove", "path": "{field}"}}]'
        kubectl delete validatingadmissionpolicybinding {names.ADMISSION_POLICY}
        kubectl -n 5spot-system set image deployment/5spot-controller manager=fivespot:0.0.9
        kubectl -n 5spot-system annotate lease 5spot-leader {names.ANNOTATION_STOP}="storage maintenance"
        """,
        who,
    )
