"""Gives each Node the provider ID of its Machine, by which Cluster API finds it.

As k0smotron does, it takes the Node that has the Machine's name, either as its own or in a label, and sets that
label. k0smotron also compares addresses, but never a loopback address, which is all that a test host's RemoteMachine
has.
"""

from __future__ import annotations

from collections.abc import Iterable

from fivespot.runtime import DONE, Change, Controller, Key, ManagerContext, Resource, Result, merge_patch
from fivespot.runtime.resources import NODES

MACHINES = Resource("cluster.x-k8s.io", "v1beta2", "machines", "Machine")

_MACHINE_NAME = "k0smotron.io/machine-name"


class ProviderIdReconciler:
    """Reconciles Nodes."""

    def __init__(self, context: ManagerContext) -> None:
        self._client = context.client
        self.nodes = context.cache.informer(NODES)
        self.machines = context.cache.informer(MACHINES)

    async def reconcile(self, key: Key) -> Result:
        node = self.nodes.get(key)
        if node is None or node.decode()["spec"].get("providerID"):
            return DONE
        for machine in self.machines.list():
            provider_id = machine.decode()["spec"].get("providerID")
            if provider_id and machine.key.name in (key.name, node.head.labels.get(_MACHINE_NAME)):
                label = {"labels": {_MACHINE_NAME: machine.key.name}}
                change = {"metadata": label, "spec": {"providerID": provider_id}}
                await self._client.patch(NODES, key, merge_patch(change))
                break
        return DONE

    def all_nodes(self, _: Change) -> Iterable[Key]:
        return [node.key for node in self.nodes.list()]


def build(context: ManagerContext) -> Controller:
    """Build the controller."""
    reconciler = ProviderIdReconciler(context)
    controller = context.controller("providerid", reconciler)
    controller.watches(reconciler.nodes)
    controller.watches(reconciler.machines, reconciler.all_nodes)
    return controller
