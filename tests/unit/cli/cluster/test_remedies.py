"""Advice that changes something is followed word for word: it helps, and leaves the rest of the namespace alone.

``web`` is up throughout, and ``desk`` is the machine in trouble.
"""

from __future__ import annotations

import asyncio
import json
import re
from contextlib import AsyncExitStack

import pytest
from structlog.testing import capture_logs

from fivespot.api import names, scheduledcapacity, scheduledmachineset
from fivespot.api.scheduledcapacity import SCHEDULED_CAPACITIES
from fivespot.apiserver import HttpListener
from fivespot.cli.demo.pool import POOLS, build_pools, pool_definition
from fivespot.cli.doctor.installation import Installation
from fivespot.controllers import scheduledcapacity as capacities
from fivespot.controllers import scheduledmachineset as sets
from fivespot.controllers.scheduledmachine import Restrictions
from fivespot.runtime import CRDS, Key, Resource, find_condition, json_patch
from fivespot.testing.clusterapi import SIMULATED, SIMULATED_REMOTE
from fivespot.testing.clusterapi.core import CLUSTERS, MACHINES
from fivespot.testing.clusterapi.workload import PODS
from fivespot.testing.system import EmbeddedSystem
from fivespot.testing.virtual_time import VirtualTimeLoop
from simulation.fleet import SCHEDULED_MACHINES, SWITCHES
from simulation.lab import hosts, template
from support.capacities import scaling
from support.transcript import DOCS
from unit.cli.cluster.reader import Reader

pytestmark = pytest.mark.programs

LEASES = Resource("coordination.k8s.io", "v1", "leases", "Lease")
SECRETS = Resource("", "v1", "secrets", "Secret")
REMOTE = SIMULATED_REMOTE.machine
HOLDS = Restrictions()
CHANGES = re.compile(
    r"`(fivespot (?:reclaim|release|hold) [^`]+|kubectl (?:-n \S+ )?(?:annotate|apply|delete|label|patch|scale) [^`]+)`"
)


class Manager:
    """The manager of the machines, which a test may stop."""

    def __init__(self, system):
        self.system, self.stack = system, AsyncExitStack()

    async def start(self):
        await self.stack.enter_async_context(self.system.manager(holds=HOLDS))


@pytest.fixture(scope="module")
def managed():
    system, stack = EmbeddedSystem(more_families=[SIMULATED_REMOTE]), AsyncExitStack()
    manager, listener = Manager(system), HttpListener(system.cluster.server, speed=1000)

    async def start():
        await stack.enter_async_context(system)
        await stack.enter_async_context(listener)
        await system.cluster.install(
            scheduledmachineset.definition(), scheduledcapacity.definition(), pool_definition()
        )
        await stack.enter_async_context(system.cluster.manager(sets.build, capacities.build, build_pools, name="fleet"))
        await stack.enter_async_context(manager.stack)
        await manager.start()

    with capture_logs(), asyncio.Runner(loop_factory=VirtualTimeLoop) as runner:
        runner.run(start())
        yield runner, manager, listener.url
        runner.run(stack.aclose())


@pytest.fixture(scope="module")
def running(managed):
    return managed[0], managed[1].system


@pytest.fixture
def reader(terminal, managed, tmp_path):
    return Reader(terminal, managed[2], tmp_path)


def add_desk(terminal, kind=SIMULATED.machine, script=None, wait=30, **spec):
    """A machine with a schedule of its own name."""
    terminal.create(SWITCHES, "desk", {"enabled": True})
    infrastructure = {"apiVersion": kind.api_version, "kind": kind.kind, "spec": script or {}}
    terminal.add_machine("desk", "desk", infrastructureSpec=infrastructure, **spec)
    terminal.wait(wait)


def close(terminal, wait):
    terminal.patch(SWITCHES, "desk", spec={"enabled": False})
    terminal.wait(wait)


def is_ready(terminal, name="desk"):
    return terminal.machine(name)["status"]["ready"]


def stalled(terminal):
    return find_condition(terminal.machine("desk")["status"]["conditions"], "Stalled") or {}


def block_drain(terminal):
    node = terminal.machine("desk")["status"]["nodeRef"]["name"]
    work = {"nodeName": node, "containers": [{"name": "main", "image": "none"}]}
    terminal.create(PODS, "job", work, finalizers=["example.com/never-ends"])
    terminal.wait(10)


