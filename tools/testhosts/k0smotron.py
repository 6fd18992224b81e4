"""The real k0smotron in place of the stand-in, from a program and manifests that the caller supplies."""

from __future__ import annotations

import base64
import copy
import os
import shutil
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import yaml

from controlplane.process import Child

from .network import LOOPBACK
from .plane import JoinableControlPlane
from .provider import REMOTE_CLUSTERS, REMOTE_MACHINES

Json = dict[str, Any]

PROGRAM = "FIVESPOT_K0SMOTRON"
MANIFESTS = "FIVESPOT_K0SMOTRON_MANIFESTS"
_ACCOUNT = {"namespace": "k0smotron", "name": "k0smotron-controller-manager-infrastructure"}
"""As after ``clusterctl init``, and as in ``join.yaml``."""
USER = "system:serviceaccount:{namespace}:{name}".format_map(_ACCOUNT)

_CONVERTED = (REMOTE_MACHINES.kind, "PooledRemoteMachine")
_WEBHOOK = f"https://{LOOPBACK}:9443/convert"
_TOKEN_SECONDS = 86_400
_ROLE = "k0smotron-manager"
_RBAC = "rbac.authorization.k8s.io"


def not_supplied() -> str | None:
    """Return why there is no k0smotron to run, with the remedy; None if the caller has named one."""
    if os.environ.get(PROGRAM) or os.environ.get(MANIFESTS):
        return None
    return f"no k0smotron was supplied; set {PROGRAM} to its program, and {MANIFESTS} to its CRDs"


@dataclass(frozen=True)
class K0smotron:
    """k0smotron's infrastructure provider. It listens on fixed ports of all addresses, so it needs its own network.

    Args:
        program: its manager, or a program with the same flags and only the controllers of RemoteMachines.
        definitions: its CRDs.
        rules: those of its ClusterRole. Without any, it runs as an administrator.
    """

    program: Path
    definitions: list[Json]
    rules: list[Json]

    @classmethod
    def supplied(cls) -> K0smotron:
        """Return the one that the environment names.

        Raises:
            ValueError: the program or a CRD is missing.
        """
        program = shutil.which(os.environ.get(PROGRAM, ""))
        if program is None:
            raise ValueError(f"{PROGRAM} names no program; set it to the path of k0smotron's manager")
        documents = list(_documents(Path(os.environ[MANIFESTS]))) if os.environ.get(MANIFESTS) else []
        crds = filter(_is_whole_crd, documents)
        ours = {each["spec"]["names"]["kind"]: each for each in crds if each["spec"]["group"] == REMOTE_MACHINES.group}
        for needed in (REMOTE_MACHINES, REMOTE_CLUSTERS):
            if needed.kind not in ours:
                raise ValueError(f"{MANIFESTS} has no CRD of {needed.kind}; set it to a file or a folder that has one")
        roles = [each.get("rules") or [] for each in documents if each["kind"] == "ClusterRole"]
        return cls(Path(program).resolve(), list(ours.values()), next(filter(_covers_remote_machines, roles), []))

    def start(self, plane: JoinableControlPlane) -> Child:
        """Install its CRDs and its rights, and return its process."""
        plane.install_crds(_with_conversion(each, plane.ca_file) for each in self.definitions)
        self._grant_rights(plane)
        home = plane.folder / "k0smotron"
        # controller-runtime looks here, below TMPDIR.
        certificates = home / "k8s-webhook-server" / "serving-certs"
        certificates.mkdir(parents=True)
        for file in (plane.credentials.cert_file, plane.credentials.key_file):
            shutil.copy(file, certificates)
        token = plane.service_account_token(_ACCOUNT["namespace"], _ACCOUNT["name"], seconds=_TOKEN_SECONDS)
        kubeconfig = plane.kubeconfig(home / "kubeconfig", token=token)
        child = Child(
            "k0smotron",
            [str(self.program), "--enable-controller=infrastructure"],
            log=plane.folder / "k0smotron.log",
            watchdog=plane.watchdog,
            env={"KUBECONFIG": str(kubeconfig), "HOME": str(home), "TMPDIR": str(home), "SSH_AUTH_SOCK": ""},
        )
        child.start()
        return child

    def _grant_rights(self, plane: JoinableControlPlane) -> None:
        plane.api.create({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": _ACCOUNT["namespace"]}})
        plane.api.create({"apiVersion": "v1", "kind": "ServiceAccount", "metadata": _ACCOUNT})
        head = {"apiVersion": f"{_RBAC}/v1", "metadata": {"name": _ROLE}}
        if self.rules:
            plane.api.create({**head, "kind": "ClusterRole", "rules": self.rules})
        role = {"apiGroup": _RBAC, "kind": "ClusterRole", "name": _ROLE if self.rules else "cluster-admin"}
        subject = {"kind": "ServiceAccount", **_ACCOUNT}
        plane.api.create({**head, "kind": "ClusterRoleBinding", "roleRef": role, "subjects": [subject]})


def _documents(path: Path) -> Iterator[Json]:
    """Yield the Kubernetes objects of a YAML file, or of all those below a folder."""
    for file in [path] if path.is_file() else sorted(path.rglob("*.yaml")):
        for document in yaml.load_all(file.read_text(), yaml.CSafeLoader):
            if isinstance(document, dict) and "kind" in document:
                yield document


def _is_whole_crd(document: Json) -> bool:
    """The patches for kustomize have the same kind, but no versions."""
    return document["kind"] == "CustomResourceDefinition" and "versions" in document.get("spec", {})


def _covers_remote_machines(rules: list[Json]) -> bool:
    return any(f"{REMOTE_MACHINES.plural}/status" in rule.get("resources", ()) for rule in rules)


def _with_conversion(definition: Json, authority: Path) -> Json:
    """Direct the conversions that k0smotron's release configures to the process, in place of its Service."""
    definition = copy.deepcopy(definition)
    if definition["spec"]["names"]["kind"] in _CONVERTED:
        client = {"url": _WEBHOOK, "caBundle": base64.b64encode(authority.read_bytes()).decode()}
        webhook = {"conversionReviewVersions": ["v1beta1"], "clientConfig": client}
        definition["spec"]["conversion"] = {"strategy": "Webhook", "webhook": webhook}
    return definition
