"""An office with a LAN, a permanent node that serves a wiki behind a LoadBalancer address, and a desk that is lent."""

from contextlib import contextmanager
from functools import partial
from ipaddress import ip_address, ip_network

import yaml

from harness.wait import eventually
from hosts.newcomer import NAMESPACE, newcomer
from hosts.real_hosts import current_version, expect_as_before, failed_job_pods
from support.guide import HELLO
from testhosts import IMAGE, census
from testhosts.lan import ROUTER, Lan
from testhosts.pod_network import FIXED_NETWORK, deploy_pod_network
from testhosts.programs import host_programs
from testhosts.tenants import stubborn_pods

BALANCER = "10.77.0.200"
NODE_PORT = 30080
HOST_PORT = 8080
"""The owner serves a page on both of these ports, which the cluster uses at night."""

_OWNERS_NETWORK = f"""
ip link add virbr0 up type bridge
ip address add 192.168.122.1/24 dev virbr0
ip route add 10.244.200.0/24 via {ROUTER}
iptables -t nat -N LIBVIRT_PRT
iptables -t nat -A POSTROUTING -j LIBVIRT_PRT
iptables -t nat -A LIBVIRT_PRT -s 192.168.122.0/24 -j MASQUERADE
ip6tables -A INPUT -p tcp --dport 23 -j DROP
nft 'table inet mine {{ chain input {{ type filter hook input priority 0; tcp dport 23 drop; }}; }}'
mkdir -p /var/www
echo mine >/var/www/index.html
"""
_OWNERS_SERVERS = f"for port in {NODE_PORT} {HOST_PORT}; do busybox httpd -p $port -h /var/www; done"
_RULE_OF_THE_NIGHT = "INPUT -p tcp --dport 24 -j DROP"
_SHOW_ROUTE_LOCALNET = "cat /proc/sys/net/ipv4/conf/all/route_localnet"


def _fetch(address, busybox="busybox"):
    return f"{busybox} timeout 3 {busybox} wget -Y off -qO- http://{address}/ 2>/dev/null"


