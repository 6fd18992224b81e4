"""Stands in for Calico with VXLAN: it makes the files, interfaces, routes and rules that Calico would leave."""

from __future__ import annotations

from unit.guard.server import Server

from .network import Network

TOKEN = "/etc/cni/net.d/calico-kubeconfig"
CONFIGURATION = "/etc/cni/net.d/10-calico.conflist"
PROGRAM = "/opt/cni/bin/calico"
NODENAME = "/var/lib/calico/nodename"
MICROK8S = "/var/snap/microk8s/current"

_NETWORK = """
ip link add vxlan.calico up type vxlan id 4096 dstport 4789
ip link add vxlan-v6.calico up type vxlan id 4097 dstport 4789
ip route add 192.168.40.0/26 dev vxlan.calico
for block in 192.168.12.128/26 192.168.13.0/26 fd5e:12::/122; do ip route add blackhole $block proto 80; done
for program in iptables ip6tables; do
    $program-restore --noflush <<'RULES'
*raw
:cali-PREROUTING -
-I PREROUTING -m comment --comment "cali:Qx7" -j cali-PREROUTING
COMMIT
*filter
:cali-INPUT -
:cali-pro-ksa.batch._runner -
-I INPUT -m comment --comment "cali:-9z" -j cali-INPUT
-A FORWARD -m comment --comment "cali:k_4" -m comment --comment "Accepted by policy." -m mark --mark 0x10000 -j ACCEPT
-A FORWARD -m comment --comment "cali:Tm2" -j MARK --set-xmark 0x10000/0x10000
-A cali-INPUT -p udp --dport 4789 -j DROP
-A cali-INPUT -i cali+ -g cali-pro-ksa.batch._runner
COMMIT
RULES
done
"""


def install_plugin(server: Server, folder: str = "") -> None:
    for file in (PROGRAM, TOKEN, CONFIGURATION):
        server.write(folder + file, "of Calico")


def start_agent(server: Server, network: Network, folder: str = "") -> None:
    server.write(folder + NODENAME, "desk-12")
    network.run(_NETWORK)


def start(server: Server, network: Network, folder: str = "") -> None:
    install_plugin(server, folder)
    start_agent(server, network, folder)


def traces(server: Server, network: Network) -> list[str]:
    """All of the network, and those of Calico's files with which a Pod would start too early."""
    return [*network.state(), *filter(server.has, (TOKEN, NODENAME))]
