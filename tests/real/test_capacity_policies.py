"""What the author of a ScheduledCapacity and the fleet's account may do, and the controller on the real server."""

from __future__ import annotations

import contextlib
import itertools

import pytest

from controlplane import Api, ApiError, read_crds
from fivespot.api import names
from fivespot.runtime import Resource, find_condition
from harness import FLEET_ACCOUNT, MANIFESTS, SYSTEM_NAMESPACE, ManagerProcess, install
from harness.providers import ProviderKind, provider_crd
from support import eventually, make_namespace
from support.capacities import (
    CAPACITY,
    MAX_SIZE,
    MIN_SIZE,
    POOLS,
    RANGES,
    TIDE,
    VM_POOLS,
    owning,
    pool,
    pool_crd,
    scaling,
)
from support.spec_edits import CAPACITY_EDITS

POOL = (POOLS.api_version, POOLS.kind)
VM_POOL = (VM_POOLS.api_version, VM_POOLS.kind)
RBAC = "rbac.authorization.k8s.io"
_numbers = itertools.count()


def refusal(write, *arguments, **options):
    """The server's message against a write; empty if it is admitted."""
    try:
        write(*arguments, **options)
    except ApiError as error:
        return error.body["message"]
    return ""


def installed(start, **options):
    kinds = [pool_crd(POOLS), pool_crd(VM_POOLS, scale=False), provider_crd("Tide")]
    plane = start(crds=[*read_crds(MANIFESTS / "crds"), *kinds], audit=False, **options)
    # In the order of the file, in which the policy that `as_fleet` waits for comes last.
    plane.kubectl("apply", "--server-side", "-f", str(MANIFESTS / "admission" / "capacity-policies.yaml"))
    install(plane)
    return plane


@contextlib.contextmanager
def as_fleet(plane):
    """A client with the fleet's account, once the policies are in force."""
    with Api(
        plane.url, ca_file=plane.ca_file, token=plane.service_account_token(SYSTEM_NAMESPACE, FLEET_ACCOUNT)
    ) as api:
        eventually(lambda: "creates only" in refusal(api.create, pool(of=VM_POOLS), dry_run=True), what="the policy")
        yield api


@pytest.fixture(scope="module")
def plane(module_control_plane):
    return installed(module_control_plane)


@pytest.fixture(scope="module")
def fleet(plane):
    with as_fleet(plane) as api:
        yield api


@pytest.fixture
def namespace(plane):
    return make_namespace(plane.api, "tenant")


@pytest.fixture
def author(plane, fleet, namespace):
    """Makes users who may edit ScheduledCapacities, and have the given verbs on one resource."""

    def make(resource, verbs, subresource="", names=()):
        metadata = {"name": f"author-{next(_numbers)}", "namespace": namespace}
        own = {"apiGroups": ["5spot.finos.org"], "resources": ["scheduledcapacities"], "verbs": ["*"]}
        more = {"apiGroups": [resource.group], "resources": [resource.plural + subresource], "verbs": verbs}
        plane.api.create({"apiVersion": "v1", "kind": "ServiceAccount", "metadata": metadata})
        rules = [own, {**more, "resourceNames": list(names)}]
        plane.api.create({"apiVersion": f"{RBAC}/v1", "kind": "Role", "metadata": metadata, "rules": rules})
        role = {"apiGroup": RBAC, "kind": "Role", "name": metadata["name"]}
        binding = {"metadata": metadata, "roleRef": role, "subjects": [{"kind": "ServiceAccount", **metadata}]}
        plane.api.create({"apiVersion": f"{RBAC}/v1", "kind": "RoleBinding", **binding})
        token = plane.service_account_token(namespace, metadata["name"])
        api = stack.enter_context(Api(plane.url, ca_file=plane.ca_file, token=token))
        eventually(lambda: not refusal(api.list, *CAPACITY, namespace), what="the role is in force")
        return api

    with contextlib.ExitStack() as stack:
        yield make


