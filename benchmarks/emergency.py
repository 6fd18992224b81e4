"""Measure the time from the start of a program on a test host to the deletion of its Machine; needs root.

The agent is the shipped DaemonSet under a real kubelet. The host joins again for each round, in about 20 seconds.
"""

from __future__ import annotations

import sys
from statistics import median

from fivespot.contract.reclaim import ANNOTATION_EMERGENCY
from harness.providers import ProviderKind
from harness.workload import allow_access
from testhosts import NAMESPACE, HostCluster, unavailable
from testhosts.owner import PROGRAM, Owner

from ._cluster import SCHEDULED_MACHINE
from ._report import Row, parser, positive, progress, report

_WAYS = {"a new process": False, "a later exec": True}


def main() -> None:
    options = parser("emergency", __doc__)
    options.add_argument("--cycles", type=positive, default=20, metavar="N", help="for each way; default: %(default)s")
    given = options.parse_args()
    if reason := unavailable():
        sys.exit(f"error: {reason}")
    found: dict[str, list[float]] = {way: [] for way in _WAYS}
    with HostCluster(agent=True, say=progress) as cluster:
        api, [host], owner = cluster.plane.api, cluster.hosts, Owner(cluster)
        allow_access(cluster.plane, NAMESPACE)
        schedule = ProviderKind(api, "Benched")
        schedule.install()
        schedule.create(NAMESPACE, active=True)
        api.create(cluster.scheduled_machine(host, schedule.reference(), killIfCommands=[PROGRAM]))
        with cluster.manager(f"--workload-namespaces={NAMESPACE}"):
            for number in range(given.cycles):
                for way, by_exec in _WAYS.items():
                    api.patch(
                        *SCHEDULED_MACHINE,
                        host.name,
                        NAMESPACE,
                        {"metadata": {"annotations": {ANNOTATION_EMERGENCY: None}}},
                    )
                    owner.await_agent()
                    # The starts are spread over the second between two scans.
                    found[way].append(seconds := owner.sit_down(by_exec=by_exec, after=number / given.cycles))
                    progress(f"cycle {number + 1} of {given.cycles}: {way}: {seconds:.2f} s")
                    owner.leave()
    rows: list[Row] = [
        {"what": way, "median s": median(times), "shortest s": min(times), "longest s": max(times)}
        for way, times in found.items()
    ]
    report(given, f"seconds until the Machine's deletion is sent, {given.cycles} cycles", rows)


if __name__ == "__main__":
    main()
