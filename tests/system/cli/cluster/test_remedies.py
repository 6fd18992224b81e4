"""Advice that changes something is followed word for word: it helps, and leaves the rest of the namespace alone.

``web`` is up throughout, and ``desk`` is the machine with a problem.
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
from fivespot.cli.setup.demo.pool import POOLS, build_pools, pool_definition
from fivespot.cli.setup.doctor.installation import Installation
from fivespot.controllers import scheduledcapacity as capacities
from fivespot.controllers import scheduledmachineset as sets
from fivespot.controllers.scheduledmachine import Restrictions
from fivespot.runtime import CRDS, Key, Resource, find_condition, json_patch
from fivespot.testing.clusterapi import SIMULATED, SIMULATED_REMOTE
from fivespot.testing.clusterapi.core import CLUSTERS, MACHINES
from fivespot.testing.clusterapi.workload import PODS
from fivespot.testing.system import EmbeddedSystem
from fivespot.testing.virtual_time import VirtualTimeLoop
from support.capacities import scaling
from support.fleet import SCHEDULED_MACHINES, SWITCHES
from support.lab import hosts, template
from support.transcript import DOCS
from system.cli.cluster.reader import Reader

LEASES = Resource("coordination.k8s.io", "v1", "leases", "Lease")
SECRETS = Resource("", "v1", "secrets", "Secret")
REMOTE = SIMULATED_REMOTE.machine
BY_SSH = {"sshKeyRef": {"name": "ssh"}, "customCleanUpCommands": []}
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
def reader(rig, managed, tmp_path):
    return Reader(rig, managed[2], tmp_path)


def add_desk(rig, kind=SIMULATED.machine, script=None, wait=30, **spec):
    """A machine with a schedule of its own name."""
    rig.of(SWITCHES, "desk").add({"enabled": True})
    infrastructure = {"apiVersion": kind.api_version, "kind": kind.kind, "spec": script or {}}
    rig.named("desk").create("desk", infrastructureSpec=infrastructure, **spec)
    rig.wait(wait)


def close(rig, wait):
    rig.of(SWITCHES, "desk").edit(enabled=False)
    rig.wait(wait)


def is_ready(rig, name="desk"):
    return rig.named(name).status["ready"]


def stalled(rig):
    return find_condition(rig.named("desk").status["conditions"], "Stalled") or {}


def block_drain(rig):
    node = rig.named("desk").status["nodeRef"]["name"]
    work = {"nodeName": node, "containers": [{"name": "main", "image": "none"}]}
    rig.of(PODS, "job").add(work, finalizers=["example.com/never-ends"])
    rig.wait(10)


# fivespot why ---------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(("field", "value"), [("killSwitch", True), ("enabled", False)])
def test_a_switch_is_set_back(rig, reader, field, value):
    add_desk(rig, **{field: value})
    reader.follow(reader.why("desk", field), "desk")
    assert is_ready(rig)


def test_a_reclaim_is_ended(rig, reader):
    add_desk(rig)
    reader.follow("fivespot reclaim desk --for 3h", "desk")
    reader.follow(reader.why("desk", "--end"), "desk")
    assert is_ready(rig)


@pytest.mark.parametrize(
    "paused", ["hold", SCHEDULED_MACHINES, MACHINES, CLUSTERS], ids=lambda what: getattr(what, "kind", what)
)
def test_a_pause_is_ended_and_the_machine_goes(rig, reader, paused):
    add_desk(rig)
    if paused == "hold":
        rig.run("hold desk --for 3h")
    elif paused == CLUSTERS:
        rig.of(CLUSTERS, "prod").edit(paused=True)
    else:
        rig.of(paused, "desk").patch(metadata={"annotations": {names.ANNOTATION_PAUSED: ""}})
    rig.wait(5)
    close(rig, 60)
    assert reader.uid(MACHINES, "desk")
    command = reader.why("desk", "release" if paused == "hold" else "paused")
    reader.follow(command, "desk", *(["prod"] if paused == CLUSTERS else []))
    assert not reader.uid(MACHINES, "desk")


def test_a_machine_that_does_not_come_up_is_started_over(rig, reader):
    add_desk(rig, readyTimeout="5m")
    rig.of(SIMULATED.machine, "desk").edit(node={"ready": False})
    rig.wait(600)
    reader.follow(reader.why("desk", " delete "), "desk")
    assert is_ready(rig)


def test_the_kill_switch_ends_an_overdue_drain(rig, reader):
    add_desk(rig, nodeDrainTimeout="1m")
    block_drain(rig)
    close(rig, 10)
    rig.of(MACHINES, "desk").edit(deletion={"nodeDrainTimeoutSeconds": 86400})
    rig.wait(800)
    reader.follow(reader.why("desk", "killSwitch"), "desk")
    assert rig.named("desk").status["phase"] == "Terminated"


def test_a_missing_kind_of_schedule_is_installed_alone(rig, reader):
    rig.named("desk").create("both", "CompositeSchedule")
    rig.wait(30)
    before = definitions(rig)
    reader.follow(reader.why("desk", "fivespot crds"), wait=5)
    assert changed(before, definitions(rig)) == {f"compositeschedules.{names.PROVIDER_GROUP}"}


@pytest.mark.parametrize("source", ["why", "runbook"])
def test_the_stop_is_lifted_and_the_lease_stays_with_its_holder(rig, reader, source):
    client, key = rig.client, Key(names.SYSTEM_NAMESPACE, names.LEADER_LEASE)
    apply_namespace = {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": key.namespace}}
    rig.do(client.apply(Resource("", "v1", "namespaces", "Namespace", False), Key("", key.namespace), apply_namespace))
    metadata = {"name": key.name, "namespace": key.namespace, "annotations": {names.ANNOTATION_STOP: "storage"}}
    lease = {"apiVersion": LEASES.api_version, "kind": "Lease", "metadata": metadata, "spec": {"holderIdentity": "a"}}

    async def observe():
        HOLDS.lease_observed(await client.get(LEASES, key))

    rig.do(client.apply(LEASES, key, lease))
    rig.do(observe())
    add_desk(rig)
    assert not is_ready(rig)
    reader.follow(reader.why("desk", "annotate lease") if source == "why" else on_pages(" lease ")[0], "desk", wait=0)
    rig.do(observe())
    rig.wait(60)
    assert is_ready(rig)
    assert rig.do(client.get(LEASES, key)).decode()["spec"] == lease["spec"]


# Messages -------------------------------------------------------------------------------------------------------------


@pytest.mark.contract("B9.4")
def test_a_pooled_machine_that_got_no_host_is_let_go_and_the_next_one_is_safe_from_the_command(rig, reader):
    add_desk(rig, REMOTE, {"pool": "desks"}, wait=200)
    rig.of(REMOTE, "desk").patch(metadata={"finalizers": ["example.com/audit", *finalizers(reader)]})
    close(rig, 200)
    [command] = re.findall("kubectl .*", stalled(rig)["message"])
    reader.follow(command, "desk")
    assert finalizers(reader) == ["example.com/audit"]
    rig.of(REMOTE, "desk").patch(metadata={"finalizers": None})
    rig.wait(60)
    assert rig.named("desk").status["phase"] == "Inactive"

    add_secret(rig)
    host = {"address": "192.0.2.7", "sshKeyRef": {"name": "ssh"}, "customCleanUpCommands": []}
    rig.of(SIMULATED_REMOTE.pooled, "desk-7").add({"pool": "desks", "machine": host})
    rig.of(SWITCHES, "desk").edit(enabled=True)
    rig.wait(120)
    assert is_ready(rig)
    rig.of(REMOTE, "desk").patch(metadata={"finalizers": ["example.com/audit", *finalizers(reader)]})
    assert reader.shell(command)[0] != 0
    assert len(finalizers(reader)) == 2


@pytest.mark.contract("B9.4")
@pytest.mark.parametrize("at", ["opening", "close"])
def test_a_provider_that_has_backed_off_finds_a_secret_that_is_created_again(rig, reader, at):
    if at == "close":
        add_secret(rig)
    add_desk(rig, REMOTE, {"address": "192.0.2.8", **BY_SSH}, wait=1400)
    if at == "close":
        rig.of(SECRETS, "ssh").delete()
        close(rig, 1400)
    add_secret(rig)
    rig.wait(120)
    [command] = re.findall(r"kubectl -n \S+ annotate .*", stalled(rig)["message"])
    reader.follow(command, "desk", wait=60)
    assert find_condition(rig.named("desk").status["conditions"], "Ready")["status"] == "True"


def finalizers(reader):
    return reader.get(REMOTE, "desk")["metadata"]["finalizers"]


def add_secret(rig):
    body = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "ssh", "namespace": rig.namespace}}
    rig.do(rig.client.create(SECRETS, body))


def add_set(rig, listed, wait=200, **spec):
    shared = template()
    shared["spec"]["schedule"]["name"] = "hours"
    rig.of(sets.SETS, "lab").add({"template": shared, "hosts": hosts(listed), **spec})
    rig.wait(wait)


def note(reader, host):
    [found] = [each for each in reader.get(sets.SETS, "lab")["status"]["trouble"] if each["name"] == host]
    return found["message"]


def test_a_kept_member_is_forgotten(rig, reader):
    add_set(rig, "abcde")
    rig.named("b").edit(enabled=False)
    rig.of(sets.SETS, "lab").edit(hosts=hosts("acde"))
    rig.wait(300)
    reader.follow(re.findall("kubectl .*", note(reader, "b"))[0], "b")
    assert not reader.uid(SCHEDULED_MACHINES, "b")


def test_an_edit_of_a_member_is_undone_and_its_machine_stays(rig, reader):
    add_set(rig, "ab")
    machine, spec = reader.uid(MACHINES, "b"), rig.named("b").get()["spec"]
    rig.named("b").edit(nodeDrainTimeout="7m")
    rig.wait(10)
    [annotation] = re.findall(r"removing annotation (\S+)", note(reader, "b"))
    reader.follow(f"kubectl -n {rig.namespace} annotate sm b {annotation}-", "b")
    assert (reader.uid(MACHINES, "b"), rig.named("b").get()["spec"]) == (machine, spec)


def test_a_capacity_is_taken_back(rig, reader):
    rig.of(POOLS, "pool").add({"replicas": 0})
    hours = {"apiVersion": SWITCHES.api_version, "kind": SWITCHES.kind, "name": "hours"}
    rig.of(SCHEDULED_CAPACITIES, "pool").add(scaling("pool", of=POOLS, schedule=hours)["spec"])
    rig.wait(200)
    assert reader.get(POOLS, "pool")["spec"]["replicas"] == 5
    reader.follow(re.findall("kubectl .*", rig.refusal("reclaim scap/pool --for 1h"))[0], "pool")
    assert reader.get(POOLS, "pool")["spec"]["replicas"] == 0


# fivespot doctor ------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("cause", "code", "up"), [("hold", "HeldForever", False), ("reclaim", "ReclaimedForever", True)]
)
def test_what_was_forgotten_is_ended(rig, reader, cause, code, up):
    add_desk(rig)
    rig.run(f"{cause} desk --until forever")
    rig.of(SWITCHES, "desk").edit(enabled=up)
    rig.wait(120)
    [command] = reader.doctor("machines", code)
    reader.follow(command, "desk")
    assert is_ready(rig) is up


def test_a_missing_ssh_key_is_created_and_the_host_goes_back(rig, reader):
    add_secret(rig)
    add_desk(rig, REMOTE, {"address": "192.0.2.8", **BY_SSH})
    rig.of(SECRETS, "ssh").delete()
    (reader.home / "KEYFILE").write_text("not a key")
    [command] = reader.doctor("keys", "SshKeyMissing")
    reader.follow(command)
    close(rig, 60)
    assert rig.named("desk").status["phase"] == "Inactive"


def test_members_without_a_set_go_on_by_themselves(rig, reader):
    marks = {"labels": {names.LABEL_SET: "gone"}, "annotations": {names.ANNOTATION_AWAIT_TURN: ""}}
    rig.named("desk").add(rig.get()["spec"], **marks)
    add_set(rig, "ab")
    assert not is_ready(rig)
    [command] = reader.doctor("machines", "SetMissing")
    reader.follow(command, "desk")
    assert is_ready(rig)


@pytest.mark.parametrize("restored", [False, True])
def test_the_parts_of_a_machine_are_never_deleted_before_its_drain(rig, reader, managed, restored):
    """Without a manager, and with the owner references gone, as in the middle of a restore."""
    add_desk(rig)
    spec, manager = rig.named("desk").get()["spec"], managed[1]
    rig.do(manager.stack.aclose())
    rig.of(CLUSTERS, "prod").edit(paused=True)
    rig.wait(1)
    for kind in (MACHINES, SIMULATED.bootstrap, SIMULATED.machine):
        rig.of(kind, "desk").patch(metadata={"ownerReferences": None})
    rig.named("desk").patch(metadata={"finalizers": None})
    rig.named("desk").delete()
    if restored:
        rig.named("desk").add(spec)
    commands = reader.doctor("orphans", "Orphan")
    rig.do(manager.start())
    rig.of(CLUSTERS, "prod").edit(paused=False)
    if restored:
        assert not [command for command in commands if "delete" in command]
        return
    [command] = commands
    reader.follow(command, "desk")
    assert not any(reader.uid(kind, "desk") for kind in (MACHINES, SIMULATED.bootstrap, SIMULATED.machine))


def definitions(rig):
    return {obj.head.name: obj.head.generation for obj in rig.do(rig.client.list(CRDS))}


def changed(before, after):
    return {name for name, generation in after.items() if before.get(name) != generation}


def test_an_outdated_definition_is_updated_and_a_newer_one_keeps_its_fields(rig, reader):
    client, fields = rig.client, "/spec/versions/0/schema/openAPIV3Schema/properties"
    older = {"op": "remove", "path": f"{fields}/status/properties/replacements"}
    newer = {"op": "add", "path": f"{fields}/spec/properties/future", "value": {"type": "string"}}
    for resource, edit in ((SCHEDULED_MACHINES, older), (SCHEDULED_CAPACITIES, newer)):
        rig.do(client.patch(CRDS, Key("", resource.qualified), json_patch([edit])))
    before = definitions(rig)
    [command] = reader.doctor("crds", "CrdOutdated")
    reader.follow(command, wait=5)
    assert changed(before, definitions(rig)) == {SCHEDULED_MACHINES.qualified}
    assert reader.doctor("crds", "CrdOutdated") == []


def test_a_missing_definition_is_installed_alone(rig, reader, monkeypatch):
    monkeypatch.setattr(Installation, "reinstall", lambda _, command: asyncio.sleep(0, result=("", command)))
    client, key = rig.client, Key("", f"capitalmarketsschedules.{names.PROVIDER_GROUP}")
    rig.do(client.delete(CRDS, key, uid=rig.do(client.get(CRDS, key)).head.uid))
    rig.wait(5)
    before = definitions(rig)
    [command] = reader.doctor("crds", "CrdMissing")
    reader.follow(command, wait=5)
    assert changed(before, definitions(rig)) == {key.name}


def test_after_the_rewriting_of_stored_objects_an_apply_passes_and_keeps_the_kill_switch(rig, reader):
    metadata = {"name": "desk", "namespace": rig.namespace}
    spec = {name: value for name, value in rig.get()["spec"].items() if name != "killSwitch"}
    manifest = {"apiVersion": SCHEDULED_MACHINES.api_version, "kind": names.KIND, "metadata": metadata, "spec": spec}
    (reader.home / "desk.json").write_text(json.dumps(manifest))
    reader.follow("kubectl apply -f desk.json", "desk")
    rig.named("desk").edit(killSwitch=True)
    rig.wait(60)
    crd = reader.get(CRDS, SCHEDULED_MACHINES.qualified)
    old = {**crd["spec"]["versions"][0], "name": "v1alpha1", "served": False, "storage": False}
    rig.of(CRDS, SCHEDULED_MACHINES.qualified).edit(versions=[*crd["spec"]["versions"], old])
    rig.of(CRDS, SCHEDULED_MACHINES.qualified).patch(status={"storedVersions": ["v1alpha1", "v1beta1"]})
    [command] = reader.doctor("crds", "OldStoredVersion")
    rig.of(CRDS, SCHEDULED_MACHINES.qualified).patch(status={"storedVersions": ["v1beta1"]})
    rig.of(CRDS, SCHEDULED_MACHINES.qualified).edit(versions=crd["spec"]["versions"])
    reader.follow(command, wait=5)
    reader.follow("kubectl apply -f desk.json", wait=5)
    assert rig.named("desk").get()["spec"]["killSwitch"] is True


# Runbooks and troubleshooting -----------------------------------------------------------------------------------------


def on_pages(having=""):
    text = "".join((DOCS / page).read_text() for page in ("operate/runbooks.md", "operate/troubleshooting.md"))
    return sorted({command for command in CHANGES.findall(text) if having in command})


def for_desk(rig, command):
    return command.replace("NAMESPACE", rig.namespace).replace("NAME", "desk")


@pytest.mark.parametrize("command", [command for command in on_pages() if " lease " not in command])
def test_a_command_of_the_pages_does_what_they_say(rig, reader, command):
    add_desk(rig)
    first = reader.uid(MACHINES, "desk")
    if "--end" in command:
        reader.follow("fivespot reclaim desk --for 3h", "desk")
    elif "release" in command or "--now" in command:
        rig.run("hold desk --for 3h")
        close(rig, 60)
    reader.follow(for_desk(rig, command), "desk")
    assert reader.uid(MACHINES, "desk") != first
    assert is_ready(rig) is ("--end" in command or " delete " in command)


def test_a_machine_that_is_given_back_without_a_manager_stays_back_when_it_returns(rig, reader, managed):
    add_desk(rig)
    rig.do(managed[1].stack.aclose())
    section = (DOCS / "operate" / "runbooks.md").read_text().partition("## FivespotDown")[2].partition("\n## ")[0]
    try:
        for command in CHANGES.findall(section):
            reader.follow(for_desk(rig, command), "desk")
        assert not reader.uid(MACHINES, "desk")
    finally:
        rig.do(managed[1].start())
    rig.wait(600)
    assert not reader.uid(MACHINES, "desk")


@pytest.mark.contract("B15.6")
def test_a_deletion_that_waits_for_reclaims_is_no_error_and_says_how_to_end_each(rig, reader):
    desk = rig.named("desk")
    desk.create(hostID="SN-3")
    rig.wait(60)
    for times in ("--for 5h", "--from 2026-06-01T08:00:00Z --for 3h"):
        assert rig.run(f"reclaim desk {times}").exit_code == 0
    rig.named("bench").create(hostID="SN-3")
    desk.delete()
    rig.wait(2 * 3600)
    assert (reader.doctor("finalizers", "FinalizerStuck"), len(reader.doctor("finalizers", "KeptForReclaim"))) == (
        [],
        1,
    )
    assert rig.run(reader.why("desk", "--list").removeprefix("fivespot ")).exit_code == 0
    for _ in range(2):
        [command] = re.findall("fivespot reclaim [^;]+", rig.json("why desk")["state"]["message"])
        reader.follow(command, "desk", "bench")
    assert (desk.find(), rig.named("bench").status["ready"]) == (None, True)


@pytest.mark.contract("B15.8")
def test_an_address_that_leads_to_several_servers_is_acknowledged(rig, reader):
    for name in ("desk", "bench"):
        rig.named(name).create(hostID=name, script={"address": "gateway.example.com"})
    rig.wait(60)
    [command] = reader.doctor("machines", "AddressShared")
    reader.follow(command, "desk", "bench")
    assert reader.doctor("machines", "AddressShared") == []


@pytest.mark.contract("B3.6")
def test_a_namespace_whose_deletion_took_the_ssh_key_first_is_let_go(rig, reader):
    add_secret(rig)
    add_desk(rig, REMOTE, {"address": "192.0.2.9", **BY_SSH}, wait=200)
    rig.api.delete("v1", "Namespace", rig.namespace)
    rig.wait(1200)
    [command] = re.findall("kubectl .*", stalled(rig)["message"])
    assert reader.shell(command)[0] == 0
    rig.wait(120)
    assert rig.api.find("v1", "Namespace", rig.namespace) is None
