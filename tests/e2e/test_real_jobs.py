"""Jobs that ask to be waited for, on real nodes that have to be back when their schedule closes."""

from datetime import UTC, datetime, timedelta

import pytest

from controlplane import select
from e2e.real_hosts import SWITCH, history, logs_kept, processes, until
from fivespot.runtime.objects import parse_rfc3339, rfc3339
from harness import MANAGER_USER
from support.rig import Rig
from testhosts import NAMESPACE, HostCluster

pytestmark = [
    pytest.mark.server,
    pytest.mark.slow,
    pytest.mark.timeout(600),
    pytest.mark.usefixtures("hosts_available"),
]

HANDBACK = {"deadline": "0s", "reserve": "50s", "minDrain": "10s"}
NOTICE = timedelta(seconds=85)
"""Less the reserve, 35 s are left for the drain. Cluster API checks it after 20 s and after 40 s."""


def test_a_job_that_ends_in_time_finishes_another_is_cut_off_and_both_hosts_are_back_by_the_deadline():
    with HostCluster(2) as cluster, cluster.manager() as manager, logs_kept(cluster, manager):
        api, (first, second) = cluster.plane.api, cluster.hosts
        lent = [Rig(api, NAMESPACE, host.name) for host in cluster.hosts]
        start = api.request("GET", "/api/v1/nodes")["metadata"]["resourceVersion"]
        api.create({**SWITCH, "metadata": {"name": "switch", "namespace": NAMESPACE}, "spec": {"enabled": True}})
        for host in cluster.hosts:
            schedule = {**SWITCH, "name": "switch"}
            api.create(cluster.scheduled_machine(host, schedule, nodeDrainTimeout="1h", handback=HANDBACK))
        api.create(job("in-time", first, "until [ -e /host/done ]; do sleep 1; done", ttlSecondsAfterFinished=0))
        api.create(job("endless", second, "sleep 2147483647", ttlSecondsAfterFinished=0))
        api.create(job("kept", second, "true"))
        for each in lent:
            each.wait_condition("MachineReady", "True", timeout=180)
        begun = {"in-time": "Running", "endless": "Running", "kept": "Succeeded"}
        until(lambda: phases(api.list("v1", "Pod", NAMESPACE)) == begun, what="two jobs run, and one has ended")

        # The close is announced. The drain begins before it, and the nodes take no new Pods.
        close = datetime.now(UTC).replace(microsecond=0) + NOTICE
        last_round = {"name": "last-round", "active": True, "until": rfc3339(close)}
        api.patch(*SWITCH.values(), "switch", NAMESPACE, {"spec": {"enabled": False, "overrides": [last_round]}})
        for each, name in zip(lent, ("in-time", "endless"), strict=True):
            until(lambda each=each, name=name: f"{NAMESPACE}/{name}-" in each.status["message"], what="it is named")
            assert parse_rfc3339(each.status["handbackDeadline"]) == close
            assert api.get("v1", "Node", each.name)["spec"]["unschedulable"]
        assert f"{NAMESPACE}/kept-" in lent[1].status["message"], "a Pod that has succeeded holds the drain too"
        api.create(job("too-late", first, "true"))
        first.run("touch /run/done")

        until(lambda: not api.list("cluster.x-k8s.io/v1beta2", "Machine", NAMESPACE), what="the Machines are gone")
        assert datetime.now(UTC) <= close
        assert api.list("v1", "Node") == []
        assert not {"kubelet", "sleep"} & (processes(first) | processes(second))
        pods = history(api, "pods", start)
        assert phases(pods)["in-time"] == "Succeeded"
        assert phases(pods)["endless"] != "Succeeded"
        assert phases(pods)["too-late"] == "Pending"

        audit = cluster.plane.audit()
        assert select(audit, resource="pods", subresource="eviction") == []
        assert select(audit, user=MANAGER_USER, code=403) == []
        # The schedule is still open, and neither Machine was created again.
        assert len(select(audit, user=MANAGER_USER, verbs="create", resource="machines")) == 2
        sent = received(select(audit, user=MANAGER_USER, verbs="delete", resource="machines", name=second.name))
        cut_off = received(select(audit, verbs="delete", resource="sshmachines", name=second.name))
        assert cut_off - sent > timedelta(seconds=20), "the job had the time that the deadline left"
        assert [each.events("HandbackOverdue") for each in lent] == [[], []]


def job(name, host, script, **spec):
    container = {
        "name": "main",
        "image": "localhost/busybox:test",
        "imagePullPolicy": "Never",
        "command": ["sh", "-c", script],
        "volumeMounts": [{"name": "host", "mountPath": "/host"}],
    }
    pod = {
        "nodeSelector": {"kubernetes.io/hostname": host.name},
        "restartPolicy": "Never",
        "containers": [container],
        "volumes": [{"name": "host", "hostPath": {"path": "/run"}}],
    }
    template = {"metadata": {"labels": {"cluster.x-k8s.io/drain": "wait-completed"}}, "spec": pod}
    return {
        "apiVersion": "batch/v1",
        "kind": "Job",
        "metadata": {"name": name, "namespace": NAMESPACE},
        "spec": {"template": template, "backoffLimit": 0, **spec},
    }


def phases(pods):
    """The last phase of each Job's Pod."""
    return {pod["metadata"]["labels"]["job-name"]: pod["status"]["phase"] for pod in pods}


def received(events):
    return parse_rfc3339(events[0]["requestReceivedTimestamp"])
