"""Webhooks over TLS, called by the API server: what each side sends is what the other expects."""

from __future__ import annotations

import asyncio
import ssl
from contextlib import AsyncExitStack, asynccontextmanager
from functools import partial

import aiohttp
import pytest
from kubernetes_asyncio.client import V1ConfigMap

from fivespot.runtime import ApiError, ForbiddenError, Key, Resource, connect, merge_patch
from fivespot.runtime.crd import CrdVersion, crd
from fivespot.runtime.errors import ServerError
from fivespot.runtime.models import CustomResource, Model
from fivespot.runtime.resources import CONFIG_MAPS
from fivespot.runtime.webhooks import Webhooks, server
from support.operators import issue_certificate, serving, until


@pytest.fixture
async def client(control_plane):
    async with await connect(kubeconfig=str(control_plane.admin_kubeconfig)) as connection:
        yield connection.client


@pytest.fixture
def here(namespace):
    return {"namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": namespace}}}


@pytest.fixture
def installed(control_plane, api, tmp_path):
    @asynccontextmanager
    async def install(webhooks, definition=None):
        async with AsyncExitStack() as stack:
            url, authority = await stack.enter_async_context(
                serving(control_plane.admin_kubeconfig, webhooks, tmp_path)
            )
            manifests = webhooks.configurations(url, ca_bundle=authority)
            if definition is not None:
                manifests.append(definition(conversion=webhooks.conversion(url, ca_bundle=authority)))
            for body in manifests:
                await asyncio.to_thread(api.create, body)
                stack.push_async_callback(
                    asyncio.to_thread, api.delete, body["apiVersion"], body["kind"], body["metadata"]["name"]
                )
            yield

    return install


async def test_each_write_is_mutated_and_then_validated(client, namespace, here, installed) -> None:
    webhooks, seen = Webhooks("maps.example.com"), []

    @webhooks.mutate(CONFIG_MAPS, V1ConfigMap, configuration=here)
    def stamp(config, request) -> None:
        config.metadata.labels = {"example.com/a-b": request.operation}
        config.data.pop("draft", None)

    @webhooks.validate(CONFIG_MAPS, V1ConfigMap, operations=["CREATE", "UPDATE", "DELETE"], configuration=here)
    async def check(config, request) -> None:
        seen.append(
            (request.operation, config.metadata.name, config.data, request.old and request.old.data, request.dry_run)
        )
        assert (request.namespace, "system:authenticated" in request.groups, bool(request.user)) == (
            namespace,
            True,
            True,
        )
        if request.operation == "DELETE" and config.data["size"] != "0":
            raise ValueError("empty it first")
        int(config.data["size"])

    body = {"metadata": {"generateName": "a-"}, "data": {"size": "1", "draft": "x"}}

    async def in_force():
        return (await client.create(CONFIG_MAPS, body, namespace=namespace, dry_run=True)).head.labels and seen

    async with installed(webhooks):
        assert (await until(in_force))[-1][-1] is True
        seen.clear()
        made = await client.create(CONFIG_MAPS, body, namespace=namespace)
        assert (made.head.labels, made.decode()["data"]) == ({"example.com/a-b": "CREATE"}, {"size": "1"})
        with pytest.raises(
            ForbiddenError, match=r'"validate--v1-configmap.maps.example.com" denied the request: empty it'
        ):
            await client.delete(CONFIG_MAPS, made.key, uid=made.head.uid)
        changed = await client.apply(CONFIG_MAPS, made.key, {"data": {"size": "0"}}, force=True)
        assert changed.head.labels == {"example.com/a-b": "UPDATE"}
        one, name = {"size": "1"}, made.head.name
        assert seen == [
            ("CREATE", name, one, None, False),
            ("DELETE", name, one, one, False),
            ("UPDATE", name, {"size": "0"}, one, False),
        ]
        with pytest.raises(ServerError, match="denied the request: unexpected KeyError"):
            await client.patch(CONFIG_MAPS, made.key, merge_patch({"data": {"size": None, "other": ""}}))
        assert await client.delete(CONFIG_MAPS, made.key, uid=made.head.uid) is None
        await client.create(CONFIG_MAPS, {"metadata": {"name": "elsewhere"}}, namespace="default", dry_run=True)


