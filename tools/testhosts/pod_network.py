"""Real kube-proxy and flanneld as DaemonSets, for hosts on a LAN."""

from __future__ import annotations

import json
from pathlib import Path
from string import Template
from typing import Literal
from urllib.parse import urlsplit

import yaml

from controlplane import ControlPlane

from .lan import API_PORT, ROUTER
from .plane import POD_NETWORK
from .programs import IMAGE

FIXED_NETWORK = "/etc/cni/net.d/10-pods.conflist"
"""The file that gives a host a Pod network without a plugin. Remove it from a host that is to use Flannel."""

_HERE = Path(__file__).parent


def deploy_pod_network(plane: ControlPlane, mode: Literal["iptables", "nftables"]) -> None:
    """Create the objects of ``pod-network.yaml``. Both programs write their rules in the given mode."""
    manifests = Template((_HERE / "pod-network.yaml").read_text()).substitute(
        image=IMAGE,
        mode=mode,
        nftables=json.dumps(mode == "nftables"),
        pod_network=POD_NETWORK,
        router=ROUTER,
        router_port=API_PORT,
        loopback_port=urlsplit(plane.url).port,
        cni_program=json.dumps((_HERE / "files" / "flannel").read_text()),
    )
    for manifest in yaml.safe_load(manifests):
        plane.api.create(manifest)
