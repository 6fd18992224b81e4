"""A model of the scheduler with a queue of jobs that never runs empty, on the Nodes of an embedded cluster."""

from __future__ import annotations

import random
from collections import Counter
from typing import Any, Final, NamedTuple

import msgspec

from fivespot.api import names
from fivespot.runtime import DONE, Controller, Key, ManagerContext, Result, find_condition
from fivespot.testing.clusterapi.workload import NODES, PODS

SHORTEST: Final = 5
LONGEST: Final = 240
"""The lengths of jobs in minutes, which are evenly distributed."""

_AT_ONCE: Final = msgspec.json.encode({"apiVersion": "v1", "kind": "DeleteOptions", "gracePeriodSeconds": 0})


class _Running(NamedTuple):
    pod: Key
    minutes: int
    started: float


class Scheduler:
    """Gives each free Node the oldest job that its labels admit, as the node affinity of the guide does.

    A Node runs one job at a time. A job is cut off when its Node goes, or is cordoned and does not wait for it.

    :param waiting: the length of the queue.
    :param waited_for: the jobs' Pods hold the drain until they end.
    :ivar jobs: the number of jobs that were ``finished`` and ``cut off``.
    :ivar minutes: the time for which they ran, by the same keys.
    """

    def __init__(self, *, waiting: int, waited_for: bool, seed: int) -> None:
        self.jobs: Counter[str] = Counter()
        self.minutes = {"finished": 0.0, "cut off": 0.0}
        self._waited_for = waited_for
        self._rng = random.Random(seed)
        self._queue = [self._rng.randint(SHORTEST, LONGEST) for _ in range(waiting)]
        self._running: dict[Key, _Running] = {}

    def build(self, context: ManagerContext) -> Controller:
        """Return the controller of Nodes."""
        self._client, self._clock = context.client, context.clock
        self._nodes = context.cache.informer(NODES)
        controller = context.controller("scheduler", self)
        controller.watches(self._nodes)
        return controller

    async def reconcile(self, key: Key) -> Result:
        found = self._nodes.get(key)
        node = found.decode() if found is not None else None
        cordoned = node is not None and node["spec"].get("unschedulable") is True
        if (job := self._running.get(key)) is not None:
            ran = self._clock.monotonic() - job.started
            left = job.minutes * 60 - ran
            if left > 0 and node is not None and (self._waited_for or not cordoned):
                return Result(requeue_after=left + 0.001)
            outcome = "cut off" if left > 0 else "finished"
            self.jobs[outcome] += 1
            self.minutes[outcome] += min(ran / 60, job.minutes)
            del self._running[key]
            if self._waited_for:
                await self._client.raw("DELETE", PODS.object_path(job.pod), body=_AT_ONCE)
        if node is None or cordoned:
            return DONE
        ready = find_condition(node.get("status", {}).get("conditions"), "Ready") or {}
        return await self._start(key, node["metadata"]["labels"]) if ready.get("status") == "True" else DONE

    async def _start(self, key: Key, labels: dict[str, str]) -> Result:
        shown = labels.get(names.LABEL_MINUTES_LEFT)
        minutes = next((each for each in self._queue if shown is None or int(shown) > each - 1), None)
        if minutes is None:
            return DONE
        self._queue.remove(minutes)
        self._queue.append(self._rng.randint(SHORTEST, LONGEST))
        pod = Key("default", f"job-on-{key.name}")
        self._running[key] = _Running(pod, minutes, self._clock.monotonic())
        if self._waited_for:
            await self._client.create(PODS, _pod(pod, key.name))
        return Result(requeue_after=minutes * 60 + 0.001)


def _pod(key: Key, node: str) -> dict[str, Any]:
    labels = {"cluster.x-k8s.io/drain": "wait-completed"}
    return {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {"name": key.name, "namespace": key.namespace, "labels": labels},
        "spec": {"nodeName": node, "containers": [{"name": "main", "image": "job"}]},
    }
