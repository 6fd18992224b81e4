"""The playbook prepares a guest that has Docker and ufw, the guest runs a Job, and the playbook undoes it all."""

from __future__ import annotations

import base64
import json
import shutil
import time
from difflib import ndiff
from pathlib import Path

from hosts.nights.lending import HOUR
from hosts.nights.night import Outcome
from proofs.proof import REPORTS, Budget, Result
from release.programs import require, run
from support import apt_repository
from support.apt_repository import Package, make_repository
from testguest import prepare as prepare_image
from testguest import unavailable
from testhosts import IMAGE, NAMESPACE

from . import administrator
from .administrator import Administrator
from .evening import import_image
from .guests import Guests
from .lender import Lender, lender
from .outcome import outcome_of
from .server import Server

_LOGS = REPORTS / "prepare"
_PACKAGES = "/srv/kubernetes"
_ASIDE = "/srv/aside"
"""The guest comes prepared. Its programs are moved here, and the packages link to them."""
_OWNERS_SERVER = f"""
systemctl disable kubelet
mkdir {_ASIDE}
mv /usr/local/bin/kubelet /usr/local/bin/kubeadm /etc/cni/net.d/* /etc/systemd/system/kubelet.service* {_ASIDE}
rm -r /etc/cni /opt/cni
sed -i /ip_forward/d /etc/sysctl.d/90-guest.conf
sysctl net.ipv4.ip_forward=0
echo 'disabled_plugins = ["cri"]' >/etc/containerd/config.toml
mkdir -p /etc/apt/keyrings
systemctl daemon-reload
systemctl restart containerd
ufw allow 22/tcp
ufw --force enable
systemctl start docker
docker load --input /opt/image.tar
docker run --detach --name mine {IMAGE} sleep 100000
"""
# useradd keeps the last version of the users' files under a name that ends in "-".
_STATE = """
cd /
find etc home opt/cni ! -name '*-' ! -path 'home/admin/*' -printf '%p %y %m %u:%g %l\\n' 2>/dev/null | sort
find etc -type f ! -name '*-' -exec cksum {} + | sort -k 3
ufw show added
iptables --list-rules
dpkg --get-selections
"""
_OWNERS_PROCESSES = """
systemctl show --value --property=MainPID docker ssh
docker inspect --format '{{.State.Pid}}' mine
"""


def prepare(_: Budget) -> Result:
    """Each step builds on the last, so the first failure ends them."""
    if reason := unavailable():
        return Result([], [reason])
    require(*apt_repository.PROGRAMS, *administrator.PROGRAMS)
    image = prepare_image()
    shutil.rmtree(_LOGS, ignore_errors=True)
    began = time.monotonic()
    outcomes: list[Outcome] = []
    with lender() as cluster, Guests(cluster, image, _LOGS).new("prepare") as machine:
        server = Server(machine)
        for step in Preparation(cluster, server).steps():
            outcomes.append(outcome_of(step.__name__.replace("_", " "), server, step, _LOGS))
            if outcomes[-1].failure:
                cluster.copy_logs(_LOGS / "cluster")
                break
    facts = [("Seconds", f"{time.monotonic() - began:.0f}")]
    facts += [(outcome.case, "; ".join(outcome.findings)) for outcome in outcomes]
    failures = [f"{outcome.case}: {outcome.failure}" for outcome in outcomes if outcome.failure]
    return Result(facts, failures)


