"""Plays one row of the table on a new server: the playbook, the remedy, a reboot, the cluster's checks and the undo."""

from __future__ import annotations

import re
from collections.abc import Mapping
from contextlib import ExitStack
from pathlib import Path

from testservers import Site, System

from .case import Case, Ending
from .lab import Lab, booted_lab
from .remedies import follow_answer, follow_checks, follow_login_remedy, lines_with_a_remedy

_PREPARED = "It is prepared."
_PORTS = {10250, 8472}
_FOR_THE_KUBELET = re.compile(
    r"(version|imports|disabled_plugins|.*\.(bin_dirs?|SystemdCgroup|runtime_type)|.*\.v1\.opt\.path)"
)
"""The settings of containerd that may change. The last one is Debian's, and not the owner's."""
_CHANGED_BY_PACKAGES = ("/etc/passwd ", "/etc/group ", "/etc/shadow ", "/etc/gshadow ", "/etc/ld.so.cache ")
_TRACES_OF_A_LENDING = """
pod=default_hello_0b7e6c1a-52d4-4f0e-9c3b-7a1d2e8f4c55
mkdir -p /var/log/pods/$pod/hello /var/log/containers /etc/cni/net.d
echo hello >/var/log/pods/$pod/hello/0.log
ln -s /var/log/pods/$pod/hello/0.log /var/log/containers/hello_default_hello-0b7e.log
touch /etc/cni/net.d/10-flannel.conflist /opt/cni/bin/flannel
ctr --namespace k8s.io images import --no-unpack /mnt/programs/image.tar
"""


def play(case: Case, system: System, folders: Mapping[str, Path]) -> None:
    with Site() as site, ExitStack() as labs:
        neighbour = None
        if case.has_neighbour:
            neighbour = labs.enter_context(booted_lab(site, 2, system, folders))
            neighbour.run(case.owner)
            assert _PREPARED in neighbour.admin.prepare()
        lab = labs.enter_context(booted_lab(site, 1, system, folders))
        lab.run(case.owner)
        lab.owners_state = lab.state()
        owners_settings = lab.containerd_settings().items()
        defaults = lab.containerd_settings("default")
        kept = {key: value for key, value in owners_settings if defaults.get(key) != value}

        ports = lab.open_ports()
        lab.run(case.always)

        _prepare(lab, case)
        _check_costs_nothing(lab, case, ports)
        lab.server.reboot()
        _check_costs_nothing(lab, case, ports)
        _check_can_join(lab)
        _check_containerd_has(lab, {key: value for key, value in kept.items() if not _FOR_THE_KUBELET.fullmatch(key)})
        _undo(lab, case)
        lab.run(f"{case.always}\n{case.after_undo}")
        if "rpcbind" in case.owner:
            lab.server.reboot()
            assert lab.open_ports() == ports, f"after the undo, it listens on {lab.open_ports()}"
        if neighbour:
            neighbour.admin.log_in_as_the_cluster("sudo -n true")


def _prepare(lab: Lab, case: Case) -> None:
    if case.earlier:
        lab.run(case.earlier)
    if case.since:
        with lab.owner_acts():
            lab.run(case.since)
    if case.setting:
        lab.admin.add_setting(case.setting)
    before, processes = lab.state(), lab.owners_processes()
    first = lab.admin.try_to_prepare()
    answer = first.stdout
    assert (ending := _ending_of(first.returncode, answer)) is case.ends, f"{ending}: {answer[-2000:]}"
    assert all(word in answer for word in case.names), f"{case.names} is not in: {answer[-2000:]}"

    if case.ends is Ending.REFUSED:
        _expect_state(lab.state(), before)
    if case.remedy_setting:
        assert f"'{case.remedy_setting.partition(':')[0]}'" in answer, answer[-2000:]
        lab.admin.add_setting(case.remedy_setting)
    elif case.ends is Ending.PREPARED and "Stays: " in answer:
        follow_answer(lab, answer)
    elif "Check" in case.names:
        with lab.owner_acts():
            follow_checks(lab, answer)
        assert "Check: " not in (third := lab.admin.prepare()), third[-2000:]
    elif lines_with_a_remedy(answer):
        assert case.names, f"the row does not expect a remedy: {answer[-2000:]}"
        with lab.owner_acts():
            lab.run(case.remedy) if case.remedy else follow_answer(lab, answer)
            lab.run(case.after_remedy)
    elif case.ends is Ending.LOGIN_FAILS:
        follow_login_remedy(lab, answer.rpartition("The cluster's login")[2])

    second = lab.admin.prepare()
    left = [line.partition(":")[0] for line in lines_with_a_remedy(second)]
    assert (_PREPARED in second, left) == (True, ["Warning"] if case.keeps_warning else []), second[-2000:]
    assert case.ends is not Ending.PREPARED or "Doing: " not in second, second[-2000:]
    assert lab.owners_processes() == processes, "Docker or a container of the owner's has restarted"


