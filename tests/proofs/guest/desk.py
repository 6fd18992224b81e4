"""The guest as a workstation, prepared by the playbook and lent with the example of workstations.md."""

from __future__ import annotations

import json
import shutil
import time
from datetime import datetime
from itertools import pairwise

import yaml

from hosts.newcomer import block_with
from hosts.nights.lending import HOUR
from hosts.nights.night import Outcome
from proofs.proof import REPORTS, Budget, Result
from support.guide import WORKSTATIONS
from support.transcript import DOCS
from testguest import prepare, unavailable
from testhosts import NAMESPACE

from . import cases
from .administrator import Administrator
from .evening import Night, lend, set_up
from .guests import Guests
from .lender import HOST, Lender, lender, use_kubelet_defaults
from .outcome import outcome_of
from .server import Server

_LOGS = REPORTS / "desk"
_HOST_ID = "SN-4711"
_DISK_PERCENT = 88
_OWNERS_SHARE = 0.9
_WEIGHT_OF_32_THREADS = 1250
_BUSY_SECONDS = 70
_NODE_GRACE = 40
"""Seconds without a renewal of its Lease after which a Node is not Ready, in the strictest supported release."""
_PODS = "/sys/fs/cgroup/kubepods*"
_AS_OWNER = "runuser --user=owner --"
_CAN_SUSPEND = "busctl call org.freedesktop.login1 /org/freedesktop/login1 org.freedesktop.login1.Manager CanSuspend"
_RESTARTS = "systemctl show --value --property=NRestarts kubelet"
_CONFIG = "/etc/containerd/config.toml"
_DOCKERS_CONFIG = 'disabled_plugins = ["cri"]'
_IMAGES = "ctr -n k8s.io images ls -q"


def desk(_: Budget) -> Result:
    """Play two lendings of one workstation. Each step builds on the last, so the first failure ends them."""
    if reason := unavailable():
        return Result([], [reason])
    image = prepare()
    shutil.rmtree(_LOGS, ignore_errors=True)
    began = time.monotonic()
    outcomes: list[Outcome] = []
    with lender() as cluster:
        guests = Guests(cluster, image, _LOGS)
        with guests.new("desk") as machine:
            server = Server(machine)
            for step in Desk(cluster, guests, server).steps():
                outcomes.append(outcome_of(step.__name__.replace("_", " "), server, step, _LOGS))
                if outcomes[-1].failure:
                    break
        if guests.night:
            outcomes.append(guests.from_snapshot(deadline_beside_a_busy_owner))
        failures = [f"{outcome.case}: {outcome.failure}" for outcome in outcomes if outcome.failure]
        if failures:
            cluster.copy_logs(_LOGS / "cluster")
    facts = [("Seconds", f"{time.monotonic() - began:.0f}")]
    facts += [(outcome.case, "; ".join(outcome.findings)) for outcome in outcomes]
    return Result(facts, failures)


