"""Plays cases side by side in one cluster, each on a host of its own, because they mostly wait."""

from __future__ import annotations

import json
import traceback
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from controlplane import ApiError, select
from controlplane.build import say_to_stderr
from harness import MANAGER_USER
from testhosts import Distribution, HostCluster
from testhosts.tenants import stubborn_pods

from .lending import Lending
from .outage import Down, Outage

Case = Callable[..., None]
"""Takes a Lending, and in a night with an outage that too."""


class Outcome(NamedTuple):
    """The end of one case. ``failure`` is empty if it passed."""

    case: str
    findings: Sequence[str]
    failure: str


def play_night(cases: Sequence[tuple[Case, Distribution]], logs: Path, down: Down | None = None) -> list[Outcome]:
    """Play the cases with the manager under its shipped role and policies. After a failure, keep the logs."""
    with HostCluster([distribution for _, distribution in cases]) as cluster, cluster.manager() as manager:
        cluster.plane.api.create(stubborn_pods())
        outage = Outage(down, len(cases), cluster.plane, manager) if down else None
        with ThreadPoolExecutor(len(cases)) as pool:
            runs = [
                pool.submit(_play_case, case, Lending(cluster, host), outage)
                for (case, _), host in zip(cases, cluster.hosts, strict=True)
            ]
        outcomes = [run.result() for run in runs]
        refused = select(cluster.plane.audit(), user=MANAGER_USER, code=403)
        # An API server that starts refuses everybody until it has read the roles.
        if refused and down is not Down.API_SERVER:
            outcomes.append(Outcome("the manager's rights", [], f"refused: {refused[0]['requestURI']}"))
        if any(outcome.failure for outcome in outcomes):
            (cluster.plane.copy_logs(logs) / "manager.log").write_bytes(manager.log.read_bytes())
        return outcomes


def _play_case(case: Case, lending: Lending, outage: Outage | None) -> Outcome:
    name = f"{case.__name__.replace('_', ' ')}, {lending.host.distribution}"
    failure = ""
    try:
        case(lending, *([outage] if outage else []))
    except Exception as error:
        failure = f"{lending.host.name}: {type(error).__name__}: {error}"
        if outage:
            outage.abort()
        _log_failure(lending)
    lending.power_off()
    say_to_stderr(f"{name}: {failure or 'passed'}")
    return Outcome(name, lending.findings, failure)


def _log_failure(lending: Lending) -> None:
    with (lending.cluster.plane.folder / f"{lending.name}.log").open("w") as log:
        traceback.print_exc(file=log)
        with suppress(ApiError, OSError):
            json.dump(lending.status.raw, log, indent=1)
