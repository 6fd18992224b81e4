"""Plays a case on a new server, and judges it by one rule.

After the clean-up, the server is as it was before the join, except for what the owner did, and the short list of
``testhosts.census``. What the owner did is found by a census before and after it.
"""

from __future__ import annotations

import shlex
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from typing import NamedTuple

from fivespot.guard import clean_up_command
from testhosts import census

from .census_cases import K0S, KUBEADM, ON_DISK, UNTIL_BOOT, VOLUMES, Case, Night
from .census_provider import AWAIT_K0S, SPECS_OWN, TARGET, cluster, joining, lending, put
from .census_server import Server, new_server

_RUNNING_POD = "0c9d5e4e-5b7c-4d0e-9d57-3f6f1f0a9b1"
_FINISHED_POD = "b41e77a0-93c2-4f6b-8d05-6a1c2e9f7d3"
"""Each join adds its number to both."""
_OWNERS_POD = "5a6b7c8d-1e2f-4a3b-9c4d-0e1f2a3b4c5d"
_WATCHED = "kubelet|kubeadm|k0s|containerd|containerd-shim|tail"
"""The names of the processes that have to be the same as before. ``tail`` is the owner's."""

_UNITS = "/etc/systemd/system"
_KUBELET_UNIT = """[Service]
EnvironmentFile=-/var/lib/kubelet/kubeadm-flags.env
EnvironmentFile=-/etc/default/kubelet
ExecStart=/usr/local/bin/kubelet --bootstrap-kubeconfig=/etc/kubernetes/bootstrap-kubelet.conf \
--kubeconfig=/etc/kubernetes/kubelet.conf --config=/var/lib/kubelet/config.yaml \
$KUBELET_KUBEADM_ARGS $KUBELET_EXTRA_ARGS"""
_PLACE = {
    "link": 'mkdir -p "{there}" "$(dirname "{here}")"; [ -L "{here}" ] || ln -s "{there}" "{here}"',
    "bind": 'mkdir -p "{there}" "{here}"; mount -n --bind "{there}" "{here}"',
    "disk": 'mkdir -p "{here}"; mount -n --bind /dev/disks/spare "{here}"',
}
_POD_NETWORK = """
put /etc/cni/net.d/10-flannel.conflist; put /opt/cni/bin/flannel; put /run/flannel/subnet.env
ip link add flannel.1 up type bridge
ip address add 10.244.1.0/32 dev flannel.1
ip route add 10.244.0.0/24 dev flannel.1
iptables-restore --noflush <<END
*nat
:KUBE-SERVICES -
:KUBE-SVC-NPX46M4PTMTKRN6Y -
:FLANNEL-POSTRTG -
:CNI-HOSTPORT-DNAT -
-I PREROUTING -j KUBE-SERVICES
-A PREROUTING -j CNI-HOSTPORT-DNAT
-A POSTROUTING -j FLANNEL-POSTRTG
-A KUBE-SERVICES -d 10.96.0.1/32 -j KUBE-SVC-NPX46M4PTMTKRN6Y
COMMIT
END"""
_POD_FUNCTIONS = """
volume() { eval "target=\\${$#}"; mkdir -p "$target"; mount -n "$@"; }
logs() {
    put "/var/log/pods/default_$1_$2/main/0.log"
    ln -s "/var/log/pods/default_$1_$2/main/0.log" "/var/log/containers/$1_default_main-$(printf %064d "$3").log"
}"""


class Verdict(NamedTuple):
    differences: list[census.Difference]
    complaints: list[str]
    """What else went wrong, such as a join that was refused."""
    journal: str

    @property
    def faults(self) -> list[str]:
        return [*self.complaints, *map(repr, self.differences)]


def play(case: Case, release: str | None = None) -> Verdict:
    """:param release: the server gets the script of that release."""
    with new_server() as server:
        return _Lending(case, server, release).play()