@pytest.mark.contract("E8")
def test_the_author_must_be_allowed_to_do_what_the_controller_will(plane, author, namespace):
    def refused(api, body):
        return refusal(api.create, body, dry_run=True)

    reader, scaler = author(POOLS, ["get"], "/scale"), author(POOLS, ["patch"], "/scale", ["pool"])
    assert "may not scale machinepools.cluster.x-k8s.io pool" in refused(reader, scaling("pool", namespace))
    assert "may not scale" in refused(reader, scaling("pool", namespace, killSwitch=True))
    assert refused(scaler, scaling("pool", namespace)) == ""
    assert "may not scale" in refused(scaler, scaling("pool", namespace, target="another"))
    assert "may not annotate" in refused(scaler, scaling("pool", namespace, capacity=RANGES))
    plane.api.create(scaling("ranged", namespace, target="pool", capacity=RANGES))
    to_values = {"spec": {"capacity": {"activeRange": None, "inactiveRange": None, "activeValue": 1}}}
    assert "may not annotate" in refusal(scaler.patch, *CAPACITY, "ranged", namespace, to_values)
    assert refused(author(POOLS, ["patch"]), scaling("pool", namespace)) != ""
    assert "may not create and patch" in refused(author(VM_POOLS, ["create"]), owning("pool", namespace))
    assert refused(author(VM_POOLS, ["create", "patch"]), owning("pool", namespace)) == ""


@pytest.mark.contract("E8")
@pytest.mark.parametrize("body", [scaling, owning])
def test_an_editor_without_rights_may_stop_a_capacity_and_nothing_else(plane, author, namespace, body):
    editor = author(POOLS, ["get"])
    plane.api.create(body("pool", namespace))

    def refused(**spec):
        return refusal(editor.patch, *CAPACITY, "pool", namespace, {"spec": spec})

    assert "may not" in refused(capacity={"activeValue": 50})
    for field in CAPACITY_EDITS.keys() - ({"template"} if body is scaling else set()):
        assert "may not" in refused(killSwitch=True, **{field: CAPACITY_EDITS[field]}), field
    assert refused(killSwitch=True, enabled=False) == ""
    assert "may not" in refused(killSwitch=False)
    assert "may not" in refused(enabled=True)


@pytest.mark.contract("E8")
def test_the_account_changes_only_the_scale_and_the_range_of_what_it_does_not_own(plane, fleet, namespace):
    plane.api.create(pool("pool", namespace, annotations={"team": "a"}))
    plane.api.create(pool("pool", namespace, of=VM_POOLS))
    owner = {"apiVersion": CAPACITY[0], "kind": CAPACITY[1], "name": "pool", "uid": "1", "controller": True}
    assert refusal(fleet.patch, *POOL, "pool", namespace, {"spec": {"replicas": 3}}, subresource="scale") == ""
    assert refusal(fleet.patch, *POOL, "pool", namespace, {"metadata": {"annotations": {MAX_SIZE: "3"}}}) == ""
    assert refusal(fleet.patch, *POOL, "pool", namespace, {"metadata": {"annotations": {MIN_SIZE: "1"}}}) == ""
    for removed, refused in (([MAX_SIZE], True), ([MIN_SIZE, MAX_SIZE, "team"], True), ([MIN_SIZE, MAX_SIZE], False)):
        removal = {"metadata": {"annotations": dict.fromkeys(removed)}}
        assert bool(refusal(fleet.patch, *POOL, "pool", namespace, removal)) is refused, removed
    changes = [{"annotations": {"team": "b"}}, {"labels": {"a": "b"}}, {"ownerReferences": [owner]}]
    for kind in (POOL, VM_POOL):
        for patch in ({"spec": {"image": "b"}}, *({"metadata": each} for each in changes)):
            assert "changes nothing" in refusal(fleet.patch, *kind, "pool", namespace, patch)
        assert "cannot delete" in refusal(fleet.delete, *kind, "pool", namespace)


