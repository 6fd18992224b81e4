"""Measure the time from the opening of a schedule to a Ready node, with a real kubeadm and kubelet; needs root.

Managers of several checkouts take turns on one cluster and one test host. Cluster API has its default feature gates.
All times count from the API server's receipt of the verdict. The first three are read from its audit log, and the
others are polled.
"""

from __future__ import annotations

import sys
import time
from collections.abc import Callable
from statistics import median
from typing import Any

from controlplane.audit import select
from fivespot.runtime import find_condition
from fivespot.runtime.objects import parse_rfc3339
from harness import MANAGER_USER, SERVICE_ACCOUNT, SYSTEM_NAMESPACE
from harness.providers import ProviderKind
from harness.wait import eventually
from testhosts import NAMESPACE, HostCluster, unavailable

from ._cluster import SCHEDULED_MACHINE
from ._manager import Account, Build, add_build_options, builds, running
from ._process import PATIENCE
from ._report import Row, parser, progress, report

_ARGUMENTS = ("--enable-leader-election", "--controllers=scheduledmachine")
_READY = "Node Ready s"
_POLL = 0.1

Json = dict[str, Any]
Figures = dict[str, float]


class Openings:
    """One ScheduledMachine on the cluster's host, with a schedule that the benchmark opens and closes."""

    def __init__(self, cluster: HostCluster) -> None:
        self._plane, self._api, self._name = cluster.plane, cluster.plane.api, cluster.hosts[0].name
        self._schedule = ProviderKind(self._api, "Benched")
        self._schedule.install()
        self._schedule.create(NAMESPACE, active=False)
        self._body = cluster.scheduled_machine(cluster.hosts[0], self._schedule.reference())

    def cycle(self, build: Build) -> Figures:
        """Start a manager, let the host join, and hand it back."""
        plane = self._plane
        token = plane.service_account_token(SYSTEM_NAMESPACE, SERVICE_ACCOUNT)
        with running(build, Account(plane.url, plane.ca_file.read_bytes(), token), *_ARGUMENTS) as manager:
            # A new object each time, so that no manager meets the status that another has written.
            self._api.create(self._body)
            manager.settle("Inactive", 1)
            found = self._open()
            self._schedule.status(NAMESPACE, active=False)
            self._api.delete(*SCHEDULED_MACHINE, self._name, NAMESPACE)
            eventually(lambda: not self._api.find(*SCHEDULED_MACHINE, self._name, NAMESPACE), PATIENCE, poll=_POLL)
        return found

    def _open(self) -> Figures:
        mark = self._plane.audit_log.mark()
        self._schedule.status(NAMESPACE, active=True)
        node = self._when("Ready", "v1", "Node", self._name)
        machine = self._when("MachineReady", *SCHEDULED_MACHINE, self._name, NAMESPACE)
        events = self._plane.audit(since=mark)

        def first(verb: str, resource: str, **more: Any) -> float:
            event = select(events, verbs=verb, resource=resource, **more)[0]
            return parse_rfc3339(event["requestReceivedTimestamp"]).timestamp()

        opening = first("patch", "bencheds")
        instants = {
            "bootstrap data s": first("create", "secrets", namespace=NAMESPACE),
            "infrastructure object s": first("create", "sshmachines", user=MANAGER_USER, code=201),
            "Node registered s": first("create", "nodes", code=201),
            _READY: node,
            "MachineReady s": machine,
        }
        return {name: instant - opening for name, instant in instants.items()}

    def _when(self, condition: str, *address: str) -> float:
        """Wait until a condition of an object is true, and return that instant."""

        def holds() -> bool:
            status = (self._api.find(*address) or {}).get("status", {})
            return (find_condition(status.get("conditions"), condition) or {}).get("status") == "True"

        eventually(holds, PATIENCE, what=f"{condition} of {address}", poll=_POLL)
        return time.time()


def main() -> None:
    options = parser("join", __doc__)
    options.add_argument("--cycles", type=int, default=5, metavar="N")
    add_build_options(options)
    given = options.parse_args()
    if reason := unavailable():
        sys.exit(f"error: {reason}")
    found: dict[Build, list[Figures]] = {build: [] for build in builds(given)}
    with HostCluster(say=progress) as cluster:
        openings = Openings(cluster)
        progress("a first join, which is not counted")
        openings.cycle(Build())
        for number in range(given.cycles):
            for build in reversed(found) if number % 2 else found:
                found[build].append(figures := openings.cycle(build))
                progress(f"cycle {number + 1} of {given.cycles}: {build}: Ready after {figures[_READY]:.1f} s")
    columns: list[tuple[str, str, Callable[[list[float]], float]]] = [(name, name, median) for name in figures]
    columns += [(f"{_READY}: shortest", _READY, min), (f"{_READY}: longest", _READY, max)]
    rows: list[Row] = [
        {"what": title} | {str(build): pick([cycle[name] for cycle in cycles]) for build, cycles in found.items()}
        for title, name, pick in columns
    ]
    report(given, f"seconds after the opening, medians of {given.cycles} cycles", rows)


if __name__ == "__main__":
    main()
