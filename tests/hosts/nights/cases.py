"""What can happen to a lent host in one night. Each case ends with the host's next join."""

from __future__ import annotations

import time

from fivespot.lending.problems import Code
from testhosts import NAMESPACE
from testhosts.tenants import JOB, list_processes, stubborn_pods

from .lending import DRAIN, HOUR, RESERVE, Lending
from .mail import OWNER_DOMAIN, mail_to_owners
from .outage import Outage

_JOIN = 180
"""Time for a host to join while many others do."""
_RESTART = 25
"""Time in which systemd tries more than once to start a kubelet."""


def ordinary_night(lending: Lending) -> None:
    lending.begin()
    lending.close_soon()
    lending.await_deadline()
    lending.expect_receipt("drained")
    lending.next_night()


def sshd_down(lending: Lending) -> None:
    """The provider cannot clean up. The drain uses all of its time, and the host reboots during the day."""
    lending.begin()
    _block_drain(lending)
    lending.host.run("systemctl stop ssh")
    lending.close_soon()
    lending.await_deadline()
    lending.expect_receipt("drained")
    lending.power_off()
    lending.power_on()
    lending.watch_for(_RESTART)
    lending.next_night()


def cut_off(lending: Lending) -> None:
    """The host has only the time that came with its bootstrap data."""
    lending.begin(drain_in=_JOIN)
    _end_cut_off(lending, reason="HostSilent")


def deadline_moved_earlier(lending: Lending) -> None:
    lending.begin()
    lending.close_soon()
    _end_cut_off(lending)


def deadline_moved_later(lending: Lending) -> None:
    lending.begin(drain_in=_JOIN)
    lending.move_close(lending.close + 60)
    _end_cut_off(lending)


def off_and_booted_later(lending: Lending) -> None:
    lending.begin()
    lending.close_soon()
    lending.power_off()
    lending.await_deadline()
    lending.expect_not_confirmed()
    lending.power_on()
    lending.watch_for(_RESTART)
    assert lending.host_says_free(), "`fivespot-host status` fails on a host that is free"
    lending.next_night()


def take_back(lending: Lending) -> None:
    """The owner needs no network. The manager hears of it later, and the host stays out for at least two hours."""
    lending.begin()
    lending.host.cut_off()
    lending.busy_until = 0
    asked = time.time()
    lending.host.run("fivespot-host take-back")
    lending.free_from = time.time()
    lending.findings.append(f"free after {lending.free_from - asked:.0f} s")
    lending.look()
    lending.host.reconnect()
    lending.expect_receipt("take-back")
    lending.watch_for(_RESTART)
    assert lending.status.phase == "Inactive", lending.status.message

    lending.open_again()
    lending.until(lambda: lending.status.reason == "TakenBackOnHost", "the host refuses a join within two hours")
    assert [each.code for each in lending.row().problems] == [Code.PENDING]
    # The two hours are over.
    lending.host.run("rm /var/lib/fivespot-host/kept-until /run/fivespot-host/kept-until")
    lending.await_next_join()


def kill_switch(lending: Lending) -> None:
    """The guard ends the job without a drain, and its receipt arrives before the provider resets the host."""
    lending.begin()
    _block_drain(lending)
    lending.busy_until = 0
    asked = time.time()
    lending.set_kill_switch(on=True)
    lending.until(lambda: not list_processes(lending.host).of_cluster, "the job has ended")
    lending.findings.append(f"free after {time.time() - asked:.0f} s")
    lending.until(lambda: lending.status.phase == "Terminated", "the machine is gone")
    assert lending.status.condition("HostVacated").status == "True", lending.status.condition("HostVacated")
    assert lending.row().back, lending.row()
    lending.set_kill_switch(on=False)
    lending.await_job()


