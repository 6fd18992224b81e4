"""The Kata configuration, from its source to the bootstrap object."""

import asyncio
import base64

import pytest

from fivespot.api import names
from fivespot.controllers.scheduledmachine import SCHEDULED_MACHINES
from fivespot.controllers.workload.contents import SECRETS
from fivespot.runtime import InvalidError, Key, Resource, merge_patch
from fivespot.testing.clusterapi import SIMULATED, KindFamily
from fivespot.testing.clusterapi.core import MACHINES
from fivespot.testing.faults import Fail, Refuse, Rule
from support.workload import KUBEADM, workload_rig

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


async def put_source(rig, text, namespace=names.SYSTEM_NAMESPACE):
    await rig.put_secret("settings", text, KEY, namespace)


async def copy(rig):
    found = await rig.find(SECRETS, "web-kata")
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
        await rig.add(kata={**KATA, "kind": "ConfigMap"}, bootstrapSpec=bootstrap)
        await asyncio.sleep(1)
        ours = {"path": path, "permissions": "0644", **content}
        assert (await rig.find(family.bootstrap))["spec"]["files"] == [own, ours]
        assert (await copy(rig), await rig.condition("UpToDate")) == ("größe = 1", ("True", "UpToDate"))


async def test_a_changed_source_waits_for_the_next_machine_and_is_shown_nowhere(rig, capsys):
    await put_source(rig, "s3cret-one")
    await rig.add(kata=KATA)
    async with rig.manager():
        await asyncio.sleep(60)
        first = (await rig.find(MACHINES))["metadata"]["uid"]
        await put_source(rig, "s3cret-two")
        await asyncio.sleep(60)
        assert (await copy(rig), await rig.condition("UpToDate")) == ("s3cret-two", ("False", "TemplateChanged"))
        assert [said.type for said in (await rig.why()).also] == ["UpToDate"]
        assert (await rig.find(MACHINES))["metadata"]["uid"] == first

        for on, seconds in ((False, 400), (True, 60)):
            await rig.turn(on=on)
            await asyncio.sleep(seconds)
        assert (await rig.condition("UpToDate"), (await rig.why()).also) == (("True", "UpToDate"), ())
        kinds = (SCHEDULED_MACHINES, MACHINES, KUBEADM.bootstrap, EVENTS)
        shown = str([obj.raw for kind in kinds for obj in await rig.client.list(kind)]) + str(capsys.readouterr())
        assert "s3cret" not in shown
        assert base64.b64encode(b"s3cret").decode() not in shown

        await rig.client.delete(
            SCHEDULED_MACHINES, Key("default", "web"), uid=(await rig.find(SCHEDULED_MACHINES))["metadata"]["uid"]
        )
        await asyncio.sleep(120)
        assert await copy(rig) is None


async def test_the_first_machine_waits_for_its_source_and_later_ones_get_the_last_copy(rig):
    await rig.add(kata=KATA)
    async with rig.manager():
        await asyncio.sleep(60)
        assert await rig.find(MACHINES) is None
        assert await rig.condition(CONFIGURED) == ("False", "SourceNotFound")
        assert await rig.condition("Ready") == await rig.condition("Launchable") == ("False", "KataPending")
        assert "5spot-system/settings" in (await rig.why()).message

        await put_source(rig, "one")
        await asyncio.sleep(1)
        assert await rig.find(MACHINES)
        await rig.turn(on=False)
        await asyncio.sleep(400)
    rig.requests(fault=Refuse())
    await rig.turn(on=True)
    async with rig.manager():
        await asyncio.sleep(60)
        assert await rig.condition(CONFIGURED) == ("False", "Unreachable")
        assert (await rig.find(KUBEADM.bootstrap))["spec"]["files"][0]["contentFrom"] == ENCODED["contentFrom"]


async def test_a_source_in_a_namespace_that_is_not_listed_is_not_asked_for(rig):
    asked = rig.requests(resource="secrets")
    await put_source(rig, "one", "kube-system")
    await rig.add(kata={**KATA, "namespace": "kube-system"})
    async with rig.manager():
        await asyncio.sleep(30)
        assert (await rig.condition(CONFIGURED), asked.sent) == (("False", "SourceNotAllowed"), [])
    async with rig.manager(kata_namespaces=("kube-system",)):
        await asyncio.sleep(5)
        assert (await rig.condition(CONFIGURED), await copy(rig)) == (COPIED, "one")


