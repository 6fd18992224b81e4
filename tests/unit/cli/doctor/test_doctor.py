"""``fivespot doctor`` in virtual time; rights and policies are tested on the real server."""

from __future__ import annotations

import asyncio
import json
from datetime import timedelta

import pytest

from fivespot.api import names
from fivespot.cli.cluster.session import Session
from fivespot.cli.doctor.installation import Installation, read_deployment
from fivespot.runtime import CRDS, Key, Object, Resource, json_patch, merge_patch
from fivespot.runtime.objects import rfc3339_micro
from simulation.fleet import SCHEDULED_MACHINES, SCHEDULES, SWITCHES
from unit.cli.cluster.terminal import THIRD_PARTY, Terminal

LEASES = Resource("coordination.k8s.io", "v1", "leases", "Lease")
MANY = tuple(f"team-{number}" for number in range(200))


def codes(terminal: Terminal, flags: str = "") -> list[str]:
    report = terminal.json(f"doctor -n {terminal.namespace} {flags}")
    return [each["code"] for check in report["checks"] for each in check["findings"] if each["severity"] != "skipped"]


def test_warnings_fail_only_a_strict_run(terminal: Terminal) -> None:
    command = f"doctor -n {terminal.namespace} --check machines"
    assert (codes(terminal), terminal.run(f"{command} --strict").exit_code) == ([], 0)
    terminal.run("hold web --until forever")
    assert codes(terminal) == ["HeldForever"]
    assert (terminal.run(command).exit_code, terminal.run(f"{command} --strict").exit_code) == (0, 1)


def test_a_silent_provider_is_reported_once_and_only_after_a_minute(terminal: Terminal) -> None:
    for name in ("ebb", "flood"):
        terminal.create(THIRD_PARTY, name, {})
    assert codes(terminal, "--check providers") == []
    terminal.wait(61)
    assert codes(terminal, "--check providers") == ["ProviderSilent"]


def test_schedules_and_machines_in_trouble_are_errors(terminal: Terminal) -> None:
    terminal.create(SCHEDULES, "mars", {"timezone": "Mars/Olympus"})
    terminal.add_machine("lost", "nowhere")
    terminal.add_machine("homeless", clusterName="staging")
    terminal.wait(10)
    assert codes(terminal) == ["ScheduleNotReady", "MachineFailed", "MachinePending"]
    assert "MachineStuck" in codes(terminal, "--check machines --stuck-after 5s")
    assert terminal.run("doctor --check machines").exit_code == 1


def test_each_cause_is_one_finding_that_names_its_machines_as_people_count(terminal: Terminal) -> None:
    missing = {"apiVersion": terminal.system.family.machine.api_version, "kind": "Absent", "spec": {}}
    for number in (10, 2, 9):
        terminal.add_machine(f"a-{number}", infrastructureSpec=missing)
        terminal.add_machine(f"b-{number}", f"tide-{number}", "Absent")
    terminal.add_machine("c", "nowhere")
    terminal.wait(10)
    command, ours = f"doctor -n {terminal.namespace} --check machines", f"{terminal.namespace}/"
    [check] = terminal.json(command)["checks"]
    found = [[each["problem"].split()[0], *each["also"]] for each in check["findings"]]
    assert [[name.removeprefix(ours) for name in each] for each in found] == [
        ["a-2", "a-9", "a-10"],
        ["b-2", "b-9", "b-10"],
        ["c"],
    ]
    assert f"{ours}a-9; {ours}a-10" in terminal.run(command).output


def test_a_hold_that_would_make_uninstalling_hang_is_named_before_and_during_it(terminal: Terminal) -> None:
    command = f"doctor -n {terminal.namespace} --check finalizers --strict"
    assert "uninstalling" not in terminal.run(command).output
    terminal.run("hold web --for 2h")
    terminal.wait(5)
    before = terminal.run(command)
    assert (before.exit_code, "uninstalling" in before.output, "/web" in before.output) == (0, True, True)
    terminal.delete(SCHEDULED_MACHINES, "web")
    terminal.wait(5)
    assert codes(terminal, "--check finalizers") == ["DeletionHeld"]
    terminal.run("release web")
    terminal.wait(5)
    assert codes(terminal, "--check finalizers") == []


