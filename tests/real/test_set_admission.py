"""Who may write a ScheduledMachineSet, and what its controller's account may do, under the shipped manifests."""

import json
from contextlib import ExitStack

import pytest
import yaml

from controlplane import Api, ApiError, select
from fivespot.api import names
from fivespot.contract.reclaim import ANNOTATION_EMERGENCY, ANNOTATION_RECLAIM
from harness import FLEET_ACCOUNT, MANIFESTS, SYSTEM_NAMESPACE, ManagerProcess
from support import eventually, make_namespace
from support.machines import MACHINE, bootstrap, infrastructure, machine
from support.rig.handle import Handle
from support.spec_edits import HOST_EDITS, MACHINE_EDITS, SET_EDITS

pytestmark = pytest.mark.contract("D8")

SET = ("5spot.finos.org/v1alpha1", "ScheduledMachineSet")
RIGHTS = {
    "machines": ("cluster.x-k8s.io", "machines", "create"),
    "bootstrap": (bootstrap()["apiVersion"].split("/")[0], "*", "create"),
    "infrastructure": (infrastructure()["apiVersion"].split("/")[0], "*", "create"),
    **{verb: (names.GROUP, names.PLURAL, verb) for verb in ("create", "patch", "delete")},
}


def a_set(namespace, hosts=("a",), *, spec=None, **template):
    body = {"template": {"spec": machine("a", namespace, **template)["spec"]}, "hosts": [{"name": n} for n in hosts]}
    metadata = {"name": "lab", "namespace": namespace}
    return {"apiVersion": SET[0], "kind": SET[1], "metadata": metadata, "spec": body | (spec or {})}


def refusal(call, *arguments, **options):
    try:
        call(*arguments, **options)
    except ApiError as error:
        return error.body["message"]
    return ""


@pytest.fixture(scope="module")
def plane(installed_plane):
    plane = installed_plane
    plane.api.get("admissionregistration.k8s.io/v1", "ValidatingAdmissionPolicy", names.ADMISSION_POLICY)
    plane.api.create(a_set("default"))
    path = f"/apis/{SET[0]}/namespaces/default/scheduledmachinesets/lab"
    orphaning = {"propagationPolicy": "Orphan", "dryRun": "All"}
    # The policy that refuses this is bound last.
    eventually(
        lambda: "whenRemoved" in refusal(plane.api.request, "DELETE", path, query=orphaning), what="the policies"
    )
    return plane


@pytest.fixture
def namespace(plane):
    return make_namespace(plane.api, "tenant")


def account(plane, namespace, name):
    return Api(plane.url, ca_file=plane.ca_file, token=plane.service_account_token(namespace, name))


@pytest.fixture
def author(plane, namespace):
    """Makes a user who may do anything to sets, and has all of ``RIGHTS`` but the named ones."""

    def make(*lacking):
        rights = [(names.GROUP, "scheduledmachinesets", "*"), *(r for n, r in RIGHTS.items() if n not in lacking)]
        rules = [{"apiGroups": [group], "resources": [plural], "verbs": [verb]} for group, plural, verb in rights]
        metadata, rbac = {"name": "author", "namespace": namespace}, "rbac.authorization.k8s.io"
        plane.api.create({"apiVersion": "v1", "kind": "ServiceAccount", "metadata": metadata})
        plane.api.create({"apiVersion": f"{rbac}/v1", "kind": "Role", "metadata": metadata, "rules": rules})
        binding = {"roleRef": {"apiGroup": rbac, "kind": "Role", "name": "author"}}
        binding["subjects"] = [{"kind": "ServiceAccount", **metadata}]
        plane.api.create({"apiVersion": f"{rbac}/v1", "kind": "RoleBinding", "metadata": metadata, **binding})
        client = stack.enter_context(account(plane, namespace, "author"))
        eventually(lambda: not refusal(client.list, *SET, namespace), what="the role is in force")
        return client

    with ExitStack() as stack:
        yield make


@pytest.mark.parametrize("lacking", RIGHTS)
def test_an_author_needs_every_right_that_the_set_uses(author, namespace, lacking):
    assert "you may not" in refusal(author(lacking).create, a_set(namespace, spec={"adopt": True}))


def test_an_author_without_rights_can_stop_a_set_and_change_nothing_else(plane, author, namespace):
    plane.api.create(a_set(namespace))
    outsider = author(*RIGHTS)

    def edit(template=None, **spec):
        return refusal(outsider.patch, *SET, "lab", namespace, {"spec": {"template": {"spec": template or {}}, **spec}})

    assert "you may not" in edit(hosts=[{"name": "a"}, {"name": "b"}])
    for field, value in HOST_EDITS.items():
        assert "you may not" in edit({"killSwitch": True}, hosts=[{"name": "a", field: value}]), field
    for field in MACHINE_EDITS.keys() - {"clusterName", "hostID"}:
        assert "you may not" in edit({"killSwitch": True, field: MACHINE_EDITS[field]}), field
    for field, value in SET_EDITS.items():
        change = {field: value, "template": {"spec": {"enabled": False}, **(value if field == "template" else {})}}
        assert "you may not" in refusal(outsider.patch, *SET, "lab", namespace, {"spec": change}), field
    assert edit({"killSwitch": True}) == edit({"enabled": False}) == ""
    assert "you may not" in edit({"killSwitch": False})
    assert "you may not" in edit({"enabled": True})


