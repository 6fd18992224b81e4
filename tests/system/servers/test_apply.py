"""What `prepare-server apply` makes of a server."""

import pytest

from compat import packed_preparation
from support.apt_repository import Package

from .server import CONFIG, HOME, KEY, OWNERS_RULE, RECORD, SSHD_CONFIG, kubernetes_packages

FIRST_RUN = "restart containerd\nreload\nrestart lending-no-routing\n"
HELD = "hold ok installed"
RULES = "allow from {0} to any port 22,10250 proto tcp\nallow from {0} to any port 8472 proto udp\n"
DEBIANS_CONFIG = """version = 2
[plugins."io.containerd.grpc.v1.cri".cni]
  bin_dir = "/usr/lib/cni"
  conf_dir = "/etc/cni/net.d"
[plugins."io.containerd.internal.v1.opt"]
  path = "/var/lib/containerd/opt"
"""
WORKING_CONFIG = """version = 2
root = "/data/containerd"
[plugins."io.containerd.grpc.v1.cri".containerd.runtimes.runc]
runtime_type = "io.containerd.runc.v2"
options = {SystemdCgroup = true}
"""


def test_check_changes_nothing_and_names_what_apply_then_does(server):
    before = server.state()
    planned = server.succeed("check", "--workstation=ana")
    assert server.state() == before
    done = server.succeed("apply", "--workstation=ana")
    changes = [line.partition(": ")[2] for line in done.splitlines() if line.startswith("Doing: ")]
    assert [line.partition(": ")[2] for line in planned.splitlines() if line.startswith("To do: ")] == changes
    assert len(changes) > 10


def test_the_cluster_can_log_in_and_join_and_a_second_run_changes_nothing(server):
    sources = server.state("/etc/apt", "/var/lib/apt/lists")
    server.succeed("apply")
    packages = server.packages()
    assert (packages["kubeadm"], packages["kubelet"]) == (f"1.34.3-1.1 {HELD}", f"1.34.3-1.1 {HELD}")
    assert {"conntrack", "kubernetes-cni", "nfs-common"} < set(packages)
    assert server.state("/etc/apt", "/var/lib/apt/lists") == sources
    assert server.read(f"{HOME}/.ssh/authorized_keys") == f"{KEY}\n"
    assert server.path(f"{HOME}/.ssh").stat().st_mode & 0o777 == 0o700
    assert server.path("/etc/sudoers.d/lending").stat().st_mode & 0o777 == 0o440
    assert "SystemdCgroup = true" in server.read("/run/active/containerd")
    assert server.read("/run/journal") == FIRST_RUN
    assert "ConditionPathExists" in server.shell("cat /etc/systemd/system/kubelet.service.d/*")
    assert server.read("/proc/sys/net/ipv4/ip_forward") == "1\n"
    assert server.read("/etc/ufw/rules") == OWNERS_RULE + RULES.format("192.0.2.0/24")
    assert not server.path("/etc/systemd/system/sleep.target").is_symlink()

    prepared = server.state()
    assert "Doing" not in server.succeed("apply")
    assert server.state() == prepared


@pytest.mark.long
@pytest.mark.parametrize("keep_suspend", [False, True])
def test_a_server_becomes_a_workstation_later_and_gets_another_owner_and_key(server, keep_suspend):
    options = ["--keep-suspend"] if keep_suspend else []
    server.succeed("apply")
    server.succeed("apply", "--workstation=root", *options)
    server.succeed("apply", "--workstation=ana", "--key=ssh-rsa AAAAB3\r\n", f"--remove-key={KEY}", *options)
    assert server.read("/etc/sudoers.d/take-back").startswith("ana ")
    assert server.read(f"{HOME}/.ssh/authorized_keys") == "ssh-rsa AAAAB3\n"
    assert server.path("/etc/systemd/system/sleep.target").is_symlink() != keep_suspend
    assert server.read("/run/journal") == f"{FIRST_RUN}reload\n"


