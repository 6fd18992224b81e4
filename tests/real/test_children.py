"""The children of a declared controller beside users' objects, and the rights that owner references need."""

from __future__ import annotations

import asyncio
from functools import partial

import pytest

from fivespot.runtime import (
    CRDS,
    AlreadyExistsError,
    ForbiddenError,
    Key,
    connect,
    find_condition,
    merge_patch,
    owner_reference,
)
from fivespot.runtime.operator import controller_for
from fivespot.runtime.resources import CONFIG_MAPS, DEPLOYMENTS, SECRETS
from fivespot.testing.cluster import EmbeddedCluster
from harness.definitions import remove_definition
from support.notes import DEFINITION, NOTES, Note
from support.operators import managing, until
from support.tiers import on_embedded

pytestmark = pytest.mark.long

RBAC = "rbac.authorization.k8s.io"


@pytest.fixture
async def client(control_plane):
    async with await connect(kubeconfig=str(control_plane.admin_kubeconfig)) as connection:
        yield connection.client


async def test_no_secret_of_a_user_is_changed(control_plane, client, namespace, request) -> None:
    count, slots = 30 if on_embedded(request.config) else 500, asyncio.Semaphore(8)

    async def reconcile(note, context):
        await context.apply(SECRETS, {"stringData": {"password": "ours"}})

    async def create_both(number):
        metadata = {"name": f"n{number}", "namespace": namespace}
        async with slots:
            await client.create(NOTES, {"metadata": metadata, "spec": {}})
            # So that the two creations meet in every order.
            await asyncio.sleep(number % 5 / 1000)
            try:
                return await client.create(SECRETS, {"metadata": metadata, "stringData": {"password": "theirs"}})
            except AlreadyExistsError:
                return None

    async def verdicts():
        notes = await client.list(NOTES, namespace)
        found = {each.key: find_condition(each.decode()["status"]["conditions"], "Ready") for each in notes}
        return all(found.values()) and found

    definition = await client.create(CRDS, DEFINITION)
    try:
        await until(partial(client.page, NOTES))
        declared = controller_for(NOTES, Note, reconcile, owns=[SECRETS])
        async with managing(control_plane.admin_kubeconfig, lambda manager: manager.add(declared)):
            await client.create(NOTES, {"metadata": {"name": "first"}, "spec": {}}, namespace=namespace)
            await until(verdicts)
            made = await asyncio.gather(*map(create_both, range(count)))
            reported = await until(verdicts, 180)
        theirs = {each.key: each.head.version for each in made if each is not None}
        stored = {each.key: each.head for each in await client.list(SECRETS, namespace)}
        assert theirs
        assert {key: head.version for key, head in stored.items() if not head.owners} == theirs
        assert {key for key, ready in reported.items() if ready["status"] == "False"} == theirs.keys()
    finally:
        await asyncio.to_thread(remove_definition, control_plane.api, definition.key.name)


async def test_a_scale_is_applied(client, namespace) -> None:
    key, labels = Key(namespace, "a"), {"a": "b"}
    template = {"metadata": {"labels": labels}, "spec": {"containers": [{"name": "a", "image": "a"}]}}
    await client.apply(DEPLOYMENTS, key, {"spec": {"selector": {"matchLabels": labels}, "template": template}})
    await client.apply(DEPLOYMENTS, key, {"spec": {"replicas": 7}}, subresource="scale", force=True)
    assert (await client.get(DEPLOYMENTS, key)).decode()["spec"]["replicas"] == 7


async def refusals(client, name) -> list[str]:
    """Create children with and without a blocking reference, and adopt one; return the writes that are refused."""
    owner, refused = await client.create(CONFIG_MAPS, {"metadata": {"name": name}}, namespace="default"), []

    def child(end, **reference):
        owners = [owner_reference(CONFIG_MAPS, owner, **reference)]
        return {"metadata": {"name": f"{name}-{end}", "namespace": "default", "ownerReferences": owners}}

    writes = {
        "loose": partial(client.create, SECRETS, child("loose", block=False)),
        "blocking": partial(client.create, SECRETS, child("blocking")),
        "label": partial(client.patch, SECRETS, Key("default", f"{name}-loose"), merge_patch({"data": {"a": ""}})),
        "adopt": partial(
            client.patch,
            SECRETS,
            Key("default", f"{name}-loose"),
            merge_patch(child("loose", block=False, controller=False)),
        ),
    }
    for what, write in writes.items():
        try:
            await write()
        except ForbiddenError as error:
            refused.append(f"{what}: {error.message.partition('forbidden: ')[2].partition(':')[0]}")
    return refused


async def test_owner_references_need_the_same_rights_in_memory(own_control_plane, tmp_path) -> None:
    rule = {"apiGroups": [""], "resources": ["configmaps", "secrets"], "verbs": ["create", "patch"]}
    narrow = {"apiVersion": f"{RBAC}/v1", "kind": "ClusterRole", "metadata": {"name": "narrow"}, "rules": [rule]}
    async with EmbeddedCluster() as cluster:
        async with cluster.manager(name="narrow", roles=[narrow], owner_rights=True) as running:
            expected = await refusals(running.manager.context.client, "narrow")
        async with cluster.manager(name="needed") as running:
            await refusals(running.manager.context.client, "needed")
    assert [each.partition(":")[0] for each in expected] == ["blocking", "adopt"]

    plane = own_control_plane(apiserver_arguments=["--enable-admission-plugins=OwnerReferencesPermissionEnforcement"])
    for role, refused in (narrow, expected), (cluster.needed_role("needed"), []):
        name = role["metadata"]["name"]
        account = {"name": name, "namespace": "default"}
        binding = {
            "apiVersion": f"{RBAC}/v1",
            "kind": "ClusterRoleBinding",
            "metadata": {"name": name},
            "roleRef": {"apiGroup": RBAC, "kind": "ClusterRole", "name": name},
            "subjects": [{"kind": "ServiceAccount", **account}],
        }
        for body in ({"apiVersion": "v1", "kind": "ServiceAccount", "metadata": account}, role, binding):
            plane.api.create(body)
        kubeconfig = plane.service_account_kubeconfig("default", name, tmp_path / name)
        async with await connect(kubeconfig=str(kubeconfig)) as connection:
            probe = {"metadata": account}
            await until(partial(connection.client.create, CONFIG_MAPS, probe, dry_run=True))
            assert await refusals(connection.client, name) == refused
