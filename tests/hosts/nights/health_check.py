"""Guarded hosts under the MachineHealthCheck of workstations.md, with its timeout of five minutes.

All cases begin alike and together: the API server is away for a while, and then every host is cut off at once.
"""

from __future__ import annotations

import time
from contextlib import suppress

from controlplane import ApiError
from support.health_check import HEALTH_CHECK, POOL, TIMEOUT
from testhosts import NAMESPACE
from testhosts.programs import KUBELET

from .lending import HOUR, Lending
from .mail import OWNER_DOMAIN, mail_to_owners
from .outage import Outage

_OUTAGE = 90
"""Longer than a Node may go without renewing its Lease."""
_UNTIL_REPLACED = 1000
"""From the opening: the join, the outage, the recovery from it, the timeout and the deletion."""


def returns_before_the_deadline(lending: Lending, outage: Outage) -> None:
    """The host joins again in the same window, and is handed back with a receipt."""
    _replace_while_cut_off(lending, outage)
    lending.busy_until = 0
    lending.host.reconnect()
    lending.await_job()
    lending.until(lambda: not lending.row().problems, "no problem is left")
    lending.close_soon()
    lending.await_deadline()
    lending.expect_receipt("drained")


def stays_cut_off(lending: Lending, outage: Outage) -> None:
    """Its copy of the job runs until the guard's time, and no longer."""
    _replace_while_cut_off(lending, outage, drain_in=_UNTIL_REPLACED)
    lending.expect_host_to_act_alone()
    lending.await_deadline()
    lending.expect_not_confirmed()
    assert lending.status.condition("HostVacated").reason == "HostSilent", lending.status.unconfirmed_handbacks
    lending.host.reconnect()
    lending.next_night()


def reclaimed_after_the_replacement(lending: Lending, outage: Outage) -> None:
    """No Node is left through which the guard could hear of the reclaim, so the owner gets a mail."""
    _replace_while_cut_off(lending, outage, owners={"users": [f"owner@{OWNER_DOMAIN}"]})
    with mail_to_owners(lending.cluster.plane) as mail_server:
        lending.watch_for(120)
        assert not mail_server.mails, "the replacement alone has alarmed the owner"
        lending.fivespot("reclaim", lending.name, "--now", "--for=1h")
        lending.expect_not_confirmed()
        lending.until(lambda: mail_server.mails, "the owner is warned")
    lending.busy_until = 0
    lending.host.reconnect()
    lending.until(lending.host_says_free, "the guard has freed the host")
    lending.free_from = time.time()
    lending.watch_for(60)
    assert not lending.status.has_machine, "a reclaimed server has a Machine"


def taken_back_after_the_replacement(lending: Lending, outage: Outage) -> None:
    """The receipt finds no Node, so the host itself has to refuse the new Machine."""
    _replace_while_cut_off(lending, outage)
    lending.busy_until = 0
    lending.host.run("fivespot-host take-back")
    lending.free_from = time.time()
    lending.host.reconnect()
    lending.until(lambda: lending.status.reason == "TakenBackOnHost", "the guard refuses the new Machine")


CASES = (returns_before_the_deadline, stays_cut_off, reclaimed_after_the_replacement, taken_back_after_the_replacement)


def _replace_while_cut_off(lending: Lending, outage: Outage, *, drain_in: float = HOUR, **spec: object) -> None:
    """Return when a new Machine waits for the host. The job runs there all the while."""
    # The first case creates it for all.
    with suppress(ApiError):
        lending.api.create({**HEALTH_CHECK, "metadata": {"name": "lab", "namespace": NAMESPACE}})
    lending.begin(drain_in=drain_in, machineTemplate={"version": f"v{KUBELET}", "labels": POOL}, **spec)
    first = _machine_uid(lending)
    with outage.lasting(lending):
        lending.watch_for(_OUTAGE)
    outage.await_fresh_caches(lending)
    lending.until(lambda: lending.status.ready, "the machine is ready after the outage")

    outage.await_other_hosts()
    lending.host.cut_off()
    cut_off = time.time()
    lending.watch_for(TIMEOUT)
    assert "replacements" not in lending.status.raw, "the outage of the API server has replaced a Machine"
    lending.until(lambda: _machine_uid(lending) not in (None, first), "the Machine is replaced")
    lending.findings.append(f"replaced {time.time() - cut_off:.0f} s after it was cut off")
    assert lending.status.condition("HostVacated").reason == "HostSilent", lending.status.unconfirmed_handbacks


def _machine_uid(lending: Lending) -> str | None:
    return lending.status.raw.get("machineRef", {}).get("uid")