# fivespot why ---------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(("field", "value"), [("killSwitch", True), ("enabled", False)])
def test_a_switch_is_set_back(terminal, reader, field, value):
    add_desk(terminal, **{field: value})
    reader.follow(reader.why("desk", field), "desk")
    assert is_ready(terminal)


def test_a_reclaim_is_ended(terminal, reader):
    add_desk(terminal)
    reader.follow("fivespot reclaim desk --for 3h", "desk")
    reader.follow(reader.why("desk", "--end"), "desk")
    assert is_ready(terminal)


@pytest.mark.parametrize(
    "paused", ["hold", SCHEDULED_MACHINES, MACHINES, CLUSTERS], ids=lambda what: getattr(what, "kind", what)
)
def test_a_pause_is_ended_and_the_machine_goes(terminal, reader, paused):
    add_desk(terminal)
    if paused == "hold":
        terminal.run("hold desk --for 3h")
    elif paused == CLUSTERS:
        terminal.patch(CLUSTERS, "prod", spec={"paused": True})
    else:
        terminal.patch(paused, "desk", metadata={"annotations": {names.ANNOTATION_PAUSED: ""}})
    terminal.wait(5)
    close(terminal, 60)
    assert reader.uid(MACHINES, "desk")
    command = reader.why("desk", "release" if paused == "hold" else "paused")
    reader.follow(command, "desk", *(["prod"] if paused == CLUSTERS else []))
    assert not reader.uid(MACHINES, "desk")


def test_a_machine_that_does_not_come_up_is_started_over(terminal, reader):
    add_desk(terminal, readyTimeout="5m")
    terminal.patch(SIMULATED.machine, "desk", spec={"node": {"ready": False}})
    terminal.wait(600)
    reader.follow(reader.why("desk", " delete "), "desk")
    assert is_ready(terminal)


def test_the_kill_switch_ends_an_overdue_drain(terminal, reader):
    add_desk(terminal, nodeDrainTimeout="1m")
    block_drain(terminal)
    close(terminal, 10)
    terminal.patch(MACHINES, "desk", spec={"deletion": {"nodeDrainTimeoutSeconds": 86400}})
    terminal.wait(800)
    reader.follow(reader.why("desk", "killSwitch"), "desk")
    assert terminal.machine("desk")["status"]["phase"] == "Terminated"


def test_a_missing_kind_of_schedule_is_installed_alone(terminal, reader):
    terminal.add_machine("desk", "both", "CompositeSchedule")
    terminal.wait(30)
    before = definitions(terminal)
    reader.follow(reader.why("desk", "fivespot crds"), wait=5)
    assert changed(before, definitions(terminal)) == {f"compositeschedules.{names.PROVIDER_GROUP}"}


