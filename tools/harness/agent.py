"""The agent's manifests and credentials on a real control plane."""

from __future__ import annotations

from controlplane import ControlPlane

from .manager import MANIFESTS

AGENT = "5spot-reclaim-agent"
AGENT_NAMESPACE = "5spot-agent"


def install_agent(plane: ControlPlane) -> None:
    """Apply the agent's manifests."""
    plane.kubectl("apply", "--server-side", "--validate=false", "-k", str(MANIFESTS / "agent"))


def agent_token(plane: ControlPlane, node: str) -> str:
    """Create a Node and the DaemonSet's Pod on it, and return the token that a kubelet would give that Pod."""
    template = plane.api.get("apps/v1", "DaemonSet", AGENT, AGENT_NAMESPACE)["spec"]["template"]
    plane.api.create({"apiVersion": "v1", "kind": "Node", "metadata": {"name": node}})
    pod = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": node, "namespace": AGENT_NAMESPACE}}
    plane.api.create({**pod, "spec": {**template["spec"], "nodeName": node}})
    bound = ("--bound-object-kind=Pod", f"--bound-object-name={node}")
    return plane.kubectl("create", "token", AGENT, f"--namespace={AGENT_NAMESPACE}", *bound).strip()
