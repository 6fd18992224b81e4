"""Servers that the last release has lent are cleaned up after an upgrade in the night, and after a roll-back."""

from contextlib import contextmanager
from itertools import product

import pytest

from fivespot.api import names
from hosts.real_hosts import logs_kept, set_switch, status_of, switched_machine, until
from support.releases import source_of
from testhosts import NAMESPACE, Distribution, HostCluster
from testhosts.tenants import JOB, list_processes, stubborn_pods

pytestmark = [pytest.mark.long, pytest.mark.usefixtures("hosts_available")]

LAST_RELEASE = "9583ec47"
"""The commit of 0.11.0."""
KINDS = list(product(Distribution, (False, True)))


def machine_uids(cluster):
    return {
        each["metadata"]["uid"] for each in cluster.plane.api.list("cluster.x-k8s.io/v1beta2", "Machine", NAMESPACE)
    }


def await_jobs(cluster):
    for host in cluster.hosts:
        until(lambda host=host: status_of(cluster, host.name)["ready"], timeout=300, what=f"{host.name} is lent")
        until(lambda host=host: JOB in list_processes(host).of_cluster, timeout=300, what=f"a job runs on {host.name}")


def evening(cluster):
    for host in cluster.hosts:
        set_switch(cluster, host.name, on=True)
    await_jobs(cluster)


def morning(cluster):
    for host in cluster.hosts:
        set_switch(cluster, host.name, on=False)
    for host, (_, guarded) in zip(cluster.hosts, KINDS, strict=True):
        until(lambda host=host: status_of(cluster, host.name)["phase"] == "Inactive", timeout=300, what="it is back")
        assert list_processes(host).of_cluster == []
        host.run("test ! -e /etc/kubernetes/kubelet.conf; test ! -e /var/lib/k0s/kubelet.conf")
        conditions = {each["type"]: each["status"] for each in status_of(cluster, host.name)["conditions"]}
        assert not guarded or conditions["HostVacated"] == "True"
    cluster.plane.kubectl("delete", "pods", "--all", "--force", f"--namespace={NAMESPACE}")


@contextmanager
def release(cluster, source=None):
    environment = {"PYTHONPATH": str(source)} if source else {}
    with cluster.manager(environment=environment) as manager, logs_kept(cluster, manager):
        yield


def await_reconciled(cluster, priority):
    """An edit that status has observed shows that the new leader has looked at the object."""
    for host in cluster.hosts:
        edited = cluster.plane.api.patch(
            names.API_VERSION, names.KIND, host.name, NAMESPACE, {"spec": {"priority": priority}}
        )
        seen = "--for=jsonpath={.status.observedGeneration}=" + str(edited["metadata"]["generation"])
        cluster.plane.kubectl("wait", f"sm/{host.name}", seen, "--timeout=120s", seconds=150)


@pytest.mark.timeout(2400)
def test_a_change_of_release_in_the_night_replaces_no_machine_and_each_server_joins_the_next_night(tmp_path):
    old = source_of(LAST_RELEASE, tmp_path)
    with HostCluster([distribution for distribution, _ in KINDS]) as cluster:
        cluster.plane.api.create(stubborn_pods())
        with release(cluster, old):
            for host, (_, guarded) in zip(cluster.hosts, KINDS, strict=True):
                guard = {"handback": {"deadline": "1h", "enforceOnHost": True}} if guarded else {}
                switched_machine(cluster, host, **guard)
            await_jobs(cluster)
            cluster.hosts[0].run("test ! -e /var/lib/fivespot-host")

        for priority, source in enumerate((None, old), start=1):
            uids = machine_uids(cluster)
            with release(cluster, source):
                await_reconciled(cluster, priority)
                assert machine_uids(cluster) == uids
                morning(cluster)
                evening(cluster)
                if source:
                    morning(cluster)
