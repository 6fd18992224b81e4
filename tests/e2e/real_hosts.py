"""What the tests on real hosts share."""

import json
from contextlib import contextmanager
from functools import partial

from harness.wait import eventually
from support.log_folder import log_folder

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


def history(api, plural, since):
    """Every state that an object of a kind has had since a resourceVersion."""
    query = {"watch": "true", "resourceVersion": since, "timeoutSeconds": "2"}
    events = [json.loads(line) for line in api.request("GET", f"/api/v1/{plural}", query=query)["text"].splitlines()]
    return [event["object"] for event in events]


def bind_claim(api, claim, volume):
    """The control plane runs no controller that binds volumes."""
    reference = {field: claim["metadata"][field] for field in ("namespace", "name", "uid")}
    api.patch("v1", "PersistentVolume", volume, None, {"spec": {"claimRef": reference}})
    api.patch_status("v1", "PersistentVolume", volume, None, {"phase": "Bound"})
    of_claim = ("v1", "PersistentVolumeClaim", reference["name"], reference["namespace"])
    completed = {"annotations": {"pv.kubernetes.io/bind-completed": "yes"}}
    api.patch(*of_claim, {"metadata": completed, "spec": {"volumeName": volume}})
    # Without a capacity, the kubelet would try to expand the volume.
    api.patch_status(*of_claim, {"phase": "Bound", "capacity": claim["spec"]["resources"]["requests"]})


def processes(host):
    """The programs that run on the host; `sleep` is that of Pods."""
    return set(host.run("busybox ps -o comm").split())
