"""What the shipped role of owners allows, with kubectl and with the plugin, and that it takes nobody's right away."""

import json
import os
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path

import pytest

from controlplane import KubectlFailed
from fivespot.api import names
from fivespot.contract.reclaim import ANNOTATION_EMERGENCY, ANNOTATION_RECLAIM, RECLAIM_PREFIX
from harness import SERVICE_ACCOUNT, SYSTEM_NAMESPACE, ManagerProcess
from support import eventually, make_namespace
from support.machines import MACHINE, machine, schedule
from support.spec_edits import MACHINE_EDITS

pytestmark = pytest.mark.contract("B13.6")

POLICY = "scheduledmachine-owner"
MINE, THEIRS = f"{RECLAIM_PREFIX}mine", f"{RECLAIM_PREFIX}theirs"
THURSDAY = '{"from":"2037-01-08T08:00:00Z","until":"2037-01-08T18:00:00Z"}'
ODD = 'auth0|Zoë "O\'Neil" \\ {x}'


@dataclass
class Lab:
    """A namespace in which everybody has the owner's role. ``web`` is Ana's and the lab's, ``db`` is Bo's."""

    plane: object
    namespace: str

    def kubectl(self, user, *arguments, groups=(), stdin=None):
        """Return the refusal; "" if there is none."""
        who = (f"--as={user}", *(f"--as-group={group}" for group in groups))
        try:
            self.plane.kubectl(f"--namespace={self.namespace}", *who, *arguments, stdin=stdin)
        except KubectlFailed as error:
            return str(error)
        return ""

    def patch(self, user, change, name="web", **options):
        return self.kubectl(user, "patch", "sm", name, "--type=merge", f"--patch={json.dumps(change)}", **options)

    def annotate(self, user, annotations, name="web", **options):
        return self.patch(user, {"metadata": {"annotations": annotations}}, name, **options)

    def plugin(self, user, *arguments, group, verb="reclaim"):
        config = self.plane.user_kubeconfig(self.plane.folder / user, user, group=group, namespace=self.namespace)
        environment = {**os.environ, "PATH": str(Path(sys.executable).parent), "KUBECONFIG": str(config)}
        command = [self.plane.binaries.kubectl, "fivespot", verb, *arguments]
        return subprocess.run(command, env=environment, capture_output=True, text=True, timeout=120, check=False)

    def set(self, annotations):
        self.plane.api.patch(*MACHINE, "web", self.namespace, {"metadata": {"annotations": annotations}})

    def annotations(self):
        return self.plane.api.get(*MACHINE, "web", self.namespace)["metadata"]["annotations"]

    def grant(self, user, role):
        self.plane.kubectl("-n", self.namespace, "create", "rolebinding", user, role, f"--user={user}")


@pytest.fixture(scope="module")
def plane(installed_plane):
    plane = installed_plane
    plane.api.get("admissionregistration.k8s.io/v1", "ValidatingAdmissionPolicy", POLICY)
    return plane


@pytest.fixture
def lab(plane):
    lab = Lab(plane, make_namespace(plane.api, "lab"))
    for name, owners in (("web", {"users": ["ana", "auth0", ODD], "groups": ["lab"]}), ("db", {"users": ["bo"]})):
        body = machine(name, lab.namespace, owners=owners)
        body["metadata"] |= {"labels": {"rack": "1"}, "annotations": {"note": "a"}, "finalizers": ["example.com/a"]}
        plane.api.patch(*MACHINE, name, lab.namespace, body, how="apply", field_manager="gitops")
    everybody = ("--clusterrole=5spot-owner", "--group=system:authenticated")
    plane.kubectl("-n", lab.namespace, "create", "rolebinding", "owners", *everybody)
    probe = ("annotate", "sm", "db", "a=b", "--dry-run=server")
    eventually(lambda: POLICY in lab.kubectl("ana", *probe), what="the role and its policy")
    return lab