def test_only_an_object_without_any_owner_is_an_orphan(terminal: Terminal) -> None:
    kind = terminal.system.family.machine
    terminal.create(kind, "foreign", {})
    # As after clusterctl move: its Machine owns it, and the annotation is that of the other cluster.
    terminal.patch(kind, "web", metadata={"annotations": {names.ANNOTATION_UID: "elsewhere"}})
    assert codes(terminal, "--check orphans") == []
    terminal.create(kind, "left", {}, labels={names.LABEL_MACHINE: "left"})
    assert codes(terminal, "--check orphans") == ["Orphan"]


def test_a_stuck_deletion_is_reported_from_the_inside_out(terminal: Terminal) -> None:
    kind = terminal.system.family.machine
    terminal.patch(kind, "web", metadata={"finalizers": ["example.com/wipe"]})
    terminal.delete(SCHEDULED_MACHINES, "web")
    terminal.wait(90)
    assert codes(terminal, "--check finalizers") == []
    [check] = terminal.json("doctor --check finalizers --stuck-after 1m")["checks"]
    assert [each["problem"].split()[0] for each in check["findings"]] == [kind.kind, "Machine", "ScheduledMachine"]


def test_a_definition_that_lacks_a_field_is_named_with_the_field(terminal: Terminal) -> None:
    client, key = terminal.system.cluster.client, Key("", SCHEDULED_MACHINES.qualified)
    spec = terminal.do(client.get(CRDS, key)).decode()["spec"]
    path = "/spec/versions/0/schema/openAPIV3Schema/properties/status/properties/replacements"
    terminal.do(client.patch(CRDS, key, json_patch([{"op": "remove", "path": path}])))
    output = terminal.run("doctor --check crds").output
    terminal.patch(CRDS, key.name, spec=spec)
    assert "lacks status.replacements\n" in output


@pytest.mark.parametrize(
    ("skew", "renewals", "expected"),
    [(0, 15, []), (-300, 15, ["ManagerClockSkew"]), (10, 15, ["ManagerClockSkew"]), (-300, 1, ["ManagerDown"])],
)
def test_a_wrong_clock_is_told_from_a_dead_leader(
    terminal: Terminal, monkeypatch: pytest.MonkeyPatch, skew: int, renewals: int, expected: list[str]
) -> None:
    monkeypatch.setattr(Installation, "is_embedded", lambda _: asyncio.sleep(0, result=False))
    cluster, key = terminal.system.cluster, Key(terminal.namespace, names.LEADER_LEASE)
    terminal.create(LEASES, key.name, {"holderIdentity": "pod-1", "leaseDurationSeconds": 15})

    async def renew() -> None:
        for _ in range(renewals):
            now = rfc3339_micro(cluster.clock.now() + timedelta(seconds=skew))
            await cluster.client.patch(LEASES, key, merge_patch({"spec": {"renewTime": now}}))
            await asyncio.sleep(2)

    leader = terminal.runner.get_loop().create_task(renew())
    terminal.wait(1)
    assert codes(terminal, f"--check manager --check clock --service-account {key.namespace}/manager") == expected
    terminal.runner.get_loop().run_until_complete(leader)


