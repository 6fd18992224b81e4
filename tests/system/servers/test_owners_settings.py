"""Settings of sshd, sudo, the kernel, firewalls, containerd and apt with which a server could not join as it is."""

import re

import pytest

from support.apt_repository import Package, make_repository, write_file

from .server import CONFIG, KEY, OWNERS_RULE, SSHD_CONFIG, kubernetes_packages, program

POD_RANGE = "--pod-range=10.244.0.0/16"
DROP_IN = "/etc/containerd/conf.d/99-nvidia.toml"
NVIDIA = '[plugins."io.containerd.cri.v1.runtime".containerd.runtimes.nvidia]\nruntime_type = "io.containerd.runc.v2"\n'


@pytest.mark.long
@pytest.mark.parametrize(
    "line",
    [
        "AllowUsers ana ben@192.0.2.*",
        "AllowGroups staff adm*",
        "DenyUsers len*",
        "DenyGroups lending",
        "PubkeyAuthentication no",
        "AuthenticationMethods publickey,password publickey,keyboard-interactive",
        "AuthorizedKeysFile /etc/ssh/keys/%u",
    ],
)
def test_an_sshd_that_keeps_the_cluster_out_is_refused_until_the_remedy_is_followed(server, line):
    server.write(SSHD_CONFIG, f"{line}\n")
    answer = server.refuses("apply", naming=line.split()[0])
    server.write(SSHD_CONFIG, "\n".join([line, *re.findall("'([A-Z].*?)'", answer.partition("lines")[2])]))
    server.succeed("check")


@pytest.mark.long
@pytest.mark.parametrize(
    "config",
    [
        "AllowUsers ana lending@192.0.2.0/24",
        "AllowGroups staff",
        "AllowGroups l?nding",
        "DenyUsers lending@198.51.100.*",
        "AuthenticationMethods publickey,password publickey",
        "AuthorizedKeysFile /etc/ssh/keys/%u %h/.ssh/authorized_keys",
        "AuthorizedKeysFile /etc/ssh/cluster/%u",
        "AuthorizedKeysFile none\nAuthorizedKeysCommand /usr/bin/keys",
        "AllowUsers ana\nMatch Address 192.0.2.0/24\nAllowUsers ana lending",
    ],
)
def test_an_sshd_that_may_admit_the_cluster_is_left_to_the_login(server, config):
    server.write("/etc/group", "staff:x:50:ana,lending\n")
    server.write("/etc/ssh/cluster/lending", f"{KEY} for the cluster\n")
    server.write(SSHD_CONFIG, f"{config}\n")
    server.succeed("check")


@pytest.mark.long
def test_the_cluster_needs_no_terminal_for_sudo(server):
    server.write("/etc/sudoers.d/hardening", "Defaults env_reset, requiretty\n")
    before = server.state("/etc")
    server.succeed("apply")
    assert "Defaults:lending !requiretty" in server.shell("cat /etc/sudoers.d/*")
    server.succeed("undo")
    assert server.state("/etc") == before


@pytest.mark.long(in_ci=[0])
@pytest.mark.parametrize(
    ("files", "culprit"),
    [
        (
            {"/usr/lib/sysctl.d/95-site.conf": " -net/ipv4/conf/all/forwarding=0\r\n"},
            "/usr/lib/sysctl.d/95-site.conf",
        ),
        ({"/etc/sysctl.d/90-hardening.conf": "net.ipv4.ip_forward = 0\n"}, None),
        ({"/etc/sysctl.d/90-m.conf": "net.ipv4.ip_forward = 0"}, "/etc/sysctl.d/90-m.conf"),
        ({"/etc/ufw/sysctl.conf": "net/ipv4/ip_forward=0\n"}, "/etc/ufw/sysctl.conf"),
        ({"/etc/sysctl.d/99-a.conf": "#net.ipv4.ip_forward = 0\n"}, None),
        (
            {
                "/etc/sysctl.d/91.conf": "net.ipv4.ip_forward = 0\n",
                "/run/sysctl.d/92.conf": "net.ipv4.ip_forward=1\n",
            },
            None,
        ),
        ({"/usr/lib/sysctl.d/99.conf": "net.ipv4.ip_forward = 0\n", "/etc/sysctl.d/99.conf": ""}, None),
    ],
)
def test_forwarding_has_to_outlast_a_boot(server, files, culprit):
    for path, text in files.items():
        server.write(path, text)
    server.refuses("apply", naming=f" {culprit} ") if culprit else server.succeed("check")


@pytest.mark.long
def test_a_prepared_server_gets_only_a_warning_about_forwarding(server):
    server.succeed("apply")
    server.write("/etc/sysctl.d/99-site.conf", "net.ipv4.ip_forward = 0\n")
    assert "99-site.conf" in server.succeed("apply", "--kubernetes=1.35")


