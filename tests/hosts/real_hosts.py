"""What the tests on real hosts share."""

import json
from contextlib import contextmanager
from functools import partial

from controlplane import select
from fivespot.api import names
from harness.wait import eventually
from support.log_folder import log_folder
from testhosts import NAMESPACE, census
from testhosts.tenants import JOB, list_processes
from testhosts.volume import ON_HOSTS

TAINT = {"key": "example.com/lent", "value": "nights", "effect": "NoSchedule"}
SWITCH = {"apiVersion": "spotschedules.5spot.finos.org/v1alpha1", "kind": "ManualSchedule"}
until = partial(eventually, timeout=120, poll=0.25)


@contextmanager
def logs_kept(cluster, manager):
    try:
        yield
    except BaseException:
        folder = cluster.plane.copy_logs(log_folder() / "real-node")
        (folder / "manager.log").write_bytes(manager.log.read_bytes())
        raise


def switched_machine(cluster, host, *, name=None, namespace=NAMESPACE, remote=None, **spec):
    """Lend a host by a ManualSchedule of its own, which is on. ``remote`` is added to the RemoteMachine's spec."""
    metadata = {"name": name or host.name, "namespace": namespace}
    cluster.plane.api.create({**SWITCH, "metadata": metadata, "spec": {"enabled": True}})
    body = cluster.scheduled_machine(host, {**SWITCH, "name": metadata["name"]}, **spec)
    body["spec"]["infrastructureSpec"]["spec"].update(remote or {})
    cluster.plane.api.create({**body, "metadata": metadata})


def set_switch(cluster, name, *, on):
    cluster.plane.api.patch(*SWITCH.values(), name, NAMESPACE, {"spec": {"enabled": on}})


def status_of(cluster, name, namespace=NAMESPACE):
    return cluster.plane.api.get(names.API_VERSION, names.KIND, name, namespace)["status"]


def history(api, plural, since):
    """Every state that an object of a kind has had since a resourceVersion."""
    query = {"watch": "true", "resourceVersion": since, "timeoutSeconds": "2"}
    events = [json.loads(line) for line in api.request("GET", f"/api/v1/{plural}", query=query)["text"].splitlines()]
    return [event["object"] for event in events]


def current_version(api):
    return api.request("GET", "/api/v1/pods")["metadata"]["resourceVersion"]


def failed_job_pods(api, since):
    """The status of each Pod that has used up a retry of its Job since a resourceVersion, also by being rejected."""

    def was_disrupted(pod):
        conditions = pod["status"].get("conditions", ())
        return any((each["type"], each["status"]) == ("DisruptionTarget", "True") for each in conditions)

    of_jobs = [pod for pod in history(api, "pods", since) if "job-name" in pod["metadata"].get("labels", {})]
    assert of_jobs
    failed = [pod for pod in of_jobs if pod["status"]["phase"] == "Failed" and not was_disrupted(pod)]
    return {pod["metadata"]["name"]: pod["status"] for pod in failed}


def assert_only_evicted(user, job, at_least=1, *, rehearsed=False):
    """A scheduler that lags behind the cordon can put the Pod's successors on the Node, so the number varies."""
    created = select(user.cluster.plane.audit(), verbs="create", resource="pods", subresource="eviction", code=201)
    evicted = {entry["objectRef"]["name"] for entry in created}
    if rehearsed:
        evicted = {name for name in evicted if not name.startswith(f"{user.name}-rehearsal-")}
    assert len(evicted) >= at_least
    assert all(name.startswith(f"{job}-") for name in evicted), evicted


def expect_as_before(host, before, *, guarded, kinds=tuple(census.Kind)):
    """The host is as in the census from before its join, and no Pod runs or is known to its containerd.

    What Jobs have written to the shared volume stays.
    """

    def is_as_before():
        differences = census.differences(before, census.take(host.run), guarded=guarded, also=[ON_HOSTS])
        left = [each for each in differences if each.item.kind in kinds]
        assert not left, "\n".join(map(repr, left))
        return True

    until(is_as_before, timeout=20, poll=2, what=f"{host.name} is as before the join")
    assert list_processes(host).of_cluster == []
    assert host.run("ctr --namespace k8s.io containers list --quiet") == ""


def wait_for_stubborn_pod(host):
    until(lambda: JOB in list_processes(host).of_cluster, what=f"a Pod of the DaemonSet runs on {host.name}")


def is_tainted(node):
    return {"key": "example.com/lent", "effect": "NoSchedule"} in node["spec"].get("taints", ())


def processes(host):
    """The programs that run on the host; `sleep` is that of Pods."""
    return set(host.run("busybox ps -o comm").split())