@pytest.mark.parametrize(
    ("arguments", "lease", "namespaces"),
    [
        ("", "5spot-leader", ()),
        ("--controllers=manualschedule --namespaces a,b", "5spot-manualschedule-leader", ("a", "b")),
        pytest.param("--namespaces=" + ",".join(MANY), "5spot-leader", MANY, id="many namespaces"),
        ("--lease-name mine", "mine", ()),
        ("--provider tides:PROVIDER", "", ()),
        ("--disable-leader-election", "", ()),
    ],
)
def test_settings_are_read_from_the_deployment(arguments: str, lease: str, namespaces: tuple[str, ...]) -> None:
    pod = {"serviceAccountName": "it", "containers": [{"args": ["proxy"]}, {"args": ["manager", *arguments.split()]}]}
    metadata = {"name": "m", "namespace": "ops", "uid": "1", "resourceVersion": "1"}
    found = read_deployment(
        Object.parse(json.dumps({"metadata": metadata, "spec": {"template": {"spec": pod}}}).encode())
    )
    assert found is not None
    assert (found.account, found.lease, found.namespaces) == (Key("ops", "it"), lease, namespaces)


def test_a_read_that_times_out_fails_its_own_check_only(terminal: Terminal) -> None:
    terminal.run("hold web --until forever")
    with terminal.unanswered("GET", "/customresourcedefinitions"):
        assert codes(terminal, "--check crds --check machines") == ["ReadFailed", "HeldForever"]


def test_a_built_in_kind_that_a_tenant_names_as_a_template_is_not_searched(terminal: Terminal) -> None:
    """The names of some, such as Roles, may hold shell syntax, which would end up in a suggested command."""
    terminal.add_machine("odd", bootstrapSpec={"apiVersion": LEASES.api_version, "kind": LEASES.kind, "spec": {}})
    terminal.create(LEASES, "bait", {}, labels={names.LABEL_MACHINE: "gone"})
    assert codes(terminal, "--check orphans") == []


def test_a_schedule_that_may_not_do_what_was_meant_is_a_warning(terminal: Terminal) -> None:
    windows = [{"days": ["mon"], "start": "08:00", "end": "11:59"}, {"days": ["mon"], "start": "12:00", "end": "18:00"}]
    terminal.create(SCHEDULES, "gap", {"timezone": "UTC", "windows": windows})
    terminal.wait(5)
    assert codes(terminal, "--check providers") == ["ScheduleWarning"]


@pytest.mark.parametrize(
    ("version", "expected"),
    [("v1.30.14-eks-1", ["KubernetesTooOld"]), ("v1.9.0", ["KubernetesTooOld"]), ("v1.31.0+k0s", [])],
)
def test_kubernetes_versions_are_compared_as_numbers(
    terminal: Terminal, monkeypatch: pytest.MonkeyPatch, version: str, expected: list[str]
) -> None:
    monkeypatch.setattr(Installation, "server_version", lambda _: asyncio.sleep(0, result={"gitVersion": version}))
    assert codes(terminal, "--check versions") == expected


def test_a_wrong_clock_of_this_computer_is_reported_with_its_direction(
    terminal: Terminal, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(Installation, "is_embedded", lambda _: asyncio.sleep(0, result=False))
    assert codes(terminal, "--check clock") == []
    clock = terminal.system.cluster.clock
    monkeypatch.setattr(Session, "now", lambda _: asyncio.sleep(0, result=clock.now() + timedelta(minutes=5)))
    finding = terminal.json("doctor --check clock")["checks"][0]["findings"][0]
    assert (finding["code"], "300 s behind" in finding["problem"]) == ("LocalClockSkew", True)


def test_mistakes_show_while_the_schedule_is_closed(terminal: Terminal) -> None:
    kind = terminal.system.family.machine
    host = {"apiVersion": kind.api_version, "kind": kind.kind, "spec": {"address": "192.0.2.1"}}
    terminal.create(SWITCHES, "closed", {"enabled": False})
    terminal.add_machine("first", "closed", infrastructureSpec=host)
    terminal.add_machine("typo", "closed", infrastructureSpec=host, machineTemplate={"version": "1.34"})
    terminal.wait(10)
    assert codes(terminal, "--check machines") == ["NotLaunchable", "SameInfrastructure"]
    for line in ("why typo", "tree"):
        assert "spec.machineTemplate.version" in terminal.run(line).output, line
    terminal.delete(SCHEDULED_MACHINES, "typo")
    terminal.wait(5)
    assert codes(terminal, "--check machines") == []
