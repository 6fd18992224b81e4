"""Flux without its controllers: its CLI builds a Kustomization, and its libraries apply and judge the objects."""

from __future__ import annotations

import json
import shutil
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest
import yaml

from controlplane import FLUX_SYNC, build, build_go_program, kubernetes_version
from harness import MANIFESTS
from release.programs import FLUX, ReleaseError, run

from .doc_pages import manifests_of

Json = dict[str, Any]

_WORDS = {"Current": "current", "Failed": "failed", "InProgress": "in progress", "Terminating": "in progress"}


def documented(folder: Path) -> tuple[Json, Json]:
    """Return Argo CD's settings and the Flux Kustomization of docs/operate/gitops.md, with both components applied."""
    shutil.copytree(MANIFESTS / "gitops", folder / "fivespot")
    kustomization, flux = manifests_of(MANIFESTS.parent / "docs" / "operate" / "gitops.md")
    kustomization["components"].append("fivespot/flux")
    settings = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "argocd-cm"}, "data": {"url": "kept"}}
    (folder / "kustomization.yaml").write_text(yaml.safe_dump(kustomization))
    (folder / "install.yaml").write_text(yaml.safe_dump_all([settings, flux]))
    printed = run(build(kubernetes_version()).kubectl, "kustomize", folder)
    built = {obj["metadata"]["name"]: obj for obj in yaml.safe_load_all(printed)}
    return built["argocd-cm"]["data"], built["machines"]


def health(obj: Json, kustomization: Json | None = None) -> str:
    """Judge an object as Flux does; without a Kustomization by kstatus alone, which is also what Helm uses."""
    return healths([obj], kustomization)[0]


def healths(objects: list[Json], kustomization: Json | None = None) -> list[str]:
    return [_WORDS[found] for found in _ask("health", kustomization or {}, objects)]


@dataclass
class Repository:
    """A folder that one Kustomization applies to a cluster."""

    folder: Path
    kubeconfig: Path
    kustomization: Json

    def sync(self, objects: list[Json], *, wait: str = "") -> str:
        """Commit the objects and reconcile once; return why the health check failed, or "".

        :param wait: the timeout of the health check; by default there is no check.
        """
        source, file = self.folder / "machines", self.folder / "kustomization-of-flux.yaml"
        source.mkdir(exist_ok=True)
        (source / "all.yaml").write_text(yaml.safe_dump_all(objects))
        spec = {**self.kustomization["spec"], "wait": bool(wait), "timeout": wait or "1m"}
        file.write_text(yaml.safe_dump({**self.kustomization, "spec": spec}))
        metadata, cluster = self.kustomization["metadata"], {"KUBECONFIG": str(self.kubeconfig)}
        flags = [f"--namespace={metadata['namespace']}", f"--path={source}", f"--kustomization-file={file}"]
        built = run(_flux_cli(), "build", "kustomization", metadata["name"], "--dry-run", *flags, env=cluster)
        answer = _ask("sync", {"spec": spec}, [obj for obj in yaml.safe_load_all(built) if obj], cluster)
        return str(answer["unhealthy"])


def _flux_cli() -> Path:
    try:
        return FLUX.find()
    except ReleaseError as error:
        pytest.skip(str(error))


def _ask(command: str, kustomization: Json, objects: list[Json], env: dict[str, str] | None = None) -> Any:
    request = json.dumps({"kustomization": kustomization, "objects": objects})
    return json.loads(run(build_go_program(FLUX_SYNC), command, env=env, stdin=request))
