"""Upgrade from release 0.1.0, move to Helm and uninstall, all under running machines."""

from __future__ import annotations

import shutil
from pathlib import Path

from controlplane import select
from fivespot.controllers.policies import admission_policies
from fivespot.manager.options import FLEET_CONTROLLERS, MACHINE_CONTROLLER
from harness import MANIFESTS, SYSTEM_NAMESPACE
from harness.wait import eventually
from proofs.proof import REPOSITORY, Proof
from release.image import build, native_architecture
from support.releases import source_of

from .cluster import BareCluster, Facts, SwitchedMachine, steps
from .pod import Unpacked

_RELEASE = "e6f5733"
"""The commit of release 0.1.0."""
_RECIPE = (
    "Containerfile",
    "hatch_build.py",
    "requirements/build.txt",
    "tools/release/rootfs.sh",
)
_NEW = {"image": {"tag": "new"}}
_POLICIES = "validatingadmissionpolicies,validatingadmissionpolicybindings"


class _Fleet:
    """One machine that must stay as it is, one that goes down and up at every step, and the pod that manages them."""

    def __init__(self, cluster: BareCluster) -> None:
        self.cluster = cluster
        self.pod = cluster.pod()
        self.namespace = cluster.namespace("upgrade")
        self.steady = SwitchedMachine(cluster, self.namespace, "steady")
        self.busy = SwitchedMachine(cluster, self.namespace, "busy")
        self._uid = self.steady.wait_ready()["metadata"]["uid"]
        self.busy.wait_ready()

    def roll(self) -> str:
        """Replace the pod as a rolling update does, in the middle of a grace period."""
        successor = self.cluster.pod()
        self.busy.down()
        self.busy.up()
        self.busy.edit(gracefulShutdownTimeout="1h")
        self.busy.active(False)
        deadline = self.busy.wait_phase("ShuttingDown")["nextCleanup"]
        assert self.cluster.leads(self.pod)
        assert not [line for line in successor.logs() if line.get("msg") == "phase changed"]

        assert self.pod.stop() == 0
        self.pod = successor
        eventually(lambda: self.cluster.leads(successor), 60, what="the new pod leads")
        self.busy.edit(priority=self.busy.get()["spec"]["priority"] + 1)
        self.busy.wait_seen()
        assert self.busy.status["nextCleanup"] == deadline
        self.busy.edit(gracefulShutdownTimeout="0s")
        self.busy.down()
        self.busy.up()
        assert [line for line in successor.logs() if line.get("msg") == "phase changed"]
        self.assert_steady()
        return "both Pods ran at once and only the leader acted; a grace period kept its deadline"

    def assert_steady(self) -> None:
        assert self.steady.wait_ready()["metadata"]["uid"] == self._uid
        assert not self.cluster.forbidden(), self.cluster.forbidden()


def _prove(scratch: Path) -> Facts:
    source = _old_source(scratch)
    old = build(scratch / "old", architecture=native_architecture(), context=source, revision=_RELEASE)
    new = build(scratch / "new", architecture=native_architecture())
    with BareCluster({"fivespot:0.1.0": Unpacked.of(old), "fivespot:new": Unpacked.of(new)}) as cluster:
        cluster.apply("-k", source / "manifests")
        cluster.wait_established()
        fleet = _Fleet(cluster)
        yield "Start", f"two Running machines under 0.1.0 (`{_RELEASE}`), installed from its own manifests"

        cluster.apply("-k", _overlay(scratch))
        cluster.wait_established()
        yield "Upgrade with kustomize", fleet.roll()

        cluster.install(_NEW, "--take-ownership", "--force-conflicts")
        yield "Upgrade by moving to Helm", fleet.roll()
        yield from _uninstall(cluster, fleet)


def _uninstall(cluster: BareCluster, fleet: _Fleet) -> Facts:
    kubectl = cluster.plane.kubectl

    def installed(kinds: str) -> list[str]:
        return kubectl("get", kinds, "-n", SYSTEM_NAMESPACE, "-l=app.kubernetes.io/name=fivespot", "-o=name").split()

    assert fleet.pod.stop() == 0
    cluster.helm("uninstall", "fivespot")
    assert not installed("deploy,svc,pdb,netpol,sa,roles,rolebindings,clusterroles,clusterrolebindings")
    assert len(installed(_POLICIES)) == 2 * len(admission_policies([MACHINE_CONTROLLER, *FLEET_CONTROLLERS]))
    fleet.assert_steady()
    yield "`helm uninstall`", "workload and rights are gone; definitions, policies, schedules and machines stay"

    fleet.busy.active(False)
    cluster.install(_NEW)
    pod = cluster.pod()
    fleet.busy.wait_gone()
    fleet.assert_steady()
    yield "Installing again", "the machine whose schedule had closed meanwhile is removed"
    deleted = {event["objectRef"].get("name") for event in select(cluster.plane.audit(), verbs="delete")}
    assert deleted & {"busy", "steady"} == {"busy"}
    yield "The machine whose schedule stayed open", "same uid throughout, and no deletion in the audit log"

    kubectl("delete", "scheduledmachinesets", "--all", "--all-namespaces")
    kubectl("delete", "scheduledmachines", "--all", "--all-namespaces")
    fleet.steady.wait_gone()
    assert pod.stop() == 0
    cluster.helm("uninstall", "fivespot")
    kubectl("delete", "--ignore-not-found", "-f", str(MANIFESTS / "crds"), "-f", str(MANIFESTS / "admission"))
    assert not installed(_POLICIES)
    assert "5spot.finos.org" not in kubectl("get", "crd", "-o=name", "--selector=clusterctl.cluster.x-k8s.io")
    yield "Complete removal", "no machine, definition or policy is left, and no finalizer blocks it"


def _old_source(scratch: Path) -> Path:
    """Return the tree of 0.1.0 with today's Containerfile, because its own needs a registry."""
    source = source_of(_RELEASE, scratch)
    for folder in ("tools/release", "servers"):
        (source / folder).mkdir(parents=True, exist_ok=True)
    for name in _RECIPE:
        shutil.copy2(REPOSITORY / name, source / name)
    return source


def _overlay(scratch: Path) -> Path:
    folder = scratch / "overlay"
    shutil.copytree(MANIFESTS, folder / "manifests")
    (folder / "kustomization.yaml").write_text("resources: [manifests]\nimages: [{name: fivespot, newTag: new}]\n")
    return folder


UPGRADE = Proof(
    "upgrade",
    "An upgrade from 0.1.0 with kustomize, a move to Helm and an uninstall leave running machines alone.",
    steps(_prove),
)
