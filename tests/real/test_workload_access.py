"""The rights and the admission policy that come with access to workload clusters, and a manager under them."""

import base64
import json
import re
import subprocess
import sys
from functools import partial
from urllib.parse import urlsplit

import pytest

from controlplane import Api, ApiError, read_crds, select
from harness import MANAGER_USER, MANIFESTS, SERVICE_ACCOUNT, SYSTEM_NAMESPACE, ManagerProcess, install
from harness.workload import allow_access
from support import eventually
from support.doc_pages import manifests_of
from support.machines import MACHINE, bootstrap, machine, taint
from support.rbac import grant
from support.spec_edits import ACCESS_EDITS, PLAIN_EDITS
from support.transcript import DOCS

ON, OFF = "with-access", "without-access"
RBAC = "rbac.authorization.k8s.io"
SETS = ("5spot.finos.org/v1alpha1", "ScheduledMachineSet")
KATA_ROLE = DOCS.parent / "manifests/users/read-kata.yaml"
ADMITTED = "5spot.finos.org/admitted"


@pytest.fixture(scope="module")
def plane(module_control_plane):
    """The default installation, with the objects ``old`` and ``older`` from before access was turned on."""
    # A server that streams lists would hide that a role lacks the verb `list`.
    flags = ["--feature-gates=WatchList=false"]
    plane = module_control_plane(crds=read_crds(MANIFESTS / "crds"), apiserver_arguments=flags)
    install(plane)
    for name in (ON, OFF):
        plane.api.create({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}})
    for name in ("old", "older"):
        plane.api.create(machine(name, ON, nodeTaints=ACCESS_EDITS["nodeTaints"]))
    plane.rights_before = rights_on_secrets(plane, ON)
    plane.rule = allow_access(plane, ON)
    return plane


def rights_on_secrets(plane, namespace):
    def allowed(verb):
        spec = {
            "user": MANAGER_USER,
            "resourceAttributes": {"verb": verb, "resource": "secrets", "namespace": namespace},
        }
        review = {"apiVersion": "authorization.k8s.io/v1", "kind": "SubjectAccessReview", "metadata": {}, "spec": spec}
        return plane.api.create(review)["status"]["allowed"]

    return set(filter(allowed, ("get", "list", "watch", "create", "update", "patch", "delete", "deletecollection")))


def client(plane, namespace, account):
    return Api(plane.url, ca_file=plane.ca_file, token=plane.service_account_token(namespace, account))


@pytest.fixture(scope="module")
def tenant(plane):
    """May write ScheduledMachines in both namespaces, and get no Secret but ``own`` and that of Cluster ``mine``."""
    plane.api.create({"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": "tenant", "namespace": ON}})
    groups = ["cluster.x-k8s.io", "bootstrap.cluster.x-k8s.io", "infrastructure.cluster.x-k8s.io"]
    rules = [
        {"apiGroups": ["5spot.finos.org", *groups], "resources": ["*"], "verbs": ["get", "create", "patch", "delete"]},
        {"apiGroups": [""], "resources": ["secrets"], "resourceNames": ["own", "mine-kubeconfig"], "verbs": ["get"]},
    ]
    head = {"apiVersion": f"{RBAC}/v1", "metadata": {"name": "tenant"}}
    binding = {
        "roleRef": {"apiGroup": RBAC, "kind": "ClusterRole", "name": "tenant"},
        "subjects": [{"kind": "ServiceAccount", "name": "tenant", "namespace": ON}],
    }
    grant(
        plane.api, [{**head, "kind": "ClusterRole", "rules": rules}, {**head, "kind": "ClusterRoleBinding", **binding}]
    )
    with client(plane, ON, "tenant") as api:
        yield api


def refused(write, *arguments, **options):
    """The policy's message; empty if the write passes."""
    try:
        write(*arguments, **options)
    except ApiError as error:
        message = error.body["message"]
    else:
        return ""
    assert f"ValidatingAdmissionPolicy 'scheduledmachine-workload-access-{ON}'" in message, message
    return message


@pytest.mark.contract("F1")
def test_the_manager_has_rights_on_secrets_only_where_access_was_turned_on(plane):
    assert plane.rights_before == set()
    assert rights_on_secrets(plane, ON) == {"get", "list", "watch", "create", "delete"}
    assert [rights_on_secrets(plane, namespace) for namespace in (OFF, SYSTEM_NAMESPACE, "")] == [set()] * 3


