"""Measure the size of a test host's join, and what the guard costs there hours before the drain; needs root.

CPU time is that of the guard's service with every program that it ran. Requests are counted in the API server's audit
log. A second host is lent without the guard. The writes to etcd are all those from the creation of the
ScheduledMachine until its Node is ready.
"""

from __future__ import annotations

import json
import os
import re
import sys
import time
import urllib.request
from datetime import UTC, datetime, timedelta

from controlplane import select
from harness import MANAGER_USER
from harness.wait import eventually
from testhosts import NAMESPACE, Host, HostCluster, unavailable

from ._cluster import SCHEDULED_MACHINE
from ._report import Row, parser, positive, progress, report

_SCHEDULE = {"apiVersion": "spotschedules.5spot.finos.org/v1alpha1", "kind": "ManualSchedule"}
_KUBEADM_CONFIG = ("bootstrap.cluster.x-k8s.io/v1beta2", "KubeadmConfig")
_SETTLE_SECONDS = 40


def main() -> None:
    options = parser("guard", __doc__)
    options.add_argument("--minutes", type=positive, default=5, metavar="N", help="default: %(default)s")
    given = options.parse_args()
    if reason := unavailable():
        sys.exit(f"error: {reason}")
    seconds = 60 * given.minutes
    with HostCluster(2, say=progress) as cluster, cluster.manager(token_seconds=3600 + seconds):
        guarded, unguarded = cluster.hosts
        guarded_join = _measure_join(cluster, guarded, guarded=True)
        unguarded_join = _measure_join(cluster, unguarded, guarded=False)
        time.sleep(_SETTLE_SECONDS)
        progress(f"measuring for {given.minutes} minutes")
        cpu_before = _cpu_seconds(guarded)
        mark = cluster.plane.audit_log.mark()
        time.sleep(seconds)
        events = cluster.plane.audit(since=mark)
        cpu_share = (_cpu_seconds(guarded) - cpu_before) / seconds

    def requests(host: Host) -> Row:
        # The guard uses the kubelet's certificate.
        as_node = select(events, user=f"system:node:{host.name}")
        by_guard = [event for event in as_node if not event["userAgent"].startswith("kubelet/")]
        by_manager = [event for event in select(events, user=MANAGER_USER) if host.name in event["requestURI"]]
        return {
            "guard's requests/min": len(by_guard) / given.minutes,
            "manager's requests/min": len(by_manager) / given.minutes,
        }

    rows: list[Row] = [
        {"host": "guarded", **guarded_join, **requests(guarded), "% of a core": 100 * cpu_share},
        {"host": "unguarded", **unguarded_join, **requests(unguarded)},
    ]
    report(given, f"a lent host before its drain, over {given.minutes} minutes", rows)


def _measure_join(cluster: HostCluster, host: Host, *, guarded: bool) -> Row:
    before = _etcd_bytes(cluster)
    _lend(cluster, host, guarded=guarded)
    written = _etcd_bytes(cluster) - before
    spec = cluster.plane.api.get(*_KUBEADM_CONFIG, host.name, NAMESPACE)["spec"]
    return {"files": len(spec["files"]), "bootstrap spec, kB": len(json.dumps(spec)) / 1000, "etcd, kB": written / 1000}


def _etcd_bytes(cluster: HostCluster) -> float:
    with urllib.request.urlopen(f"{cluster.plane.etcd_url}/metrics", timeout=30) as response:
        [total] = re.findall(
            r"^etcd_debugging_mvcc_total_put_size_in_bytes (\S+)", response.read().decode(), re.MULTILINE
        )
    return float(total)


def _lend(cluster: HostCluster, host: Host, *, guarded: bool) -> None:
    api = cluster.plane.api
    night = {"name": "night", "active": True, "until": f"{datetime.now(UTC) + timedelta(hours=12):%FT%TZ}"}
    metadata = {"name": host.name, "namespace": NAMESPACE}
    api.create({**_SCHEDULE, "metadata": metadata, "spec": {"enabled": False, "overrides": [night]}})
    handback = {"deadline": "0s", "onScheduleFailure": "HandBack", "enforceOnHost": guarded}
    api.create(cluster.scheduled_machine(host, {**_SCHEDULE, "name": host.name}, handback=handback))
    eventually(lambda: api.get(*SCHEDULED_MACHINE, host.name, NAMESPACE)["status"]["ready"], 180, what="a join", poll=1)


def _cpu_seconds(host: Host) -> float:
    """Return the user and system time of the guard's main process, and of the children that it has waited for."""
    stat = host.run("cat /proc/$(systemctl show --property=MainPID --value fivespot-guard)/stat")
    ticks = stat.rpartition(")")[2].split()[11:15]
    return sum(map(int, ticks)) / os.sysconf("SC_CLK_TCK")


if __name__ == "__main__":
    main()