class Office:
    """``desk`` is a test host or the guest. Its entry in the guide's set is the newcomer's ``name``."""

    def __init__(self, user, lan, wait_timeout):
        self.user, self.api, self.lan = user, user.api, lan
        self.until = partial(eventually, timeout=wait_timeout, poll=0.5)
        self.pod_ranges = []

    def serve_wiki(self, node):
        self.lan.plug_in(node)
        node.run(f"rm {FIXED_NETWORK}")
        self.user.cluster.join_by_hand(node)
        head = {"apiVersion": "v1", "metadata": {"name": "wiki", "namespace": NAMESPACE, "labels": {"app": "wiki"}}}
        container = {"name": "wiki", "image": IMAGE, "command": ["sh", "-c", "echo wiki >index.html; busybox httpd -f"]}
        self.api.create({**head, "kind": "Pod", "spec": {"containers": [container]}})
        spec = {"type": "LoadBalancer", "selector": {"app": "wiki"}, "ports": [{"port": 80, "nodePort": NODE_PORT}]}
        self._cluster_ip = self.api.create({**head, "kind": "Service", "spec": spec})["spec"]["clusterIP"]
        # In place of MetalLB, which would also answer ARP for the address.
        self.api.patch_status("v1", "Service", "wiki", NAMESPACE, {"loadBalancer": {"ingress": [{"ip": BALANCER}]}})
        node.run(f"ip address add {BALANCER}/32 dev eth0")

    def start_daemon_set(self):
        """Its Pod is the first on each new Node, and still has its address and host port at the stop."""
        daemon_set = stubborn_pods()
        daemon_set["metadata"]["namespace"] = NAMESPACE
        daemon_set["spec"]["template"]["spec"]["containers"][0]["ports"] = [
            {"containerPort": 80, "hostPort": HOST_PORT}
        ]
        self.api.create(daemon_set)

    def set_up_desk(self, desk):
        self.desk = desk
        desk.run(f"rm {FIXED_NETWORK}\n{_OWNERS_NETWORK}\n{_OWNERS_SERVERS}")
        self.expect_owner_connected()
        self._census, self._route_localnet = census.take(desk.run), desk.run(_SHOW_ROUTE_LOCALNET)

    def switch_desk_on(self):
        self.desk.power_on()
        self.desk.run(_OWNERS_SERVERS)

    def night(self):
        """Lend the desk until a Job that has waited for it, and one that comes later, have reached the wiki."""
        self._evening = current_version(self.api)
        self._create_job("waiting")
        self.user.run("fivespot override set tbss/nights --on --for 2h --reason night")
        pod_range = ip_network(self.until(lambda: self.user.nodes()[self.desk.name]["spec"]["podCIDR"], what="a Node"))
        assert pod_range not in self.pod_ranges
        self.pod_ranges.append(pod_range)
        self._expect_pods_run(["stubborn", "waiting"], pod_range)
        self._create_job("later")
        self._expect_pods_run(["later", "stubborn", "waiting"], pod_range)
        # The cluster's rules are at work, so a check by day proves something.
        assert self.colleague_fetches(NODE_PORT) == "wiki"
        self.desk.run(f"iptables -C {_RULE_OF_THE_NIGHT} 2>/dev/null || iptables -A {_RULE_OF_THE_NIGHT}")

    def morning(self, *, has_deadline=True):
        self.end_night(has_deadline=has_deadline)
        self.expect_desk_as_before()

    def end_night(self, *, has_deadline=True):
        """For a desk that is not cleaned up, or not by today's script."""
        if has_deadline:
            self.user.skip_to_the_drain()
        else:
            self.user.run("fivespot override clear tbss/nights")
        self.until(lambda: self.user.status()["phase"] == "Inactive", what="the desk is back")
        assert failed_job_pods(self.api, self._evening) == {}
        if has_deadline:
            self.user.run("fivespot override clear tbss/nights")
        self.user.run("kubectl delete jobs --all")
        # In a real day the Pods that are left are collected, a minute after their Node.
        self.user.run(f"kubectl delete pods -A --force --field-selector=spec.nodeName={self.desk.name}")
        self.user.wait_until_closed()

    def expect_desk_as_before(self, kinds=tuple(census.Kind)):
        """The owner has all that they had, and the rule that they added at night."""
        self.until(lambda: not self.desk.run("ip -o link | grep flannel || true"), what="the network is cleared")
        self.desk.run(f"iptables -D {_RULE_OF_THE_NIGHT}")
        expect_as_before(self.desk, self._census, guarded=self.user.has_guard(), kinds=kinds)
        assert self.desk.run(_SHOW_ROUTE_LOCALNET) == self._route_localnet
        self.expect_owner_connected()
        assert self.colleague_fetches(HOST_PORT) == "mine"

    def expect_owner_connected(self):
        self.until(lambda: self.owner_fetches(BALANCER) == "wiki", what="the owner reaches the LoadBalancer address")
        assert self.owner_fetches(f"{self.desk.address}:{NODE_PORT}") == "mine"
        assert self.colleague_fetches(NODE_PORT) == "mine"

    def owner_fetches(self, address):
        return self.desk.run(f"{_fetch(address)} || true").strip()

    def colleague_fetches(self, port):
        command = _fetch(f"{self.desk.address}:{port}", host_programs() / "bin/busybox")
        return self.lan.run(f"{command} || true").strip()

    def _create_job(self, name):
        """The guide's Job, whose Pod is Running only when it has reached the wiki's Service."""
        job = yaml.safe_load(self.user.adapted(HELLO))
        job["metadata"] = {"name": name, "namespace": NAMESPACE}
        script = f'until [ "$({_fetch(self._cluster_ip)})" = wiki ]; do sleep 1; done'
        job["spec"]["template"]["spec"]["initContainers"] = [
            {"name": "fetch", "image": IMAGE, "command": ["sh", "-c", script]}
        ]
        self.api.create(job)

    def _expect_pods_run(self, names, pod_range):
        def all_run():
            pods = [
                pod for pod in self.api.list("v1", "Pod", NAMESPACE) if pod["spec"].get("nodeName") == self.desk.name
            ]
            states = {pod["metadata"]["name"].partition("-")[0]: pod["status"] for pod in pods}
            for name in names:
                assert states[name]["phase"] == "Running", f"{name}: {states[name]}"
                assert ip_address(states[name]["podIP"]) in pod_range, f"{name} has {states[name]['podIP']}"
            return True

        self.until(all_run, what=f"Pods run in {pod_range}")


@contextmanager
def office(home, mode="iptables", *, hosts=2, wait_timeout=180):
    """The office of a newcomer whose managers run as processes."""
    with newcomer(home, hosts) as user, office_of(user, mode, wait_timeout) as opened:
        yield opened


@contextmanager
def office_of(user, mode="iptables", wait_timeout=180):
    """The cluster is connected as in the guide, and the last test host is its permanent node."""
    with Lan(user.cluster.plane) as lan:
        deploy_pod_network(user.cluster.plane, mode)
        opened = Office(user, lan, wait_timeout)
        opened.serve_wiki(user.cluster.hosts[-1])
        opened.start_daemon_set()
        user.connect()
        yield opened