async def test_a_secret_of_somebody_else_under_the_name_is_left_alone(rig):
    await put_source(rig, "ours")
    await rig.put_secret("web-kata", "theirs", "kata.toml")
    await rig.add(kata=KATA)
    async with rig.manager():
        await asyncio.sleep(30)
        assert (await rig.condition(CONFIGURED), await rig.find(MACHINES)) == (("False", "NameTaken"), None)
        await rig.edit(kata=None)
        await asyncio.sleep(1)
        assert await copy(rig) == "theirs"


async def test_a_copy_that_is_refused_or_deleted_is_made_again_and_none_is_edited(rig):
    key = Key("default", "web-kata")
    await put_source(rig, "one")
    rig.system.cluster.faults.add(Rule(Fail(403), verb="create", resource="secrets", namespace="default"))
    await rig.add(kata=KATA)
    async with rig.manager():
        await asyncio.sleep(10)
        assert await rig.condition(CONFIGURED) == ("False", "CopyFailed")
        rig.system.cluster.faults.clear()
        await asyncio.sleep(30)
        with pytest.raises(InvalidError):
            await rig.client.patch(SECRETS, key, merge_patch({"stringData": {"kata.toml": "edited"}}))
        await rig.client.delete(SECRETS, key, uid=(await rig.client.get(SECRETS, key)).head.uid)
        await asyncio.sleep(1)
        assert (await copy(rig), await rig.condition(CONFIGURED)) == ("one", COPIED)


@pytest.mark.parametrize(("family", "reason"), [(SIMULATED, "KataUnsupported"), (KUBEADM, "NotAdmitted")])
async def test_a_machine_that_cannot_get_the_file_opens_as_it_does_without_access(fivespot_cluster, family, reason):
    async with workload_rig(fivespot_cluster, family=family, rule=False) as rig:
        await put_source(rig, "one")
        await rig.add(kata=KATA)
        await rig.install_rule()
        async with rig.manager():
            await asyncio.sleep(60)
            assert (await rig.condition(CONFIGURED), (await rig.status())["ready"]) == (("False", reason), True)
            assert ("files" in (await rig.find(family.bootstrap))["spec"], await copy(rig)) == (False, None)


@pytest.mark.parametrize("name", ["settings,metadata.name!=x", "a=b", "my settings"])
async def test_a_name_that_no_object_can_have_is_reported_as_such(rig, name):
    await rig.add(kata={**KATA, "name": name})
    async with rig.manager():
        await asyncio.sleep(60)
        assert await rig.condition(CONFIGURED) == ("False", "SourceNotFound")


async def test_a_replacement_that_is_refused_leaves_the_last_copy(rig):
    await put_source(rig, "one")
    await rig.add(kata=KATA)
    async with rig.manager():
        await asyncio.sleep(60)
        rig.system.cluster.faults.add(Rule(Fail(403), verb="create", resource="secrets", namespace="default"))
        await put_source(rig, "two")
        await asyncio.sleep(60)
        assert (await rig.condition(CONFIGURED), await copy(rig)) == (("False", "CopyFailed"), "one")


async def decoded(rig):
    """The file as cloud-init writes it."""
    return base64.b64decode(base64.b64decode((await rig.find(SECRETS, "web-kata"))["data"]["kata.toml.base64"]))


async def test_any_bytes_arrive_whole(rig):
    content = b"\t# {{ jinja }}\r\n" + bytes(range(256))
    where = {"name": "settings", "namespace": names.SYSTEM_NAMESPACE}
    await rig.client.create(SECRETS, {"metadata": where, "data": {KEY: base64.b64encode(content).decode()}})
    await rig.add(kata=KATA)
    async with rig.manager():
        await asyncio.sleep(5)
        assert await decoded(rig) == content


@pytest.mark.parametrize("away", [True, False])
async def test_a_copy_with_one_key_is_completed_also_without_its_source(rig, away):
    await put_source(rig, "one")
    await rig.add(kata=KATA)
    async with rig.manager():
        await asyncio.sleep(60)
    stored = await rig.find(SECRETS, "web-kata")
    await rig.client.delete(SECRETS, Key("default", "web-kata"), uid=stored["metadata"].pop("uid"))
    del stored["data"]["kata.toml.base64"], stored["metadata"]["resourceVersion"]
    del stored["metadata"]["labels"]["5spot.finos.org/kata-encoded"]
    await rig.client.create(SECRETS, stored)
    rig.requests(fault=Refuse() if away else None)
    async with rig.manager():
        await asyncio.sleep(60)
        assert (await decoded(rig), await rig.condition("UpToDate")) == (b"one", ("True", "UpToDate"))