@pytest.mark.contract("E8")
def test_the_account_adopts_a_restored_target_and_no_other(plane, fleet, namespace):
    uid = plane.api.create(owning("pool", namespace))["metadata"]["uid"]
    recorded = "5spot.finos.org/scheduled-capacity-uid"
    mark = {"5spot.finos.org/template-hash": "0", recorded: "before"}
    ours = {"apiVersion": CAPACITY[0], "kind": CAPACITY[1], "name": "pool", "uid": uid, "controller": True}

    def adopt(*owners, name="pool"):
        change = {"metadata": {"ownerReferences": owners, "annotations": {recorded: uid}}, "spec": {"replicas": 9}}
        return refusal(fleet.patch, *VM_POOL, name, namespace, change)

    plane.api.create(pool("pool", namespace, of=VM_POOLS, annotations=mark))
    plane.api.create(pool("controlled", namespace, of=VM_POOLS, annotations=mark, ownerReferences=[ours]))
    plane.api.create(pool("unmarked", namespace, of=VM_POOLS))
    plane.api.create(pool("let-go", namespace, of=VM_POOLS, annotations=mark | {recorded: uid}))
    refusals = [
        *(adopt(ours | {"name": name}, name=name) for name in ("controlled", "unmarked", "let-go")),
        *(adopt(ours | wrong) for wrong in ({"name": "else"}, {"kind": "ScheduledMachine"}, {"controller": False})),
        adopt(ours, ours | {"uid": "2", "controller": False}),
        adopt(),
    ]
    assert all("changes nothing" in each for each in refusals), refusals
    resized = {"spec": {"replicas": 3}}
    assert "changes nothing" in refusal(fleet.patch, *VM_POOL, "controlled", namespace, resized)
    assert "changes nothing" in refusal(fleet.patch, *VM_POOL, "unmarked", namespace, resized)
    assert refusal(fleet.patch, *VM_POOL, "pool", namespace, resized) == ""
    assert adopt(ours) == ""


@pytest.mark.contract("E2.1")
def test_a_restored_target_is_handed_back_where_owner_references_need_rights(own_control_plane):
    plane = installed(
        own_control_plane, apiserver_arguments=["--enable-admission-plugins=OwnerReferencesPermissionEnforcement"]
    )
    api, namespace = plane.api, make_namespace(plane.api, "tenant")
    ProviderKind(api, "Tide").create(namespace, "tide", active=True)
    api.create(owning("own", namespace))

    def target():
        return api.find(*VM_POOL, "own", namespace)

    with as_fleet(plane), ManagerProcess(plane, "--controllers=scheduledcapacity", account=FLEET_ACCOUNT):
        eventually(target, 30, what="the target")
        restored = {"ownerReferences": None, "annotations": {names.ANNOTATION_CAPACITY_UID: "earlier"}}
        assert api.patch(*VM_POOL, "own", namespace, {"metadata": restored})["spec"]["size"]["warm"] == 5
        api.patch(*CAPACITY, "own", namespace, {"spec": {"enabled": False}})
        eventually(lambda: target()["spec"]["size"]["warm"] == 0, 30, what="the hand-back")
    assert "ownerReferences" not in target()["metadata"]


