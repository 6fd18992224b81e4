"""The Kata configuration, from its source to the bootstrap object."""

import asyncio
import base64
import hashlib

import pytest

from fivespot.api import names
from fivespot.controllers.workload.contents import SECRETS
from fivespot.lending.kinds import SCHEDULED_MACHINES
from fivespot.runtime import InvalidError, Key, Resource, merge_patch
from fivespot.testing.clusterapi import SIMULATED, KindFamily
from fivespot.testing.clusterapi.core import MACHINES
from fivespot.testing.faults import Fail, Refuse, Rule
from support.workload import KUBEADM, install_rule, put_secret, why, workload_rig

pytestmark = [pytest.mark.virtual_time, pytest.mark.contract("F7")]

MAPS = Resource("", "v1", "configmaps", "ConfigMap")
EVENTS = Resource("events.k8s.io", "v1", "events", "Event")
KATA = {"kind": "Secret", "name": "settings"}
KEY = "kata-containers.toml"
CONFIGURED, COPIED = "KataConfigured", ("True", "Copied")
FROM_COPY = {"name": "web-kata", "key": "kata.toml"}
ENCODED = {"encoding": "base64", "contentFrom": {"secret": {"name": "web-kata", "key": "kata.toml.base64"}}}


@pytest.fixture
async def rig(fivespot_cluster):
    async with workload_rig(fivespot_cluster) as made:
        yield made


def put_source(rig, text, namespace=names.SYSTEM_NAMESPACE):
    put_secret(rig, "settings", text, KEY, namespace)


def copy(rig):
    found = rig.of(SECRETS, "web-kata").find()
    return found and base64.b64decode(found["data"]["kata.toml"]).decode()


@pytest.mark.parametrize(
    ("kind", "path", "content"),
    [
        ("KubeadmConfig", "/etc/containerd/conf.d/kata.toml", ENCODED),
        ("K0sWorkerConfig", "/etc/k0s/containerd.d/kata.toml", {"contentFrom": {"secretRef": FROM_COPY}}),
    ],
)
async def test_the_first_bootstrap_object_has_the_file_beside_its_own(fivespot_cluster, kind, path, content):
    family, own = KindFamily(bootstrap_kind=kind), {"path": "/etc/motd", "content": "lent"}
    async with workload_rig(fivespot_cluster, family=family) as rig, rig.manager():
        where = {"name": "settings", "namespace": names.SYSTEM_NAMESPACE}
        await rig.client.create(MAPS, {"metadata": where, "data": {KEY: "größe = 1"}})
        spec = {"files": [own, {"path": path, "content": "earlier"}]}
        bootstrap = {"apiVersion": family.bootstrap.api_version, "kind": kind, "spec": spec}
        rig.create(kata={**KATA, "kind": "ConfigMap"}, bootstrapSpec=bootstrap)
        await asyncio.sleep(1)
        ours = {"path": path, "permissions": "0644", **content}
        assert rig.child(family.bootstrap)["spec"]["files"] == [own, ours]
        assert (copy(rig), rig.state("UpToDate")) == ("größe = 1", ("True", "UpToDate"))


async def test_a_new_manager_keeps_the_hash_of_the_copy_until_it_has_read_the_secrets(rig):
    put_source(rig, "cpus = 2")
    rig.create(kata=KATA)
    async with rig.manager():
        await asyncio.sleep(60)
    copied = rig.status["kataHash"]
    rig.cluster.faults.add(Rule(Fail(403), resource="secrets"))
    async with rig.manager():
        await asyncio.sleep(60)
        assert rig.condition(CONFIGURED)["status"] == "False"
        assert rig.status["kataHash"] == copied


async def test_a_changed_source_waits_for_the_next_machine_and_is_shown_nowhere(rig, capsys):
    put_source(rig, "s3cret-one")
    rig.create(kata=KATA)
    async with rig.manager():
        await asyncio.sleep(60)
        first = rig.find_machine()["metadata"]["uid"]
        put_source(rig, "s3cret-two")
        await asyncio.sleep(60)
        assert (copy(rig), rig.state("UpToDate")) == ("s3cret-two", ("False", "TemplateChanged"))
        assert [said.type for said in (await why(rig)).also] == ["UpToDate"]
        assert rig.find_machine()["metadata"]["uid"] == first

        for on, seconds in ((False, 400), (True, 60)):
            rig.active(on)
            await asyncio.sleep(seconds)
        assert (rig.state("UpToDate"), (await why(rig)).also) == (("True", "UpToDate"), ())
        kinds = (SCHEDULED_MACHINES, MACHINES, KUBEADM.bootstrap, EVENTS)
        shown = str([obj.raw for kind in kinds for obj in await rig.client.list(kind)]) + str(capsys.readouterr())
        assert "s3cret" not in shown
        assert base64.b64encode(b"s3cret").decode() not in shown

        await rig.client.delete(SCHEDULED_MACHINES, Key("default", "web"), uid=rig.find()["metadata"]["uid"])
        await asyncio.sleep(120)
        assert copy(rig) is None


