"""Jobs that ask to be waited for, or for time to finish, on real nodes that have to be back at their close."""

from datetime import UTC, datetime, timedelta

import pytest
import yaml

from controlplane import select
from fivespot.api.names import API_VERSION, KIND, LABEL_MINUTES_LEFT, LABEL_UNTIL
from fivespot.runtime.objects import parse_rfc3339, rfc3339
from harness import MANAGER_USER
from hosts.real_hosts import SWITCH, history, logs_kept, processes, until
from support.doc_pages import read_page
from support.guide import RUN_JOBS, changed
from support.rig import Rig
from support.transcript import DOCS
from testhosts import NAMESPACE, HostCluster

pytestmark = [pytest.mark.long, pytest.mark.usefixtures("hosts_available")]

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
        cut_off = received(select(audit, verbs="delete", resource="remotemachines", name=second.name))
        assert cut_off - sent > timedelta(seconds=20), "the job had the time that the deadline left"
        assert [each.events("HandbackOverdue") for each in lent] == [[], []]


@pytest.mark.contract("B17.1", "B17.4")
def test_a_job_that_fits_runs_and_one_that_does_not_waits_for_the_next_opening():
    with HostCluster() as cluster, cluster.manager() as manager, logs_kept(cluster, manager):
        api, [host] = cluster.plane.api, cluster.hosts
        lent = Rig(api, NAMESPACE, host.name)
        start = api.request("GET", "/api/v1/nodes")["metadata"]["resourceVersion"]

        def open_for(minutes):
            close = datetime.now(UTC).replace(microsecond=0) + timedelta(minutes=minutes)
            overrides = [{"name": "window", "active": True, "until": rfc3339(close)}] if minutes else []
            api.patch(*SWITCH.values(), "switch", NAMESPACE, {"spec": {"overrides": overrides}})

        def wait_for(**expected):
            until(lambda: phases(api.list("v1", "Pod", NAMESPACE)) == expected, what=f"the Pods are {expected}")

        def shown():
            labels = api.get("v1", "Node", host.name)["metadata"]["labels"]
            return labels.get(LABEL_MINUTES_LEFT), labels.get(LABEL_UNTIL)

        # Both wait before the node joins, so a Node without its labels would get them.
        api.create(job_of_the_guide("long"))
        api.create(job_of_the_guide("short", minutes=60))
        api.create({**SWITCH, "metadata": {"name": "switch", "namespace": NAMESPACE}, "spec": {"enabled": False}})
        open_for(178)
        handback = {"deadline": "0s", "announce": True}
        api.create(cluster.scheduled_machine(host, {**SWITCH, "name": "switch"}, handback=handback))
        wait_for(short="Succeeded", long="Pending")
        assert shown() == ("150", str(int(parse_rfc3339(lent.status["handbackStart"]).timestamp())))
        until(lambda: "match Pod's node affinity" in str(api.list("v1", "Pod", NAMESPACE)), what="it is told why")
        open_for(148)
        until(lambda: shown()[0] == "120", what="the Node follows the earlier close")

        open_for(0)
        lent.wait_phase("Inactive", timeout=120)
        waited = [pod for pod in history(api, "pods", start) if pod["metadata"]["labels"]["job-name"] == "long"]
        assert {pod["spec"].get("nodeName") for pod in waited} == {None}

        open_for(238)
        until(lambda: phases(api.list("v1", "Pod", NAMESPACE))["long"] == "Succeeded", what="the long job has ended")
        assert shown()[0] == "210"

        # Without the option it is an ordinary node, which the second term admits.
        api.create(job_of_the_guide("longer", minutes=600))
        api.patch(API_VERSION, KIND, host.name, NAMESPACE, {"spec": {"handback": {"announce": False}}})
        until(lambda: phases(api.list("v1", "Pod", NAMESPACE)).get("longer") == "Succeeded", what="any job runs")
        assert shown() == (None, None)
        audit = cluster.plane.audit()
        assert select(audit, user=MANAGER_USER, code=403) == select(audit, user=MANAGER_USER, resource="nodes") == []


def job_of_the_guide(name, minutes=None):
    """The guide's Job with a program that ends at once; it asks for three hours unless ``minutes`` are given."""
    found = yaml.safe_load(changed(read_page(RUN_JOBS).files["render.yaml"], DOCS / "reference/jobs.md", "render.yaml"))
    found["metadata"] = {"name": name, "namespace": NAMESPACE}
    pod = found["spec"]["template"]["spec"]
    program = {"image": "localhost/busybox:test", "imagePullPolicy": "Never", "command": ["sh", "-c", "true"]}
    pod["containers"][0] |= program
    if minutes is not None:
        required = pod["affinity"]["nodeAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"]
        required["nodeSelectorTerms"][0]["matchExpressions"][0]["values"] = [str(minutes - 1)]
    return found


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
