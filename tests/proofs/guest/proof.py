"""Boots and lends the guest once, and plays each case from that moment."""

from __future__ import annotations

import shutil
import time
from concurrent.futures import ThreadPoolExecutor
from functools import partial

from controlplane.build import say_to_stderr
from hosts.nights.night import Outcome
from proofs.proof import REPORTS, Budget, Result
from testguest import prepare, unavailable

from . import cases
from .evening import lend, set_up
from .guests import Guests
from .lender import Lender, lender
from .outcome import outcome_of
from .server import Server

_LOGS = REPORTS / "guest"
_FROM_THE_SNAPSHOT = (
    cases.full_memory,
    cases.all_process_ids,
    cases.silent_nfs_mount,
    cases.dead_shims,
    cases.cut_off,
    cases.power_cut,
)


def guest(budget: Budget) -> Result:
    """Play the ordinary night, and then the other cases side by side, because they mostly wait."""
    if reason := unavailable():
        return Result([], [reason])
    image = prepare()
    shutil.rmtree(_LOGS, ignore_errors=True)
    began = time.monotonic()
    with lender() as cluster:
        guests = Guests(cluster, image, _LOGS)
        outcomes = _first_night(cluster, guests)
        if guests.night:
            with ThreadPoolExecutor(budget.jobs + 1) as pool:
                outcomes += pool.map(guests.from_snapshot, _FROM_THE_SNAPSHOT)
        failures = [f"{outcome.case}: {outcome.failure}" for outcome in outcomes if outcome.failure]
        if failures:
            cluster.copy_logs(_LOGS / "cluster")
            say_to_stderr(f"the logs are in {_LOGS}")
    facts = [("Seconds", f"{time.monotonic() - began:.0f}")]
    facts += [(outcome.case, "; ".join(outcome.findings)) for outcome in outcomes]
    return Result(facts, failures)


def _first_night(cluster: Lender, guests: Guests) -> list[Outcome]:
    with guests.new("first") as machine:
        server = Server(machine)
        outcomes = [outcome_of("the lending", server, partial(_lend, cluster, guests, server), _LOGS)]
        if guests.night:
            play = partial(cases.ordinary_night, server, guests.night, cluster)
            outcomes.append(outcome_of("ordinary night", server, play, _LOGS))
        return outcomes


def _lend(cluster: Lender, guests: Guests, server: Server) -> list[str]:
    say_to_stderr("booting the guest")
    server.guest.boot()
    before = set_up(server)
    say_to_stderr("lending the guest")
    cluster.apply_guide(server.guest.ssh_port)
    findings = lend(cluster, server, before)
    guests.save_before_the_close(server, before)
    return findings
