"""Facts about the kinds of particular Cluster API providers, which their contract does not tell. Pure."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import Any, Final

from fivespot.api import names

Taints = Sequence[Mapping[str, str]]

KUBEADM_CONFIG: Final = "KubeadmConfig"
K0S_WORKER_CONFIG: Final = "K0sWorkerConfig"
REMOTE_MACHINE: Final = "RemoteMachine"

NEED_VERSION: Final = frozenset({KUBEADM_CONFIG, "TinkerbellMachine"})
"""Kinds whose provider accepts a Machine without ``spec.version``, and then never starts it."""

BACK_OFF: Final = frozenset({REMOTE_MACHINE})
"""Kinds whose provider watches no Machines and no Secrets, and may not look again for a quarter of an hour."""

REMOTE_FINALIZER: Final = "remotemachine.k0smotron.io/finalizer"
"""k0smotron's, which it never removes from a RemoteMachine that got no host from its pool."""

_MACHINE_NAME_LABEL: Final = "k0smotron.io/machine-name"
_NODE_LABELS_FLAG: Final = "node-labels"


def _node_registration(spec: dict[str, Any]) -> Any:
    return _member(_member(spec, "joinConfiguration", {}), "nodeRegistration", {})


def _kubeadm(spec: dict[str, Any], taints: Taints) -> None:
    present = _member(_node_registration(spec), "taints", [])
    ours = {(taint["key"], taint["effect"]) for taint in taints}
    # The API server refuses a Node that has one key with one effect twice.
    kept = [t for t in present if not isinstance(t, dict) or (str(t.get("key")), str(t.get("effect"))) not in ours]
    present[:] = [*kept, *taints]


def _k0s(spec: dict[str, Any], taints: Taints) -> None:
    arguments = _member(spec, "args", [])
    given = " ".join(argument for argument in arguments if isinstance(argument, str) and "--taints" in argument)
    present = {_identity(word) for word in given.replace("--taints=", " ").replace(",", " ").split()}
    words = [
        f"{taint['key']}={taint.get('value', '')}:{taint['effect']}"
        for taint in taints
        if (taint["key"], taint["effect"]) not in present
    ]
    if words:
        # The flag may be repeated. Keys and values are validated, so the shell that runs it finds nothing special.
        arguments.append(f"--taints={','.join(words)}")


def _identity(word: str) -> tuple[str, str]:
    """Return key and effect of a taint in the form ``key=value:Effect``."""
    name, _, effect = word.strip("'\"").rpartition(":")
    return name.partition("=")[0], effect


def _member(parent: dict[str, Any], name: str, empty: Any) -> Any:
    """Return a field, created if it is absent. One of the wrong type stays, for the provider's schema to refuse."""
    if parent.get(name) is None:
        parent[name] = empty
    return parent[name] if isinstance(parent[name], type(empty)) else empty


REGISTER_TAINTS: Final[Mapping[str, Callable[[dict[str, Any], Taints], None]]] = {
    KUBEADM_CONFIG: _kubeadm,
    K0S_WORKER_CONFIG: _k0s,
}
"""For each bootstrap kind that can register a Node with taints: the function that adds them to its spec."""

KATA_PATHS: Final = {
    KUBEADM_CONFIG: "/etc/containerd/conf.d/kata.toml",
    K0S_WORKER_CONFIG: "/etc/k0s/containerd.d/kata.toml",
}
"""For each bootstrap kind that can deliver a file from a Secret: where its containerd looks for drop-ins."""


def add_kata_file(kind: str, spec: dict[str, Any], owner: str) -> None:
    """Add the copy of a ScheduledMachine's Kata configuration to the files of a bootstrap object of such a kind."""
    path, files = KATA_PATHS[kind], _member(spec, "files", [])
    name = owner + names.KATA_SUFFIX
    content: dict[str, Any] = {"contentFrom": {"secretRef": {"name": name, "key": names.KATA_KEY}}}
    if kind == KUBEADM_CONFIG:
        # Its provider pastes the content into a YAML template, which not every text survives.
        content = {"encoding": "base64", "contentFrom": {"secret": {"name": name, "key": names.KATA_ENCODED_KEY}}}
    # Cluster API refuses two files of one path.
    kept = [file for file in files if not isinstance(file, dict) or file.get("path") != path]
    files[:] = [*kept, {"path": path, "permissions": "0644", **content}]


def add_machine_name_label(api_version: str, spec: dict[str, Any], machine: str) -> None:
    """Let the kubelet of a KubeadmConfig register with the label by which k0smotron finds the Node of a Machine.

    Without it, k0smotron finds only a Node that has the Machine's name or the RemoteMachine's address.
    """
    registration = _node_registration(spec)
    if api_version.endswith("/v1beta1"):
        by_name = _member(registration, "kubeletExtraArgs", {})
        by_name[_NODE_LABELS_FLAG] = _with_machine_name(by_name.get(_NODE_LABELS_FLAG), machine)
        return
    arguments = _member(registration, "kubeletExtraArgs", [])
    # Cluster API refuses two arguments of one name.
    flag = next((each for each in arguments if isinstance(each, dict) and each.get("name") == _NODE_LABELS_FLAG), None)
    if flag is None:
        flag = {"name": _NODE_LABELS_FLAG}
        arguments.append(flag)
    flag["value"] = _with_machine_name(flag.get("value"), machine)


def _with_machine_name(labels: object, machine: str) -> object:
    """Extend the value of ``--node-labels``, unless it has the label already or is of the wrong type."""
    label = f"{_MACHINE_NAME_LABEL}={machine}"
    if labels is None or labels == "":
        return label
    if not isinstance(labels, str) or f"{_MACHINE_NAME_LABEL}=" in labels:
        return labels
    # It comes first, because the kubelet's command line is split at a space in the other labels.
    return f"{label},{labels}"