class Preparation:
    """The steps, each of which returns what it has seen."""

    def __init__(self, lender: Lender, server: Server) -> None:
        self._lender, self._server, self._guest, self._run = lender, server, server.guest, server.run

    def steps(self):
        return (
            self.the_owners_server,
            self.refusals,
            self.by_the_playbook,
            self.a_job,
            self.undoing,
        )

    def the_owners_server(self) -> list[str]:
        self._guest.boot()
        self._admin = Administrator.of_guest(self._lender, self._guest)
        self._run(_OWNERS_SERVER)
        self._copy_repository()
        self._admin.add_setting(f"repository: file:{_PACKAGES}")
        self._before, self._processes = self._run(_STATE), self._run(_OWNERS_PROCESSES)
        return [self._run("docker --version; ufw version | head -n 1").strip().replace("\n", ", ")]

    def refusals(self) -> list[str]:
        """Docker has loaded br_netfilter, so the check of bridges needs it unloaded for a moment."""
        assert "Host key verification failed" in self._admin.prepare(fails=True)
        self._admin.accept_host_key()
        self._run(
            "ip link add br0 type bridge; ip tuntap add vnet0 mode tap; ip link set vnet0 master br0\n"
            "rmmod br_netfilter\n"
            "cp /etc/containerd/config.toml /run; echo 'root = \"/data\"' >>/etc/containerd/config.toml"
        )
        before = self._run(_STATE)
        printed = self._admin.prepare(fails=True)
        assert ("-i br0 -o br0" in printed, "were replaced: root." in printed) == (True, True), printed
        self._expect_state(before)
        self._run("ip link delete vnet0; ip link delete br0; cp /run/config.toml /etc/containerd")
        return ["an unknown host key, a bridge and the owner's containerd settings each stop it"]

    def by_the_playbook(self) -> list[str]:
        changes = self._admin.prepare().count("Doing: ")
        prepared = self._run(_STATE)
        assert "changed=0" in self._admin.prepare().rpartition("\nlab-1 ")[2]
        self._expect_state(prepared)
        version = self._admin.log_in_as_the_cluster("sudo -n kubeadm version -o short")
        return [f"{changes} changes, and none in a second run", f"the user lending runs kubeadm {version}"]

    def a_job(self) -> list[str]:
        self._lender.apply_guide(self._guest.ssh_port)
        self._lend()
        assert "Skipped: " in self._admin.prepare()
        assert "It is lent." in self._admin.undo(fails=True)
        self._hand_back()
        assert "Doing: " not in self._admin.prepare()
        return ["it prints hello; the server is skipped while it is lent, and accepted afterwards"]

    def undoing(self) -> list[str]:
        assert "Stays: " not in (printed := self._admin.undo()), printed
        self._expect_state(self._before)
        self._admin.log_in_as_the_cluster("true", fails=True)
        assert self._run(_OWNERS_PROCESSES) == self._processes, "Docker, its container or sshd has restarted"
        assert not (left := self._run("find /usr/local /var/lib /var/cache -name 'fivespot*'")), left
        assert not self._run("ctr -n k8s.io images ls -q")
        return ["/etc, users, packages and firewall rules are as before, and nothing of the owner's has restarted"]

    def _copy_repository(self) -> None:
        version = json.loads(self._run(f"{_ASIDE}/kubeadm version -o json"))["clientVersion"]["gitVersion"]
        unit = self._run(f"cat {_ASIDE}/kubelet.service {_ASIDE}/kubelet.service.d/*")
        kubelet = {
            "/usr/bin/kubelet": Path(_ASIDE, "kubelet"),
            "/lib/systemd/system/kubelet.service": unit.replace("/usr/local/bin", "/usr/bin"),
            "/etc/kubernetes/manifests/.kubelet-keep": "",
        }
        plugins = {f"/opt/cni/bin/{name}": Path("/usr/lib/cni", name) for name in ("bridge", "host-local", "loopback")}
        start = "systemctl daemon-reload; systemctl enable --now kubelet"
        packages = (
            Package("kubeadm", f"{version[1:]}-1.1", {"/usr/bin/kubeadm": Path(_ASIDE, "kubeadm")}),
            Package("kubelet", f"{version[1:]}-1.1", kubelet, "Depends: kubernetes-cni, iptables", start),
            Package("kubernetes-cni", files=plugins),
        )
        folder, archive = self._guest.folder / "kubernetes", self._guest.folder / "packages.tar.gz"
        make_repository(folder, packages)
        run("tar", "--create", "--gzip", f"--file={archive}", f"--directory={folder.parent}", folder.name)
        self._run(f"echo {base64.b64encode(archive.read_bytes()).decode()} | base64 -d | tar -xz -C /srv")

    def _lend(self) -> None:
        """In a real cluster, Flannel's Pod writes the network's configuration."""
        self._run(f"mkdir -p /etc/cni/net.d; cp {_ASIDE}/*.conflist /etc/cni/net.d/10-flannel.conflist")
        import_image(self._server)
        self._run(f"date --set=@{time.time():.0f}")
        self._lender.open_until(int(time.time() + HOUR))
        self._lender.until(lambda: self._lender.status.ready and self._lender.running_pods(), "the Job runs")
        self._run("timeout 60 sh -c 'until grep -q hello /var/log/pods/*/hello/*.log; do sleep 1; done'")

    def _hand_back(self) -> None:
        def is_back() -> bool:
            status = self._lender.status
            return not status.has_objects and not status.in_schedule and not self._lender.api.list("v1", "Node")

        self._lender.cluster.plane.kubectl("delete", "job/hello", f"--namespace={NAMESPACE}")
        self._lender.open_until(int(time.time() + 5))
        self._lender.until(is_back, "the server is back")

    def _expect_state(self, wanted: str) -> None:
        differences = [line for line in ndiff(wanted.splitlines(), self._run(_STATE).splitlines()) if line[0] in "+-"]
        assert not differences, differences
