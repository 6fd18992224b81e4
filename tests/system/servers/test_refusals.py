"""Each reason for which `prepare-server` refuses leaves the server as it was, and is named."""

from pathlib import Path

import pytest

from support.apt_repository import Package

from .server import CONFIG, HOME, KEY, kubernetes_packages, program

GPUS = '/train runtime=runc [{"Driver":"","Count":-1,"Capabilities":[["gpu"]],"Options":{}}] []\n'
SERVICE = {"/lib/systemd/system/nfs-server.service": ""}


@pytest.mark.parametrize(
    ("path", "content", "naming"),
    [
        ("/proc/sys/kernel/hostname", "lab-10\n", "lab-10"),
        ("/etc/kubernetes/kubelet.conf", "", "kubelet.conf"),
        ("/etc/kubernetes/manifests/etcd.yaml", "", "etcd.yaml"),
        ("/var/lib/kubelet/pki/kubelet-client-current.pem", "", "kubelet-client-current.pem"),
        ("/var/lib/rancher/k3s/agent/kubelet.kubeconfig", "", "k3s"),
        ("/var/lib/k0s/kubelet/config", "", "k0s"),
        ("/etc/cni/net.d/10-calico.conflist", "", "10-calico.conflist"),
        ("/sys/class/net/flannel.1/mtu", "", "flannel.1"),
        ("/run/iptables", "-N KUBE-SERVICES\n", "kube-proxy"),
        (CONFIG, 'disabled_plugins = ["cri"]\nroot = "/data/containerd"\n', "root"),
        (CONFIG, 'imports = ["/etc/containerd/site/*.toml"]\n', "imports"),
        (CONFIG, "[plugins]\n[plugins]\n", "containerd config dump"),
        ("/etc/os-release", "ID=debian\nVERSION_CODENAME=sid\n", "VERSION_ID"),
        ("/etc/os-release", 'ID=debian\nVERSION_ID=""\n', "VERSION_ID"),
        (CONFIG, Path("/dev/null"), "link"),
        ("/sys/class/net/br0/brif/eno1", "", "-i br0 -o br0"),
        ("/run/docker/1", GPUS, "train"),
        ("/run/docker/1", "/notebook runtime=nvidia null []\n", "notebook"),
        ("/etc/passwd", "lending:x:1001:1001::/home/lending:/bin/bash\n", "lending"),
        ("/etc/group", "lending:x:1001:\n", "lending"),
        (f"{HOME}/books.txt", "", HOME),
        ("/etc/sysctl.d/90-lending.conf", "vm.swappiness = 1\n", "90-lending.conf"),
        ("/run/needs-containerd", "docker.service\n", "docker.service"),
        ("/etc/ufw/rules", "deny from 192.0.2.0/24 to any port 8472 proto udp\n", "8472"),
        ("/usr/bin/kubeadm", "#!/bin/sh\necho v1.30.2\n", "1.30"),
        ("/opt/cni/bin/bridge", "", "/opt/cni/bin"),
        ("/bin/modprobe", "#!/bin/sh\nexit 1\n", "br_netfilter"),
    ],
)
def test_a_server_that_would_be_harmed(server, path, content, naming):
    server.write(path, content)
    server.refuses("apply", naming=naming)


@pytest.mark.long(in_ci=[0])
@pytest.mark.parametrize(
    ("path", "options", "naming"),
    [
        ("/bin/apt-get", [], "RHEL"),
        ("/run/systemd/system", [], "systemd"),
        ("/sys/fs/cgroup/cgroup.controllers", ["--kubernetes=v1.35"], "cgroup v2"),
    ],
)
def test_a_server_that_lacks_something(server, path, options, naming):
    server.shell(f"rm -r {server.path(path)}")
    server.refuses("apply", *options, naming=naming)


@pytest.mark.long
def test_a_containerd_without_a_service(server):
    server.shell("systemctl disable containerd")
    server.path("/lib/systemd/system/containerd.service").unlink()
    server.refuses("apply", naming="service")


def test_one_run_names_all_causes_and_no_password(server):
    server.write(
        CONFIG, 'version = 2\n[plugins."io.containerd.grpc.v1.cri".registry.configs.lab.auth]\npassword = "hunter2"\n'
    )
    server.write("/run/docker/1", GPUS)
    output = server.refuses("check", "--workstation=ben", naming="train")
    assert ("password" in output, "ben" in output, "hunter2" in output) == (True, True, False)


@pytest.mark.parametrize(
    ("installed", "fields", "naming"),
    [
        (Package("docker-ce"), "Conflicts: docker-ce", "remove docker-ce"),
        (Package("containerd.io"), "Depends: containerd.io (>= 2)", "upgrade containerd.io"),
        (Package("nfs-kernel-server", files=SERVICE), "Breaks: nfs-kernel-server (<< 2)", "upgrade nfs-kernel-server"),
        (Package("editor"), "Depends: missing", "missing"),
    ],
    ids=lambda each: getattr(each, "name", ""),
)
def test_an_installation_that_would_disturb_the_owners_programs(server, installed, fields, naming):
    server.install(installed)
    server.offer(Package("nfs-common", "2", program("mount.nfs"), fields), Package(installed.name, "2"))
    server.refuses("apply", naming=naming)