@pytest.mark.long
@pytest.mark.parametrize(
    ("bindings", "zones"),
    [
        ("work interface eth0\nexternal interface eth1\n", {"work"}),
        ("internal source 192.0.0.0/8\nhome source 198.51.100.0/24\n", {"internal", "public"}),
        ("internal source 192.0.2.64/26\ndrop source 192.0.2.66\n", {"internal", "public"}),
        ("trusted source 192.0.0.0/16\n", {"public"}),
        ("work source ipset:lab\nblock source ipset:scanners\n", {"work", "public"}),
    ],
)
def test_firewalld_gets_its_rules_in_the_zones_that_the_network_meets(server, bindings, zones):
    server.use_firewalld(bindings)
    server.succeed("apply", POD_RANGE)
    for entries in map(server.read, ("/run/firewalld", "/etc/firewalld/entries")):
        assert set(re.findall(r"^(\w+) rich-rule .*address=192.0.2.0/24 .*10250", entries, re.MULTILINE)) == zones
    server.succeed("undo")
    assert server.read("/etc/firewalld/entries") == bindings


@pytest.mark.long
def test_a_pod_range_in_another_zone_of_firewalld_is_refused(server):
    server.use_firewalld("internal source 10.244.0.0/16\n")
    server.refuses("apply", POD_RANGE, naming="internal")


@pytest.mark.long(in_ci=[0])
@pytest.mark.parametrize(
    "rule",
    [
        "deny in on eth0 comment 'from the campus'",
        "reject from 192.0.0.0/16",
        "deny 8000:11000/tcp",
        "deny log 8472",
    ],
)
def test_a_rule_of_ufw_that_blocks_the_cluster_is_refused_and_the_remedy_keeps_the_owners_bans(server, rule):
    server.write("/etc/ufw/rules", f"deny from 192.0.2.66\n{OWNERS_RULE}{rule}\n")
    server.shell("\n".join(re.findall("run '(.*)'", server.refuses("apply", naming=rule.partition(" comment")[0]))))
    assert "Warning" not in server.succeed("apply")
    assert server.read("/etc/ufw/rules").startswith("deny from 192.0.2.66\n")


@pytest.mark.long
def test_rules_of_ufw_that_do_not_concern_the_cluster_are_accepted(server):
    harmless = (
        "limit OpenSSH\ndeny 22\ndeny 3306/tcp\ndeny 8472/tcp\ndeny in on eth1\ndeny from 192.0.2.66\ndeny out 8472\n"
        "deny Samba\nroute deny in on eth0\ndeny to 203.0.113.5\nallow from 192.0.0.0/8\ndeny in on eth0\n"
    )
    server.write("/etc/ufw/rules", harmless)
    server.succeed("apply")
    assert server.read("/etc/ufw/rules").startswith(harmless)


@pytest.mark.long
def test_a_ufw_that_blocks_outgoing_connections_is_refused_until_the_remedy_is_followed(server):
    server.write("/etc/ufw/defaults", "Default: deny (incoming), deny (outgoing), deny (routed)\n")
    server.shell("ufw allow out 443/tcp; ufw allow out on tun0")
    server.shell(re.search("run '(.*)'", server.refuses("apply", naming="192.0.2.0/24"))[1])
    server.succeed("check", "--network=192.0.2.128/25")


@pytest.mark.long
def test_a_server_without_a_default_route_gets_a_warning(server):
    assert "Warning" not in server.succeed("check")
    server.write("/run/default-route", "")
    assert "Warning" in server.succeed("check")


@pytest.mark.long
def test_ufw_is_found_in_any_language(server):
    server.environment["LANGUAGE"] = "fr_FR:fr"
    server.succeed("apply")
    assert "10250" in server.read("/etc/ufw/rules")


@pytest.mark.long(in_ci=[0])
@pytest.mark.parametrize("firewall", ["ufw", "firewalld"])
def test_rights_that_are_no_longer_asked_for_stay_and_are_named_with_commands_that_remove_them(new_server, firewall):
    server, fresh = new_server(), new_server()
    if firewall == "firewalld":
        server.use_firewalld()
        fresh.use_firewalld()
    server.succeed("apply", POD_RANGE, "--network=192.0.0.0/8", "--workstation=ana")
    answer = server.succeed("apply", POD_RANGE)
    assert server.path("/etc/sudoers.d/take-back").exists()
    assert "192.0.0.0/8" in server.read("/etc/ufw/rules") + server.read("/run/firewalld")
    server.shell("\n".join(re.findall("run: (.*)", answer)))
    assert "Stays" not in server.succeed("apply", POD_RANGE)
    fresh.succeed("apply", POD_RANGE)
    rights = "cat /etc/ufw/rules /etc/firewalld/entries /etc/sudoers.d/* | sort"
    assert server.shell(rights) == fresh.shell(rights)
    assert not server.path("/etc/systemd/system/sleep.target").is_symlink()
    assert server.read("/etc/ufw/rules").startswith(OWNERS_RULE)


