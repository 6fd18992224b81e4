"""Takes a namespace to another management cluster: with the real ``clusterctl move``, or as Velero restores it."""

from __future__ import annotations

from pathlib import Path
from typing import Any

from controlplane import Api, clusterctl, select
from harness import MANAGER_USER

from .environment import Environment

CRD = ("apiextensions.k8s.io/v1", "CustomResourceDefinition")
MOVABLE = "clusterctl.cluster.x-k8s.io"
OWN_GROUPS = {"5spot.finos.org", "spotschedules.5spot.finos.org"}
_KEPT = ("name", "namespace", "labels", "annotations", "finalizers")
_RESTORED_FIRST = ("secrets", "clusters.cluster.x-k8s.io")


def as_clusterctl_installs(api: Api) -> None:
    """Add the label that clusterctl selects CRDs by. Our own CRDs must already have it."""
    for definition in api.list(*CRD):
        group = definition["spec"]["group"]
        if group.endswith("cluster.x-k8s.io"):
            api.patch(*CRD, definition["metadata"]["name"], None, {"metadata": {"labels": {MOVABLE: ""}}})
        elif group in OWN_GROUPS and not definition["metadata"]["name"].startswith("played"):
            assert MOVABLE in definition["metadata"]["labels"]


def written(environment: Environment, mark: Any, namespace: str) -> list[str]:
    """Return the manager's creations and deletions in a namespace since a mark, Events excepted."""
    events = select(
        environment.plane.audit(since=mark), user=MANAGER_USER, verbs=("create", "delete"), namespace=namespace
    )
    return [f"{e['verb']} {e['objectRef']['resource']}" for e in events if e["objectRef"]["resource"] != "events"]


def move(source: Environment, target: Environment, namespace: str, folder: Path) -> None:
    ends = ("--kubeconfig", str(source.plane.admin_kubeconfig), "--to-kubeconfig", str(target.plane.admin_kubeconfig))
    clusterctl("move", "--namespace", namespace, *ends, folder=folder)


def as_restored(obj: dict[str, Any]) -> dict[str, Any]:
    """Return an object without its uid, status and owner references."""
    metadata = {key: value for key, value in obj["metadata"].items() if key in _KEPT}
    return {key: value for key, value in obj.items() if key != "status"} | {"metadata": metadata}


def back_up(api: Api, namespace: str) -> list[dict[str, Any]]:
    """Return a namespace, its Secrets and its custom objects as Velero restores them, and in its default order.

    They have no uid, status or owner references.
    """
    kinds = {"secrets": ("v1", "Secret")}
    for definition in api.list(*CRD):
        spec = definition["spec"]
        if spec["scope"] == "Namespaced":
            [version] = (each["name"] for each in spec["versions"] if each["storage"])
            kinds[definition["metadata"]["name"]] = f"{spec['group']}/{version}", spec["names"]["kind"]
    bodies = [{"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": namespace}}]
    for name in (*_RESTORED_FIRST, *sorted(kinds.keys() - set(_RESTORED_FIRST))):
        typed = {"apiVersion": kinds[name][0], "kind": kinds[name][1]}
        bodies += [as_restored(obj) | typed for obj in api.list(*kinds[name], namespace)]
    return bodies
