"""Builds the three children of a ScheduledMachine. Pure: a body goes in, bodies come out."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final, TypedDict

import msgspec

from fivespot import api
from fivespot.api import names
from fivespot.contract.guard import time_label
from fivespot.guard import INSTALLED_SCRIPT, Target, clean_up_command, why_no_script, with_clean_up
from fivespot.lending.child_kinds import (
    K0S_WORKER_CONFIG,
    KUBEADM_CONFIG,
    REGISTER_TAINTS,
    REMOTE_MACHINE,
    RESET_BY_K0SMOTRON,
    add_kata_file,
    add_node_labels,
    mark_join,
    registration_labels,
)
from fivespot.lending.cluster_api import EXCLUDE_DRAIN, EXCLUDE_VOLUMES
from fivespot.lending.guard_marks import GuardMark, guard_bootstrap
from fivespot.lending.kinds import SCHEDULED_MACHINES
from fivespot.lending.reset import clean_up_field, leaves_reset_to_us, reset_command
from fivespot.lending.servers import server_at
from fivespot.lending.status import items_at
from fivespot.runtime import Head, Object, Resource, owner_reference
from fivespot.runtime.objects import group_of

from ..observe.spec import template_hash

_UNINITIALIZED: Final = {"key": "node.cluster.x-k8s.io/uninitialized", "effect": "NoSchedule"}
"""The taint that Cluster API removes with the patch that gives a Node the labels of its Machine."""


class _Embedded(TypedDict, total=False):
    apiVersion: Any
    kind: Any
    metadata: Any
    spec: msgspec.Raw


class _Spec(TypedDict, total=False):
    schedule: Any
    clusterName: Any
    hostID: Any
    bootstrapSpec: _Embedded
    infrastructureSpec: _Embedded
    machineTemplate: Any
    nodeTaints: Any
    nodeDrainTimeout: Any
    handback: Any


class _Source(TypedDict):
    metadata: Any
    spec: _Spec


_source_decoder = msgspec.json.Decoder(_Source)


def source_of(obj: Object) -> Mapping[str, Any]:
    """Decode the fields of a ScheduledMachine that its children are built from.

    The ``spec`` of each embedded object stays JSON and is sent as it was written: it may be a megabyte, and runs of
    many machines hold theirs at once.
    """
    return obj.decode_as(_source_decoder)


def build_embedded(
    body: Mapping[str, Any],
    field: str,
    *,
    known_hash: str = "",
    cluster_uid: str = "",
    kata: bool = False,
    guard: GuardMark | None = None,
) -> dict[str, Any]:
    """Return the bootstrap or infrastructure object that ``spec.<field>`` of a ScheduledMachine describes.

    It has no ownerReferences: Cluster API refuses to adopt an object that another controller owns.

    :param body: as :func:`source_of` returns it, or decoded as a whole.
    :param known_hash: :func:`template_hash` of the spec, if the caller has it; needed where embedded specs are JSON.
    :param cluster_uid: by which the server tells this Cluster from another of the same name.
    :param kata: a bootstrap object gets the Kata configuration.
    :param guard: a bootstrap object gets the guard (the script that stops the Pods at the deadline) with these
        settings.
    """
    embedded = body["spec"][field]
    built = {
        "apiVersion": embedded["apiVersion"],
        "kind": embedded["kind"],
        "metadata": _metadata(body, embedded.get("metadata"), known_hash),
        "spec": embedded["spec"],
    }
    target = _target(body, cluster_uid)
    if field == "bootstrapSpec":
        _extend_bootstrap(built, body, kata=kata)
        _prepare_clean_up(built, body, target, guard)
    elif command := _default_clean_up(body, target):
        built["spec"] = {**_decoded(built["spec"]), clean_up_field(built["apiVersion"]): [command]}
    return built


def _target(body: Mapping[str, Any], cluster_uid: str) -> Target:
    metadata, spec = body["metadata"], body["spec"]
    infrastructure = spec["infrastructureSpec"]
    remote = _decoded(infrastructure["spec"]) if infrastructure["kind"] == REMOTE_MACHINE else {}
    server = server_at(None, remote.get("address"), remote.get("port"))
    is_rehearsal = names.LABEL_REHEARSAL in (metadata.get("labels") or {})
    return Target(
        cluster=f"{metadata['namespace']}/{spec['clusterName']}/{cluster_uid}",
        host_id=spec.get("hostID") or "",
        name=metadata["name"].removesuffix(names.REHEARSAL_SUFFIX if is_rehearsal else ""),
        endpoint=server.endpoint if server else "",
        expect_clean=is_rehearsal and names.ANNOTATION_EXPECT_CLEAN in (metadata.get("annotations") or {}),
    )


def _default_clean_up(body: Mapping[str, Any], target: Target) -> str:
    """B2.12: return the command for a RemoteMachine without commands of its own; "" for any other infrastructure."""
    if _is_cleaned_by_script(body):
        return clean_up_command(target)
    if _is_kubeadm_by_k0smotron(body) and _leaves_clean_up_to_us(body):
        return reset_command(_decoded(body["spec"]["bootstrapSpec"]["spec"]))
    # k0smotron drops an empty list whenever it converts or rewrites the object, and then runs its own reset of k0s.
    return "true" if _has_empty_list_for_k0s(body) else ""


def _has_empty_list_for_k0s(body: Mapping[str, Any]) -> bool:
    remote = body["spec"]["infrastructureSpec"]
    if remote["kind"] != REMOTE_MACHINE or body["spec"]["bootstrapSpec"]["kind"] not in RESET_BY_K0SMOTRON:
        return False
    return bool(_decoded(remote["spec"]).get(clean_up_field(remote["apiVersion"])) == [])


def _leaves_clean_up_to_us(body: Mapping[str, Any]) -> bool:
    remote = body["spec"]["infrastructureSpec"]
    return remote["kind"] == REMOTE_MACHINE and leaves_reset_to_us(remote["apiVersion"], _decoded(remote["spec"]))


def _is_cleaned_by_script(body: Mapping[str, Any]) -> bool:
    return _leaves_clean_up_to_us(body) and not why_no_script(_decoded(body["spec"]["bootstrapSpec"]))


def _list_calls_script(body: Mapping[str, Any]) -> bool:
    remote = body["spec"]["infrastructureSpec"]
    if remote["kind"] != REMOTE_MACHINE or _joins_by_job(body):
        return False
    commands = items_at(_decoded(remote["spec"]), clean_up_field(remote["apiVersion"]))
    is_called = any(INSTALLED_SCRIPT in str(command) for command in commands)
    return is_called and not why_no_script(_decoded(body["spec"]["bootstrapSpec"]))


def _is_kubeadm_by_k0smotron(body: Mapping[str, Any]) -> bool:
    spec = body["spec"]
    return (spec["bootstrapSpec"]["kind"], spec["infrastructureSpec"]["kind"]) == (KUBEADM_CONFIG, REMOTE_MACHINE)


def _extend_bootstrap(built: dict[str, Any], body: Mapping[str, Any], *, kata: bool) -> None:
    """Add what the other fields of a ScheduledMachine need in its bootstrap object."""
    kind, name = built["kind"], body["metadata"]["name"]
    register = REGISTER_TAINTS.get(kind)
    if register is not None and (taints := _taints(body)):
        register(_editable_spec(built), taints)
        built["metadata"]["annotations"][names.ANNOTATION_TAINTS] = ""
    if register is not None and (kind == K0S_WORKER_CONFIG or _announces(body["spec"].get("handback"))):
        # B17.4: until it has its labels, the Node would pass for an ordinary one with every job that waits. So would
        # one that registers again without a Machine, which kubeadm's provider prevents with the same taint.
        register(_editable_spec(built), [_UNINITIALIZED])
    infrastructure_kind = body["spec"]["infrastructureSpec"]["kind"]
    if labels := registration_labels(kind, infrastructure_kind, name, _template_labels(body)):
        add_node_labels(kind, built["apiVersion"], _editable_spec(built), labels)
    if kata:
        add_kata_file(kind, infrastructure_kind, _editable_spec(built), name)


def _prepare_clean_up(built: dict[str, Any], body: Mapping[str, Any], target: Target, guard: GuardMark | None) -> None:
    """B2.12: add to a bootstrap object what the clean-up needs on the server, and the guard."""
    if guard is not None:
        _editable_spec(built)
        guard_bootstrap(built, target, guard)
    elif _is_cleaned_by_script(body) or _list_calls_script(body):
        _editable_spec(built)
        built |= with_clean_up(built, target)
    elif _is_kubeadm_by_k0smotron(body) and not _joins_by_job(body):
        mark_join(_editable_spec(built), target.cluster)


def _joins_by_job(body: Mapping[str, Any]) -> bool:
    return _decoded(body["spec"]["infrastructureSpec"]["spec"]).get("provisionJob") is not None


def _decoded(spec: object) -> Any:
    """Return a copy of an embedded spec, which is JSON or belongs to the caller."""
    return msgspec.json.decode(msgspec.json.encode(spec))


def _editable_spec(built: dict[str, Any]) -> Any:
    """Replace the spec by a decoded copy, and return that."""
    built["spec"] = _decoded(built["spec"])
    return built["spec"]


def build_machine(
    body: Mapping[str, Any], version: str, *, known_hash: str = "", kubernetes: str = "", guard: GuardMark | None = None
) -> dict[str, Any]:
    """Return the Cluster API Machine at ``version``, which decides the form of its references.

    :param kubernetes: its Kubernetes version, where the template has none. The other parameters are those of
        :func:`build_embedded`.
    """
    spec = body["spec"]
    template = spec.get("machineTemplate") or {}
    machine = _machine(body, version, _metadata(body, template, known_hash), spec["infrastructureSpec"])
    fields = {"version": template.get("version") or kubernetes, "failureDomain": template.get("failureDomain")}
    if spec["bootstrapSpec"]["kind"] not in REGISTER_TAINTS:
        fields["taints"] = [{**taint, "propagation": "Always"} for taint in _taints(body)]
    elif taints := _taints(body):
        # F6: the taints are recorded, so that they are still known as ours if the spec is edited before the Node
        # exists.
        registered = [{"key": taint["key"], "effect": taint["effect"]} for taint in taints]
        machine["metadata"]["annotations"][names.ANNOTATION_TAINTS] = msgspec.json.encode(registered).decode()
    annotations, timeouts = drain_settings(api.duration_seconds(spec.get("nodeDrainTimeout") or "5m"), version)
    machine["metadata"]["annotations"].update(annotations)
    if guard is not None:
        machine["metadata"]["annotations"][names.ANNOTATION_GUARD] = guard.encode()
        machine["metadata"]["labels"][names.LABEL_STOP_AT] = time_label(guard.stop_time)
    machine["spec"] |= {name: value for name, value in fields.items() if value} | timeouts
    return machine


def build_releasing_machine(
    body: Mapping[str, Any], version: str, leftover: Resource, *, with_bootstrap: bool
) -> dict[str, Any]:
    """Return a Machine for an infrastructure object that is being deleted. Nothing of the template can get it refused.

    :param with_bootstrap: refer to the bootstrap kind too, by which a provider may choose its clean-up.
    """
    watched = {key: value for key, value in _template_labels(body).items() if key == names.LABEL_WATCH_FILTER}
    metadata = _metadata(body, {"labels": watched}, "none")
    metadata["annotations"] = {names.ANNOTATION_UID: body["metadata"]["uid"], names.ANNOTATION_RELEASING: leftover.kind}
    machine = _machine(body, version, metadata, {"apiVersion": leftover.api_version, "kind": leftover.kind})
    bootstrap = machine["spec"]["bootstrap"] if with_bootstrap else {}
    machine["spec"]["bootstrap"] = {**bootstrap, "dataSecretName": names.NO_BOOTSTRAP_DATA}
    return machine


def build_machine_for_orphan(resource: Resource, orphan: Head, cluster: Head, version: str) -> dict[str, Any]:
    """Return a Machine that lets a provider remove its finalizer from an object whose ScheduledMachine is gone.

    The admission policy demands a ScheduledMachine as its controller. With that owner alone, the garbage collector
    could delete it before Cluster API has seen it, so the Cluster is a second owner.
    """
    api_version = f"{names.CLUSTER_API_GROUP}/{version}"
    cluster_owner = {"apiVersion": api_version, "kind": "Cluster", "name": cluster.name, "uid": cluster.uid}
    owner = Head(orphan.namespace, orphan.name, orphan.annotations[names.ANNOTATION_UID], version=0)
    labels = {names.LABEL_MACHINE: orphan.name, names.LABEL_CLUSTER: cluster.name}
    if names.LABEL_WATCH_FILTER in cluster.labels:
        labels[names.LABEL_WATCH_FILTER] = cluster.labels[names.LABEL_WATCH_FILTER]
    annotations = {names.ANNOTATION_UID: owner.uid, names.ANNOTATION_RELEASING: resource.kind}
    if names.ANNOTATION_SERVER in orphan.annotations:
        annotations[names.ANNOTATION_SERVER] = orphan.annotations[names.ANNOTATION_SERVER]
    metadata = {
        "name": orphan.name,
        "namespace": orphan.namespace,
        "labels": labels,
        "annotations": annotations,
        "ownerReferences": [owner_reference(SCHEDULED_MACHINES, owner), cluster_owner],
    }
    infrastructure = {"apiVersion": resource.api_version, "kind": resource.kind}
    return {
        "apiVersion": api_version,
        "kind": "Machine",
        "metadata": metadata,
        "spec": {
            "clusterName": cluster.name,
            "bootstrap": {"dataSecretName": names.NO_BOOTSTRAP_DATA},
            "infrastructureRef": _reference({"metadata": metadata}, infrastructure, version),
        },
    }


def _machine(
    body: Mapping[str, Any], version: str, metadata: dict[str, Any], infrastructure: Mapping[str, Any]
) -> dict[str, Any]:
    spec, own = body["spec"], body["metadata"]
    owner = Head(own["namespace"], own["name"], own["uid"], version=0)
    return {
        "apiVersion": f"{names.CLUSTER_API_GROUP}/{version}",
        "kind": "Machine",
        "metadata": {**metadata, "ownerReferences": [owner_reference(SCHEDULED_MACHINES, owner)]},
        "spec": {
            "clusterName": spec["clusterName"],
            "bootstrap": {"configRef": _reference(body, spec["bootstrapSpec"], version)},
            "infrastructureRef": _reference(body, infrastructure, version),
        },
    }


def _announces(handback: object) -> bool:
    return isinstance(handback, Mapping) and handback.get("announce") is True


def _template_labels(body: Mapping[str, Any]) -> Mapping[str, str]:
    return (body["spec"].get("machineTemplate") or {}).get("labels") or {}


def _taints(body: Mapping[str, Any]) -> list[dict[str, str]]:
    taints = body["spec"].get("nodeTaints") or ()
    return [{name: taint[name] for name in ("key", "value", "effect") if taint.get(name)} for taint in taints]


def drain_settings(seconds: int, version: str) -> tuple[dict[str, str], dict[str, Any]]:
    """Return the annotations and spec fields of a Machine for a drain of at most ``seconds``.

    Cluster API reads a timeout of 0 as "no limit", so "do not drain" is expressed by annotations and by no timeout at
    all. Volumes are not waited for either, since pods that still run would hold theirs forever.
    """
    noted = {names.ANNOTATION_DRAIN_SECONDS: str(seconds)}
    if seconds == 0:
        return {**noted, EXCLUDE_DRAIN: "", EXCLUDE_VOLUMES: ""}, {}
    if version == "v1beta1":
        return noted, {"nodeDrainTimeout": f"{seconds}s", "nodeVolumeDetachTimeout": f"{seconds}s"}
    return noted, {"deletion": {"nodeDrainTimeoutSeconds": seconds, "nodeVolumeDetachTimeoutSeconds": seconds}}


def _reference(body: Mapping[str, Any], embedded: Mapping[str, Any], version: str) -> dict[str, str]:
    name = body["metadata"]["name"]
    if version == "v1beta1":
        return {
            "apiVersion": embedded["apiVersion"],
            "kind": embedded["kind"],
            "name": name,
            "namespace": body["metadata"]["namespace"],
        }
    return {"apiGroup": group_of(embedded["apiVersion"]), "kind": embedded["kind"], "name": name}


def _metadata(body: Mapping[str, Any], template: Mapping[str, Any] | None, known_hash: str) -> dict[str, Any]:
    spec, own = body["spec"], body["metadata"]
    template = template or {}
    # Our marks are applied last, so that no template can change the owner of an object.
    labels = dict(template.get("labels") or {})
    labels[names.LABEL_MACHINE] = own["name"]
    labels[names.LABEL_CLUSTER] = spec["clusterName"]
    annotations = dict(template.get("annotations") or {})
    # B18.10: the schema reserves neither of these prefixes, and only the controller speaks to the guard.
    labels.pop(names.LABEL_STOP_AT, None)
    annotations.pop(names.ANNOTATION_RECEIPT_HOOK, None)
    annotations[names.ANNOTATION_UID] = own["uid"]
    annotations[names.ANNOTATION_SCHEDULE_REF] = f"{spec['schedule']['kind']}/{spec['schedule']['name']}"
    annotations[names.ANNOTATION_TEMPLATE_HASH] = known_hash or template_hash(spec)
    return {"name": own["name"], "namespace": own["namespace"], "labels": labels, "annotations": annotations}