def test_a_drop_in_of_containerd_is_kept_and_named_with_its_wrong_value(server):
    defaults = server.shell("containerd config default")
    server.write(CONFIG, defaults)
    server.succeed("check")
    server.write(DROP_IN, re.sub("imports.*", "", defaults) + NVIDIA)
    server.write(CONFIG, defaults.replace("SystemdCgroup = false", "SystemdCgroup = true"))
    [line] = (each for each in server.refuses("apply", naming="nvidia").splitlines() if "SystemdCgroup" in each)
    assert (DROP_IN in line, CONFIG in line, "io.containerd.cri.v1.runtime" in line) == (True, False, True)

    server.write(DROP_IN, server.read(DROP_IN).replace("SystemdCgroup = false", "SystemdCgroup = true"))
    server.shell("systemctl restart containerd")
    settings = server.state("/etc/containerd")
    server.succeed("apply")
    assert server.state("/etc/containerd") == settings


@pytest.mark.long
def test_a_drop_in_that_containerd_does_not_import_is_no_setting(server):
    server.write(DROP_IN, f"version = 4\n{NVIDIA}")
    server.succeed("check")


@pytest.mark.long
def test_a_gpu_that_systemd_knows_of_outlasts_a_reload(server):
    server.write("/run/docker/1", '/train runtime=runc [{"Driver":"","Capabilities":[["gpu"]]}] [] 0b7e\n')
    server.write("/run/properties-docker-0b7e.scope", "DeviceAllow=/dev/char/1:3 rwm\n")
    server.refuses("apply", naming="train")
    server.write("/run/properties-docker-0b7e.scope", "DeviceAllow=/dev/char/195:255 rwm\n")
    server.succeed("check")


@pytest.mark.long
@pytest.mark.parametrize("held", ["nfs-common", "libnfs"])
def test_a_hold_of_the_owners_is_named_and_lasts(server, held):
    server.install(Package("libnfs"))
    server.offer(Package("libnfs", "2"), Package("nfs-common", "2", program("mount.nfs"), "Depends: libnfs (>= 2)"))
    server.shell(f"apt-get update; apt-mark hold {held}")
    answer = server.refuses("apply", naming=f"apt-mark unhold {held}")
    server.shell(re.search("run '(.*)'", answer)[1])
    server.succeed("apply")


@pytest.fixture
def ended(tmp_path):
    """The URL of a repository whose key has expired, and the renewed key."""
    folder = tmp_path / "mirror/v1.34/deb"
    plugins = Package("kubernetes-cni", files={"/opt/cni/bin/loopback": ""})
    return f"file:{folder}", make_repository(folder, [plugins, *kubernetes_packages("1.34.3")], expired=True)


@pytest.mark.long
@pytest.mark.parametrize("renewed_in", ["a later version", "a setting", "the owner's entry"])
def test_a_repository_with_an_expired_key_works_with_the_renewed_one(server, tmp_path, ended, renewed_in):
    url, renewed = ended
    options, key = [f"--repository={url}"], tmp_path / "mirror/elsewhere/Release.key"
    server.refuses("apply", *options, naming="--repository-key")
    if renewed_in == "a later version":
        key = tmp_path / "mirror/v1.37/deb/Release.key"
    elif renewed_in == "a setting":
        options.append(f"--repository-key=file:{key}")
    else:
        key = key.with_suffix(".asc")
        server.write("/etc/apt/sources.list.d/own.list", f"deb [signed-by={key}] {url}/ /\n")
    write_file(key, renewed)
    server.succeed("apply", *options)
    assert "kubelet" in server.packages()


@pytest.mark.long
def test_a_later_versions_other_key_verifies_nothing(server, template, tmp_path, ended):
    write_file(tmp_path / "mirror/v1.35/deb/Release.key", (template / "kubernetes/Release.key").read_text())
    server.refuses("apply", f"--repository={ended[0]}", naming="has expired")


@pytest.mark.long
@pytest.mark.parametrize(
    ("path", "entry"),
    [
        ("/etc/apt/sources.list", "deb [signed-by=/nowhere.asc] {}/ /\n"),
        ("/etc/apt/sources.list.d/all.sources", "Enabled: no\r\nTypes: deb\r\nURIs: {}\r\nSuites: /\r\n"),
    ],
)
def test_the_owners_entry_for_the_repository_is_not_in_the_way(server, path, entry):
    others = server.read(path) if server.path(path).exists() else ""
    server.write(path, others + entry.format(server.repository))
    sources = server.state("/etc/apt")
    server.succeed("apply")
    assert ({"kubelet", "nfs-common"} < set(server.packages()), server.state("/etc/apt")) == (True, sources)
