"""Servers that the last release has lent are cleaned up after an upgrade in the night, and after a roll-back."""

from contextlib import contextmanager
from itertools import product

import pytest

from fivespot.api import names
from hosts.real_hosts import expect_as_before, logs_kept, set_switch, status_of, switched_machine, until
from support.releases import source_of
from testhosts import NAMESPACE, Distribution, HostCluster, census
from testhosts.tenants import JOB, list_processes, stubborn_pods

pytestmark = [pytest.mark.long, pytest.mark.usefixtures("hosts_available"), pytest.mark.timeout(2400)]

LAST_RELEASE = "80a828c6"
"""The commit of 0.12.0."""
KINDS = list(product(Distribution, (False, True)))
KEYS_AND_PODS = """
for folder in /var/lib/kubelet /var/lib/k0s/kubelet; do
    ls -d $folder/pki/kubelet-client-2* $folder/pods/* 2>&- || true
done
ctr --namespace k8s.io containers list --quiet
"""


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


def end_night(cluster):
    for host in cluster.hosts:
        set_switch(cluster, host.name, on=False)
    for host in cluster.hosts:
        until(lambda host=host: status_of(cluster, host.name)["phase"] == "Inactive", timeout=300, what="it is back")
    cluster.plane.kubectl("delete", "pods", "--all", "--force", f"--namespace={NAMESPACE}")


def morning(cluster):
    end_night(cluster)
    for host, (_, guarded) in zip(cluster.hosts, KINDS, strict=True):
        assert list_processes(host).of_cluster == []
        host.run("test ! -e /etc/kubernetes/kubelet.conf; test ! -e /var/lib/k0s/kubelet.conf")
        conditions = {each["type"]: each["status"] for each in status_of(cluster, host.name)["conditions"]}
        assert not guarded or conditions["HostVacated"] == "True"


def keys_and_pods(cluster):
    return {(host.name, name) for host in cluster.hosts for name in host.run(KEYS_AND_PODS).split()}


def morning_without_clean_up(cluster):
    """Return what is left."""
    for host in cluster.hosts:
        host.run("systemctl stop ssh")
    end_night(cluster)
    for host in cluster.hosts:
        assert "kubelet-client" in host.run(KEYS_AND_PODS)
        host.run("systemctl start ssh")
    return keys_and_pods(cluster)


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


def lend_all(cluster):
    cluster.plane.api.create(stubborn_pods())
    for host, (_, guarded) in zip(cluster.hosts, KINDS, strict=True):
        guard = {"handback": {"deadline": "1h", "enforceOnHost": True}} if guarded else {}
        switched_machine(cluster, host, **guard)
    await_jobs(cluster)


def test_a_change_of_release_in_the_night_replaces_no_machine_and_each_server_joins_the_next_night(tmp_path):
    """A night ends with the clean-up of the release that began it, so only the second one has to pass the census."""
    old = source_of(LAST_RELEASE, tmp_path)
    with HostCluster([distribution for distribution, _ in KINDS]) as cluster:
        with release(cluster, old):
            lend_all(cluster)
            uids = machine_uids(cluster)

        with release(cluster):
            await_reconciled(cluster, priority=1)
            assert machine_uids(cluster) == uids
            morning(cluster)
            for host in cluster.hosts:
                # The last release leaves this file, which the next join overwrites and the next clean-up removes.
                host.run("rm -f /run/kubeadm/kubeadm-join-config.yaml")
            censuses = [census.take(host.run) for host in cluster.hosts]
            evening(cluster)
            uids = machine_uids(cluster)

        with release(cluster, old):
            await_reconciled(cluster, priority=2)
            assert machine_uids(cluster) == uids
            morning(cluster)
            for host, before, (_, guarded) in zip(cluster.hosts, censuses, KINDS, strict=True):
                expect_as_before(host, before, guarded=guarded)
            evening(cluster)


def test_the_join_of_each_release_clears_what_a_missed_clean_up_of_the_other_has_left(tmp_path):
    old = source_of(LAST_RELEASE, tmp_path)
    with HostCluster([distribution for distribution, _ in KINDS]) as cluster:
        with release(cluster):
            lend_all(cluster)
            left = morning_without_clean_up(cluster)

        with release(cluster, old):
            evening(cluster)
            assert left.isdisjoint(keys_and_pods(cluster))
            left = morning_without_clean_up(cluster)

        with release(cluster):
            evening(cluster)
            assert left.isdisjoint(keys_and_pods(cluster))
            morning(cluster)
            assert keys_and_pods(cluster) == set()
