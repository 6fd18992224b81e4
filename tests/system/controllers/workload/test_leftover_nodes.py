"""A kubelet that registers again after its machine is gone."""

import asyncio

import pytest

from fivespot.controllers.workload.contents import SECRETS
from fivespot.controllers.workload.nodes import NODES
from fivespot.history.record import read_history
from fivespot.runtime import Key, merge_patch
from fivespot.testing.clusterapi.core import MACHINES
from fivespot.testing.clusterapi.workload import set_node_ready
from fivespot.testing.faults import Rule
from support.rig import EVENTS
from support.workload import Requests, why, workload_rig

pytestmark = [pytest.mark.virtual_time, pytest.mark.contract("F8", "B12.6")]

OVERDUE = ("True", "HandbackOverdue")


@pytest.fixture
async def rig(fivespot_cluster):
    async with workload_rig(fivespot_cluster) as made:
        made.create(kubeconfigSecretRef={"name": "prod-kubeconfig"}, gracefulShutdownTimeout="1s")
        yield made


async def lend_once(rig):
    """Return the name of the Node that the machine had."""
    await asyncio.sleep(60)
    name = rig.node()["metadata"]["name"]
    rig.active(False)
    await asyncio.sleep(120)
    assert (rig.status["phase"], rig.of(NODES, name).find()) == ("Inactive", None)
    return name


async def kubelet(rig, name, *, ready=True):
    if rig.of(NODES, name).find() is None:
        await rig.client.create(NODES, {"metadata": {"name": name}})
    await set_node_ready(rig.client, name, ready=ready, now=rig.cluster.clock.now())


async def late(rig, seconds):
    await asyncio.sleep(seconds)
    return rig.state("Late")


def record(rig):
    """Activations, hand-backs and late ones; which past periods are late; whether one is open."""
    history = read_history(rig.status["history"])
    [totals] = history.totals(rig.cluster.clock.now()).values()
    counts = totals.activations, totals.handbacks, totals.late_handbacks
    return counts, [each.late_handback for each in history.past()], history.current is not None


async def test_a_node_that_is_back_is_late_and_counts_once(rig):
    async with rig.manager() as running:
        name = await lend_once(rig)
        sent = rig.probe.requests()
        await kubelet(rig, name)
        assert (await late(rig, 85), record(rig)) == (None, ((1, 1, 0), [False], False))
        assert await late(rig, 10) == OVERDUE
        assert name in (await why(rig)).headline
        metrics = running.manager.context.metrics.render().decode()
        assert 'fivespot_machine_late{name="web",namespace="default",reason="HandbackOverdue"} 1' in metrics
        assert 'fivespot_machine_late_handbacks_total{namespace="default"} 1' in metrics
        assert [request for request in sent.sent if request.method != "GET"] == []
        events = [each.decode() for each in await rig.client.list(EVENTS, namespace="default")]
        assert [each["reason"] for each in events if each["type"] == "Warning"] == ["HandbackOverdue"]
    before = rig.status
    async with rig.manager():
        await asyncio.sleep(10)
        assert rig.status == before
        await kubelet(rig, name, ready=False)
        assert await late(rig, 2) is None
        await kubelet(rig, name)
        assert (await late(rig, 95), record(rig)) == (OVERDUE, ((1, 1, 1), [True], False))

        rig.active(True)
        assert (await late(rig, 60), rig.state("NodeReturned")) == (None, None)
        await lend_once(rig)
        assert record(rig) == ((2, 2, 1), [True, False], False)


@pytest.mark.long
async def test_a_node_that_lingers_is_not_back_and_one_that_came_unseen_is(rig):
    async with rig.manager():
        name = await lend_once(rig)
        before = rig.status
        for ready in (True, False, True, False):
            await kubelet(rig, name, ready=ready)
            await asyncio.sleep(55)
        assert rig.status == before
    await kubelet(rig, name)
    async with rig.manager():
        assert await late(rig, 100) == OVERDUE


async def test_a_node_that_another_machine_has_had_is_no_longer_ours(rig):
    async with rig.manager():
        name = await lend_once(rig)
        await kubelet(rig, name)
        await asyncio.sleep(30)
        await rig.system.cluster_api.stop()
        kind = {"apiGroup": "infrastructure.cluster.x-k8s.io", "kind": "RemoteMachine", "name": "other"}
        spec = {"clusterName": "prod", "bootstrap": {"dataSecretName": "other"}, "infrastructureRef": kind}
        other = await rig.client.create(MACHINES, {"metadata": {"name": "other", "namespace": "default"}, "spec": spec})
        await rig.client.patch(
            MACHINES, other.key, merge_patch({"status": {"nodeRef": {"name": name}}}), subresource="status"
        )
        await asyncio.sleep(1)
        await rig.client.delete(MACHINES, other.key, uid=other.head.uid)
        assert (await late(rig, 200), "lastNode" in rig.status) == (None, False)


@pytest.mark.contract("F1", "F3.1")
@pytest.mark.parametrize("end", ["field", "namespace"])
async def test_it_stands_while_the_cluster_cannot_be_read_and_ends_with_the_access(rig, end):
    async with rig.manager():
        await kubelet(rig, await lend_once(rig))
        await asyncio.sleep(95)
        secret = await rig.client.get(SECRETS, Key("default", "prod-kubeconfig"))
        await rig.client.delete(SECRETS, secret.key, uid=secret.head.uid)
        assert await late(rig, 60) == OVERDUE
    if end == "field":
        rig.edit(kubeconfigSecretRef=None)
    async with rig.manager(namespaces=("default",) if end == "field" else ()):
        assert (await late(rig, 10), rig.state("NodeReturned")) == (None, None)
        assert {"lastNode", "kubeconfig"}.isdisjoint(rig.status)


@pytest.mark.long
async def test_a_flip_costs_no_more_writes_than_without_access(rig):
    rig.named("bare").create(gracefulShutdownTimeout="1s")
    async with rig.manager():
        await lend_once(rig)
        writes = {name: Requests() for name in ("web", "bare")}
        for name, seen in writes.items():
            rig.cluster.faults.add(Rule(seen, resource="scheduledmachines/status", verb="patch", name=name))
        asked = rig.probe.requests()
        rig.active(True)
        name = await lend_once(rig)
        assert rig.status["lastNode"] == name
        assert len(writes["web"].sent) == len(writes["bare"].sent) > 0
        assert [request for request in asked.sent if "watch" not in str(request)] == []