class Desk:
    """The steps in a workstation's life. Each returns what it has measured."""

    def __init__(self, lender: Lender, guests: Guests, server: Server) -> None:
        self._lender, self._guests, self._server, self._run = lender, guests, server, server.run

    def steps(self):
        return (
            self.server_preparation,
            self.preparation,
            self.another_computer,
            self.full_disk,
            self.busy_owner,
            self.boot_by_day,
            self.other_cgroup_driver,
            self.take_back,
            self.undoing,
        )

    def server_preparation(self) -> list[str]:
        """containerd begins as Docker's package leaves it."""
        self._server.guest.boot()
        self._run(f"echo '{_DOCKERS_CONFIG}' >{_CONFIG}; systemctl restart containerd; sysctl -w net.ipv4.ip_forward=0")
        self._admin = Administrator.of_guest(self._lender, self._server.guest)
        self._admin.accept_host_key()
        # The script would take the guest's fixed Pod network for another cluster's.
        self._run("mv /etc/cni/net.d/10-pods.conflist /run")
        changes = self._admin.prepare().count("Doing: ")
        self._run("mv /run/10-pods.conflist /etc/cni/net.d")
        return [f"the playbook makes {changes} changes"]

    def preparation(self) -> list[str]:
        """Before it has the page's label, the guest can suspend."""
        self._before = set_up(self._server)
        self._run(
            "rm /etc/systemd/system/kubelet.service.d/emulation.conf\n"
            "systemctl unmask systemd-logind; systemctl daemon-reload"
        )
        assert "yes" in self._run(_CAN_SUSPEND), "the guest cannot suspend anyway"
        self._admin.write_lab(WORKSTATIONS.replace("login: ana", "login: owner"))
        self._admin.prepare()
        refusal = self._run("! systemctl suspend 2>&1").strip()
        assert "yes" not in self._run(_CAN_SUSPEND), "a desktop would still offer to suspend"
        return [f"`systemctl suspend` says: {refusal}"]

    def another_computer(self) -> list[str]:
        """The playbook has recorded the guide's hostID, and the set expects another one at this address."""
        lab = WORKSTATIONS.replace("20Gi", "300Mi")
        self._lender.apply_guide(self._server.guest.ssh_port, lab.replace(_HOST_ID, "SN-0815"))
        self._lender.open_until(int(time.time() + HOUR))
        self._lender.until(lambda: "another hostID" in self._lender.status.message, "the status names the refusal")
        assert self._lender.api.list("v1", "Node") == []
        assert not self._run("ls -d /etc/kubernetes/kubelet.conf /usr/local/lib/fivespot-host 2>/dev/null || true")
        return [self._lender.status.message]

    def full_disk(self) -> list[str]:
        """The right computer is at the address again, and the provider's next try joins it."""
        used, free = map(int, self._run("df --block-size=1 --output=used,avail / | tail -n 1").split())
        self._run(f"fallocate --length {(used + free) * _DISK_PERCENT // 100 - used} /home/owner/data")
        self._set_clock()
        self._run("echo SN-0815 >/var/lib/fivespot-prepare/host-id")
        retry = {"metadata": {"annotations": {"5spot.finos.org/retry": "1"}}}
        self._lender.api.patch("infrastructure.cluster.x-k8s.io/v1beta2", "RemoteMachine", HOST, NAMESPACE, retry)
        findings = lend(self._lender, self._server, self._before)
        percent = int(self._run("df --output=pcent / | tail -n 1").strip(" %\n"))
        assert percent >= _DISK_PERCENT
        assert "True" not in self._node_condition("DiskPressure")
        return [f"the Job runs on a disk that is {percent}% full", *findings]

    def busy_owner(self) -> list[str]:
        """For comparison, the Pods then get the weight that the kubelet gives them on a large workstation."""
        _await_least_weight(self._server)
        leases = "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases"
        since = self._lender.api.request("GET", leases)["metadata"]["resourceVersion"]
        busy = _keep_busy(self._server, "busy", _BUSY_SECONDS)
        share = self._owners_share(seconds=45)
        self._run(
            f"systemctl stop owner-first; for pods in {_PODS}; do echo {_WEIGHT_OF_32_THREADS} >$pods/cpu.weight; done"
        )
        without = self._owners_share(seconds=5)
        self._run(f"systemctl start owner-first; while [ -e /proc/{busy} ]; do sleep 5; done")
        self._server.owners_processes.remove(busy)

        renewals = [datetime.fromisoformat(lease["spec"]["renewTime"]) for lease in self._states(leases, since)]
        gap = max(later - earlier for earlier, later in pairwise(renewals)).total_seconds()
        found = [
            f"the owner has {share:.0%} of the processor, and {without:.0%} at the weight of 32 threads",
            f"the kubelet renews its Lease at least every {gap:.0f} s",
        ]
        assert share >= _OWNERS_SHARE, found
        assert without < 1 - _OWNERS_SHARE, f"the Pods were not busy: {found}"
        assert gap < _NODE_GRACE, found
        # The cluster says Unknown by real time, behind which a guest on a busy machine falls. The gap stands for that.
        readiness = self._node_condition("Ready", since)
        assert "False" not in readiness, readiness
        _await_least_weight(self._server)
        self._set_clock()
        self._guests.save_before_the_close(self._server, self._before)
        return found

    def boot_by_day(self) -> list[str]:
        self._await_reset()
        self._lender.cluster.plane.kubectl("delete", "daemonsets", "--all", f"--namespace={NAMESPACE}")
        self._run("sync")
        self._server.guest.cut_power()
        self._server.guest.boot()
        self._server.owners_processes.clear()
        self._run("sleep 30")
        assert self._run(_RESTARTS) == "0\n"
        units = "--unit=kubelet --unit=owner-first --unit=fivespot-guard"
        assert not (complaints := self._run(f"journalctl --boot --quiet --priority=warning {units}")), complaints
        assert self._run("systemctl is-active kubelet owner-first || true").split() == ["inactive", "inactive"]
        self._run("! systemctl suspend")
        return ["no start of the kubelet and no warning in 30 s"]

    def other_cgroup_driver(self) -> list[str]:
        """This lending also has troubleshooting's clean-up that removes the images."""
        use_kubelet_defaults(self._lender.cluster, "cgroupfs")
        self._run("sed -i 's/SystemdCgroup = true/SystemdCgroup = false/' /etc/containerd/config.toml")
        self._run("systemctl restart containerd")
        clean_up = {
            "infrastructureSpec": {"spec": yaml.safe_load(block_with("images rm", DOCS / "operate/troubleshooting.md"))}
        }
        change = {"spec": {"template": {"spec": clean_up}}}
        self._lender.api.patch("5spot.finos.org/v1alpha1", "ScheduledMachineSet", "lab", NAMESPACE, change)
        self._lender.until(lambda: self._lender.status.in_schedule is False, "the first night is over")
        self._lender.until(lambda: not self._lender.running_pods(), "its Pods are gone")
        self._set_clock()
        self._lender.open_until(int(time.time() + HOUR))
        self._lender.until(lambda: self._lender.status.ready and self._lender.running_pods(), "the Job runs")
        assert self._run(f"ls -d {_PODS}") == "/sys/fs/cgroup/kubepods\n"
        _await_least_weight(self._server)
        self._run("systemctl restart kubelet; sleep 40")
        _await_least_weight(self._server)
        return ["the Job runs, and the Pods have the least weight, also after a restart of the kubelet"]

    def take_back(self) -> list[str]:
        """The owner runs the command that `status` names, and may run no other."""
        command = self._run(f"{_AS_OWNER} fivespot-host status || true").partition("sudo ")[2].splitlines()[0]
        for other in ("true", command.replace("take-back", "uninstall")):
            assert "password is required" in self._run(f"! {_AS_OWNER} sudo -n {other} 2>&1")
        assert "Yours." in self._run(f"{_AS_OWNER} sudo -n {command}")
        assert not self._run(f"find {_PODS} -name cgroup.procs -exec cat {{}} + 2>/dev/null || true"), "Pods still run"
        self._await_reset()
        assert not self._run(_IMAGES), "the clean-up has left images"
        return [f"`sudo {command}` frees it, and the clean-up removes the images"]

    def undoing(self) -> list[str]:
        self._run("ctr -n k8s.io images import /opt/image.tar")
        self._run(f"sed -i 's/SystemdCgroup = false/SystemdCgroup = true/' {_CONFIG}")
        self._admin.undo()
        assert self._run(f"getent passwd lending || cat {_CONFIG}").strip() == _DOCKERS_CONFIG
        assert "yes" in self._run(_CAN_SUSPEND)
        assert not self._run(_IMAGES)
        names = " -o ".join(
            f"-name '{name}*'" for name in ("fivespot", "owner-first", "take-back", "workstation", "*lending")
        )
        assert not (left := self._run(f"find /etc /home /usr/local /var/lib {names}")), left
        return ["it can suspend, and no file or image is left"]

    def _set_clock(self) -> None:
        """The emulated clock drifts, and a certificate from the future would fail a join."""
        self._run(f"date --set=@{time.time():.0f}")

    def _await_reset(self) -> None:
        def is_back() -> bool:
            return not self._lender.status.has_objects and not self._lender.api.list("v1", "Node")

        self._lender.until(is_back, "the machine is gone")
        self._run("test ! -e /etc/kubernetes/kubelet.conf")

    def _node_condition(self, type_: str, since: str = "0") -> list[str]:
        """Return the status that a condition of the Node has now, and each that it has had since a resourceVersion."""
        nodes = [*self._states("/api/v1/nodes", since), self._lender.api.get("v1", "Node", HOST)]
        return [each["status"] for node in nodes for each in node["status"]["conditions"] if each["type"] == type_]

    def _states(self, path: str, since: str) -> list[dict]:
        """Return every state that the objects at a path have had since a resourceVersion."""
        watch = f"--raw={path}?watch=true&resourceVersion={since}&timeoutSeconds=2"
        return [json.loads(line)["object"] for line in self._lender.cluster.plane.kubectl("get", watch).splitlines()]

    def _owners_share(self, *, seconds: int) -> float:
        """Return the part of the guest's time for which the owner's busy program ran."""
        read = "read -r _ used </sys/fs/cgroup/user.slice/owner-busy.service/cpu.stat; read -r now _ </proc/uptime"
        printed = self._run(f"{read}; echo $used $now; sleep {seconds}; {read}; echo $used $now")
        used_before, began, used, ended = map(float, printed.split())
        return (used - used_before) / 1e6 / (ended - began)


def deadline_beside_a_busy_owner(server: Server, night: Night) -> list[str]:
    """A process needs the processor to die, and the Pods get hardly any of it."""
    _await_least_weight(server)
    _keep_busy(server, "busy-again", HOUR)
    return cases.cut_off(server, night)


def _keep_busy(server: Server, name: str, seconds: int) -> int:
    """Let two Pods and then the owner compete for the processor, and return the owner's process."""
    for pod in ("training", "greedy"):
        server.order(pod, f"spin {seconds}")
    return server.start_owners_program(name, f"spin {seconds}", "user.slice")


def _await_least_weight(server: Server) -> None:
    server.run(f"""timeout 30 sh -c 'until [ "$(cat {_PODS}/cpu.weight)" = 1 ]; do sleep 1; done'""")
