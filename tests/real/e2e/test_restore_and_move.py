"""A set, a capacity, a reclaimed host and a slow schedule come through ``clusterctl move`` and through a restore."""

from __future__ import annotations

from contextlib import ExitStack
from functools import partial

import pytest

from controlplane import select
from fivespot.api import names
from fivespot.contract.reclaim import ANNOTATION_RECLAIM
from fivespot.runtime import find_condition
from harness import FLEET_ACCOUNT, SYSTEM_NAMESPACE, ManagerProcess
from harness.providers import ProviderKind
from support import eventually
from support.capacities import CAPACITY, VM_POOLS, owning, pool_crd
from support.environment import POLL, at_once
from support.machines import MACHINE
from support.moves import CRD, MOVABLE, as_clusterctl_installs, back_up, move, written
from support.rig import Rig

pytestmark = pytest.mark.long

SET = ("5spot.finos.org/v1alpha1", names.SET_KIND)
POOL = (VM_POOLS.api_version, VM_POOLS.kind)
FLEET = ("--controllers=scheduledmachineset,scheduledcapacity", "--require-admission-policy")
HOSTS = {"lent-1": "192.0.2.1", "lent-2": "192.0.2.2", "reclaimed": "192.0.2.3", "renamed": "192.0.2.3"}
"""The last two are one server."""
LENT = ("lent-1", "lent-2")
CLOSE = "2099-01-01T07:00:00Z"

until = partial(eventually, timeout=120, poll=POLL)


def prepare(environment, stack):
    """Add the fleet's manager, a kind for the capacity, and a kind of schedule that answers when the test says so."""
    slow, pools = ProviderKind(environment.api, "Slow"), pool_crd(VM_POOLS, scale=False)
    slow.definition["metadata"]["labels"] = {MOVABLE: "", names.LABEL_CLUSTERCTL_MOVE: ""}
    pools["metadata"]["labels"] = {MOVABLE: ""}
    slow.install()
    stack.callback(slow.remove, wait=False)
    environment.plane.install_crds([pools])
    stack.callback(environment.api.delete, *CRD, VM_POOLS.qualified)
    as_clusterctl_installs(environment.api)
    stack.enter_context(ManagerProcess(environment.plane, *FLEET, account=FLEET_ACCOUNT))
    return slow


class Tenant:
    """One namespace in one management cluster."""

    def __init__(self, environment, slow, namespace):
        self.environment, self.api, self.slow, self.namespace = environment, environment.api, slow, namespace

    def lend(self):
        api, metadata = self.api, {"name": "lab", "namespace": self.namespace}
        key = {**metadata, "labels": {names.LABEL_CLUSTERCTL_MOVE: ""}}
        api.create({"apiVersion": "v1", "kind": "Secret", "metadata": key, "stringData": {"value": "key"}})
        self.slow.create(self.namespace, active=False)
        terms = {"schedule": self.slow.reference(), "nodeDrainTimeout": "0s", "handback": {"deadline": "10m"}}
        template = Rig.on(self.environment, self.namespace).body(**terms)["spec"]
        hosts = [{"name": name, "infrastructure": {"address": address}} for name, address in HOSTS.items()]
        spec = {"template": {"spec": template}, "hosts": hosts}
        api.create({"apiVersion": SET[0], "kind": SET[1], "metadata": metadata, "spec": spec})
        api.create(owning("pool", self.namespace, schedule=self.slow.reference()))
        until(lambda: self.members().keys() == HOSTS.keys(), what="the members exist")
        api.patch(*MACHINE, "reclaimed", self.namespace, {"metadata": {"annotations": {ANNOTATION_RECLAIM: "{}"}}})
        until(lambda: self.reason("renamed") == "ServerTakenBack", what="the reclaim holds for both names")
        self.open()

    def open(self):
        self.slow.status(self.namespace, active=True, nextTransitionTime=CLOSE)
        self.reports(LENT, phase="Active", ready=True, handbackClose=CLOSE)
        self.reports(HOSTS.keys() - set(LENT), inSchedule=True, machineRef=None)
        until(lambda: self.api.get(*CAPACITY, "pool", self.namespace)["status"].get("phase") == "Active")
        assert self.size() == 5

    def close(self):
        self.slow.status(self.namespace, active=False, nextTransitionTime=None)
        self.reports(HOSTS, phase="Inactive")
        family = self.environment.family
        assert self.machines() == {}
        for kind in (family.bootstrap, family.machine):
            assert self.api.list(kind.api_version, kind.kind, self.namespace) == []
        until(lambda: self.size() == 0, what="the capacity is given back")

    def members(self):
        return {each["metadata"]["name"]: each.get("status", {}) for each in self.api.list(*MACHINE, self.namespace)}

    def reason(self, name):
        return (find_condition(self.members()[name].get("conditions"), "Scheduled") or {}).get("reason")

    def reports(self, hosts, **expected):
        def check():
            members = self.members()
            for name in hosts:
                assert {field: members[name].get(field) for field in expected} == expected, members[name]
            return True

        until(check, what=f"{self.namespace}: {', '.join(hosts)} report {expected}")

    def machines(self):
        """The provider's id of each Machine, which a Machine that was created again would not have."""
        found = self.api.list(*self.environment.machines, self.namespace)
        return {each["metadata"]["name"]: each["spec"].get("providerID") for each in found}

    def size(self):
        return self.api.get(*POOL, "pool", self.namespace)["spec"]["size"]["warm"]