def _ending_of(code: int, answer: str) -> Ending | None:
    if _PREPARED in answer:
        return None if code else Ending.PREPARED
    if not code:
        return None
    if "Refused: " in answer:
        return Ending.REFUSED
    return Ending.LOGIN_FAILS if "The cluster's login" in answer or "cannot use sudo" in answer else None


def _check_costs_nothing(lab: Lab, case: Case, ports: set[str]) -> None:
    assert lab.open_ports() == ports, f"it listens on {lab.open_ports()}, and did on {ports}"
    assert (kubelet := lab.run("systemctl is-active kubelet || true").strip()) == "inactive", f"kubelet is {kubelet}"
    lab.run(f"{case.always}\n{case.while_prepared}")


def _check_can_join(lab: Lab) -> None:
    assert lab.admin.log_in_as_the_cluster("sudo -n id -un") == "root"
    inside, outside = lab.answering_ports()
    assert inside == _PORTS, f"only {inside or 'no port'} answers the cluster"
    assert outside == (set() if lab.has_firewall() else _PORTS), f"another network reaches {outside or 'no port'}"
    lab.run_kubeadms_checks()
    settings = lab.containerd_settings()
    [runtime] = (value for key, value in settings.items() if key.endswith(".default_runtime_name"))
    drivers = [value for key, value in settings.items() if key.endswith(f".runtimes.{runtime}.options.SystemdCgroup")]
    assert drivers == [True], f"SystemdCgroup of {runtime} is {drivers}"


def _check_containerd_has(lab: Lab, wanted: Mapping[str, object]) -> None:
    settings = lab.containerd_settings()
    lost = {key: value for key, value in wanted.items() if settings.get(key) != value}
    assert not lost, f"containerd has lost {lost}"


def _undo(lab: Lab, case: Case) -> None:
    lab.run(_TRACES_OF_A_LENDING)
    if case.before_undo:
        with lab.owner_acts():
            lab.run(case.before_undo)
    processes, refuses = lab.owners_processes(), "Refused" in case.undo_names
    answer = lab.admin.undo(fails=refuses)
    assert all(word in answer for word in case.undo_names), f"{case.undo_names} is not in: {answer[-2000:]}"
    if refuses:
        follow_answer(lab, answer)
        answer = lab.admin.undo()
    assert case.stays or "Stays" in case.undo_names or "Stays: " not in answer, answer[-2000:]
    lab.admin.log_in_as_the_cluster("true", fails=True)
    assert lab.owners_processes() == processes, "Docker or a container of the owner's has restarted"

    state = lab.state()
    for folder in case.stays:
        assert any(line.startswith(f"{folder} ") for line in state), f"{folder} is gone"
    state, wanted = ({line for line in each if not line.startswith(case.stays)} for each in (state, lab.owners_state))
    _expect_state(*_without_staying_packages(state, wanted))


def _without_staying_packages(state: set[str], wanted: set[str]) -> tuple[set[str], set[str]]:
    """If packages such as nfs-common were missing, they stay with their files and users."""
    if not any(line.startswith("package ") for line in state - wanted):
        return state, wanted
    ours = {line for line in state if re.search("lending|kube|fivespot|flannel", line)}
    wanted = {line for line in wanted if not line.startswith(_CHANGED_BY_PACKAGES)}
    return (state & wanted) | ours, wanted


def _expect_state(state: set[str], wanted: set[str]) -> None:
    assert state == wanted, f"lost {sorted(wanted - state)[:20]}, gained {sorted(state - wanted)[:20]}"
