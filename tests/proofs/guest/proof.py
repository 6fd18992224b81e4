"""Boots and lends the guest once, and plays each case from that moment."""

from __future__ import annotations

import shutil
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from urllib.parse import urlsplit

from controlplane.build import say_to_stderr
from e2e.nights.night import Outcome
from proofs.proof import REPORTS, Budget, Result
from testguest import Guest, GuestImage, prepare, unavailable

from . import cases
from .evening import Night, close_soon, lend, set_up
from .lender import HOST, Lender, lender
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
        run = _Run(cluster, image)
        outcomes = run.first_night()
        if run.night:
            with ThreadPoolExecutor(budget.jobs + 1) as pool:
                outcomes += pool.map(run.from_snapshot, _FROM_THE_SNAPSHOT)
        failures = [f"{outcome.case}: {outcome.failure}" for outcome in outcomes if outcome.failure]
        if failures:
            cluster.copy_logs(_LOGS / "cluster")
            say_to_stderr(f"the logs are in {_LOGS}")
    facts = [("Seconds", f"{time.monotonic() - began:.0f}")]
    facts += [(outcome.case, "; ".join(outcome.findings)) for outcome in outcomes]
    return Result(facts, failures, summary=f"All {1 + len(_FROM_THE_SNAPSHOT)} cases pass.")


class _Run:
    """The guests of one run. Their files are in the control plane's folder, and go with it."""

    def __init__(self, cluster: Lender, image: GuestImage) -> None:
        self._lender, self._image, self._plane = cluster, image, cluster.cluster.plane
        self._snapshot = self._plane.folder / "lent.qcow2"
        self.night: Night | None = None
        """None until the snapshot exists."""

    def first_night(self) -> list[Outcome]:
        with self._guest("first") as machine:
            server = Server(machine)
            outcomes = [outcome_of("the lending", server, partial(self._lend, server), _LOGS)]
            if self.night:
                play = partial(cases.ordinary_night, server, self.night, self._lender)
                outcomes.append(outcome_of("ordinary night", server, play, _LOGS))
            return outcomes

    def from_snapshot(self, case: Callable[[Server, Night], list[str]]) -> Outcome:
        with self._guest(case.__name__) as machine:
            server = Server(machine)

            def play() -> list[str]:
                machine.resume_cut_off(self._snapshot)
                server.owners_processes.update(self.night.owners_processes)
                return case(server, self.night)

            return outcome_of(case.__name__.replace("_", " "), server, play, _LOGS)

    def _lend(self, server: Server) -> list[str]:
        say_to_stderr("booting the guest")
        server.guest.boot()
        before = set_up(server)
        say_to_stderr("lending the guest")
        findings = lend(self._lender, server, before)
        night = close_soon(self._lender, server, before)
        server.guest.save(self._snapshot)
        self.night = night
        return findings

    def _guest(self, folder: str) -> Guest:
        return Guest(
            HOST,
            self._image,
            key=self._lender.cluster.ssh_key,
            api_port=urlsplit(self._plane.url).port,
            folder=self._plane.folder / folder,
            watchdog=self._plane.watchdog,
        )
