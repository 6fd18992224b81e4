"""The agent's shipped DaemonSet on test hosts, with this checkout and its Python in place of the image."""

from __future__ import annotations

import json
import sys
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

import yaml

from controlplane import ControlPlane
from fivespot.runtime.client.connection import SERVICE_ACCOUNT
from harness import MANIFESTS
from harness.agent import AGENT_NAMESPACE
from harness.manager import REPOSITORY

from .programs import IMAGE

SHARED = (REPOSITORY, Path(sys.prefix), Path(sys.base_prefix))
"""The folders that the hosts need to have."""


def deploy_agent(plane: ControlPlane) -> None:
    """Apply the agent's manifests. Identity, rights and the Pod's security settings stay as they are shipped."""
    items = list(yaml.safe_load_all(plane.kubectl("kustomize", str(MANIFESTS / "agent"))))
    [daemon_set] = (item for item in items if item["kind"] == "DaemonSet")
    _adapt(daemon_set["spec"]["template"]["spec"], plane.url)
    metadata = {"name": "authority", "namespace": AGENT_NAMESPACE}
    items.append(
        {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": {"ca.crt": plane.ca_file.read_text()}}
    )
    listed = json.dumps({"apiVersion": "v1", "kind": "List", "items": items})
    plane.kubectl("apply", "--server-side", "--validate=false", "-f", "-", stdin=listed)


def _adapt(pod: dict[str, Any], url: str) -> None:
    folders = {name: name for name in ("/usr", "/lib", "/lib64") if Path(name).exists()}
    folders |= {str(path): f"/opt/shared/{number}" for number, path in enumerate(SHARED)}
    sources: dict[str, Any] = {inside: {"hostPath": {"path": outside}} for inside, outside in folders.items()}
    # The control plane of tests does not add this volume itself.
    account = [{"serviceAccountToken": {"path": "token"}}, {"configMap": {"name": "authority"}}]
    sources[str(SERVICE_ACCOUNT)] = {"projected": {"sources": account}}
    pod["volumes"] = [{"name": f"v{number}", **source} for number, source in enumerate(sources.values())]
    # There are no Services: the API server is on the host's loopback.
    pod["hostNetwork"] = True
    server = urlsplit(url)
    variables = {
        "KUBERNETES_SERVICE_HOST": server.hostname,
        "KUBERNETES_SERVICE_PORT": server.port,
        "PYTHONPATH": REPOSITORY,
    }
    [container] = pod["containers"]
    container["env"] += [{"name": name, "value": str(value)} for name, value in variables.items()]
    container |= {
        "image": IMAGE,
        "command": [sys.executable, "-m", "fivespot.cli"],
        "volumeMounts": [{"name": f"v{n}", "mountPath": path, "readOnly": True} for n, path in enumerate(sources)],
    }
