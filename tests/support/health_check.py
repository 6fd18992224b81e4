"""The MachineHealthCheck of workstations.md, and an imitation of its controller for the simulated Cluster API."""

from __future__ import annotations

from datetime import datetime

import yaml

from fivespot.runtime import DONE, Condition, Key, Result, find_condition, merge_patch, set_conditions
from fivespot.testing.clusterapi.core import CLUSTERS, MACHINES
from fivespot.testing.clusterapi.workload import NODES
from support.doc_pages import read_page
from support.transcript import DOCS

PAGE = DOCS / "guides/workstations.md"
HEALTH_CHECK = yaml.safe_load(read_page(PAGE).files["health-check.yaml"])
POOL = HEALTH_CHECK["spec"]["selector"]["matchLabels"]
[_UNHEALTHY] = HEALTH_CHECK["spec"]["checks"]["unhealthyNodeConditions"]
TIMEOUT = _UNHEALTHY["timeoutSeconds"]


def health_check(context, timeout=TIMEOUT):
    """Build the controller. It takes every Machine for one of the page's pool."""
    checker = _Checker(context, timeout)
    controller = context.controller("machinehealthcheck", checker)
    controller.watches(checker.machines)
    for informer in (checker.nodes, checker.clusters):
        controller.watches(informer, lambda _: list(checker.known))
    return controller


def _is_selected(labels):
    tests = {
        "Exists": lambda rule: rule["key"] in labels,
        "NotIn": lambda rule: labels.get(rule["key"]) not in rule["values"],
    }
    return all(tests[rule["operator"]](rule) for rule in HEALTH_CHECK["spec"]["selector"]["matchExpressions"])


class _Checker:
    def __init__(self, context, timeout):
        self._context, self._timeout = context, timeout
        self.machines, self.nodes, self.clusters = map(context.cache.informer, (MACHINES, NODES, CLUSTERS))
        self.known = {}

    async def reconcile(self, key):
        self.known[key] = None
        machine = self.machines.get(key)
        if machine is None or machine.head.deleting or not _is_selected(machine.head.labels) or self._paused(machine):
            return DONE
        status = machine.decode().get("status") or {}
        left = self._seconds_left(status)
        if left is not None and left <= 0:
            await self._write(machine, status, HealthCheckSucceeded="False", OwnerRemediated="False")
            return DONE
        if left is None and find_condition(status.get("conditions"), "HealthCheckSucceeded"):
            await self._write(machine, status, HealthCheckSucceeded="True")
        return Result(requeue_after=left)

    def _paused(self, machine):
        cluster = self.clusters.get(Key(machine.key.namespace, machine.decode()["spec"]["clusterName"]))
        paused = cluster is None or cluster.decode()["spec"].get("paused")
        return paused or "cluster.x-k8s.io/paused" in machine.head.annotations

    def _seconds_left(self, status):
        """Return None for a Machine that is healthy, or has no Node yet."""
        if "nodeRef" not in status:
            return None
        node = self.nodes.get(Key("", status["nodeRef"]["name"]))
        if node is None:
            return 0
        condition = find_condition(node.decode()["status"]["conditions"], _UNHEALTHY["type"])
        if condition["status"] != _UNHEALTHY["status"]:
            return None
        lasted = self._context.clock.now() - datetime.fromisoformat(condition["lastTransitionTime"])
        return self._timeout - int(lasted.total_seconds())

    async def _write(self, machine, status, **states):
        wanted = [Condition(type_, state, "HealthCheck") for type_, state in states.items()]
        now, generation = self._context.clock.now(), machine.head.generation
        conditions = set_conditions(status["conditions"], wanted, generation=generation, now=now)
        if conditions != status["conditions"]:
            change = merge_patch({"status": {"conditions": conditions}}, machine.head)
            await self._context.client.patch(MACHINES, machine.key, change, subresource="status")
