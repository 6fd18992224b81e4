"""The client on subresources that have a kind of their own."""

from __future__ import annotations

import pytest
from kubernetes_asyncio import client as k8s

from fivespot.runtime import ConflictError, Key, NotFoundError, Resource, connect, merge_patch

DEPLOYMENTS = Resource("apps", "v1", "deployments", "Deployment")
PODS = Resource("", "v1", "pods", "Pod")
ACCOUNTS = Resource("", "v1", "serviceaccounts", "ServiceAccount")
POD = {"containers": [{"name": "main", "image": "web"}], "serviceAccountName": "web"}


@pytest.fixture
async def client(control_plane):
    async with await connect(kubeconfig=str(control_plane.admin_kubeconfig)) as connection:
        yield connection.client


async def test_a_scale_is_read_and_written_with_the_version_of_its_object(client, namespace) -> None:
    labels = {"app": "web"}
    spec = {
        "replicas": 2,
        "selector": {"matchLabels": labels},
        "template": {"metadata": {"labels": labels}, "spec": POD},
    }
    web = await client.create(DEPLOYMENTS, {"metadata": {"name": "web"}, "spec": spec}, namespace=namespace)
    scale = await client.get(DEPLOYMENTS, web.key, subresource="scale")
    assert (scale.head.uid, scale.read(k8s.V1Scale).spec.replicas) == (web.head.uid, 2)

    await client.patch(DEPLOYMENTS, web.key, merge_patch({"spec": {"replicas": 3}}), subresource="scale")
    assert (await client.get(DEPLOYMENTS, web.key)).decode()["spec"]["replicas"] == 3
    with pytest.raises(ConflictError):
        await client.patch(
            DEPLOYMENTS, web.key, merge_patch({"spec": {"replicas": 4}}, scale.head), subresource="scale"
        )
    with pytest.raises(NotFoundError):
        await client.get(DEPLOYMENTS, Key(namespace, "absent"), subresource="scale")


async def test_a_token_is_issued_and_a_pod_evicted(client, namespace) -> None:
    named = {"metadata": {"name": "web", "namespace": namespace}}
    await client.create(ACCOUNTS, named)
    issued = await client.create(ACCOUNTS, {**named, "spec": {"expirationSeconds": 600}}, subresource="token")
    assert issued.read(k8s.AuthenticationV1TokenRequest).status.token.count(".") == 2

    pod = await client.create(PODS, {**named, "spec": POD})
    eviction = k8s.V1Eviction(metadata=k8s.V1ObjectMeta(name="web"))
    await client.create(PODS, eviction, namespace=namespace, subresource="eviction", dry_run=True)
    assert not (await client.get(PODS, pod.key)).head.deleting
    answer = await client.create(PODS, eviction, namespace=namespace, subresource="eviction")
    assert (answer.key, answer.decode()["status"]) == (pod.key, "Success")
    with pytest.raises(NotFoundError):
        await client.create(PODS, eviction, namespace=namespace, subresource="eviction")


async def test_a_subresource_needs_the_name_of_its_object(client, namespace) -> None:
    with pytest.raises(ValueError, match="full name"):
        await client.create(PODS, {"metadata": {}}, namespace=namespace, subresource="eviction")