@pytest.mark.parametrize("source", ["why", "runbook"])
def test_the_stop_is_lifted_and_the_lease_stays_with_its_holder(terminal, reader, source):
    client, key = terminal.system.cluster.client, Key(names.SYSTEM_NAMESPACE, names.LEADER_LEASE)
    apply_namespace = {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": key.namespace}}
    terminal.do(
        client.apply(Resource("", "v1", "namespaces", "Namespace", False), Key("", key.namespace), apply_namespace)
    )
    metadata = {"name": key.name, "namespace": key.namespace, "annotations": {names.ANNOTATION_STOP: "storage"}}
    lease = {"apiVersion": LEASES.api_version, "kind": "Lease", "metadata": metadata, "spec": {"holderIdentity": "a"}}

    async def observe():
        HOLDS.lease_observed(await client.get(LEASES, key))

    terminal.do(client.apply(LEASES, key, lease))
    terminal.do(observe())
    add_desk(terminal)
    assert not is_ready(terminal)
    reader.follow(reader.why("desk", "annotate lease") if source == "why" else on_pages(" lease ")[0], "desk", wait=0)
    terminal.do(observe())
    terminal.wait(60)
    assert is_ready(terminal)
    assert terminal.do(client.get(LEASES, key)).decode()["spec"] == lease["spec"]


# Messages -------------------------------------------------------------------------------------------------------------


@pytest.mark.contract("B9.4")
def test_a_pooled_machine_that_got_no_host_is_let_go_and_the_next_one_is_safe_from_the_command(terminal, reader):
    add_desk(terminal, REMOTE, {"pool": "desks"}, wait=200)
    terminal.patch(REMOTE, "desk", metadata={"finalizers": ["example.com/audit", *finalizers(reader)]})
    close(terminal, 200)
    [command] = re.findall("kubectl .*", stalled(terminal)["message"])
    reader.follow(command, "desk")
    assert finalizers(reader) == ["example.com/audit"]
    terminal.patch(REMOTE, "desk", metadata={"finalizers": None})
    terminal.wait(60)
    assert terminal.machine("desk")["status"]["phase"] == "Inactive"

    add_secret(terminal)
    host = {"address": "192.0.2.7", "sshKeyRef": {"name": "ssh"}}
    terminal.create(SIMULATED_REMOTE.pooled, "desk-7", {"pool": "desks", "machine": host})
    terminal.patch(SWITCHES, "desk", spec={"enabled": True})
    terminal.wait(120)
    assert is_ready(terminal)
    terminal.patch(REMOTE, "desk", metadata={"finalizers": ["example.com/audit", *finalizers(reader)]})
    assert reader.shell(command)[0] != 0
    assert len(finalizers(reader)) == 2


@pytest.mark.contract("B9.4")
@pytest.mark.parametrize("at", ["opening", "close"])
def test_a_provider_that_has_backed_off_finds_a_secret_that_is_created_again(terminal, reader, at):
    if at == "close":
        add_secret(terminal)
    add_desk(terminal, REMOTE, {"address": "192.0.2.8", "sshKeyRef": {"name": "ssh"}}, wait=1400)
    if at == "close":
        terminal.delete(SECRETS, "ssh")
        close(terminal, 1400)
    add_secret(terminal)
    terminal.wait(120)
    [command] = re.findall(r"kubectl -n \S+ annotate .*", stalled(terminal)["message"])
    reader.follow(command, "desk", wait=60)
    assert find_condition(terminal.machine("desk")["status"]["conditions"], "Ready")["status"] == "True"


def finalizers(reader):
    return reader.get(REMOTE, "desk")["metadata"]["finalizers"]


def add_secret(terminal):
    body = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "ssh", "namespace": terminal.namespace}}
    terminal.do(terminal.system.cluster.client.create(SECRETS, body))


def add_set(terminal, listed, wait=200, **spec):
    shared = template()
    shared["spec"]["schedule"]["name"] = "hours"
    terminal.create(sets.SETS, "lab", {"template": shared, "hosts": hosts(listed), **spec})
    terminal.wait(wait)


def note(reader, host):
    [found] = [each for each in reader.get(sets.SETS, "lab")["status"]["trouble"] if each["name"] == host]
    return found["message"]


def test_a_kept_member_is_forgotten(terminal, reader):
    add_set(terminal, "abcde")
    terminal.run("reclaim b --until forever")
    terminal.patch(sets.SETS, "lab", spec={"hosts": hosts("acde")})
    terminal.wait(300)
    reader.follow(re.findall("kubectl .*", note(reader, "b"))[0], "b")
    assert not reader.uid(SCHEDULED_MACHINES, "b")


def test_an_edit_of_a_member_is_undone_and_its_machine_stays(terminal, reader):
    add_set(terminal, "ab")
    machine, spec = reader.uid(MACHINES, "b"), terminal.machine("b")["spec"]
    terminal.patch(SCHEDULED_MACHINES, "b", spec={"nodeDrainTimeout": "7m"})
    terminal.wait(10)
    [annotation] = re.findall(r"removing annotation (\S+)", note(reader, "b"))
    reader.follow(f"kubectl -n {terminal.namespace} annotate sm b {annotation}-", "b")
    assert (reader.uid(MACHINES, "b"), terminal.machine("b")["spec"]) == (machine, spec)


