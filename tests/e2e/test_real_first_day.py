"""existing-cluster.md and other-distributions.md work as written, with real Cluster API and test hosts."""

import json
import re

import pytest
import yaml

from controlplane import select, tally
from e2e.newcomer import CLUSTER_API_USER, block_with, newcomer
from e2e.real_hosts import until
from harness import MANIFESTS
from support.transcript import DOCS
from testhosts.lan import Lan
from testhosts.pod_network import FIXED_NETWORK, deploy_pod_network
from testhosts.tenants import JOB, list_processes, stubborn_pods

pytestmark = [pytest.mark.server, pytest.mark.slow, pytest.mark.usefixtures("hosts_available")]


def evicted_pods(user):
    created = select(user.cluster.plane.audit(), verbs="create", resource="pods", subresource="eviction", code=201)
    return {entry["objectRef"]["name"] for entry in created}


def running_job_pod(user):
    pods = json.loads(user.run("kubectl get pods -l job-name=hello --field-selector=status.phase=Running -o json"))
    [pod] = pods["items"]
    return pod["metadata"]["name"]


def assert_only_the_job_was_evicted(user, pod):
    """A scheduler that lags behind the cordon can put the Pod's successors on the Node, so the number varies."""
    evicted = evicted_pods(user)
    assert pod in evicted
    assert all(name.startswith("hello-") for name in evicted), evicted


def wait_for_stubborn_pod(host):
    until(lambda: JOB in list_processes(host).of_cluster, what=f"a Pod of the DaemonSet runs on {host.name}")


def is_tainted(node):
    return {"key": "example.com/lent", "effect": "NoSchedule"} in node["spec"]["taints"]


def label_the_host(user):
    entry = block_with("node-labels", DOCS / "reference/scheduledmachineset.md")
    hosts = yaml.safe_load(user.adapted(entry))
    user.run(f"kubectl patch sms/lab --type=merge -p '{json.dumps({'spec': {'hosts': hosts}})}'")


def assert_the_small_role_was_enough(user):
    requests = select(user.cluster.plane.audit(), user=CLUSTER_API_USER)
    assert select(requests, resource="pods", subresource="eviction")
    assert tally(select(requests, code=403)) == {}


def names_of_all_objects(user):
    kinds = ",".join(user.run("kubectl api-resources --verbs=list -o name").split())
    return user.run(f"kubectl get {kinds} --all-namespaces -o name 2>/dev/null").split()


def test_the_guide_lends_a_server_twice_and_its_undoing_spares_the_other_node(tmp_path):
    with newcomer(tmp_path, hosts=2) as user, Lan(user.cluster.plane) as lan:
        lent, own = user.cluster.hosts
        deploy_pod_network(user.cluster.plane, "iptables")
        for host in (lent, own):
            lan.plug_in(host)
            host.run(f"rm {FIXED_NETWORK}")
        user.cluster.join_by_hand(own)
        user.api.create(stubborn_pods())
        wait_for_stubborn_pod(own)

        def own_node():
            node = user.nodes()[own.name]
            return node["metadata"]["uid"], node["spec"].get("unschedulable"), own.run(f"pgrep -xf '{JOB}'")

        before = own_node()
        commands = user.follow("3.")
        user.wait_until_connected()
        commands += user.follow("4.")
        for night in (1, 2):
            if night == 1:
                assert commands + user.follow("5.") <= 8
            else:
                user.follow("7.")
            assert is_tainted(user.nodes()[lent.name])
            assert ("example.com/gpu" in user.nodes()[lent.name]["metadata"]["labels"]) == (night == 2)
            wait_for_stubborn_pod(lent)
            pod = running_job_pod(user)
            user.skip_to_the_drain()
            user.follow("6.")
            assert_only_the_job_was_evicted(user, pod)
            assert list(user.nodes()) == [own.name]
            assert list_processes(lent).of_cluster == []
            lent.run("fivespot-host status; test ! -e /etc/kubernetes/kubelet.conf")
            user.wait_until_closed()
            label_the_host(user)

        assert_the_small_role_was_enough(user)
        # The test's cluster was installed from these manifests, which the chart of a release repeats.
        user.run(f"mkdir dist; kubectl kustomize {MANIFESTS} >dist/install.yaml")
        user.follow("8.")
        lent.run("fivespot-host uninstall")
        assert own_node() == before
        ours = re.compile("5spot|fivespot|existing|scheduled(machine|capacit)|/(prod|lending|lab)")
        assert [name for name in names_of_all_objects(user) if ours.search(name) and not name.startswith("event")] == []


def test_a_server_that_was_joined_by_hand_is_lent_twice_and_keeps_no_container(tmp_path):
    with newcomer(tmp_path) as user:
        host = user.host
        user.follow("3.")
        user.cluster.join_by_hand(host)
        user.follow_other_distributions()
        user.api.create(stubborn_pods())
        for _night in (1, 2):
            user.follow("5.")
            assert is_tainted(user.nodes()[host.name])
            wait_for_stubborn_pod(host)
            pod = running_job_pod(user)
            user.skip_to_the_drain()
            user.run(f"kubectl wait sm/{host.name} --for=jsonpath='{{.status.phase}}'=Inactive --timeout=170s")
            assert_only_the_job_was_evicted(user, pod)
            assert user.nodes() == {}
            assert list_processes(host).of_cluster == []
            user.run("fivespot override clear tbss/nights")
            user.wait_until_closed()
