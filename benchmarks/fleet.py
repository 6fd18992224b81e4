"""Flip 10,000 machines off and on under leader election, and measure memory and the renewals of the Lease.

The stub server answers faster than a real one, so the manager's event loop is saturated for the whole flip, which is
the worst case for a renewal.
"""

from __future__ import annotations

from collections.abc import Iterator

from fivespot.api import names

from ._manager import Account, Build, add_build_options, builds, running
from ._report import Row, parser, progress, report
from ._scenes import NAMESPACES
from ._server import RENEWALS, send, serving_tls

FLAGS = ("--controllers=scheduledmachine", "--enable-leader-election")


def measure(build: Build, count: int) -> Iterator[Row]:
    """Yield a row for the start, and one for each flip."""
    with (
        serving_tls("fleet", count) as account,
        running(build, account, *FLAGS) as manager,
    ):
        before = 0.0
        for step, phase in (("start", "Active"), ("off", "Inactive"), ("on", "Active")):
            progress(f"{build}: {step}")
            if step != "start":
                set_schedules(account, count, active=step == "on")
            cpu = manager.settle(phase, count) - before
            before = manager.cpu
            gaps = send(account, "GET", RENEWALS)
            yield {
                "step": f"{build}: {step}",
                "CPU s": cpu,
                "MiB": manager.memory(),
                "peak MiB": manager.memory("VmHWM"),
                "renewals": len(gaps),
                "longest interval s": max(gaps, default=0.0),
                "terms": manager.log.read_text().count('"msg":"controller started"'),
            }


def measure_with_history(build: Build, count: int) -> Row:
    """Return the row of a start with machines that have been lent every night for over a year."""
    progress(step := f"{build}: start with full histories")
    with serving_tls("old fleet", count) as account, running(build, account, *FLAGS) as manager:
        cpu = manager.settle("Active", count)
        return {"step": step, "CPU s": cpu, "MiB": manager.memory(), "peak MiB": manager.memory("VmHWM")}


def set_schedules(account: Account, count: int, *, active: bool) -> None:
    """Give the schedules of so many machines a verdict."""
    for number in range(min(count, NAMESPACES)):
        path = f"/apis/{names.PROVIDER_GROUP}/v1alpha1/namespaces/team-{number}/playeds/s-{number:05}/status"
        send(account, "PATCH", path, {"status": {"active": active}})


def main() -> None:
    options = parser("fleet", __doc__)
    options.add_argument("--machines", type=int, default=10_000, metavar="N")
    add_build_options(options)
    given = options.parse_args()
    rows = [row for build in builds(given) for row in measure(build, given.machines)]
    rows += [measure_with_history(build, given.machines) for build in builds(given)]
    report(given, f"{given.machines} ScheduledMachines and {3 * given.machines} children", rows)


if __name__ == "__main__":
    main()