@pytest.mark.long
def test_the_packages_follow_an_upgrade_of_the_cluster(server):
    server.succeed("apply")
    server.succeed("apply", "--kubernetes=1.35")
    assert (server.packages()["kubeadm"], server.packages()["kubelet"]) == (f"1.35.0-1.1 {HELD}", f"1.35.0-1.1 {HELD}")


@pytest.mark.long
def test_a_repository_that_is_gone_does_not_matter(server):
    server.write("/etc/apt/sources.list.d/gone.list", f"deb file:{server.root}/gone /\n")
    server.succeed("apply")
    assert "kubelet" in server.packages()


@pytest.mark.long
def test_the_owner_may_have_the_repository_with_a_key_of_their_own(server, template):
    server.write("/etc/apt/own.asc", (template / "kubernetes/Release.key").read_text())
    server.write(
        "/etc/apt/sources.list.d/k.list", f"deb [signed-by={server.root}/etc/apt/own.asc] {server.repository}/ /\n"
    )
    server.succeed("apply")
    assert "kubelet" in server.packages()


def test_a_package_that_nothing_needs_any_more_stays_although_apt_is_set_to_remove_it(server):
    server.install(Package("old-kernel"))
    server.shell("apt-mark auto old-kernel")
    server.write("/etc/apt/apt.conf.d/tidy", 'APT::Get::AutomaticRemove "true";\n')
    server.succeed("apply")
    server.succeed("undo")
    assert "old-kernel" in server.packages()


@pytest.mark.long
def test_a_server_without_apt_is_prepared_once_it_has_the_programs(server):
    server.install(*kubernetes_packages("1.34.2"), Package("conntrack"), Package("kubernetes-cni"))
    for path in ("/usr/bin/conntrack", "/usr/bin/mount.nfs", "/opt/cni/bin/loopback"):
        server.write(path, "#!/bin/sh\n")
    for name in ("apt-get", "apt-mark", "dpkg", "dpkg-query"):
        server.path(f"/bin/{name}").unlink()
    before = server.state("/etc")
    server.succeed("apply")
    assert server.read(f"{HOME}/.ssh/authorized_keys") == f"{KEY}\n"
    server.succeed("undo")
    assert server.state("/etc") == before


@pytest.mark.long(in_ci=[0])
@pytest.mark.parametrize("config", [DEBIANS_CONFIG, 'root = "/var/lib/containerd"\r\nSystemdCgroup = false\r\n', None])
def test_settings_that_containerd_came_with_are_replaced_and_restored(server, config):
    server.write(CONFIG, config) if config else server.shell("rm -r /etc/containerd")
    before = server.state("/etc")
    server.succeed("apply")
    assert "SystemdCgroup = true" in server.read("/run/active/containerd")
    server.succeed("undo")
    assert server.state("/etc") == before


def test_the_owners_settings_stay_if_they_suit_the_kubelet(server):
    server.write(CONFIG, WORKING_CONFIG)
    server.write("/run/active/containerd", WORKING_CONFIG)
    server.succeed("apply")
    server.succeed("undo")
    assert (server.read(CONFIG), "containerd" in server.read("/run/journal")) == (WORKING_CONFIG, False)


@pytest.mark.long
def test_settings_with_which_no_pod_would_start_are_refused(server):
    server.write(CONFIG, WORKING_CONFIG.replace('"io.containerd.runc.v2"', '""'))
    before = server.state()
    assert (server.run("apply").code, server.state()) == (1, before)


@pytest.mark.long
def test_the_firewall_admits_the_port_on_which_sshd_listens(server):
    server.write(SSHD_CONFIG, "Port 22222\n")
    server.write("/etc/ufw/rules", "limit 22222/tcp\n")
    server.succeed("apply")
    assert "port 10250,22222 proto tcp" in server.read("/etc/ufw/rules")
    server.succeed("undo")
    assert server.read("/etc/ufw/rules") == "limit 22222/tcp\n"


@pytest.mark.long
def test_a_firewall_that_is_off_stays_as_it_is(server):
    server.path("/run/active/ufw").unlink()
    server.succeed("apply")
    assert server.read("/etc/ufw/rules") == OWNERS_RULE
    assert not server.path("/run/active/ufw").exists()


