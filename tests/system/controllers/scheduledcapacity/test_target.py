"""What is read of a target, and who else sets its number."""

import json

import pytest

from fivespot.controllers.scheduledcapacity.target import (
    FIELD_MANAGER,
    Unusable,
    owned_body,
    read_owned,
    read_scaled,
)
from fivespot.runtime import Object
from fivespot.runtime.objects import decode_head, replace
from support.capacities import MAX_SIZE
from unit.controllers.scheduledcapacity.build import (
    OWNER,
    RANGES,
    spec_of,
)


def stored(metadata=None, **body):
    raw = json.dumps(
        {"metadata": {"name": "pool", "uid": "1", "resourceVersion": "1", **(metadata or {})}, **body}
    ).encode()
    return Object(raw, decode_head(raw))


def scaled(obj, *, counts_ready=True, **spec):
    return read_scaled(spec_of(**spec), obj, stored(status={"replicas": 4}), counts_ready=counts_ready)


@pytest.mark.contract("E6")
@pytest.mark.parametrize(
    ("busy", "in_use"), [(0, 0), (3, 3), (None, None), ("0", None), (False, None), (-1, None), (2**63, None)]
)
def test_a_counter_that_is_no_count_is_unknown(busy, in_use):
    assert scaled(stored(status={"busy": busy}), handback={"drainedPath": "status.busy"}).in_use == in_use


@pytest.mark.parametrize(("stated", "counts_ready", "ready"), [(3, False, 3), (None, True, 0), (None, False, 4)])
def test_all_replicas_are_ready_only_if_the_kind_does_not_count_them(stated, counts_ready, ready):
    found = scaled(stored(status={"readyReplicas": stated}), counts_ready=counts_ready)
    assert (found.value, found.in_use, found.ready) == (0, 4, ready)


@pytest.mark.contract("E4", "E10")
@pytest.mark.parametrize(
    ("manager", "operation", "last_applied", "server_side"),
    [
        ("helm", "Apply", "{}", True),
        ("helm", "Update", '{"spec": {"replicas": 0}}', None),
        ("kubectl", "Apply", "{}", None),
        (FIELD_MANAGER, "Apply", "{}", None),
        ("argocd-controller", "Update", '{"spec": {"replicas": 0}}', False),
        ("argocd-controller", "Update", "{}", None),
        ("argocd-controller", "Update", "{", None),
    ],
)
def test_only_another_tool_that_applies_the_replicas_declares_them(manager, operation, last_applied, server_side):
    fields = [{"manager": manager, "operation": operation, "fieldsV1": {"f:spec": {"f:replicas": {}}}}]
    marks = {"kubectl.kubernetes.io/last-applied-configuration": last_applied}
    found = scaled(stored({"managedFields": fields, "annotations": marks}))
    assert (found.other_manager and found.other_manager.server_side, found.shared) == (
        server_side,
        manager == FIELD_MANAGER,
    )


@pytest.mark.contract("E4")
@pytest.mark.parametrize(
    ("marks", "with_value", "with_ranges"),
    [
        ({MAX_SIZE: "0"}, False, False),
        ({MAX_SIZE: "9"}, True, False),
        ({"cluster.x-k8s.io/replicas-managed-by": ""}, True, True),
    ],
)
def test_only_cluster_autoscaler_can_share_a_target_and_only_by_ranges(marks, with_value, with_ranges):
    obj = stored({"annotations": marks})
    assert (bool(scaled(obj).scaled_by), bool(scaled(obj, capacity=RANGES).scaled_by)) == (with_value, with_ranges)


@pytest.mark.contract("E2")
@pytest.mark.parametrize(
    ("disks", "outdated"),
    [([{"a": 1, "default": 2}, 3], False), ([{"a": 2}, 3], True), ([{"a": 1}], True), ([1, 3], True), (None, True)],
)
def test_an_owned_target_is_outdated_by_drift_or_an_edit_but_not_by_defaults(disks, outdated):
    spec = spec_of(owned=True, template={"disks": [{"a": 1}, 3]})
    body = owned_body(spec, OWNER, 3)
    obj = stored(body["metadata"], spec=body["spec"] | {"disks": disks})
    found = read_owned(spec, OWNER, obj)
    assert (found.value, found.outdated, found.unmarked) == (3, outdated, False)
    assert read_owned(spec_of(owned=True, template={}), OWNER, obj).outdated


@pytest.mark.contract("E2.1")
def test_of_the_targets_that_it_does_not_control_only_a_restored_one_is_adopted():
    spec, restored = spec_of(owned=True), replace(OWNER, uid="capacity-2")
    marks = owned_body(spec, OWNER, 3)["metadata"]
    orphan = stored(marks | {"ownerReferences": []})
    assert read_owned(spec, restored, orphan).unmarked
    for owner, obj in ((OWNER, orphan), (restored, stored(marks)), (OWNER, stored())):
        assert isinstance(read_owned(spec, owner, obj), Unusable)