class _Lending:
    def __init__(self, case: Case, server: Server, release: str | None) -> None:
        self._case, self._server, self._release = case, server, release
        self._variables = f"home={case.home} root={case.root} certs={case.certs}"
        self._joins = 0
        self._complaints: list[str] = []
        self._has_owners_node = False
        self._leftovers: census.Census = {}
        """What a failed join has left when the owner sets up a node. The node may use it, so it may stay."""

    def play(self) -> Verdict:
        case = self._case
        self._set_up()
        if case.night == Night.REFUSED:
            self._set_up_owners_node()
        self._expected = dict(census.take(self._server.run))
        self._processes = self._list_processes()
        self._night()
        if case.missed:
            self._join(succeeds=not self._has_owners_node)
        if self._clean_up() != "0":
            self._complaints.append("the clean-up has failed")
        # A join that was broken off goes on now, if it still can.
        self._run("rm -f /dev/rig/fault; await '[ -e /dev/rig/ended ]'; sleep 0")
        return self._judge()

    def _night(self) -> None:
        case = self._case
        if case.night == Night.REFUSED:
            self._join(succeeds=False)
        elif case.night in (Night.FAILED_JOIN, Night.OWNERS_NODE):
            # k0s's service never gives up.
            in_service = case.distribution == K0S and case.step not in ("before", "installed", "afterwards")
            self._join("hang" if in_service else "fail", succeeds=False)
        elif case.step not in ("", "reset"):
            self._join("hang", succeeds=False)
        elif self._join():
            self._run_pods()
        if case.night == Night.POWER_CUT:
            self._cut_power()
        if case.at_night:
            with self._owner_acts():
                self._run("\n".join((ON_DISK | UNTIL_BOOT)[thing] for thing in case.at_night))
        if case.night == Night.BUSY_VOLUME:
            self._keep_volumes_busy()
        if case.taken_back:
            self._run('fivespot-host take-back >>"$JOURNAL" 2>&1')
        if case.night == Night.OWNERS_NODE:
            # A guard that runs would notice the owner's first step, and make this case easy.
            self._run("systemctl stop fivespot-guard")
            with self._owner_acts() as self._leftovers:
                self._set_up_owners_node()
            self._processes = self._list_processes()

    def _judge(self) -> Verdict:
        after = census.take(self._server.run)
        # Beside the owner's node the clean-up cannot finish with the network, so it keeps its record.
        failed = self._case.night == Night.OWNERS_NODE
        found = census.differences(self._expected, after, guarded=self._case.guarded, failed=failed, also=SPECS_OWN)
        found = [each for each in found if each.after is None or each.after != self._leftovers.get(each.item)]
        if (processes := self._list_processes()) != self._processes:
            self._complaints.append(f"the processes are {processes}, and not {self._processes}")
        return Verdict(found, self._complaints, self._server.journal())

    def _run(self, script: str) -> str:
        return self._server.run(f"{self._variables}\n{script}")

    def _list_processes(self) -> list[str]:
        return sorted(self._run(f"cat /proc/[0-9]*/stat | sed -nE 's/^[0-9]+ [(]({_WATCHED})[)] [^Z].*/\\1/p'").split())

    def _set_up(self) -> None:
        case = self._case
        at_boot = [". /opt/host/common.sh", self._variables]
        if case.private:
            at_boot.append(f"mount -n --make-private {case.private}")
        for number, (place, kind) in enumerate(case.places.items()):
            at_boot.append(_PLACE[kind].format(here=place, there=f"/data/large disk/{number}"))
        at_boot += [UNTIL_BOOT[thing] for thing in case.before if thing in UNTIL_BOOT]
        script = [put("/etc/rc.local", "\n".join(at_boot)), "put /srv/share/results.csv; put /data/local/input.csv"]
        script += ["sh -e /etc/rc.local", *(ON_DISK[thing] for thing in case.before if thing in ON_DISK)]
        if case.distribution == KUBEADM:
            script += _kubeadm_packages(case)
        self._run("\n".join(script))

    def _set_up_owners_node(self) -> None:
        """The owner removes by hand what is in the way, and joins a cluster of their own, whose keys they keep here."""
        case = self._case
        unit = "kubelet" if case.distribution == KUBEADM else "k0sworker"
        in_the_way = "/etc/kubernetes/kubelet.conf /etc/kubernetes/pki/ca.crt"
        if case.distribution == K0S:
            in_the_way = f"$home/kubelet.conf {_UNITS}/k0sworker.service {_UNITS}/*.wants/k0sworker.service"
        script = [f"systemctl stop {unit}", f"rm -f /dev/rig/fault /dev/rig/reached {in_the_way}"]
        script += joining(case, cluster("office"), "/srv/office.token", "/srv/office.yaml")
        script += ["put /etc/kubernetes/pki/ca.key", "put /etc/kubernetes/manifests/etcd.yaml"]
        script += [f'put "$root/pods/{_OWNERS_POD}/etc-hosts"', f"put /var/log/pods/lab_db_{_OWNERS_POD}/main/0.log"]
        self._run("\n".join(script))
        self._has_owners_node = True

    @contextmanager
    def _owner_acts(self) -> Iterator[census.Census]:
        """Expect the changes of this block to last, but not their reflections in the volumes of a Pod."""
        earlier = census.take(self._server.run)
        yield earlier
        for item, _, state in census.changes(earlier, census.take(self._server.run)):
            if state is None:
                self._expected.pop(item, None)
            elif _RUNNING_POD not in item.name and "/globalmount" not in item.name:
                self._expected[item] = state

    def _join(self, fault: str = "", *, succeeds: bool = True) -> bool:
        """Run the provider's commands one by one, until they end or hang. Return whether the server has joined."""
        self._joins += 1
        # The provider sends no further command once it has begun the clean-up.
        commands = lending(self._case, self._joins, self._release)
        script = "\n".join(f"[ ! -e /dev/rig/broken-off ] && (\n{command}\n) || exit" for command in commands)
        status = self._run(f"""
            rm -f /dev/rig/fault /dev/rig/reached /dev/rig/ended /dev/rig/broken-off
            {f"put /dev/rig/fault '{fault} {self._case.step}'" if fault else ""}
            {_in_background(script)}""").strip()
        if (status == "0") != succeeds:
            self._complaints.append(f"join {self._joins} has ended with status {status}")
        elif fault and status not in ("1", "hangs"):
            self._complaints.append(f"the join has not reached the step {self._case.step}: status {status}")
        return status == "0"

    def _clean_up(self) -> str:
        command = f'{clean_up_command(TARGET)} >>"$JOURNAL" 2>&1 && echo 0 || echo $?'
        return self._run(f": >/dev/rig/broken-off; {command}").strip()

    def _run_pods(self) -> None:
        """One Pod has finished, and has left only its logs. Another still runs."""
        runtime = "/var/lib/containerd /run/containerd /run/containerd/containerd.sock"
        if self._case.distribution == K0S:
            runtime = "$home/containerd /run/k0s/containerd /run/k0s/containerd.sock"
        uid = f"{_RUNNING_POD}{self._joins}"
        script = [_POD_NETWORK, _POD_FUNCTIONS, f"logs job {_FINISHED_POD}{self._joins} 1", f"logs agent {uid} 2"]
        script += [f"pod=$root/pods/{uid}", 'put "$pod/etc-hosts"', 'put "$pod/containers/main/4f1c"']
        script += [*(VOLUMES[volume] for volume in self._case.volumes), f"/opt/host/sandboxes add {runtime} {uid}"]
        self._run("\n".join(script))

    def _keep_volumes_busy(self) -> None:
        self._run(f"""
            for folder in "$root"/pods/{_RUNNING_POD}?/volumes/*/* "$root"/pods/{_RUNNING_POD}?/volumes/*/*/mount; do
                if cd "$folder"; then tail -f /dev/null & await "grep -q tail /proc/$!/comm"; fi
            done >/dev/null 2>&1""")
        self._processes = sorted([*self._processes, *(name for name in self._list_processes() if name == "tail")])

    def _cut_power(self) -> None:
        if self._case.step == "reset":
            self._run(f"put /dev/rig/fault 'hang reset'; rm /dev/rig/ended\n{_in_background(clean_up_command(TARGET))}")
        self._server.cut_power()
        # The join is gone, and the services come up.
        self._run(f": >/dev/rig/ended; rm -f /dev/rig/reached; sleep 5; {AWAIT_K0S}")


