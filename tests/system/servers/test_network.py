"""What a preparation does to a server's networks, ports and virtual machines. `./dev prove owners` sends packets."""

import re

import pytest

from support.apt_repository import Package

from .server import FORWARDING, RECORD, program

UNITS = "/etc/systemd/system"
BRIDGE_FILTER = "/proc/sys/net/bridge/bridge-nf-call-iptables"
REJECTS = "-P FORWARD ACCEPT\n-A FORWARD -j REJECT --reject-with icmp-port-unreachable\n"
ADMITS = "-A FORWARD -i br0 -o br0 -j ACCEPT\n"


def table(hook, policy, *rules, name="inet filter"):
    lines = "".join(f"\t\t{line}\n" for line in (f"type filter hook {hook} priority filter; policy {policy};", *rules))
    return f"table {name} {{\n\tchain {hook} {{\n{lines}\t}}\n}}\n"


def with_firewall(server, rules):
    server.path("/run/active/ufw").unlink()
    server.write("/run/iptables", "" if rules.startswith("table") else rules)
    server.write("/run/nft", rules if rules.startswith("table") else "")


def give_addresses(server, *interfaces):
    server.write("/run/addresses", "".join(f"2: {name}    inet 10.1.0.1/24\n" for name in interfaces))


def services(server):
    return {unit.stem for unit in server.path(f"{UNITS}/multi-user.target.wants").glob("lending-*")}


def offer_nfs_with_rpcbind(server):
    start = 'test "$(systemctl is-enabled rpcbind.socket)" = masked || systemctl enable rpcbind.socket'
    rpcbind = Package("rpcbind", after_installation=start)
    server.offer(rpcbind, Package("nfs-common", "2", program("mount.nfs"), "Depends: rpcbind"))
    return rpcbind


def test_the_networks_that_are_kept_apart_include_no_bridge_of_containers_or_virtual_machines(server):
    for port in ("docker0/brif/veth1", "virbr0/brif/vnet0", "br0/brif/vnet1", "br0/brif/eno2"):
        server.write(f"/sys/class/net/{port}")
    server.write("/run/iptables")
    give_addresses(server, "lo", "eno1", "eno1", "br0", "docker0", "virbr0", "wg0")
    server.succeed("apply")
    assert services(server) == {"lending-no-routing"}
    assert " keep eno1 br0 wg0\n" in server.read(f"{UNITS}/lending-no-routing.service")


@pytest.mark.long
@pytest.mark.parametrize(
    ("rules", "wanted"),
    [("-P FORWARD ACCEPT\n-N DOCKER\n", set()), ("-P FORWARD DROP\n-N DOCKER\n", {"lending-docker-policy"})],
    ids=["a router", "Docker"],
)
def test_a_server_that_forwards_already_goes_on_as_it_did(server, rules, wanted):
    server.write(FORWARDING, "1\n")
    server.write("/run/iptables", rules)
    server.succeed("apply")
    assert ("Check" in server.succeed("apply"), services(server)) == (False, wanted)
    server.succeed("undo")
    assert (server.read(FORWARDING), services(server)) == ("1\n", set())


@pytest.mark.long(in_ci=[0])
@pytest.mark.parametrize(
    ("path", "content", "stays"),
    [
        ("/sys/class/net/cni0/brif/veth1", "", False),
        ("/etc/sysctl.d/99-site.conf", "# net.ipv4.ip_forward=1\n", False),
        ("/etc/sysctl.d/99-site.conf", "net.ipv4.ip_forward=1\n", True),
        ("/sys/class/net/virbr0/brif/vnet0", "", True),
        ("/run/addresses", "5: wg0    inet 10.9.0.1/24\n", True),
    ],
)
def test_the_undo_turns_forwarding_off_unless_something_else_may_use_it(server, path, content, stays):
    give_addresses(server, "eno1", "eno2")
    server.succeed("apply")
    server.write(path, content)
    assert ("Stays" in server.succeed("undo"), server.read(FORWARDING)) == (stays, f"{stays:d}\n")


@pytest.mark.long
def test_forwarding_that_an_undo_has_left_on_is_not_taken_for_the_owners_routing(server):
    give_addresses(server, "eno1", "eno2")
    server.succeed("apply")
    server.write("/sys/class/net/virbr0/brif/vnet0")
    assert "Stays: forwarding" in server.succeed("undo")
    server.write("/run/nft", table("forward", "accept", name="ip lending"))
    server.succeed("apply")
    assert services(server) == {"lending-no-routing"}
    assert " keep eno1 eno2\n" in server.read(f"{UNITS}/lending-no-routing.service")


def test_an_rpcbind_that_the_script_brings_never_starts_unless_somebody_unmasks_it(server):
    offer_nfs_with_rpcbind(server)
    server.succeed("apply")
    assert server.shell("systemctl is-enabled rpcbind.socket rpcbind.service") == "masked\nmasked\n"
    assert "Stays" not in server.succeed("apply")
    server.shell("systemctl unmask rpcbind.socket; systemctl enable rpcbind.socket")
    assert "rpcbind" not in server.succeed("apply")
    server.succeed("undo")
    assert not list(server.path(UNITS).rglob("rpcbind*"))


def test_the_owners_rpcbind_stays(server):
    server.install(offer_nfs_with_rpcbind(server))
    assert "rpcbind" not in server.succeed("apply") + server.succeed("undo")
    assert server.shell("systemctl is-enabled rpcbind.socket") == "enabled\n"


