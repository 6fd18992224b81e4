"""A manager with access to workload clusters, on the whole system in memory and virtual time.

The embedded cluster is its own workload cluster. Kubeconfigs pass the real checks; their connection then leads to that
server, with a fault script for each token.
"""

import asyncio
import re
from collections import defaultdict
from contextlib import asynccontextmanager
from dataclasses import dataclass, field, replace
from functools import partial

import yaml

from fivespot.api import names
from fivespot.controllers import scheduledmachine, workload
from fivespot.controllers.scheduledmachine import BINDINGS, POLICIES, SCHEDULED_MACHINES, MachineSettings
from fivespot.controllers.workload.contents import SECRETS
from fivespot.controllers.workload.nodes import NODES
from fivespot.providers.registry import shipped_provider
from fivespot.providers.sdk import build_controller
from fivespot.runtime import Client, Key, NotFoundError, find_condition, merge_patch
from fivespot.runtime.client import connect_untrusted
from fivespot.runtime.clock import InlineOffload
from fivespot.testing.cluster.transport import ServerTransport
from fivespot.testing.clusterapi import KindFamily
from fivespot.testing.clusterapi.core import MACHINES
from fivespot.testing.faults import Faults, Rule
from fivespot.testing.system import EmbeddedSystem
from fivespot.views.explanation.explain import explain
from fivespot.views.explanation.judge import judge
from simulation.fleet import add_machine, add_switch, turn

KUBEADM = KindFamily(bootstrap_kind="KubeadmConfig")
ENDPOINT = "https://127.0.0.1:6443"
"""That of every simulated Cluster. Nothing connects to it."""
REACHABLE = "ChildClusterReachable"


def kubeconfig(token="prod", server=ENDPOINT, cluster=None, user=None):
    return yaml.safe_dump(
        {
            "current-context": "it",
            "contexts": [{"name": "it", "context": {"cluster": "it", "user": "it"}}],
            "clusters": [{"name": "it", "cluster": {"server": server, **(cluster or {})}}],
            "users": [{"name": "it", "user": {"token": token, **(user or {})}}],
        }
    )


@dataclass
class Requests:
    """Records requests, and applies a fault to them while there is one."""

    fault: object = None
    sent: list = field(default_factory=list)

    async def apply(self, request, handler):
        self.sent.append(request)
        return await (self.fault.apply(request, handler) if self.fault else handler(request))


@dataclass
class Rig:
    """Namespace ``default`` with Cluster ``prod``, its kubeconfig, the admission rule and the open schedule ``web``."""

    system: EmbeddedSystem
    connected: list = field(default_factory=list)
    """The tokens of all connections that were made."""
    faults: dict = field(default_factory=partial(defaultdict, Faults))

    @property
    def client(self):
        return self.system.cluster.client

    async def add(self, name="web", **spec):
        spec = {"machineTemplate": {"version": "v1.34.4"}, **spec}
        await add_machine(self.system, name, "web", kind="ManualSchedule", **spec)

    async def edit(self, name="web", **spec):
        await self.client.patch(SCHEDULED_MACHINES, Key("default", name), merge_patch({"spec": spec}))

    async def annotate(self, annotations, name="web"):
        change = merge_patch({"metadata": {"annotations": annotations}})
        await self.client.patch(SCHEDULED_MACHINES, Key("default", name), change)

    async def turn(self, *, on):
        await turn(self.system, "web", on=on)

    async def find(self, resource, name="web", namespace="default"):
        try:
            return (await self.client.get(resource, Key(namespace, name))).decode()
        except NotFoundError:
            return None

    async def status(self, name="web"):
        return (await self.find(SCHEDULED_MACHINES, name))["status"]

    async def condition(self, type_, name="web"):
        """Status and reason; None if it is absent."""
        found = find_condition((await self.status(name)).get("conditions"), type_)
        return found and (found["status"], found["reason"])

    async def message(self, type_, name="web"):
        return find_condition((await self.status(name))["conditions"], type_)["message"]

    async def why(self, name="web"):
        return explain(await judge(self.client, self.system.cluster.clock, Key("default", name)))

    async def node(self, name="web"):
        return await self.find(NODES, (await self.find(MACHINES, name))["status"]["nodeRef"]["name"], "")

    async def patch_node(self, change, name="web"):
        await self.client.patch(NODES, Key("", (await self.node(name))["metadata"]["name"]), merge_patch(change))

    async def put_secret(self, name, text, key="value", namespace="default"):
        body = {"metadata": {"name": name, "namespace": namespace}, "stringData": {key: text}}
        if await self.find(SECRETS, name, namespace):
            await self.client.patch(SECRETS, Key(namespace, name), merge_patch(body))
        else:
            await self.client.create(SECRETS, body)

    async def install_rule(self, namespace="default"):
        """Store the policy and its binding, which the embedded server does not enforce, and wait until they count."""
        name = names.ACCESS_POLICY_PREFIX + namespace
        specs = {POLICIES: {"validations": [{}]}, BINDINGS: {"policyName": name, "validationActions": ["Deny"]}}
        for resource, spec in specs.items():
            await self.client.create(resource, {"metadata": {"name": name}, "spec": spec})
        await asyncio.sleep(6)

    def requests(self, token="prod", fault=None, **rule):
        """The requests by the kubeconfig with a token that match a rule; of several rules the first applies."""
        found = Requests(fault)
        self.faults[token].add(Rule(found, **rule))
        return found

    async def _connect(self, text):
        cluster = self.system.cluster
        async with await connect_untrusted(text, clock=cluster.clock, offload=InlineOffload()) as checked:
            token = re.search(r"token: (\S+)", text.decode())[1]
            self.connected.append(token)
            transport = ServerTransport(partial(self.faults[token], handler=cluster.server.handle))
            return replace(checked, transport=transport, client=Client(transport, clock=cluster.clock))

    def manager(self, *, settings=None, controllers=None, namespaces=("default",), **access):
        """A manager with access, as an async context manager; ``access`` are further WorkloadSettings."""

        def setup(manager):
            if namespaces:
                chosen = workload.WorkloadSettings(namespaces=namespaces, **access)
                self.access = workload.add_controllers(manager, chosen, self._connect)

        return self.system.cluster.manager(
            partial(scheduledmachine.build, settings=MachineSettings(workload_namespaces=frozenset(namespaces))),
            partial(build_controller, shipped_provider("ManualSchedule")),
            name=names.FIELD_MANAGER,
            settings=settings,
            controllers=controllers,
            setup=setup,
        )


@asynccontextmanager
async def workload_rig(cluster, *, family=KUBEADM, rule=True):
    async with EmbeddedSystem(cluster, family=family) as system:
        rig = Rig(system)
        await cluster.install(*map(_definition, (POLICIES, BINDINGS)))
        await cluster.namespace(names.SYSTEM_NAMESPACE)
        await system.add_cluster("default")
        await rig.put_secret("prod-kubeconfig", kubeconfig())
        await add_switch(system, "web", enabled=True)
        if rule:
            await rig.install_rule()
        yield rig


def _definition(resource):
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    return {
        "apiVersion": "apiextensions.k8s.io/v1",
        "kind": "CustomResourceDefinition",
        "metadata": {"name": resource.qualified, "annotations": {"api-approved.kubernetes.io": "unapproved"}},
        "spec": {
            "group": resource.group,
            "scope": "Cluster",
            "names": {"kind": resource.kind, "plural": resource.plural},
            "versions": [{"name": resource.version, "served": True, "storage": True, "schema": schema}],
        },
    }
