"""Test hosts in namespaces, and a cluster that they join with a real systemd, kubeadm, kubelet and containerd."""

from .cluster import NAMESPACE, HostCluster
from .host import Distribution, Host
from .programs import IMAGE, KUBELET, prepare, unavailable

__all__ = ["IMAGE", "KUBELET", "NAMESPACE", "Distribution", "Host", "HostCluster", "prepare", "unavailable"]