def test_an_owner_by_name_or_group_books_takes_back_and_undoes(lab):
    for user, groups in (("ana", ()), ("cy", ("staff", "lab")), (ODD, ())):
        for terms in (THURSDAY, "{}"):
            assert (
                lab.kubectl(user, "annotate", "sm", "web", f"{MINE}={user}|{terms}", "--overwrite", groups=groups) == ""
            )
            assert lab.annotations()[MINE] == f"{user}|{terms}"
        assert lab.kubectl(user, "annotate", "sm", "web", f"{MINE}-", groups=groups) == ""
        assert lab.annotations() == {"note": "a"}


def test_nobody_touches_anothers_server(lab):
    lab.plane.api.create(machine("unowned", lab.namespace))
    for user, name, groups in (("ana", "db", ()), ("ana", "unowned", ()), ("lab", "web", ("ana",))):
        assert "not yours" in lab.annotate(user, {MINE: f"{user}|{{}}"}, name, groups=groups)
    assert "is forbidden" in lab.patch("ana", {"spec": {"owners": {"users": ["ana"]}}}, "db")


def test_an_owner_changes_no_other_field(lab):
    owner = {"apiVersion": "v1", "kind": "ConfigMap", "name": "a", "uid": "1"}
    metadata = [
        {"labels": {"rack": "2"}},
        {"labels": None},
        {"annotations": {"note": None}},
        {"finalizers": None},
        {"finalizers": ["example.com/a", "example.com/b"]},
        {"ownerReferences": [owner]},
        {"generateName": "a"},
        {"managedFields": [{}]},
        *({"annotations": {key: "ana|{}"}} for key in ("note", names.ANNOTATION_PAUSED)),
        *({"annotations": {key: "ana|{}"}} for key in (ANNOTATION_RECLAIM, ANNOTATION_EMERGENCY)),
    ]
    # The policy for authors refuses other edits of the spec too, and whichever comes first is reported.
    stops = [{"spec": {"killSwitch": True}}, {"spec": {"enabled": False}}]
    for change in (*({"metadata": each} for each in metadata), *stops):
        assert "changes nothing but" in lab.patch("ana", change), change
    assert "is forbidden" in lab.patch("ana", {"spec": {"owners": MACHINE_EDITS["owners"]}})
    status = ("patch", "sm", "web", "--subresource=status", "--type=merge", '--patch={"status":{"phase":"Inactive"}}')
    for arguments in (status, ("delete", "sm", "web", "--wait=false")):
        assert "Forbidden" in lab.kubectl("ana", *arguments), arguments
    assert "Forbidden" in lab.kubectl("ana", "create", "-f", "-", stdin=json.dumps(machine("new", lab.namespace)))


def test_an_owner_neither_touches_somebody_elses_reclaim_nor_forges_an_author(lab):
    lab.set({THEIRS: f"{ODD}|{THURSDAY}", ANNOTATION_RECLAIM: '{"by":"auth0"}', ANNOTATION_EMERGENCY: "{}"})
    # The name of this owner is the beginning of the other's, up to a bar.
    for value in (None, "auth0|{}", f"{ODD}|{{}}"):
        assert "somebody else's" in lab.annotate("auth0", {THEIRS: value})
    for key in (ANNOTATION_RECLAIM, ANNOTATION_EMERGENCY):
        assert "changes nothing but" in lab.annotate("auth0", {key: None})
    for value in ("ana|{}", f"{ODD}|{{}}", "auth0x|{}", "auth0", "{}", "", "auth0|" + " " * 4096):
        assert "your own name" in lab.annotate("auth0", {MINE: value}), value


def test_an_owner_has_at_most_sixteen(lab):
    assert lab.annotate("ana", {f"{MINE}-{number}": "ana|{}" for number in range(16)}) == ""
    assert "end one first" in lab.annotate("ana", {MINE: "ana|{}"})
    assert lab.annotate("ana", {MINE: "ana|{}", f"{MINE}-0": None}) == ""


def test_an_owner_with_sixteen_bookings_can_take_the_server_back(lab):
    booking = 'ana|{"from":"2099-01-01T00:00:00Z"}'
    assert lab.annotate("ana", {f"{MINE}-{number}": booking for number in range(16)}) == ""
    assert "end one first" in lab.annotate("ana", {MINE: booking})
    assert lab.annotate("ana", {MINE: 'ana|{"reason":"from","now":true}'}) == ""
    for eighteenth in (booking, "ana|{}"):
        assert "end one first" in lab.annotate("ana", {f"{MINE}-16": eighteenth})