def test_doctor_expects_those_rights_where_the_manager_has_the_flag(plane, tmp_path):
    flags = [f"--namespaces={ON},{OFF}", f"--workload-namespaces={ON},{OFF}"]
    added = [{"op": "add", "path": "/spec/template/spec/containers/0/args/-", "value": flag} for flag in flags]
    plane.api.patch("apps/v1", "Deployment", SERVICE_ACCOUNT, SYSTEM_NAMESPACE, added, how="json")
    command = [sys.executable, "-m", "fivespot.cli", "doctor", "--check=rights", "--check=surplus", "-o", "json"]
    done = subprocess.run(
        [*command, f"--kubeconfig={plane.kubeconfig(tmp_path / 'admin')}"], capture_output=True, check=False
    )
    rights, surplus = (check["findings"] for check in json.loads(done.stdout)["checks"])
    assert [each["code"] for each in rights if f"secrets in namespace {OFF}" in str(each)] == ["RightMissing"], rights
    assert (ON in str(rights), surplus) == (False, [])


@pytest.mark.contract("F3")
@pytest.mark.parametrize("field", ACCESS_EDITS)
def test_whoever_uses_a_feature_must_be_allowed_to_get_its_secret(tenant, field):
    create, spec = partial(refused, tenant.create, dry_run=True), {field: ACCESS_EDITS[field]}
    secret = "other" if field == "kubeconfigSecretRef" else "prod-kubeconfig"
    assert f"Secret {secret} " in create(machine("new", ON, **spec))
    assert create(machine("new", ON, **spec | {"kubeconfigSecretRef": {"name": "own"}})) == ""
    assert create(machine("new", OFF, **spec)) == ""
    assert create(machine("new", ON, nodeTaints=[])) == ""


@pytest.mark.contract("F1")
def test_without_access_an_object_with_these_fields_is_applied_again_and_edited_by_anybody(plane, tenant):
    """The values are ones that the schema has always admitted, although nothing can have these names."""
    kata = {"kind": "Secret", "name": "A b", "namespace": "kube-system", "restartService": "-x"}
    body = machine("stored", OFF, **ACCESS_EDITS | {"kata": kata, "kubeconfigSecretRef": {"name": "A b", "key": "/"}})
    stored = plane.api.create(body)
    again = tenant.patch(*MACHINE, "stored", OFF, {"spec": body["spec"]})
    assert (again["spec"], again["metadata"]["generation"]) == (stored["spec"], 1)
    for change in ({"priority": 1}, {"killIfCommands": ["other"]}, {"kata": None, "kubeconfigSecretRef": None}):
        assert refused(tenant.patch, *MACHINE, "stored", OFF, {"spec": change}) == ""


@pytest.mark.contract("F3")
def test_only_edits_that_bear_on_access_are_judged(plane, tenant):
    def edit(**change):
        return refused(tenant.patch, *MACHINE, "older", ON, change)

    assert edit(spec={"killSwitch": True}) == edit(spec={"priority": 1}) == edit(metadata={"labels": {"a": "b"}}) == ""
    assert edit(spec=PLAIN_EDITS) == ""
    assert edit(metadata={"annotations": {ADMITTED: plane.rule}})
    assert edit(metadata={"annotations": {"5spot.finos.org/set-admission": "2999-01-01T00:00:00Z"}})
    assert edit(spec={"nodeTaints": [taint("example.com/other")]})
    assert edit(spec={"nodeTaints": None})
    assert edit(spec={"kubeconfigSecretRef": {"name": "own"}}, metadata={"annotations": {ADMITTED: plane.rule}}) == ""
    assert edit(spec={"kubeconfigSecretRef": None, "nodeTaints": None})


@pytest.mark.contract("F3")
def test_the_author_of_a_set_is_judged_in_place_of_its_controller(plane, tenant):
    def hosts(**spec):
        spec = {"template": {"spec": machine("", ON, killIfCommands=["trader"], **spec)["spec"]}, "hosts": []}
        return {"apiVersion": SETS[0], "kind": SETS[1], "metadata": {"name": "rack", "namespace": ON}, "spec": spec}

    assert refused(tenant.create, hosts())
    tenant.create(hosts(kubeconfigSecretRef={"name": "own"}))
    assert refused(tenant.patch, *SETS, "rack", ON, {"spec": {"template": {"spec": {"kubeconfigSecretRef": None}}}})
    plane.api.create({**hosts(), "metadata": {"name": "theirs", "namespace": ON}})
    plane.api.patch(*SETS, "theirs", ON, {"spec": {"hosts": [{"name": f"host-{n}"} for n in range(2000)]}})
    assert refused(tenant.patch, *SETS, "theirs", ON, {"spec": {"hosts": [{"name": "mine"}]}})
    assert refused(tenant.patch, *SETS, "theirs", ON, {"spec": {"template": {"spec": {"killSwitch": True}}}}) == ""
    member = machine("host", ON, killIfCommands=["trader"])
    member["metadata"]["labels"] = {"5spot.finos.org/set": "rack"}
    with client(plane, SYSTEM_NAMESPACE, "5spot-fleet") as api:
        assert refused(api.create, member, dry_run=True) == ""
    plane.api.delete(*SETS, "theirs", ON)