def _in_background(script: str) -> str:
    """Return a script that starts another, and prints its exit status, or "hangs"."""
    return f"""
        {put("/dev/rig/background", script)}
        (
            sh -c '. /opt/host/common.sh; . /dev/rig/background' && status=0 || status=$?
            echo $status >/dev/rig/status && mv /dev/rig/status /dev/rig/ended
        ) >>"$JOURNAL" 2>&1 &
        await '[ -e /dev/rig/ended ] || [ -e /dev/rig/reached ]'
        cat /dev/rig/ended 2>/dev/null || echo hangs"""


def _kubeadm_packages(case: Case) -> Iterable[str]:
    """Yield the commands that install containerd and the kubelet, with the owner's settings."""
    yield put(f"{_UNITS}/containerd.service", "[Service]\nExecStart=/opt/host/containerd")
    yield put(f"{_UNITS}/kubelet.service", _KUBELET_UNIT)
    yield "put /etc/kubernetes/manifests/.kubelet-keep; put /var/lib/kubelet/.kubelet-keep"
    setting = "KUBELET_EXTRA_ARGS=" + shlex.quote(" ".join(f"--{n}={v}" for n, v in case.kubelet_flags.items()))
    if case.moved_by == "/etc/default/kubelet":
        yield put(case.moved_by, setting)
    if case.moved_by == "drop-in":
        yield put(f"{_UNITS}/kubelet.service.d/20-disk.conf", f"[Service]\nEnvironment={setting}")
    yield "systemctl enable --now containerd; systemctl enable kubelet"
