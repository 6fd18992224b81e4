"""Packets through the rules of `lending-no-routing`, in a network namespace with the real ip and nft."""

import shutil
import subprocess

import pytest

pytestmark = pytest.mark.may_skip

UNSHARE = ("unshare", "--user", "--map-root-user", "--net", "--mount")
NAMESPACE = """
mount -n -t sysfs sysfs /sys
mount -n -t tmpfs run /run
echo 1 >/proc/sys/net/ipv4/ip_forward
ip tuntap add name "$2" mode tun
nft add table ip seen
"""
SEND_FROM_THE_OFFICE = """
ip address add 10.8.0.1/24 dev "$2"
ip link set dev "$2" up
ip netns add office
ip link add name eno1 up type veth peer name eth0 netns office
ip address add 10.1.0.1/24 dev eno1
nft 'add chain ip seen out { type filter hook postrouting priority 0; }; add rule ip seen out udp dport 9 counter'
sh "$1" load eno1
nsenter --net=/run/netns/office bash -ec '
    ip address add 10.1.0.2/24 dev eth0; ip link set eth0 up; ip route add default via 10.1.0.1
    echo >/dev/udp/10.8.0.2/9'
nft list table ip seen
"""


def in_namespace(script: str, *arguments: str) -> subprocess.CompletedProcess[str]:
    command = [*UNSHARE, "sh", "-ec", script, "sh", *arguments]
    return subprocess.run(command, capture_output=True, text=True, check=False)


@pytest.mark.long(in_ci=[0])
@pytest.mark.parametrize(("tunnel", "packets"), [("tun0", 0), ("flannel-wg", 1), ("wireguard.cali", 1)])
def test_a_vpn_that_connects_after_the_preparation_is_kept_apart_and_a_clusters_tunnel_is_not(server, tunnel, packets):
    if not shutil.which("unshare") or in_namespace(NAMESPACE, "", tunnel).returncode:
        pytest.skip("needs ip, nft and a network namespace with a tun device")
    server.succeed("apply")
    rules = server.path("/usr/local/lib/lending-no-routing.sh")
    sent = in_namespace(NAMESPACE + SEND_FROM_THE_OFFICE, str(rules), tunnel)
    assert f"counter packets {packets} " in sent.stdout, sent.stderr