@pytest.mark.contract("F3")
def test_the_kubeconfig_that_outlasts_the_fields_is_judged_too(plane, tenant):
    def name_in_status(name):
        return refused(tenant.patch_status, *MACHINE, "lingering", ON, {"kubeconfig": {"name": name}})

    # The tenant may get the default Secret of this Cluster.
    plane.api.create(machine("lingering", ON, clusterName="mine", kubeconfigSecretRef={"name": "other"}))
    assert "Secret other " in refused(tenant.patch, *MACHINE, "lingering", ON, {"spec": {"kubeconfigSecretRef": None}})
    assert name_in_status("other")
    assert name_in_status("own") == ""


@pytest.mark.contract("F3.1", "D8")
def test_a_set_removes_no_field_of_access_that_its_author_could_not(plane, tenant):
    api, armed = plane.api, {field: ACCESS_EDITS[field] for field in ("killIfCommands", "nodeTaints")}

    def a_set(name, *hosts, adopt=False, **fields):
        spec = {"template": {"spec": machine("", ON, **fields)["spec"]}, "hosts": [{"name": host} for host in hosts]}
        metadata = {"name": name, "namespace": ON}
        return {"apiVersion": SETS[0], "kind": SETS[1], "metadata": metadata, "spec": spec | {"adopt": adopt}}

    def fields(name):
        spec = (api.find(*MACHINE, name, ON) or {}).get("spec", {})
        return {field: spec[field] for field in armed if spec.get(field)}

    def is_refused(name, host):
        host_notes = api.get(*SETS, name, ON)["status"].get("trouble", ())
        return any(each["name"] == host and "that it has not written" in each["message"] for each in host_notes)

    def member_of(name):
        return (api.find(*MACHINE, name, ON) or {}).get("metadata", {}).get("labels", {}).get("5spot.finos.org/set")

    api.create(machine("taken", ON, **armed))
    api.create(machine("plain", ON))
    orphan = machine("orphan", ON, **armed)
    orphan["metadata"]["labels"] = {"5spot.finos.org/set": "grab"}
    api.create(orphan)
    api.create(a_set("admins", "listed", **armed))
    assert refused(tenant.patch, *SETS, "admins", ON, {"spec": {"adopt": True}})
    with ManagerProcess(plane, "--controllers=scheduledmachineset", f"--namespaces={ON}", account="5spot-fleet"):
        eventually(lambda: fields("listed") == armed, what="the administrator's set has written its member")
        tenant.create(a_set("grab", "taken", "plain", "orphan", "edited", adopt=True))
        eventually(lambda: member_of("plain") == member_of("edited") == "grab", what="the others are members")
        api.patch(*MACHINE, "edited", ON, {"spec": armed})
        tenant.patch(*SETS, "grab", ON, {"spec": {"template": {"spec": {"priority": 9}}}})
        for host in ("taken", "orphan", "edited"):
            eventually(partial(is_refused, "grab", host), what=f"the write to {host} is refused")
            assert fields(host) == armed

        api.patch(*SETS, "admins", ON, {"spec": {"template": {"spec": dict.fromkeys(armed)}}})
        eventually(lambda: not fields("listed"), what="a set removes what it wrote")
        api.patch(*MACHINE, "taken", ON, {"spec": dict.fromkeys(armed)})
        tenant.patch(*SETS, "grab", ON, {"spec": {"maxStarting": 9}})
        eventually(lambda: member_of("taken") == "grab", what="the remedy works")


