"""A Machine is deleted while ``kubeadm join`` runs, and the provider begins the clean-up without waiting for it."""

from urllib.parse import urlsplit

import pytest

from hosts.real_hosts import (
    TAINT,
    expect_as_before,
    logs_kept,
    processes,
    set_switch,
    status_of,
    switched_machine,
    until,
)
from testhosts import HostCluster, census

pytestmark = [pytest.mark.long, pytest.mark.usefixtures("hosts_available"), pytest.mark.timeout(1200)]

KUBELETS_HEALTH = 10248


def hold_up_the_join(host, port):
    """kubeadm then waits for minutes, and prints nothing by which it would notice that the provider has hung up."""
    host.run(f"nft 'table ip hold {{ chain input {{ type filter hook input priority 0; tcp dport {port} drop; }}; }}'")


@pytest.mark.contract("B2.12")
def test_the_clean_up_ends_the_join_and_leaves_nothing_and_the_next_join_works():
    with HostCluster(2) as cluster, cluster.manager() as manager, logs_kept(cluster, manager):
        early, late = cluster.hosts
        before = {host: census.take(host.run) for host in cluster.hosts}
        hold_up_the_join(early, urlsplit(cluster.plane.url).port)
        hold_up_the_join(late, KUBELETS_HEALTH)
        switched_machine(cluster, early, nodeTaints=[TAINT])
        switched_machine(cluster, late, nodeTaints=[TAINT], handback={"deadline": "1h", "enforceOnHost": True})
        until(lambda: "kubeadm" in processes(early), timeout=300, what="kubeadm looks for the cluster")
        cluster.plane.kubectl("wait", "--for=create", f"node/{late.name}", "--timeout=200s", seconds=230)

        for host in cluster.hosts:
            assert "kubeadm" in processes(host)
            set_switch(cluster, host.name, on=False)
        for host in cluster.hosts:
            until(lambda host=host: status_of(cluster, host.name)["phase"] == "Inactive", what=f"{host.name} is back")
            assert "kubeadm" not in processes(host)
            host.run("nft delete table ip hold")
            expect_as_before(host, before[host], guarded=host is late)

        for host in cluster.hosts:
            set_switch(cluster, host.name, on=True)
        for host in cluster.hosts:
            until(lambda host=host: status_of(cluster, host.name)["ready"], timeout=300, what=f"{host.name} is lent")
