"""The note on guarded servers that reserve no process ids for their owner, and the patch that it gives."""

import json
import shlex

import pytest

from fivespot.api import names
from fivespot.apiserver.protocol.json_patch import apply_operations
from fivespot.runtime import Key, Object
from fivespot.views.checks.findings import CheckResult, Severity
from fivespot.views.checks.reservation import note_missing_reservations


def bootstrap(kind, version, spec):
    return {"apiVersion": f"bootstrap.cluster.x-k8s.io/{version}", "kind": kind, "spec": spec}


def k0s(*args):
    return bootstrap("K0sWorkerConfig", "v1beta2", {"args": list(args)} if args else {})


def kubeadm(arguments=None, version="v1beta2", **spec):
    if arguments is not None:
        listed = [{"name": name, "value": value} for name, value in arguments.items()]
        registration = {"kubeletExtraArgs": arguments if version == "v1beta1" else listed}
        spec["joinConfiguration"] = {"nodeRegistration": registration}
    return bootstrap("KubeadmConfig", version, spec)


def patched_by(content):
    return kubeadm(files=[{"path": "/etc/patches/kubeletconfiguration.yaml", "content": content}])


def body(name, spec, **labels):
    metadata = {"name": name, "namespace": "team", "uid": name, "resourceVersion": "1", "labels": labels}
    return {"metadata": metadata, "spec": spec}


def machine(embedded, name="desk", labels=None, *, guarded=True, **spec):
    return body(name, {"bootstrapSpec": embedded, "handback": {"enforceOnHost": guarded}, **spec}, **labels or {})


def notes(*machines, owner=None):
    def read(found):
        return Object.parse(json.dumps(found).encode())

    result = CheckResult("machines")
    note_missing_reservations(map(read, machines), {Key("team", "lab"): read(owner)} if owner else {}, result)
    assert result.severity is Severity.OK
    return result.notes


def followed(note, edited):
    return apply_operations(edited, json.loads(shlex.split(note.command)[-1]))


@pytest.mark.parametrize(
    "embedded",
    [
        k0s("--kubelet-extra-args=--system-reserved=pid=100"),
        k0s('--kubelet-extra-args="--kube-reserved=pid=50 --system-reserved=cpu=1,memory=0.5Gi"'),
        kubeadm({"kube-reserved": "pid=900,memory=8Gi"}),
        kubeadm({"system-reserved": "pid=900,memory=8Gi"}, "v1beta1"),
        patched_by("systemReserved:\n  memory: 4Gi\n  pid: '500'\n"),
        patched_by('{"kubeReserved": {"memory": "4Gi", "pid": "500"}}'),
    ],
)
def test_a_reservation_of_process_ids_needs_no_note(embedded):
    assert not notes(machine(embedded))


def test_a_machine_without_a_guard_needs_no_note():
    by_job = {"kind": "RemoteMachine", "spec": {"provisionJob": {}}}
    assert not notes(machine(k0s(), guarded=False), machine(k0s(), infrastructureSpec=by_job), machine({}))


@pytest.mark.parametrize(
    ("embedded", "kept"),
    [
        (k0s(), ""),
        (k0s("--kubelet-extra-args=--system-reserved-cgroup=/owner"), "cgroup=/owner"),
        (k0s('--kubelet-extra-args="--system-reserved=memory=9Gi --v=3"'), "memory=9Gi,pid=4096 --v=3"),
        (kubeadm(), ""),
        (kubeadm(None, "v1beta1"), ""),
        (kubeadm({"max-pods": "20"}), "max-pods"),
        (kubeadm({"max-pods": "20"}, "v1beta1"), "max-pods"),
        (kubeadm({"v": "2", "system-reserved": "cpu=3"}), "cpu=3,pid=4096"),
        (kubeadm({"system-reserved": "memory=1Gi,pid=0"}, "v1beta1"), "memory=1Gi,pid=0,pid=4096"),
        (patched_by("systemReserved: {memory: 1Gi}\nevictionHard: {pid.available: 9}"), ""),
    ],
)
def test_the_command_completes_the_reservation_and_keeps_the_other_arguments(embedded, kept):
    [note] = notes(machine(embedded))
    after = followed(note, machine(embedded))
    assert not notes(after)
    assert kept in json.dumps(after)


def test_a_set_gets_one_note_whose_command_reaches_hosts_with_their_own_arguments():
    hosts = [{"name": "a"}, {"name": "b"}, {"name": "c", "bootstrap": {"args": ["--debug"]}}]
    owner = body("lab", {"template": {"spec": {"bootstrapSpec": k0s()}}, "hosts": hosts})
    members = [machine(k0s(), name, {names.LABEL_SET: "lab"}) for name in "abc"]
    [note] = notes(*members, owner=owner)
    after = followed(note, owner)["spec"]
    [added] = after["template"]["spec"]["bootstrapSpec"]["spec"]["args"]
    assert after["hosts"][2]["bootstrap"]["args"] == ["--debug", added]
    assert [note.command for note in notes(*members)] == [""]