@pytest.mark.contract("F7")
def test_the_managers_account_writes_no_secret_but_the_copy(plane):
    uid = plane.api.get(*MACHINE, "older", ON)["metadata"]["uid"]
    owner = {"apiVersion": MACHINE[0], "kind": MACHINE[1], "name": "older", "uid": uid}

    def secret(name="older-kata", owners=(owner,), **fields):
        metadata = {"name": name, "namespace": ON, "ownerReferences": list(owners)}
        body = {"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "type": "5spot.finos.org/kata"}
        return {**body, "stringData": {"kata.toml": "a"}, **fields}

    plane.api.create(secret("theirs", (), type="Opaque"))
    token = secret(type="kubernetes.io/service-account-token")
    token["metadata"]["annotations"] = {"kubernetes.io/service-account.name": "tenant"}
    with client(plane, SYSTEM_NAMESPACE, SERVICE_ACCOUNT) as api:
        for body in (secret("older-kubeconfig"), secret(owners=()), secret(stringData={"value": "a"}), token):
            assert refused(api.create, body)
        assert refused(api.delete, "v1", "Secret", "theirs", ON)
        api.create(secret())
        api.delete("v1", "Secret", "older-kata", ON)


@pytest.fixture(scope="module")
def connected(plane):
    """The control plane is its own workload cluster, for the user with the small role."""
    api, url = plane.api, urlsplit(plane.url)
    plane.kubectl("apply", "-f", str(MANIFESTS / "users/cluster-api.yaml"))
    text = plane.user_kubeconfig(plane.folder / "cluster-api.conf", "cluster-api").read_text()
    where = {"name": "prod-kubeconfig", "namespace": ON}
    api.create({"apiVersion": "v1", "kind": "Secret", "metadata": where, "stringData": {"value": text}})
    endpoint = {"controlPlaneEndpoint": {"host": url.hostname, "port": url.port}}
    where = {"name": "prod", "namespace": ON}
    api.create({"apiVersion": "cluster.x-k8s.io/v1beta2", "kind": "Cluster", "metadata": where, "spec": endpoint})


def kata_source(api, name="kata-settings"):
    source = {"name": name, "namespace": SYSTEM_NAMESPACE}
    api.create({"apiVersion": "v1", "kind": "ConfigMap", "metadata": source, "data": {"kata-containers.toml": "one"}})
    return {"kata": {"kind": "ConfigMap", "name": name}, "bootstrapSpec": bootstrap(kind="KubeadmConfig")}


@pytest.mark.contract("F1", "F3", "F7")
@pytest.mark.usefixtures("connected")
def test_a_manager_with_these_rights_admits_connects_and_copies(plane):
    api, spec = plane.api, kata_source(plane.api)
    for namespace in (ON, OFF):
        api.create(machine("web", namespace, **spec))

    def condition(name, type_, namespace=ON):
        conditions = api.get(*MACHINE, name, namespace).get("status", {}).get("conditions", ())
        return next((entry for entry in conditions if entry["type"] == type_), {})

    def copy():
        found = api.find("v1", "Secret", "web-kata", ON)
        return found and base64.b64decode(found["data"]["kata.toml"])

    start = len(plane.audit())
    with ManagerProcess(plane, f"--workload-namespaces={ON}", "--controllers=scheduledmachine"):
        eventually(lambda: condition("web", "KataConfigured").get("reason") == "SourceUnreadable", what="it is refused")
        grant(api, manifests_of(KATA_ROLE))
        eventually(lambda: copy() == b"one", what="the source is copied")
        api.patch("v1", "ConfigMap", "kata-settings", SYSTEM_NAMESPACE, {"data": {"kata-containers.toml": "two"}})
        eventually(lambda: copy() == b"two", what="the copy follows")
        api.patch(*MACHINE, "web", ON, {"spec": {"kata": None}})
        eventually(lambda: copy() is None, what="the copy goes")

        eventually(lambda: condition("old", "ChildClusterReachable").get("reason") == "NotAdmitted", what="it is old")
        plane.kubectl(*re.search("kubectl (.*)", condition("old", "ChildClusterReachable")["message"])[1].split())
        eventually(lambda: condition("old", "ChildClusterReachable")["status"] == "True", what="it is admitted")
        assert "--workload-namespaces" in eventually(lambda: condition("web", "UnsupportedFields", OFF))["message"]

    requests = select(plane.audit()[start:], user=MANAGER_USER)
    assert select(requests, code=403) == []
    assert {entry["objectRef"].get("namespace") for entry in select(requests, resource="secrets")} == {ON}


@pytest.mark.contract("F7")
@pytest.mark.usefixtures("connected")
def test_each_verb_of_the_pages_role_for_kata_is_needed_and_is_named_when_it_is_missing(plane):
    api, verbs = plane.api, manifests_of(KATA_ROLE)[0]["rules"][0]["verbs"]
    for number, verb in enumerate(verbs):
        role, binding = manifests_of(KATA_ROLE)
        name = role["metadata"]["name"] = binding["metadata"]["name"] = binding["roleRef"]["name"] = f"less-{number}"
        role["rules"][0] |= {"resourceNames": [name], "verbs": [each for each in verbs if each != verb]}
        grant(api, [role, binding])
        api.create(machine(name, ON, **kata_source(api, name)))

    def complaint(name):
        conditions = api.get(*MACHINE, name, ON).get("status", {}).get("conditions", ())
        return next((each["message"] for each in conditions if each["reason"] == "SourceUnreadable"), None)

    with ManagerProcess(plane, f"--workload-namespaces={ON}", "--controllers=scheduledmachine"):
        for number, verb in enumerate(verbs):
            assert verb in eventually(partial(complaint, f"less-{number}"), what=f"{verb} is missed")