def test_somebody_elses_unfinished_installation(server):
    server.shell(f"dpkg --unpack {Package('editor').build(server.root.parent)}")
    server.refuses("apply", naming="dpkg --configure")


def test_a_repository_with_another_key(server, template):
    server.offer(*kubernetes_packages("1.34.9"))
    forged = server.read("/etc/apt/sources.list.d/updates.list").split()[2]
    server.path("/etc/apt/sources.list.d/updates.list").unlink()
    Path(forged.removeprefix("file:"), "Release.key").write_text((template / "kubernetes/Release.key").read_text())
    server.refuses("apply", f"--repository={forged}", naming="not signed")


@pytest.mark.long(in_ci=[0])
@pytest.mark.parametrize(
    ("option", "naming"),
    [
        ("--repository=file:/nowhere", "file:/nowhere"),
        ("--kubernetes=1.36", "1.36"),
        ("--workstation=Defaults", "sudo"),
    ],
)
def test_settings_that_do_not_fit_the_server(server, option, naming):
    server.shell("echo Defaults:x:1001:1001::/:/bin/sh >> /etc/passwd")
    server.refuses("apply", option, naming=naming)


def test_a_firewall_is_not_opened_by_guessing(server):
    before = server.state()
    run = server.run_plainly(
        "apply", "--name=lab-1", f"--key={KEY}", "--kubernetes=1.34", "--repository", server.repository
    )
    assert (run.code, "networks" in run.output, server.state()) == (1, True, before)
    server.use_firewalld()
    server.refuses("apply", naming="Pod range")


def test_a_prepared_server_is_not_downgraded_and_keeps_the_owners_edits(server):
    server.succeed("apply", "--kubernetes=1.35")
    server.refuses("apply", naming="newer")
    server.write(CONFIG, f'root = "/data"\n{server.read(CONFIG)}'.replace("true", "false"))
    server.refuses("apply", "--kubernetes=1.35", naming="root")


def test_a_prepared_server_that_has_joined_another_cluster(prepared):
    prepared.write("/etc/kubernetes/kubelet.conf")
    prepared.write("/run/active/kubelet")
    for command in ("apply", "undo"):
        prepared.refuses(command, naming="kubelet.conf")


def test_a_former_node_is_accepted_once_the_files_that_the_refusal_names_are_moved(server):
    owners = ("/etc/kubernetes/admin.conf", "/etc/kubernetes/pki/ca.key")
    nodes = ("/etc/kubernetes/kubelet.conf", "/etc/kubernetes/manifests/etcd.yaml", "/etc/kubernetes/pki/ca.crt")
    for path in (*owners, *nodes):
        server.write(path)
    output = server.refuses("check", naming="kubelet.conf")
    assert tuple(path for path in (*owners, *nodes) if path in output) == nodes
    for path in nodes:
        server.path(path).unlink()
    server.succeed("check")


def test_undo_waits_until_the_server_is_back_and_reset(prepared):
    prepared.lend()
    prepared.refuses("undo", naming="lent")
    prepared.hand_back(reset=False)
    prepared.write("/var/lib/fivespot-host/fivespot-host")
    prepared.refuses("undo", naming="fivespot-host clean-up")
    prepared.path("/etc/kubernetes/kubelet.conf").unlink()
    for path, content, naming in (
        ("/run/tasks/job", "", "Containers"),
        ("/run/user/lending", "", "pkill"),
        ("/run/docker/1", GPUS, "train"),
        ("/run/needs-containerd", "docker.service\n", "docker.service"),
    ):
        prepared.write(path, content)
        prepared.refuses("undo", naming=naming)
        prepared.path(path).unlink()
    prepared.refuses("undo", "--name=lab-2", naming="lab-2")
    prepared.succeed("undo")


@pytest.mark.long(in_ci=[0, 2, 12])
@pytest.mark.parametrize(
    "option",
    [
        "--name=",
        "--name=lab-1\nlab-2",
        "--key=-----BEGIN OPENSSH PRIVATE KEY-----\nc2VjcmV0",
        '--key=command="reboot" ssh-ed25519 AAAA',
        "--kubernetes=1.4",
        "--network=192.0.2.41/24",
        "--network=0.0.0.0/0",
        "--network=192.0.2.0/24 port 80",
        "--pod-range=10.244.0.0/33",
        "--repository=https://mirror.example.com/ [trusted=yes]",
        "--repository-key=key.asc",
        "--tunnel-port=8472,80",
        "--workstation=ana ALL=(ALL) ALL #",
        "--unknown=1",
    ],
)
def test_wrong_arguments(server, option):
    assert "c2VjcmV0" not in server.refuses("apply", option, naming=option.partition("=")[0], code=2)
