"""Two test hosts are lent by one set: both join, one is reclaimed, and it returns with an edit of the template."""

import subprocess
import sys
from functools import partial

import pytest

from controlplane import select
from fivespot.api import names
from harness import FLEET_ACCOUNT, SYSTEM_NAMESPACE, ManagerProcess
from harness.wait import eventually
from hosts.real_hosts import SWITCH, TAINT, logs_kept, processes
from testhosts import NAMESPACE, HostCluster

pytestmark = [pytest.mark.long, pytest.mark.usefixtures("hosts_available")]

SET = ("5spot.finos.org/v1alpha1", names.SET_KIND)

until = partial(eventually, timeout=180, poll=0.5)


def test_two_hosts_join_from_one_set_and_a_reclaimed_one_returns_with_the_edit():
    with HostCluster(2) as cluster, cluster.manager() as manager, logs_kept(cluster, manager):
        plane, api, [first, second] = cluster.plane, cluster.plane.api, cluster.hosts
        kubeconfig = plane.kubeconfig(plane.folder / "owner.kubeconfig")

        def fivespot(*arguments):
            command = [sys.executable, "-m", "fivespot.cli", *arguments, "--kubeconfig", kubeconfig, "-n", NAMESPACE]
            subprocess.run(command, check=True, capture_output=True, timeout=60)

        def counts(**expected):
            until(lambda: expected.items() <= api.get(*SET, "lab", NAMESPACE)["status"].items(), what=f"{expected}")

        def nodes():
            """The uid of each Node, and whether it has the taint."""
            found = api.list("v1", "Node")
            return {n["metadata"]["name"]: (n["metadata"]["uid"], TAINT in n["spec"].get("taints", ())) for n in found}

        template = cluster.scheduled_machine(first, {**SWITCH, "name": "switch"})["spec"]
        del template["infrastructureSpec"]["spec"]["port"]
        hosts = [{"name": host.name, "infrastructure": {"port": host.ssh_port}} for host in cluster.hosts]
        spec = {"template": {"spec": template}, "hosts": hosts, "maxStarting": 1}
        api.create({**SWITCH, "metadata": {"name": "switch", "namespace": NAMESPACE}, "spec": {"enabled": True}})
        flags = ("--controllers=scheduledmachineset", "--require-admission-policy")
        with ManagerProcess(plane, *flags, account=FLEET_ACCOUNT):
            metadata = {"name": "lab", "namespace": NAMESPACE}
            api.create({"apiVersion": SET[0], "kind": SET[1], "metadata": metadata, "spec": spec})
            counts(wanted=2, ready=0, waiting=1)
            counts(wanted=2, ready=2, outdated=0)
            joined = nodes()
            assert {name: tainted for name, (_, tainted) in joined.items()} == {first.name: False, second.name: False}

            fivespot("reclaim", first.name, "--for=1h", "--now")
            api.patch(*SET, "lab", NAMESPACE, {"spec": {"template": {"spec": {"nodeTaints": [TAINT]}}}})
            counts(wanted=1, ready=1, outdated=1)
            until(lambda: list(nodes()) == [second.name], what="the reclaimed host has left")
            assert ("kubelet" in processes(first), "kubelet" in processes(second)) == (False, True)

            fivespot("reclaim", first.name, "--end")
            counts(wanted=2, ready=2, outdated=1)
            assert (nodes()[first.name][1], nodes()[second.name]) == (True, joined[second.name])
        assert select(plane.audit(), user=f"system:serviceaccount:{SYSTEM_NAMESPACE}:{FLEET_ACCOUNT}", code=403) == []