def test_the_label_of_a_set_gives_a_user_no_right(author, namespace):
    body = machine("a", namespace)
    body["metadata"]["labels"] = {names.LABEL_SET: "lab"}
    assert "you may not create machines" in refusal(author("machines").create, body)


def test_nobody_has_the_set_start_or_delete_a_machine_by_writing_its_marks(plane, author, namespace):
    member = machine("a", namespace, killSwitch=True)
    member["metadata"] |= {"labels": {names.LABEL_SET: "lab"}, "annotations": {names.ANNOTATION_SET_APPLIED: "{}"}}
    plane.api.create(member)
    plane.api.create(machine("other", namespace))
    editor = author("machines", "delete")

    def edit(name, **metadata):
        return refusal(editor.patch, *MACHINE, name, namespace, {"metadata": metadata})

    assert "only the set" in edit("a", annotations={names.ANNOTATION_SET_APPLIED: '{"stops": ["killSwitch"]}'})
    assert "only the set" in edit("a", labels={names.LABEL_SET: "another"})
    assert "only the set" in edit("other", labels={names.LABEL_SET: "lab"})
    assert refusal(editor.patch, *MACHINE, "a", namespace, {"spec": {"enabled": False}}) == ""
    assert edit("a", labels={"rack": "1"}, annotations={names.ANNOTATION_SET_APPLIED: None}) == ""
    assert edit("a", labels=None) == ""


@pytest.mark.parametrize(
    ("template", "said"),
    [
        ({"bootstrapSpec": bootstrap(apiVersion="rbac.authorization.k8s.io/v1")}, "must be of the group"),
        ({"machineTemplate": {"labels": {"node-role.kubernetes.io/control-plane": ""}}}, "must not give power"),
        ({"nodeDrainTimeout": "soon"}, "spec.template.spec.nodeDrainTimeout"),
    ],
)
def test_the_template_is_judged_as_a_scheduled_machine(plane, namespace, template, said):
    assert said in refusal(plane.api.create, a_set(namespace, **template))


def test_no_rule_of_the_policy_passes_over_the_template(plane):
    policy = yaml.safe_load((MANIFESTS / "admission" / "policy.yaml").read_text())["spec"]
    rules = [rule for rule in (*policy["variables"], *policy["validations"]) if rule.get("name") != "spec"]
    assert "object.spec" not in json.dumps(rules)


def test_duplicates_and_too_many_hosts_are_refused_by_name(plane, namespace):
    assert '"name":"twice"' in refusal(plane.api.create, a_set(namespace, ["twice", "b", "twice"]))
    many = [f"host-{number}" for number in range(2001)]
    assert "move host-2000 " in refusal(plane.api.create, a_set(namespace, many))
    assert refusal(plane.api.create, a_set(namespace, many[:-1]), dry_run=True) == ""


def test_a_deletion_that_means_to_keep_the_members_has_to_say_so_in_the_spec(plane, namespace):
    plane.api.create(a_set(namespace))
    path = f"/apis/{SET[0]}/namespaces/{namespace}/scheduledmachinesets/lab"
    for options in ({"propagationPolicy": "Orphan"}, {"orphanDependents": "true"}):
        assert "whenRemoved" in refusal(plane.api.request, "DELETE", path, query=options)
    plane.api.patch(*SET, "lab", namespace, {"spec": {"whenRemoved": "Keep"}})
    plane.kubectl("delete", "sms", "lab", "-n", namespace, "--cascade=orphan", "--wait=false")


def test_sets_can_be_deleted_as_the_deletion_of_a_namespace_does_it(plane, namespace):
    plane.api.create(a_set(namespace))
    plane.api.request("DELETE", f"/apis/{SET[0]}/namespaces/{namespace}/scheduledmachinesets")
    assert plane.api.list(*SET, namespace) == []


def test_the_controllers_account_can_do_no_more_than_a_set_does(plane, namespace):
    plane.api.create(a_set(namespace))
    plane.api.create(machine("other", namespace))
    member, claims = machine("a", namespace), (names.ANNOTATION_PAUSED, ANNOTATION_RECLAIM, ANNOTATION_EMERGENCY)
    claims += (f"{ANNOTATION_RECLAIM}.thursday",)
    member["metadata"] |= {"labels": {names.LABEL_SET: "lab"}, "annotations": dict.fromkeys(claims, "")}
    plane.api.create(member)
    with account(plane, SYSTEM_NAMESPACE, FLEET_ACCOUNT) as fleet:
        ends = [{"metadata": {"annotations": {claim: None}}} for claim in claims]
        refusals = [
            refusal(fleet.patch, *MACHINE, "other", namespace, {"spec": {"enabled": False}}),
            *(refusal(fleet.patch, *MACHINE, "a", namespace, end) for end in ends),
            refusal(fleet.patch, *MACHINE, "a", namespace, {"metadata": {"finalizers": ["example.com/x"]}}),
            refusal(fleet.delete, *MACHINE, "a", namespace),
            refusal(fleet.patch, *SET, "lab", namespace, {"spec": {"template": {"spec": {"killSwitch": True}}}}),
        ]
    assert all("scheduledmachineset-controller" in each for each in refusals), refusals