@pytest.mark.contract("B6.3")
def test_no_machine_is_lost_or_doubled_and_each_goes_at_its_close(environment, own_environment, tmp_path):
    source, target = environment, own_environment()
    with ExitStack() as stack:
        slow_here, slow_there = at_once(partial(prepare, source, stack), partial(prepare, target, stack))
        moved, restored = namespaces = at_once(*(partial(source.namespace, name) for name in ("moved", "restored")))
        old = [Tenant(source, slow_here, namespace) for namespace in namespaces]
        new = [Tenant(target, slow_there, namespace) for namespace in namespaces]
        at_once(*(tenant.lend for tenant in old))
        machines = [tenant.machines() for tenant in old]
        marks = {each: each.plane.audit_log.mark() for each in (source, target)}

        # The copy is not paused, and the managers see it arrive. Only the original is, in place of its loss.
        backup = back_up(source.api, restored)
        pause = partial(source.api.patch, *source.clusters, "prod", restored)
        pause({"spec": {"paused": True}})
        stack.callback(source.delete_namespace, restored)
        stack.callback(pause, {"spec": {"paused": False}})
        for body in backup:
            target.api.create(body)
        move(source, target, moved, tmp_path)
        assert (old[0].members(), old[0].machines()) == ({}, {})

        for tenant, before in zip(new, machines, strict=True):
            # The schedule has lost its status, and has not answered yet.
            tenant.reports(LENT, phase="Active", ready=True, shutdownRequestedTime=None)
            assert (tenant.machines(), tenant.size()) == (before, 5)
            assert target.api.find("v1", "Secret", "lab", tenant.namespace) is not None
            tenant.open()
            assert (tenant.reason("reclaimed"), tenant.reason("renamed")) == ("Reclaimed", "ServerTakenBack")
            assert tenant.machines() == before
            assert [written(each, mark, tenant.namespace) for each, mark in marks.items()] == [[], []]

        at_once(*(tenant.close for tenant in new))
        for tenant in new:
            assert not [each for each in written(target, marks[target], tenant.namespace) if each.startswith("create")]
        assert target.forbidden() == []
        fleet = f"system:serviceaccount:{SYSTEM_NAMESPACE}:{FLEET_ACCOUNT}"
        assert select(target.plane.audit(), user=fleet, code=403) == []