@pytest.mark.parametrize(
    ("body", "message"),
    [
        (scaling(scaleTargetRef=None), "either scaleTargetRef"),
        (scaling(template={"a": 1}), "go together"),
        (owning(capacity={"activeValue": 1}), "go together"),
        (owning(capacity={"field": "a", "activeValue": 2, "inactiveValue": 1}), "needs scaleTargetRef"),
        (owning(capacity={"field": "a[0]", "activeValue": 2}), "field names"),
        (scaling(capacity={"activeValue": 1, "inactiveValue": 2}), "must not exceed the active"),
        (scaling(capacity={"activeRange": RANGES["activeRange"]}), "both activeRange and inactiveRange"),
        (scaling(capacity={**RANGES, "activeRange": {"min": 3, "max": 2}}), "min must not exceed max"),
        (scaling(capacity=RANGES, of=Resource("apps", "v1", "deployments", "Deployment")), "ranges need"),
        (scaling(capacity={"activeValue": 1, "peaks": [{"schedule": TIDE}]}), "either value or range"),
        (scaling(capacity={**RANGES, "peaks": [{"schedule": TIDE, "value": 2}]}), "a range beside activeRange"),
        (scaling(capacity={"activeValue": 1, "peaks": [{"schedule": TIDE, "value": 2}] * 9}), "at most 8"),
        (owning(capacity={"field": "a", "activeValue": 1, "peaks": [{"schedule": TIDE, "value": 2}]}), "peaks needs"),
        (scaling(overrides=[{"name": "a", "active": True, "until": "forever"}]), "must be an instant"),
    ],
)
def test_specs_that_cannot_work_are_refused(plane, fleet, body, message):
    assert message in refusal(plane.api.create, body, dry_run=True)


@pytest.mark.contract("E2", "E4")
def test_the_controller_on_the_real_servers_field_management(plane, fleet, namespace):
    api, tide = plane.api, ProviderKind(plane.api, "Tide")
    tide.create(namespace, "tide", active=True)
    api.patch(*POOL, "synced", namespace, pool("synced", namespace), how="apply", field_manager="kustomize-controller")
    apps = Resource("apps", "v1", "deployments", "Deployment")
    for body in (owning("own", namespace), scaling("synced", namespace), scaling("web", namespace, of=apps)):
        api.create(body)
    api.create(pool("bare", namespace) | {"spec": {}})
    api.create(scaling("bare", namespace))

    def reason(name):
        return find_condition(api.get(*CAPACITY, name, namespace)["status"].get("conditions", []), "Ready") or {}

    def owned(spec):
        eventually(lambda: (api.find(*VM_POOL, "own", namespace) or {}).get("spec") == spec, 30, what=str(spec))

    with ManagerProcess(plane, "--controllers=scheduledcapacity", f"--namespaces={namespace}", account=FLEET_ACCOUNT):
        owned({"image": "a", "size": {"max": 9, "warm": 5}})
        api.patch(*CAPACITY, "own", namespace, {"spec": {"template": {"image": None}, "enabled": False}})
        owned({"size": {"max": 9, "warm": 0}})
        restored = {"ownerReferences": None, "annotations": {names.ANNOTATION_CAPACITY_UID: "earlier"}}
        api.patch(*VM_POOL, "own", namespace, {"metadata": restored, "spec": {"size": {"warm": 5}}})
        api.patch(*CAPACITY, "own", namespace, {"spec": {"killSwitch": True}})
        owned({"size": {"max": 9, "warm": 0}})
        eventually(lambda: "kustomize-controller" in reason("synced").get("message", ""), 30, what="the conflict")
        kept = find_condition(api.get(*CAPACITY, "synced", namespace)["status"]["conditions"], "SizeKept")
        assert (kept["status"], kept["reason"]) == ("True", "NoReplicas")
        eventually(lambda: reason("web").get("reason") == "TargetNotWritable", 30, what="the missing right")
        eventually(lambda: reason("bare").get("reason") == "TargetNotWritable", 30, what="the missing number")
        plane.kubectl(*reason("bare")["message"].partition(": kubectl ")[2].replace("NUMBER", "2").split())
        assert api.get(*POOL, "bare", namespace)["spec"]["replicas"] >= 2
    assert api.get(*POOL, "synced", namespace)["spec"] == {"replicas": 0}
    # The controller's apply of a new target, had somebody else been quicker.
    late = pool("synced", namespace, resourceVersion="1")
    assert "modified" in refusal(api.patch, *POOL, "synced", namespace, late, how="apply", field_manager="late")
