"""The agent's shipped DaemonSet on test hosts, with this checkout and its Python in place of the image."""

from __future__ import annotations

import json
import sys
from pathlib import Path
from typing import Any

import yaml

from controlplane import ControlPlane
from harness import MANIFESTS
from harness.manager import REPOSITORY

from .programs import IMAGE

SHARED = (REPOSITORY, Path(sys.prefix), Path(sys.base_prefix))
"""The folders that the hosts need to have."""


def deploy_agent(plane: ControlPlane) -> None:
    """Apply the agent's manifests. Identity, rights and the Pod's security settings stay as they are shipped."""
    items = list(yaml.safe_load_all(plane.kubectl("kustomize", str(MANIFESTS / "agent"))))
    [daemon_set] = (item for item in items if item["kind"] == "DaemonSet")
    _adapt(daemon_set["spec"]["template"]["spec"])
    listed = json.dumps({"apiVersion": "v1", "kind": "List", "items": items})
    plane.kubectl("apply", "--server-side", "--validate=false", "-f", "-", stdin=listed)


def _adapt(pod: dict[str, Any]) -> None:
    folders = {name: name for name in ("/usr", "/lib", "/lib64") if Path(name).exists()}
    folders |= {str(path): f"/opt/shared/{number}" for number, path in enumerate(SHARED)}
    pod["volumes"] = [{"name": f"v{n}", "hostPath": {"path": path}} for n, path in enumerate(folders.values())]
    [container] = pod["containers"]
    container["env"].append({"name": "PYTHONPATH", "value": str(REPOSITORY)})
    container |= {
        "image": IMAGE,
        "command": [sys.executable, "-m", "fivespot.cli"],
        "volumeMounts": [{"name": f"v{n}", "mountPath": path, "readOnly": True} for n, path in enumerate(folders)],
    }
