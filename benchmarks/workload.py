"""Measure a manager with access to many workload clusters, some of which cannot be reached.

One real API server is the management cluster and every workload cluster that answers, each through a connection and a
cache of its own, with one Node for each cluster. Of the others, half refuse the connection and half never answer; both
are sockets on loopback. Rounds with and without them alternate.
"""

from __future__ import annotations

import socket
import time
from collections.abc import Iterator, Sequence
from contextlib import ExitStack
from statistics import median, quantiles
from typing import Any
from urllib.parse import urlsplit

from controlplane import ControlPlane
from fivespot.api import names
from harness.wait import eventually
from harness.workload import allow_access

from ._cluster import SCHEDULED_MACHINE, add_namespace, installed, scheduled_machine
from ._manager import Account, Build, add_build_options, builds, running
from ._process import PATIENCE
from ._report import Row, parser, positive, progress, report

NAMESPACE = "bench"
_CAPI = "cluster.x-k8s.io/v1beta2"
_ON = {"apiVersion": names.PROVIDER_API_VERSION, "kind": "ManualSchedule", "name": "on"}
_ACCESS = f"--workload-namespaces={NAMESPACE}"


class Fleet:
    """Clusters with one ScheduledMachine and its Node each, all of one name."""

    def __init__(self, plane: ControlPlane, ports: dict[str, int], away: Sequence[str]) -> None:
        self._api = plane.api
        self.away = away
        self.near = [name for name in ports if name not in away]
        self._edits = 0
        self._create(_ON["apiVersion"], _ON["kind"], "on", spec={"enabled": True})
        # With a client certificate, as Cluster API makes them.
        kubeconfig = plane.user_kubeconfig(plane.folder / "workload", "workload", group="system:masters").read_text()
        for name, port in ports.items():
            text = kubeconfig.replace(plane.url, f"https://127.0.0.1:{port}")
            self._create("v1", "Secret", f"{name}-kubeconfig", stringData={"value": text})
            self._create(_CAPI, "Cluster", name, spec={"controlPlaneEndpoint": {"host": "127.0.0.1", "port": port}})
            labels = {"kubernetes.io/hostname": name, "kubernetes.io/os": "linux"}
            self._api.create({"apiVersion": "v1", "kind": "Node", "metadata": {"name": name, "labels": labels}})
            body = scheduled_machine(name, NAMESPACE, _ON)
            body["spec"]["clusterName"] = name
            self._api.create(body)

    def _create(self, api_version: str, kind: str, name: str, **fields: Any) -> None:
        metadata = {"name": name, "namespace": NAMESPACE}
        self._api.create({"apiVersion": api_version, "kind": kind, "metadata": metadata, **fields})

    def name_nodes(self) -> None:
        """Do Cluster API's part, once the Machines exist."""
        for name in (*self.near, *self.away):
            self._api.patch_status(_CAPI, "Machine", name, NAMESPACE, {"nodeRef": {"name": name}})

    def use_access(self, *, with_away: bool) -> None:
        """Leave no result of an earlier manager, and make the clusters that are away needed or not."""
        for name in (*self.near, *self.away):
            secret = {"name": f"{name}-kubeconfig"} if with_away or name in self.near else None
            self._api.patch(*SCHEDULED_MACHINE, name, NAMESPACE, {"spec": {"kubeconfigSecretRef": secret}})
            self._api.patch_status(*SCHEDULED_MACHINE, name, NAMESPACE, {"conditions": None})

    def reporting(self, status: str) -> int:
        """Count the ScheduledMachines whose ChildClusterReachable has a status."""
        found = self._api.list(*SCHEDULED_MACHINE, NAMESPACE)
        conditions = [entry for body in found for entry in body["status"].get("conditions", ())]
        return sum((entry["type"], entry["status"]) == ("ChildClusterReachable", status) for entry in conditions)

    def edit_taint(self, name: str) -> tuple[float, float]:
        """Return the seconds until an edit of nodeTaints is stored (a measure of load), and until the Node has it."""
        self._edits += 1
        taints = [{"key": "example.com/lent", "value": str(self._edits), "effect": "NoSchedule"}]
        begun = time.monotonic()
        self._api.patch(*SCHEDULED_MACHINE, name, NAMESPACE, {"spec": {"nodeTaints": taints}})
        stored = time.monotonic() - begun
        eventually(
            lambda: taints[0] in self._api.get("v1", "Node", name)["spec"].get("taints", ()), PATIENCE, poll=0.002
        )
        return stored, time.monotonic() - begun


def measure(fleet: Fleet, account: Account, build: Build, rounds: int) -> Iterator[Row]:
    """Yield a row for each manager that is started."""
    everything = len(fleet.near) + len(fleet.away)
    for what, arguments in (("first start", ()), ("access off", ()), ("access on, unused", (_ACCESS,))):
        progress(what)
        with running(build, account, *arguments) as manager:
            manager.settle("Active", everything)
            unused = manager.memory()
            if what == "first start":
                fleet.name_nodes()
            else:
                yield {"what": what, "MiB": unused}
    for with_away in (False, True) * rounds:
        away = len(fleet.away) if with_away else 0
        progress(what := f"{len(fleet.near)} reachable, {away} not")
        fleet.use_access(with_away=with_away)
        with running(build, account, _ACCESS) as manager:
            begun = time.monotonic()
            eventually(lambda: fleet.reporting("True") == len(fleet.near), PATIENCE, poll=0.1)
            connected = time.monotonic() - begun
            writes, edits = zip(*map(fleet.edit_taint, fleet.near), strict=True)
            eventually(lambda away=away: fleet.reporting("False") == away, PATIENCE, poll=0.5)  # type: ignore[misc]
            memory = manager.memory()
            yield {
                "what": what,
                "MiB": memory,
                "KiB a cluster": (memory - unused) * 1024 / (len(fleet.near) + away),
                "all connected s": connected,
                "edit ms, median": median(edits) * 1000,
                "edit ms, p95": quantiles(edits, n=20)[-1] * 1000,
                "edit / its write": median(edits) / median(writes),
                "CPU s": manager.cpu,
            }


def main() -> None:
    options = parser("workload", __doc__)
    options.add_argument("--clusters", type=positive, default=100, help="default: %(default)s")
    options.add_argument("--unreachable", type=positive, default=20, help="how many of them; default: %(default)s")
    options.add_argument("--repeat", type=positive, default=2, help="pairs of rounds; default: %(default)s")
    add_build_options(options)
    given = options.parse_args()
    if given.clusters < given.unreachable + 2:
        options.error("--clusters must exceed --unreachable by two or more")
    if len(chosen := builds(given)) > 1:
        options.error("it measures one build at a time")
    with installed() as (plane, account), ExitStack() as stack:
        add_namespace(plane, NAMESPACE)
        allow_access(plane, NAMESPACE)
        ports = {f"c{number:03}": int(urlsplit(plane.url).port or 0) for number in range(given.clusters)}
        # Spread among the others, so that they are not simply the last in a queue.
        away = list(ports)[:: given.clusters // given.unreachable][: given.unreachable]
        for number, name in enumerate(away):
            ours = stack.enter_context(socket.socket())
            ours.bind(("127.0.0.1", 0))
            if number % 2:
                ours.listen()
            ports[name] = ours.getsockname()[1]
        rows = list(measure(Fleet(plane, ports, away), account, chosen[0], given.repeat))
    report(given, f"a manager with {given.clusters} workload clusters of {given.clusters} Nodes", rows)


if __name__ == "__main__":
    main()