def test_a_capacity_is_taken_back(terminal, reader):
    terminal.create(POOLS, "pool", {"replicas": 0})
    hours = {"apiVersion": SWITCHES.api_version, "kind": SWITCHES.kind, "name": "hours"}
    terminal.create(SCHEDULED_CAPACITIES, "pool", scaling("pool", of=POOLS, schedule=hours)["spec"])
    terminal.wait(200)
    assert reader.get(POOLS, "pool")["spec"]["replicas"] == 5
    reader.follow(re.findall("kubectl .*", terminal.refusal("reclaim scap/pool --for 1h"))[0], "pool")
    assert reader.get(POOLS, "pool")["spec"]["replicas"] == 0


# fivespot doctor ------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("cause", "code", "up"), [("hold", "HeldForever", False), ("reclaim", "ReclaimedForever", True)]
)
def test_what_was_forgotten_is_ended(terminal, reader, cause, code, up):
    add_desk(terminal)
    terminal.run(f"{cause} desk --until forever")
    terminal.patch(SWITCHES, "desk", spec={"enabled": up})
    terminal.wait(120)
    [command] = reader.doctor("machines", code)
    reader.follow(command, "desk")
    assert is_ready(terminal) is up


def test_a_missing_ssh_key_is_created_and_the_host_goes_back(terminal, reader):
    add_secret(terminal)
    add_desk(terminal, REMOTE, {"address": "192.0.2.8", "sshKeyRef": {"name": "ssh"}})
    terminal.delete(SECRETS, "ssh")
    (reader.home / "KEYFILE").write_text("not a key")
    [command] = reader.doctor("keys", "SshKeyMissing")
    reader.follow(command)
    close(terminal, 60)
    assert terminal.machine("desk")["status"]["phase"] == "Inactive"


def test_members_without_a_set_go_on_by_themselves(terminal, reader):
    marks = {"labels": {names.LABEL_SET: "gone"}, "annotations": {names.ANNOTATION_AWAIT_TURN: ""}}
    terminal.create(SCHEDULED_MACHINES, "desk", terminal.machine("web")["spec"], **marks)
    add_set(terminal, "ab")
    assert not is_ready(terminal)
    [command] = reader.doctor("machines", "SetMissing")
    reader.follow(command, "desk")
    assert is_ready(terminal)


@pytest.mark.parametrize("restored", [False, True])
def test_the_parts_of_a_machine_are_never_deleted_before_its_drain(terminal, reader, managed, restored):
    """Without a manager, and with the owner references gone, as in the middle of a restore."""
    add_desk(terminal)
    spec, manager = terminal.machine("desk")["spec"], managed[1]
    terminal.do(manager.stack.aclose())
    terminal.patch(CLUSTERS, "prod", spec={"paused": True})
    terminal.wait(1)
    for kind in (MACHINES, SIMULATED.bootstrap, SIMULATED.machine):
        terminal.patch(kind, "desk", metadata={"ownerReferences": None})
    terminal.patch(SCHEDULED_MACHINES, "desk", metadata={"finalizers": None})
    terminal.delete(SCHEDULED_MACHINES, "desk")
    if restored:
        terminal.create(SCHEDULED_MACHINES, "desk", spec)
    commands = reader.doctor("orphans", "Orphan")
    terminal.do(manager.start())
    terminal.patch(CLUSTERS, "prod", spec={"paused": False})
    if restored:
        assert not [command for command in commands if "delete" in command]
        return
    [command] = commands
    reader.follow(command, "desk")
    assert not any(reader.uid(kind, "desk") for kind in (MACHINES, SIMULATED.bootstrap, SIMULATED.machine))


def definitions(terminal):
    return {obj.head.name: obj.head.generation for obj in terminal.do(terminal.system.cluster.client.list(CRDS))}


def changed(before, after):
    return {name for name, generation in after.items() if before.get(name) != generation}


def test_an_outdated_definition_is_updated_and_a_newer_one_keeps_its_fields(terminal, reader):
    client, fields = terminal.system.cluster.client, "/spec/versions/0/schema/openAPIV3Schema/properties"
    older = {"op": "remove", "path": f"{fields}/status/properties/replacements"}
    newer = {"op": "add", "path": f"{fields}/spec/properties/future", "value": {"type": "string"}}
    for resource, edit in ((SCHEDULED_MACHINES, older), (SCHEDULED_CAPACITIES, newer)):
        terminal.do(client.patch(CRDS, Key("", resource.qualified), json_patch([edit])))
    before = definitions(terminal)
    [command] = reader.doctor("crds", "CrdOutdated")
    reader.follow(command, wait=5)
    assert changed(before, definitions(terminal)) == {SCHEDULED_MACHINES.qualified}
    assert reader.doctor("crds", "CrdOutdated") == []