@pytest.mark.long
async def test_the_first_machine_waits_for_its_source_and_later_ones_get_the_last_copy(rig):
    rig.create(kata=KATA)
    async with rig.manager():
        await asyncio.sleep(60)
        assert rig.find_machine() is None
        assert rig.state(CONFIGURED) == ("False", "SourceNotFound")
        assert rig.state("Ready") == rig.state("Launchable") == ("False", "KataPending")
        assert "5spot-system/settings" in (await why(rig)).message

        put_source(rig, "one")
        await asyncio.sleep(1)
        assert rig.find_machine()
        rig.active(False)
        await asyncio.sleep(400)
    rig.probe.requests(fault=Refuse())
    rig.active(True)
    async with rig.manager():
        await asyncio.sleep(60)
        assert rig.state(CONFIGURED) == ("False", "Unreachable")
        assert rig.child(KUBEADM.bootstrap)["spec"]["files"][0]["contentFrom"] == ENCODED["contentFrom"]


async def test_a_source_in_a_namespace_that_is_not_listed_is_not_asked_for(rig):
    asked = rig.probe.requests(resource="secrets")
    put_source(rig, "one", "kube-system")
    rig.create(kata={**KATA, "namespace": "kube-system"})
    async with rig.manager():
        await asyncio.sleep(30)
        assert (rig.state(CONFIGURED), asked.sent) == (("False", "SourceNotAllowed"), [])
    async with rig.manager(kata_namespaces=("kube-system",)):
        await asyncio.sleep(5)
        assert (rig.state(CONFIGURED), copy(rig)) == (COPIED, "one")


async def test_a_secret_of_somebody_else_under_the_name_is_left_alone(rig):
    put_source(rig, "ours")
    put_secret(rig, "web-kata", "theirs", "kata.toml")
    rig.create(kata=KATA)
    async with rig.manager():
        await asyncio.sleep(30)
        assert (rig.state(CONFIGURED), rig.find_machine()) == (("False", "NameTaken"), None)
        rig.edit(kata=None)
        await asyncio.sleep(1)
        assert copy(rig) == "theirs"


async def test_a_copy_that_is_refused_or_deleted_is_made_again_and_none_is_edited(rig):
    key = Key("default", "web-kata")
    put_source(rig, "one")
    rig.cluster.faults.add(Rule(Fail(403), verb="create", resource="secrets", namespace="default"))
    rig.create(kata=KATA)
    async with rig.manager():
        await asyncio.sleep(10)
        assert rig.state(CONFIGURED) == ("False", "CopyFailed")
        rig.cluster.faults.clear()
        await asyncio.sleep(30)
        with pytest.raises(InvalidError):
            await rig.client.patch(SECRETS, key, merge_patch({"stringData": {"kata.toml": "edited"}}))
        await rig.client.delete(SECRETS, key, uid=(await rig.client.get(SECRETS, key)).head.uid)
        await asyncio.sleep(1)
        assert (copy(rig), rig.state(CONFIGURED)) == ("one", COPIED)


@pytest.mark.parametrize(("family", "reason"), [(SIMULATED, "KataUnsupported"), (KUBEADM, "NotAdmitted")])
async def test_a_machine_that_cannot_get_the_file_opens_as_it_does_without_access(fivespot_cluster, family, reason):
    async with workload_rig(fivespot_cluster, family=family, rule=False) as rig:
        put_source(rig, "one")
        rig.create(kata=KATA)
        await install_rule(rig)
        async with rig.manager():
            await asyncio.sleep(60)
            assert (rig.state(CONFIGURED), rig.status["ready"]) == (("False", reason), True)
            assert ("files" in rig.child(family.bootstrap)["spec"], copy(rig)) == (False, None)


@pytest.mark.parametrize("name", ["settings,metadata.name!=x", "a=b", "my settings"])
async def test_a_name_that_no_object_can_have_is_reported_as_such(rig, name):
    rig.create(kata={**KATA, "name": name})
    async with rig.manager():
        await asyncio.sleep(60)
        assert rig.state(CONFIGURED) == ("False", "SourceNotFound")