class Inches(Model):
    inches: int


class Feet(Model):
    feet: int
    inches: str


class PlankV1(CustomResource):
    spec: Inches


class PlankV2(CustomResource):
    spec: Feet


async def test_a_cluster_scoped_kind_is_converted_for_every_verb(client, namespace, installed) -> None:
    v1, v2 = (Resource("wood.example.com", version, "planks", "Plank", namespaced=False) for version in ("v1", "v2"))
    versions, key = [CrdVersion("v1", PlankV1), CrdVersion("v2", PlankV2, storage=False)], Key("", "a")
    webhooks = Webhooks("planks.example.com")

    @webhooks.convert(v1, PlankV1, to="v2")
    def up(plank):
        if plank.spec.inches < 0:
            raise ValueError("no plank is that short")
        return PlankV2(spec=Feet(feet=plank.spec.inches // 12, inches=str(plank.spec.inches % 12)))

    @webhooks.convert(v2, PlankV2, to="v1")
    def down(plank):
        plank.metadata.labels["converted"] = "yes"
        return PlankV1(metadata=plank.metadata, spec=Inches(inches=plank.spec.feet * 12 + int(plank.spec.inches)))

    definition = partial(crd, group=v1.group, kind="Plank", plural="planks", versions=versions, scope="Cluster")
    async with installed(webhooks, definition):
        made = await until(partial(client.create, v2, {"metadata": {"name": "a"}, "spec": {"feet": 1, "inches": "14"}}))
        assert (made.decode()["spec"], made.head.labels) == ({"feet": 2, "inches": "2"}, {"converted": "yes"})
        watch = await client.watch(v2, version=str(made.head.version), server_timeout=30)
        await client.patch(v2, key, merge_patch({"spec": {"feet": 3}}))
        assert (await client.get(v1, key)).decode()["spec"] == {"inches": 38}
        assert b'"feet":3' in (await watch.next()).object
        await watch.close()
        await client.apply(v2, key, {"spec": {"feet": 4, "inches": "0"}}, force=True)
        assert [each.decode()["spec"] for each in await client.list(v2)] == [{"feet": 4, "inches": "0"}]

        await client.patch(v1, key, merge_patch({"spec": {"inches": -1}}))
        with pytest.raises(ApiError, match=r"conversion webhook for .* failed: a: no plank is that short"):
            await client.get(v2, key)
        await client.delete(v1, key, uid=made.head.uid)


async def test_the_port_refuses_what_is_no_review_and_follows_its_certificate(
    control_plane, tmp_path, monkeypatch
) -> None:
    monkeypatch.setattr(server, "_RELOAD", 0.05)
    webhooks = Webhooks("maps.example.com", timeout=1)
    webhooks.validate(CONFIG_MAPS, V1ConfigMap)(lambda config, request: None)

    async def stalls():
        yield b"{"
        await asyncio.Event().wait()

    async with serving(control_plane.admin_kubeconfig, webhooks, tmp_path) as (url, authority):

        async def post(authority, body, **headers):
            tls = ssl.create_default_context(cadata=authority.decode())
            try:
                async with aiohttp.ClientSession() as session:
                    return (
                        await session.post(f"{url}/validate--v1-configmap", data=body, headers=headers, ssl=tls)
                    ).status
            except aiohttp.ClientConnectorCertificateError:
                return 0

        assert await post(authority, b"{}") == 400
        assert await post(authority, stalls()) == 408
        assert await post(authority, stalls(), **{"Content-Length": str(8 << 20)}) == 413
        renewed = issue_certificate(tmp_path)
        await until(partial(post, renewed, b"{}"))
        assert await post(authority, b"{}") == 0