def reclaimed_while_cut_off(lending: Lending) -> None:
    """The host cannot hear of the reclaim, so its owner gets a mail. It frees itself once it finds its Node gone."""
    owner = f"owner@{OWNER_DOMAIN}"
    with mail_to_owners(lending.cluster.plane) as mail_server:
        lending.begin(owners={"users": [owner]})
        lending.host.cut_off()
        lending.fivespot("reclaim", lending.name, "--now", "--for=1h")
        lending.expect_not_confirmed()
        lending.until(lambda: mail_server.mails, "the owner is warned")
        assert not lending.host_says_free(), "`fivespot-host status` succeeds on a host that runs the job"

        lending.busy_until = 0
        lending.host.reconnect()
        lending.until(lending.host_says_free, "the guard has freed the host")
        lending.free_from = time.time()
        lending.fivespot("confirm", lending.name)
        lending.until(lambda: len(mail_server.mails) > 1, "the owner is told how it ended")
        warning, ending = mail_server.mails
        assert warning.recipients == ending.recipients == [owner]
        assert f"{lending.name} is not confirmed" in warning.text, warning.text
        assert f"{lending.name} is back" in ending.text, ending.text
        assert lending.row().back, lending.row()

    lending.free_from = lending.close
    lending.fivespot("reclaim", lending.name, "--end")
    lending.await_job()


def guard_turned_off(lending: Lending) -> None:
    """Neither a guard that is on duty nor one that is left over keeps a lent host from working after a reboot."""
    lending.begin()
    _reboot_while_lent(lending)
    lending.close_soon()
    lending.await_deadline()
    lending.expect_receipt("drained")
    lending.next_night(guarded=False)
    _reboot_while_lent(lending)
    lending.watch_for(_RESTART)


def cut_off_without_guard(lending: Lending) -> None:
    """The job outlives the hand-back, until an operator cleans up and says so."""
    lending.begin(guarded=False)
    lending.host.cut_off()
    lending.until(lambda: lending.status.condition("MachineReady").status != "True", "the node is not Ready")
    lending.set_close(time.time() + DRAIN + RESERVE)
    lending.await_deadline()
    lending.expect_not_confirmed()
    assert JOB in list_processes(lending.host).of_cluster, "nothing should have stopped the job"
    lending.busy_until = 0
    lending.host.reconnect()
    lending.host.run("sh /var/lib/fivespot-host/fivespot-host clean-up")
    lending.fivespot("confirm", lending.name)
    lending.until(lambda: lending.row().back, "the confirmation counts")
    lending.next_night(guarded=False)


def beside_the_owners_pods(lending: Lending) -> None:
    """For k0s only: the system's containerd has containers in the namespace of Pods, which are not the cluster's."""
    lending.start_owners_container(namespace="k8s.io")
    lending.begin()
    lending.close_soon()
    lending.await_deadline()
    lending.until(lambda: lending.row().back, "the server is back")
    lending.next_night()


def right_clock(lending: Lending, outage: Outage) -> None:
    """The outage begins before the drain, and ends after the deadline."""
    lending.begin()
    outage.await_other_hosts()
    lending.close_soon()
    with outage.lasting(lending):
        lending.expect_host_to_act_alone()
        lending.await_deadline()
    lending.expect_receipt("deadline")
    outage.await_fresh_caches(lending)
    lending.next_night()


def clock_two_hours_ahead(lending: Lending, outage: Outage) -> None:
    lending.host.set_clock(ahead=2 * HOUR)
    right_clock(lending, outage)


def clock_two_hours_behind(lending: Lending, outage: Outage) -> None:
    lending.host.set_clock(ahead=-2 * HOUR)
    right_clock(lending, outage)


def _end_cut_off(lending: Lending, reason: str = "") -> None:
    """Cut the host off until its machine is gone, so that its own time decides and nobody hears of it."""
    lending.host.cut_off()
    lending.expect_host_to_act_alone()
    lending.await_deadline()
    lending.expect_not_confirmed()
    assert reason in ("", lending.status.condition("HostVacated").reason), lending.status.unconfirmed_handbacks
    assert lending.host_says_free(), "`fivespot-host status` fails on a host that is free"
    lending.host.reconnect()
    lending.next_night()


def _reboot_while_lent(lending: Lending) -> None:
    lending.power_off()
    lending.power_on()
    lending.await_job()


def _block_drain(lending: Lending) -> None:
    """Start a second stubborn Pod, which the drain evicts and then waits for."""
    spec = {**stubborn_pods()["spec"]["template"]["spec"], "nodeName": lending.status.node}
    metadata = {"name": lending.name, "namespace": NAMESPACE}
    lending.api.create({"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec})
    lending.until(lambda: list_processes(lending.host).of_cluster.count(JOB) == 2, "the second Pod runs")