async def test_a_replacement_that_is_refused_leaves_the_last_copy(rig):
    put_source(rig, "one")
    rig.create(kata=KATA)
    async with rig.manager():
        await asyncio.sleep(60)
        rig.cluster.faults.add(Rule(Fail(403), verb="create", resource="secrets", namespace="default"))
        put_source(rig, "two")
        await asyncio.sleep(60)
        assert (rig.state(CONFIGURED), copy(rig)) == (("False", "CopyFailed"), "one")


def decoded(rig):
    """The file as cloud-init writes it."""
    return base64.b64decode(base64.b64decode(rig.of(SECRETS, "web-kata").find()["data"]["kata.toml.base64"]))


async def test_any_bytes_arrive_whole(rig):
    content = b"\t# {{ jinja }}\r\n" + bytes(range(256))
    where = {"name": "settings", "namespace": names.SYSTEM_NAMESPACE}
    await rig.client.create(SECRETS, {"metadata": where, "data": {KEY: base64.b64encode(content).decode()}})
    rig.create(kata=KATA)
    async with rig.manager():
        await asyncio.sleep(5)
        assert decoded(rig) == content


@pytest.mark.parametrize("away", [True, False])
@pytest.mark.parametrize("keys", [1, 2])
async def test_a_copy_of_an_earlier_form_is_rewritten_also_without_its_source(rig, keys, away):
    put_source(rig, " one")
    rig.create(kata=KATA)
    async with rig.manager():
        await asyncio.sleep(60)
    stored = rig.of(SECRETS, "web-kata").find()
    await rig.client.delete(SECRETS, Key("default", "web-kata"), uid=stored["metadata"].pop("uid"))
    labels, data = stored["metadata"]["labels"], {"kata.toml": " one"}
    del stored["data"], stored["metadata"]["resourceVersion"], labels["5spot.finos.org/kata-encoded"]
    if keys == 2:
        labels["5spot.finos.org/kata-encoded"], data["kata.toml.base64"] = "true", base64.b64encode(b" one").decode()
    await rig.client.create(SECRETS, {**stored, "stringData": data})
    rig.probe.requests(fault=Refuse() if away else None)
    async with rig.manager():
        await asyncio.sleep(60)
        assert (copy(rig), decoded(rig), rig.state("UpToDate")) == ("one", b"one", ("True", "UpToDate"))
        # Machines of earlier releases carry this hash.
        assert rig.status["kataHash"] == hashlib.sha256(b" one").hexdigest()[:16]


OVER_SSH = KindFamily(bootstrap_kind="KubeadmConfig", machine_kind="RemoteMachine")
CLEAN = "# größe\n[kata]\n\tcpus = 2\n"


@pytest.mark.parametrize(
    "saved",
    [
        *(start + CLEAN for start in ("", " ", "\t", "\n  \n", "\ufeff")),
        *(CLEAN.replace("\n", end) for end in ("\r\n", "\r")),
    ],
)
async def test_a_remote_machine_gets_plain_text_however_the_file_was_saved(fivespot_cluster, saved):
    async with workload_rig(fivespot_cluster, family=OVER_SSH) as rig, rig.manager():
        put_source(rig, saved)
        rig.create(kata=KATA)
        await asyncio.sleep(5)
        [file] = (each for each in rig.child(OVER_SSH.bootstrap)["spec"]["files"] if "contentFrom" in each)
        assert (file.get("encoding"), file["contentFrom"], copy(rig)) == (None, {"secret": FROM_COPY}, CLEAN)


@pytest.mark.parametrize(
    ("saved", "line"),
    [
        *((CLEAN.encode(encoding), 1) for encoding in ("utf-16", "latin-1")),
        *((f"\r\n{CLEAN}# {character}".encode(), 5) for character in "\0\x1b\x85\u2028\ufeff"),
    ],
)
async def test_a_source_that_cannot_be_pasted_is_refused_with_its_line(fivespot_cluster, saved, line):
    async with workload_rig(fivespot_cluster, family=OVER_SSH) as rig, rig.manager():
        where = {"name": "settings", "namespace": names.SYSTEM_NAMESPACE}
        await rig.client.create(SECRETS, {"metadata": where, "data": {KEY: base64.b64encode(saved).decode()}})
        rig.create(kata=KATA)
        await asyncio.sleep(5)
        assert (rig.state(CONFIGURED), rig.find_machine()) == (("False", "SourceUnreadable"), None)
        assert f"line {line} " in (await why(rig)).message
