"""What the views say of a server that has registered as a Node again while nothing lends it."""

import asyncio

import pytest

from fivespot.api import names
from fivespot.cli.daily.top import monitor
from fivespot.cli.shared.cluster.session import Session
from fivespot.contract.guard import CLEAN_UP_COMMAND
from fivespot.runtime.resources import NODES
from fivespot.testing.clusterapi.core import CLUSTERS
from support.page import page_rows
from system.cli.lab import address

REMEDIES = [CLEAN_UP_COMMAND, "kubectl delete node ws-1"]


def lend(lab):
    lab.lend({}, {}, enforceOnHost=False)
    lab.rig.wait(30)


def register(lab, joined_as="lab-1", at=1, ready="True", annotations=None, **spec):
    metadata = {"name": "ws-1", "labels": {"k0smotron.io/machine-name": joined_as}, "annotations": annotations or {}}
    status = {
        "addresses": [{"type": "InternalIP", "address": address(at)}],
        "conditions": [{"type": "Ready", "status": ready}],
    }
    lab.rig.do(lab.rig.client.create(NODES, {"metadata": metadata, "spec": spec, "status": status}))


def commands_of_why(lab, name="lab-1"):
    return [each["command"] for each in lab.rig.json(f"why {name}")["remedies"]]


def commands_of_doctor(lab):
    checks = lab.rig.json("doctor --check hosts --check machines")["checks"]
    return [finding["command"] for check in checks for finding in check["findings"]]


def words_of_top(lab, monkeypatch):
    monkeypatch.setattr(monitor, "stop_on_signals", lambda _: None)
    monkeypatch.setattr(monitor.Monitor, "_show", lambda *_: asyncio.Event().wait())

    async def watch():
        top = monitor.Monitor(Session(lab.rig.cluster.connect()), False, "screen")
        running = asyncio.create_task(top.run())
        await asyncio.sleep(1)
        top._stop.set()
        await running
        return {row.name: row.word for row in top._board.rows_at(lab.rig.cluster.clock.now()) if row.set_name}

    return lab.rig.do(watch())


def test_no_view_calls_a_server_back_that_runs_as_a_node_until_that_node_is_deleted(lab, monkeypatch):
    lend(lab)
    register(lab)
    words = {"lab-1": "not confirmed", "lab-2": "back"}
    assert (commands_of_why(lab), commands_of_doctor(lab)) == (REMEDIES, REMEDIES[1:])
    assert [lab.rig.run(f"why {name}").exit_code for name in ("lab-1", "lab-2", "--all")] == [1, 0, 1]
    assert all("Node ws-1" in " ".join(lab.run(command).split()) for command in ("why sms/lab", "tree"))
    assert words_of_top(lab, monkeypatch) == words
    rows = lab.rig.do(page_rows(lab.rig.client, "default", as_user=True))
    assert {name: rows[f"default/{name}"]["word"] for name in words} == words

    lab.rig.of(NODES, "ws-1", "").delete()
    assert (commands_of_why(lab), commands_of_doctor(lab), lab.rig.run("why --all").exit_code) == ([], [], 0)


def test_a_node_that_is_not_ready_leaves_the_server_back_with_something_to_do(lab):
    lend(lab)
    register(lab, ready="Unknown")
    answer = lab.rig.run("why lab-1")
    assert (answer.exit_code, "Nothing." in answer.output) == (0, False)
    assert all(command in answer.output for command in REMEDIES)


def test_a_node_at_another_address_counts_only_if_the_servers_join_the_cluster_that_is_asked(lab):
    lend(lab)
    register(lab, at=9)
    assert (commands_of_why(lab), commands_of_doctor(lab)) == ([], [])
    this_cluster = lab.rig.api.get("v1", "Namespace", "kube-system")["metadata"]["uid"]
    lab.rig.of(CLUSTERS, "prod").annotate({names.ANNOTATION_CONNECT: this_cluster})
    assert (commands_of_why(lab), commands_of_doctor(lab)) == (REMEDIES, REMEDIES[1:])


def test_another_scheduled_machine_for_the_same_server_is_not_back_either(lab):
    lend(lab)
    spec = lab.rig.named("lab-1").get()["spec"]
    lab.rig.named("weekends").add({**spec, "enabled": False})
    register(lab)
    lab.rig.wait(10)
    assert commands_of_why(lab, "weekends")[:2] == REMEDIES


@pytest.mark.long(in_ci=[0])
@pytest.mark.parametrize(
    "node",
    [
        {"annotations": {"cluster.x-k8s.io/machine": "lab-1"}},
        {"providerID": "remote-machine://192.0.2.101:22"},
        {"joined_as": "worker"},
    ],
    ids=["has a Machine", "has a provider ID", "joined by another"],
)
def test_another_node_is_not_to_be_deleted(lab, node):
    lend(lab)
    register(lab, **node)
    assert commands_of_why(lab) == []
    assert REMEDIES[1] not in commands_of_doctor(lab)