def test_a_missing_definition_is_installed_alone(terminal, reader, monkeypatch):
    monkeypatch.setattr(Installation, "reinstall", lambda _, command: asyncio.sleep(0, result=("", command)))
    client, key = terminal.system.cluster.client, Key("", f"capitalmarketsschedules.{names.PROVIDER_GROUP}")
    terminal.do(client.delete(CRDS, key, uid=terminal.do(client.get(CRDS, key)).head.uid))
    terminal.wait(5)
    before = definitions(terminal)
    [command] = reader.doctor("crds", "CrdMissing")
    reader.follow(command, wait=5)
    assert changed(before, definitions(terminal)) == {key.name}


def test_after_the_rewriting_of_stored_objects_an_apply_passes_and_keeps_the_kill_switch(terminal, reader):
    metadata = {"name": "desk", "namespace": terminal.namespace}
    spec = {name: value for name, value in terminal.machine("web")["spec"].items() if name != "killSwitch"}
    manifest = {"apiVersion": SCHEDULED_MACHINES.api_version, "kind": names.KIND, "metadata": metadata, "spec": spec}
    (reader.home / "desk.json").write_text(json.dumps(manifest))
    reader.follow("kubectl apply -f desk.json", "desk")
    terminal.patch(SCHEDULED_MACHINES, "desk", spec={"killSwitch": True})
    terminal.wait(60)
    crd = reader.get(CRDS, SCHEDULED_MACHINES.qualified)
    old = {**crd["spec"]["versions"][0], "name": "v1alpha1", "served": False, "storage": False}
    terminal.patch(CRDS, SCHEDULED_MACHINES.qualified, spec={"versions": [*crd["spec"]["versions"], old]})
    terminal.patch(CRDS, SCHEDULED_MACHINES.qualified, status={"storedVersions": ["v1alpha1", "v1beta1"]})
    [command] = reader.doctor("crds", "OldStoredVersion")
    terminal.patch(CRDS, SCHEDULED_MACHINES.qualified, status={"storedVersions": ["v1beta1"]})
    terminal.patch(CRDS, SCHEDULED_MACHINES.qualified, spec={"versions": crd["spec"]["versions"]})
    reader.follow(command, wait=5)
    reader.follow("kubectl apply -f desk.json", wait=5)
    assert terminal.machine("desk")["spec"]["killSwitch"] is True


# Runbooks and troubleshooting -----------------------------------------------------------------------------------------


def on_pages(having=""):
    text = "".join((DOCS / page).read_text() for page in ("operate/runbooks.md", "operate/troubleshooting.md"))
    return sorted({command for command in CHANGES.findall(text) if having in command})


def for_desk(terminal, command):
    return command.replace("NAMESPACE", terminal.namespace).replace("NAME", "desk")


@pytest.mark.parametrize("command", [command for command in on_pages() if " lease " not in command])
def test_a_command_of_the_pages_does_what_they_say(terminal, reader, command):
    add_desk(terminal)
    first = reader.uid(MACHINES, "desk")
    if "--end" in command:
        reader.follow("fivespot reclaim desk --for 3h", "desk")
    elif "release" in command or "--now" in command:
        terminal.run("hold desk --for 3h")
        close(terminal, 60)
    reader.follow(for_desk(terminal, command), "desk")
    assert reader.uid(MACHINES, "desk") != first
    assert is_ready(terminal) is ("--end" in command or " delete " in command)


def test_a_machine_that_is_given_back_without_a_manager_stays_back_when_it_returns(terminal, reader, managed):
    add_desk(terminal)
    terminal.do(managed[1].stack.aclose())
    section = (DOCS / "operate" / "runbooks.md").read_text().partition("## FivespotDown")[2].partition("\n## ")[0]
    try:
        for command in CHANGES.findall(section):
            reader.follow(for_desk(terminal, command), "desk")
        assert not reader.uid(MACHINES, "desk")
    finally:
        terminal.do(managed[1].start())
    terminal.wait(600)
    assert not reader.uid(MACHINES, "desk")