@pytest.mark.long
@pytest.mark.parametrize(
    ("path", "content"),
    [
        ("/etc/cni/net.d/87-podman-bridge.conflist", ""),
        ("/etc/cni/net.d/cameras.conflist", '{"name": "cameras", "plugins": [{"type": "macvlan"}]}'),
        ("/etc/os-release", "ID=arch\n"),
        ("/home/lending/books.txt", ""),
        ("/sys/class/net/docker0/brif/veth1", ""),
        ("/run/docker/1", '/train runtime=runc [{"Driver":"cdi","DeviceIDs":["nvidia.com/gpu=all"]}] []\n'),
        ("/run/docker/2", '/train runtime=runc [{"Capabilities":[["gpu"]]}] [{"PathOnHost":"/dev/nvidia0"}]\n'),
        ("/run/needs-containerd", "stopped.service\n"),
    ],
)
def test_what_only_resembles_a_danger_is_accepted(server, path, content):
    server.write(path, content)
    server.succeed("check")


@pytest.mark.long
@pytest.mark.parametrize(("line", "accepted"), [("# Managed by Puppet\n", True), ("#includedir /etc/site", False)])
def test_a_site_may_keep_a_file_under_a_comment_of_its_own(server, line, accepted):
    text = f"{line}\nlending ALL=(ALL) NOPASSWD: ALL\n"
    server.write("/etc/sudoers.d/lending", text)
    assert (server.run("apply").code == 0, server.read("/etc/sudoers.d/lending")) == (accepted, text)


@pytest.mark.long(in_ci=[0])
@pytest.mark.parametrize("guarded", [True, False])
def test_a_lent_server_is_skipped_and_accepted_when_it_is_back(prepared, guarded):
    prepared.lend(guarded=guarded)
    lent = prepared.state()
    assert prepared.run("apply", "--workstation=ana").code == 3
    assert prepared.state() == lent
    prepared.hand_back(reset=False)
    prepared.succeed("apply", "--workstation=ana")
    assert prepared.path("/etc/sudoers.d/take-back").exists()


@pytest.mark.long
def test_the_host_id_is_recorded_replaced_and_kept_if_it_is_left_out(server):
    for option, recorded in (
        ("--host-id=SN-1", "SN-1"),
        ("--host-id=ä 'b' $c", "ä 'b' $c"),
        ("--host-id=", "ä 'b' $c"),
    ):
        server.succeed("apply", option)
        assert server.read(f"{RECORD}/host-id") == f"{recorded}\n"


@pytest.mark.long
def test_the_packed_script_does_what_its_folder_does(new_server, tmp_path):
    servers = new_server(), new_server()
    servers[1].script = tmp_path / "packed"
    servers[1].script.write_text(packed_preparation())
    for server in servers:
        server.write("/run/addresses", "2: eno1 inet 192.0.2.41/24\n")
        server.succeed("apply", "--workstation=ana")
    assert servers[0].state("/etc", "/usr/local", RECORD) == servers[1].state("/etc", "/usr/local", RECORD)


def test_only_root_can_read_the_copies_of_files_with_passwords(server):
    server.write(CONFIG, f"# hunter2\n{server.read(CONFIG)}")
    server.write("/etc/apt/sources.list.d/private.list", "# deb https://ana:hunter2@apt.example.com /\n")
    # Whenever apt runs, this lists the copies, and those to which no folder that is closed to others leads.
    look = 'find "$ROOT/var" "$ROOT/run" {} -type f ! -path "*/run/active/*" -exec grep -l hunter2 {{}} + >>"$ROOT/{}"'
    lines = [look.format("", "all"), look.format("-type d ! -perm /go=x -prune -o", "open")]
    server.write("/bin/apt-get", server.read("/bin/apt-get").replace("PATH=", "\n".join([*lines, "PATH="])))
    server.succeed("apply")
    assert ("private.list" in server.read("/all"), server.read("/open")) == (True, "")