@pytest.mark.long
@pytest.mark.parametrize("command", ["apply", "undo"])
def test_what_the_record_of_0_10_0_does_not_know_is_named_and_not_changed(server, command):
    offer_nfs_with_rpcbind(server)
    server.prepare_as("0.10.0")
    commands = re.findall("^Check: .* run '(.*)'", server.succeed(command), re.MULTILINE)
    assert [each.split()[0] for each in commands] == ["sysctl", "systemctl"]
    assert (server.read(FORWARDING), services(server)) == ("1\n", set())
    assert server.shell("systemctl is-enabled rpcbind.socket") == "enabled\n"


@pytest.mark.long
def test_a_server_of_0_10_0_stops_routing_once_somebody_has_turned_forwarding_off(server):
    server.prepare_as("0.10.0")
    server.write(FORWARDING, "0\n")
    assert "Check" not in server.succeed("apply")
    assert (server.read(FORWARDING), services(server)) == ("1\n", {"lending-no-routing"})
    server.succeed("undo")
    assert (server.read(FORWARDING), server.path(RECORD).exists()) == ("0\n", False)


@pytest.mark.long(in_ci=[0, 1])
@pytest.mark.parametrize(
    ("rules", "remedy"),
    [
        (REJECTS, "iptables -I FORWARD -i br0 -o br0 -j ACCEPT"),
        (REJECTS + ADMITS, "iptables -I FORWARD"),
        ("-P FORWARD ACCEPT\n-A FORWARD -j END\n-A END -j LOG\n-A END -j DROP\n", "iptables -I FORWARD"),
        ("-P FORWARD DROP\n-A INPUT -i br0 -j ACCEPT\n-A FORWARD -i br0 -o br01 -j ACCEPT\n", "iptables -I FORWARD"),
        (table("forward", "drop"), "nft insert rule inet filter forward iifname br0 oifname br0 accept"),
        (table("forward", "accept", 'counter packets 1 bytes 9 log prefix "no: " drop comment "rest"'), "nft insert"),
        (table("forward", "accept", 'iifname "br0" accept') + table("forward", "drop", name="ip6 lab"), " ip6 lab "),
        (ADMITS.replace("-A", "-P FORWARD ACCEPT\n-A") + REJECTS, None),
        ("-P FORWARD ACCEPT\n", None),
        ("-P FORWARD DROP\n-A FORWARD -j LIBVIRT_FWX\n-A LIBVIRT_FWX -i br0 -o br0 -j ACCEPT\n", None),
        ("-P FORWARD DROP\n-A FORWARD -m physdev --physdev-is-bridged -m comment --comment VMs -j ACCEPT\n", None),
        (table("forward", "drop", 'iifname { "br1", "br0" } accept'), None),
        (table("forward", "drop", 'iifname "br*" oifname "br*" counter packets 0 bytes 0 accept'), None),
        (table("forward", "accept", "tcp dport 25 drop") + table("input", "drop"), None),
        (table("forward", "drop", name="bridge filter"), None),
    ],
)
def test_a_bridge_with_virtual_machines_is_refused_if_the_firewall_would_drop_its_packets(server, rules, remedy):
    server.write("/sys/class/net/br0/brif/vnet0")
    with_firewall(server, rules)
    server.refuses("apply", naming=remedy) if remedy else server.succeed("check")


@pytest.mark.long
@pytest.mark.parametrize(("filters", "warns"), [("1", True), ("0", False)])
def test_a_bridge_whose_filtering_the_script_does_not_change_is_not_refused(server, filters, warns):
    server.write("/sys/class/net/br0/brif/vnet0")
    server.write(BRIDGE_FILTER, f"{filters}\n")
    assert ("br0" in server.succeed("check")) == warns


@pytest.mark.long
@pytest.mark.parametrize(
    ("rules", "warns"),
    [
        ("-P INPUT DROP\n-A INPUT -p tcp -m conntrack --ctstate NEW -m tcp --dport 10250 -j ACCEPT\n", True),
        ("-P INPUT ACCEPT\n-A INPUT -j REJECT\n", True),
        (REJECTS, True),
        (table("input", "accept", "ip saddr @nodes accept", "drop") + table("forward", "drop"), True),
        (table("forward", "drop"), True),
        (table("input", "drop", name="ip6 filter"), False),
        ("-P INPUT ACCEPT\n-P FORWARD DROP\n-A INPUT -s 198.51.100.7 -j DROP\n", False),
    ],
)
def test_a_firewall_of_the_owners_own_that_drops_the_rest_gets_one_warning(server, rules, warns):
    with_firewall(server, rules)
    warnings = re.findall("^Warning: .*", server.succeed("check", "--tunnel-port=4789"), re.MULTILINE)
    assert [all(word in each for word in ("SSH", "10250", "4789", "forward")) for each in warnings] == [True] * warns


@pytest.mark.long(in_ci=[0])
@pytest.mark.parametrize(
    ("path", "content"),
    [
        ("/etc/environment", 'http_proxy=http://old:80\nexport HTTPS_PROXY="http://ana:hunter2@proxy:3128"\n'),
        ("/etc/systemd/system/docker.service.d/proxy.conf", 'Environment="HTTP_PROXY=http://proxy:3128" "A=b"\n'),
        ("/etc/docker/daemon.json", '{"proxies": {"https-proxy": "http://proxy:3128", "no-proxy": "lab"}}\n'),
    ],
)
def test_a_proxy_that_containerd_lacks_is_named_without_its_password(server, path, content):
    server.write(path, content)
    answer = server.succeed("check")
    assert re.search(rf"{path} .*HTTPS_PROXY=http://\S*proxy:3128 ", answer)
    assert "hunter2" not in answer
    server.write("/run/process-containerd", "700\n")
    server.write("/proc/700/environ", "LANG=C\0HTTPS_PROXY=http://proxy:3128\0")
    assert "Warning" not in server.succeed("check")
