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
from fivespot.controllers.policies import BINDINGS, POLICIES
from fivespot.controllers.scheduledmachine import MachineSettings
from fivespot.controllers.workload.contents import SECRETS
from fivespot.providers.registry import shipped_provider
from fivespot.providers.sdk import build_controller
from fivespot.runtime import Client, Key
from fivespot.runtime.client import connect_untrusted
from fivespot.runtime.clock import InlineOffload
from fivespot.testing.cluster.transport import ServerTransport
from fivespot.testing.clusterapi import KindFamily
from fivespot.testing.faults import Faults, Rule
from fivespot.testing.system import EmbeddedSystem
from fivespot.views.explanation.explain import explain
from fivespot.views.explanation.judge import judge
from support.fleet import add_switch
from support.rig import in_memory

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
class Links:
    """The manager's connections to workload clusters."""

    system: EmbeddedSystem
    connected: list = field(default_factory=list)
    """The tokens of all connections that were made."""
    faults: dict = field(default_factory=partial(defaultdict, Faults))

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
    """A rig with Cluster ``prod``, its kubeconfig, the admission rule and an open schedule; its probe is ``Links``."""
    async with EmbeddedSystem(cluster, family=family) as system:
        links = Links(system)
        rig = in_memory(
            system, defaults={"machineTemplate": {"version": "v1.34.4"}}, manager=links.manager, probe=links
        )
        await cluster.install(*map(_definition, (POLICIES, BINDINGS)))
        await cluster.namespace(names.SYSTEM_NAMESPACE)
        await system.add_cluster("default")
        put_secret(rig, "prod-kubeconfig", kubeconfig())
        await add_switch(system, "web", enabled=True)
        if rule:
            await install_rule(rig)
        yield rig


def put_secret(rig, name, text, key="value", namespace="default"):
    secret = rig.of(SECRETS, name, namespace)
    if secret.find():
        secret.patch(stringData={key: text})
    else:
        metadata = {"name": name, "namespace": namespace}
        rig.api.create({"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "stringData": {key: text}})


async def install_rule(rig, namespace="default"):
    """Store the policy and its binding, which the embedded server does not enforce, and wait until they count."""
    name = names.ACCESS_POLICY_PREFIX + namespace
    rig.of(POLICIES, name).add({"validations": [{}]})
    rig.of(BINDINGS, name).add({"policyName": name, "validationActions": ["Deny"]})
    await asyncio.sleep(6)


async def why(rig):
    return explain(await judge(rig.client, rig.cluster.clock, Key(rig.namespace, rig.name)))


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
