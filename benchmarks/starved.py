"""Start a leader under a CPU limit, and have it hand back all its machines at once.

The benchmark fails unless all of them go, no write is refused, and the Lease and the chart's probes hold.
"""

from __future__ import annotations

import sys
import time
import urllib.request

from ._cpu_limit import cpu_limit
from ._manager import Build, MeasuredManager, add_build_options, builds, running
from ._report import Row, parser, positive, progress, report
from ._server import RENEWALS, send, serving_tls
from .fleet import FLAGS, set_schedules

_CASES = ((50, 200), (100, 500))
"""Millicores and machines."""
_START_SECONDS = 120
_PROBE_SECONDS = 5
"""The time limits of the chart's startup probe, and of one liveness probe."""
_PROBE_INTERVAL = 2
_FAULTS = ("machines left", "refused writes", "lost Leases", "failed probes")


def measure(build: Build, millicores: int, count: int, seconds: int) -> Row:
    """Return the row of one case. The flip is given up after ``seconds``."""
    case = f"{count:,} machines at {millicores}m" + ("" if build.checkout == Build().checkout else f" ({build})")
    progress(case)
    with serving_tls("fleet", count) as account:
        begun = time.monotonic()
        with running(build, account, *FLAGS, start_millicores=millicores) as manager:
            start = time.monotonic() - begun
            # Without the limit: the stub's statuses are incomplete, so unlike a real start this one writes them all.
            manager.settle("Active", count)
            with cpu_limit(manager.pid, millicores):
                begun, cpu_before = time.monotonic(), manager.cpu
                set_schedules(account, count, active=False)
                probes = [_probe(manager)]
                while _handed_back(manager) < count and time.monotonic() - begun < seconds:
                    time.sleep(_PROBE_INTERVAL)
                    probes.append(_probe(manager))
                flip = time.monotonic() - begun
                log = manager.log.read_text()
                return {
                    "case": case,
                    "start (s)": start,
                    "flip (s)": flip,
                    "millicores used": 1000 * (manager.cpu - cpu_before) / flip,
                    "longest renewal interval (s)": max(send(account, "GET", RENEWALS), default=0.0),
                    "slowest probe (s)": max(probes),
                    "machines left": count - _handed_back(manager),
                    # The gate logs one refusal a minute, and each run that fails logs its own.
                    "refused writes": max(log.count("NotLeaderError"), log.count("write not sent")),
                    "lost Leases": log.count("lost the lease"),
                    "failed probes": (start > _START_SECONDS) + sum(each >= _PROBE_SECONDS for each in probes),
                }


def _handed_back(manager: MeasuredManager) -> int:
    """Count in the log, because a scrape would take from the manager's quota."""
    return manager.log.read_text().count('"after":"Inactive"')


def _probe(manager: MeasuredManager) -> float:
    """Return the seconds that a liveness probe takes; its time limit if it fails."""
    port = manager.logged(r'"health_port":(\d+)')[1]
    asked = time.monotonic()
    try:
        with urllib.request.urlopen(f"http://127.0.0.1:{port}/healthz", timeout=_PROBE_SECONDS):
            return time.monotonic() - asked
    except OSError:
        return _PROBE_SECONDS


def main() -> None:
    options = parser("starved", __doc__)
    options.add_argument(
        "--case",
        type=positive,
        nargs=2,
        action="append",
        metavar=("MILLICORES", "MACHINES"),
        help="may be repeated (default: 50 200, and 100 500)",
    )
    options.add_argument("--seconds", type=positive, default=300, metavar="N", help="for one flip (default: 300)")
    add_build_options(options)
    given = options.parse_args()
    rows = [
        measure(build, millicores, count, given.seconds)
        for build in builds(given)
        for millicores, count in given.case or _CASES
    ]
    report(given, "a leader under a CPU limit hands back all its machines", rows)
    if faults := [f"{row['case']}: {row[fault]} {fault}" for row in rows for fault in _FAULTS if row[fault]]:
        sys.exit(f"bench: {'; '.join(faults)}")


if __name__ == "__main__":
    main()