def test_an_owner_uses_the_plugin(lab):
    expired = 'bo|{"until":"2020-01-01T00:00:00Z"}'
    lab.set({THEIRS: expired, ANNOTATION_EMERGENCY: "{}"})

    def run(*arguments, code=0):
        done = lab.plugin("cy", *arguments, group="lab")
        assert done.returncode == code, done.stdout + done.stderr
        return done.stdout + done.stderr

    [booked] = json.loads(run("web", "--from=2033-01-06T08:00:00Z", "--for=10h", "--output=json"))
    run("web", "--for=2h", "--now")
    listed = json.loads(run("--list", "--output=json"))
    assert [(each["by"], each["inForce"]) for each in listed] == [("", True), ("cy", True), ("cy", False)]
    assert "ends no emergency" in " ".join(run("web", "--end", code=1).split())
    run("web", "--end", booked["reclaim"]["name"])
    assert lab.annotations() == {"note": "a", THEIRS: expired, ANNOTATION_EMERGENCY: "{}"}
    assert "not yours" in run("db", "--for=2h", code=1)


def test_the_role_takes_no_right_from_an_editor_or_the_manager_even_if_everybody_has_it(lab):
    lab.set({THEIRS: "bo|{}"})
    lab.grant("editor", "--clusterrole=5spot-edit")
    change = {"metadata": {"annotations": {THEIRS: None, ANNOTATION_RECLAIM: "{}"}}, "spec": {"killSwitch": True}}
    eventually(lambda: lab.patch("editor", change) == "", what="the editor's patch")
    manager = f"system:serviceaccount:{SYSTEM_NAMESPACE}:{SERVICE_ACCOUNT}"
    assert lab.patch(manager, {"metadata": {"finalizers": ["example.com/a", names.FINALIZER]}}) == ""


def test_the_policy_leaves_alone_who_may_only_patch_and_an_admin_can_bind_the_role(plane, lab):
    plane.kubectl("-n", lab.namespace, "delete", "rolebinding", "owners")
    plane.kubectl("-n", lab.namespace, "create", "role", "patcher", "--verb=get,patch", "--resource=scheduledmachines")
    lab.grant("script", "--role=patcher")
    eventually(lambda: lab.annotate("script", {ANNOTATION_RECLAIM: "{}"}) == "", what="the script's patch")
    binder = ("--verb=create", "--resource=rolebindings")
    plane.kubectl("-n", lab.namespace, "create", "role", "binder", *binder)
    plane.kubectl("-n", lab.namespace, "create", "rolebinding", "binder", "--role=binder", "--user=admin")
    lab.grant("admin", "--clusterrole=5spot-admin")
    bind = ("create", "rolebinding", "owners", "--clusterrole=5spot-owner", "--user=ana")
    eventually(lambda: lab.kubectl("admin", *bind) == "", what="the admin's binding")


def test_after_a_change_of_owner_commands_answer_within_the_role_and_their_advice_works(plane, lab):
    always = {"timezone": "UTC", "windows": [{"days": ["mon-sun"], "start": "00:00", "end": "24:00"}]}
    plane.api.create(schedule("hours", lab.namespace, always))
    lab.set({THEIRS: "former|{}"})
    with ManagerProcess(plane):
        plane.kubectl("-n", lab.namespace, "wait", "sm/web", "--for=condition=Ready", "--timeout=100s")
    why = lab.plugin("ana", "web", "-o", "json", group="staff", verb="why")
    answer = json.loads(why.stdout)
    assert (why.returncode, answer["state"]["phase"], answer["notRead"]) == (0, "Inactive", []), why.stdout
    [remedy] = answer["remedies"]
    assert remedy["code"] == "AskOperator"

    for user, ending in (("ana", "--end"), ("former", "--end=theirs")):
        refused = lab.plugin(user, "web", ending, group="staff")
        assert (refused.returncode, remedy["command"] in refused.stderr) == (1, True), refused.stderr
    assert lab.plugin("operator", *remedy["command"].split()[2:], group="system:masters").returncode == 0
    assert THEIRS not in lab.annotations()