def test_the_shipped_rights_suffice_from_adoption_to_a_foreground_deletion(plane, author, namespace):
    api, user = plane.api, author()
    api.create(machine("a", namespace))

    def members():
        listed = api.list(*MACHINE, namespace)
        return {m["metadata"]["name"]: m for m in listed if names.LABEL_SET in m["metadata"].get("labels", {})}

    flags = ("--controllers=scheduledmachineset", "--require-admission-policy", f"--namespaces={namespace}")
    with ManagerProcess(plane, *flags, account=FLEET_ACCOUNT):
        user.create(a_set(namespace, "ab", spec={"adopt": True, "maxStarting": 1}))
        eventually(lambda: len(members()) == 2, what="one is adopted, one created")
        user.patch(*SET, "lab", namespace, {"spec": {"template": {"spec": {"priority": 7}}}})
        eventually(lambda: {m["spec"]["priority"] for m in members().values()} == {7}, what="the edit arrives")
        eventually(lambda: api.get(*SET, "lab", namespace)["status"]["outdated"] == 0, what="status says so")
        plane.kubectl("delete", "sms", "lab", "-n", namespace, "--cascade=foreground", "--wait=false")
        eventually(lambda: [m["spec"]["enabled"] for m in members().values()] == [False] * 2, what="both are disabled")
        for name, member in members().items():
            assert "deletionTimestamp" not in member["metadata"]
            down = {"phase": "Disabled", "observedGeneration": member["metadata"]["generation"]}
            api.patch_status(*MACHINE, name, namespace, down)
        eventually(lambda: not members() and not api.find(*SET, "lab", namespace), what="all is gone")
    fleet = f"system:serviceaccount:{SYSTEM_NAMESPACE}:{FLEET_ACCOUNT}"
    assert select(plane.audit(), user=fleet, code=403, namespace=namespace) == []


def test_the_schedule_of_a_host_has_to_be_of_the_providers_group_as_that_of_the_template(author, namespace):
    user = author()
    body = a_set(namespace)
    own = HOST_EDITS["schedule"]
    body["spec"]["hosts"][0]["schedule"] = own | {"apiVersion": "example.com/v1"}
    assert "spec.hosts[0].schedule.apiVersion" in refusal(user.create, body)
    body["spec"]["hosts"] = [{"name": f"host-{number}", "schedule": own} for number in range(2000)]
    assert refusal(user.create, body) == ""


@pytest.mark.contract("D9.2", "B15.6")
def test_the_shipped_rights_suffice_to_move_a_booked_member_and_to_let_a_deleted_one_go(plane, namespace):
    member = Handle(plane.api, namespace, "a", kind=MACHINE)
    flags = ("--controllers=scheduledmachineset", "--require-admission-policy", f"--namespaces={namespace}")
    with ManagerProcess(plane, *flags, account=FLEET_ACCOUNT):
        spec = a_set(namespace)["spec"]
        member.of(SET, "lab").add(spec | {"hosts": [{"name": "a", "hostID": "SN-1"}]})
        member.until(member.find, what="it is created")
        booking = {f"{ANNOTATION_RECLAIM}.trip": 'user7|{"from":"2099-01-01T00:00:00Z"}'}
        member.patch(metadata={"annotations": booking, "finalizers": [names.FINALIZER]})
        member.of(SET, "lab").edit(hosts=[])
        member.until(lambda: not member.get()["spec"]["enabled"], what="it is removed")
        member.patch(status={"phase": "Disabled", "observedGeneration": member.get()["metadata"]["generation"]})
        member.of(SET, "next").add(spec | {"hosts": [{"name": "a", "hostID": "SN-2"}]})
        member.until(lambda: member.get()["spec"]["hostID"] == "SN-2", what="the next set has it")
        assert "SN-1" in member.get()["metadata"]["annotations"][names.ANNOTATION_BOOKED_SERVERS]
        member.delete()
        member.of(SET, "next").edit(hosts=[])
        member.until(lambda: "unlisted_since" in member.get()["metadata"]["annotations"][names.ANNOTATION_SET_APPLIED])


@pytest.mark.contract("B18.4")
@pytest.mark.parametrize("on_failure", [{}, {"onScheduleFailure": "Keep"}, {"onScheduleFailure": "HandBack"}], ids=str)
def test_the_guard_rules_out_keep_in_a_set_as_in_a_machine(plane, namespace, on_failure):
    handback = {"deadline": "0s", "enforceOnHost": True, **on_failure}
    for body in (a_set(namespace, handback=handback), machine("alone", namespace, handback=handback)):
        refused = refusal(plane.api.create, body)
        assert "onScheduleFailure" in refused if "Keep" in on_failure.values() else refused == ""
