"""Webhooks over TLS, called by the API server: what each side sends is what the other expects."""

from __future__ import annotations

import asyncio
import json
import ssl
from contextlib import AsyncExitStack, asynccontextmanager
from functools import partial

import aiohttp
import pytest
import structlog
from kubernetes_asyncio.client import V1ConfigMap, V1Secret, V1Service

from fivespot.runtime import ApiError, ConflictError, ForbiddenError, InvalidError, Key, Resource, connect, merge_patch
from fivespot.runtime.crd import CrdVersion, crd
from fivespot.runtime.errors import ServerError
from fivespot.runtime.models import CustomResource, Model
from fivespot.runtime.resources import CONFIG_MAPS, SECRETS, SERVICES, VALIDATING_WEBHOOK_CONFIGURATIONS
from fivespot.runtime.webhooks import Webhooks, server
from fivespot.testing.cluster import EmbeddedCluster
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
        (folder := tmp_path / webhooks.name).mkdir()
        async with AsyncExitStack() as stack:
            url, authority = await stack.enter_async_context(serving(control_plane.admin_kubeconfig, webhooks, folder))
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

    async def both_in_force():
        return (await client.create(CONFIG_MAPS, body, namespace=namespace, dry_run=True)).head.labels and seen

    async with installed(webhooks):
        assert (await until(both_in_force))[-1][-1] is True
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


async def in_force(client, namespace, resource, body) -> None:
    """Wait until a mutating webhook labels new objects."""

    async def labelled():
        new = {"metadata": {"name": "probe"}, **body}
        return (await client.create(resource, new, namespace=namespace, dry_run=True)).head.labels

    await until(labelled)


async def test_a_mutating_function_sees_the_defaults_of_built_in_kinds(client, namespace, here, installed) -> None:
    webhooks = Webhooks("defaults.example.com")

    @webhooks.mutate(SECRETS, V1Secret, configuration=here)
    def of_secret(secret, request) -> None:
        secret.metadata.labels = {"seen": f"{secret.type}.{'.'.join(secret.data or ())}"}

    @webhooks.mutate(SERVICES, V1Service, configuration=here)
    def of_service(service, request) -> None:
        service.metadata.labels = {"seen": f"{service.spec.type}.{service.spec.ports[0].target_port}"}

    key = Key(namespace, "a")
    async with installed(webhooks):
        await in_force(client, namespace, SECRETS, {"stringData": {"a": "1"}})
        assert (await client.apply(SECRETS, key, {"stringData": {"a": "1"}})).head.labels == {"seen": "Opaque.a"}
        changed = await client.patch(SECRETS, key, merge_patch({"stringData": {"b": "2"}}))
        assert changed.head.labels == {"seen": "Opaque.a.b"}
        service = await client.apply(SERVICES, key, {"spec": {"ports": [{"port": 80}]}}, dry_run=True)
        assert service.head.labels == {"seen": "ClusterIP.80"}


async def test_what_a_webhook_sets_has_no_owner_and_what_it_undoes_is_no_change(
    client, namespace, here, installed
) -> None:
    webhooks = Webhooks("owners.example.com")

    @webhooks.mutate(CONFIG_MAPS, V1ConfigMap, configuration=here)
    def fill(config, request) -> None:
        config.metadata.labels = {"filled": "yes"}
        config.data = {request.operation: "default", **config.data, "name": config.data["name"].upper()}

    key = Key(namespace, "a")
    async with installed(webhooks):
        await in_force(client, namespace, CONFIG_MAPS, {"data": {"name": "x"}})
        await client.create(CONFIG_MAPS, {"metadata": {"name": "a"}, "data": {"name": "ann"}}, namespace=namespace)
        await client.patch(CONFIG_MAPS, key, merge_patch({"data": {"name": "bob"}}))
        stored = await client.apply(CONFIG_MAPS, key, {"data": {"CREATE": "1", "UPDATE": "2"}}, field_manager="other")
        assert stored.decode()["data"] == {"name": "BOB", "CREATE": "1", "UPDATE": "2"}
        with pytest.raises(ConflictError):
            await client.apply(CONFIG_MAPS, key, {"data": {"name": "eve"}}, field_manager="third")

        # Times have whole seconds, so the next write has to be much later to show a difference.
        [own] = [each for each in stored.decode()["metadata"]["managedFields"] if each["operation"] == "Update"]
        aged = {"managedFields": [{**own, "time": "2020-01-01T00:00:00Z"}]}
        stored = await client.patch(CONFIG_MAPS, key, merge_patch({"metadata": aged}))
        assert stored.decode()["metadata"]["managedFields"] == aged["managedFields"]
        again = await client.patch(CONFIG_MAPS, key, merge_patch({"data": {"name": "bob"}}))
        assert again.head.version == stored.head.version


async def test_a_function_that_asks_for_it_is_called_again_after_a_later_change(
    client, namespace, here, installed
) -> None:
    first, second = Webhooks("a.example.com"), Webhooks("b.example.com")

    @first.mutate(CONFIG_MAPS, V1ConfigMap, configuration={**here, "reinvocationPolicy": "IfNeeded"})
    def count(config, request) -> None:
        config.data["calls"] += "+"

    @second.mutate(CONFIG_MAPS, V1ConfigMap, configuration=here)
    def label(config, request) -> None:
        config.metadata.labels = {"a": "b"}

    async with installed(first), installed(second):
        await in_force(client, namespace, CONFIG_MAPS, {"data": {"calls": ""}})
        for name, labels, calls in (("changed", {}, "++"), ("unchanged", {"a": "b"}, "+")):
            body = {"metadata": {"labels": labels}, "data": {"calls": ""}}
            assert (await client.apply(CONFIG_MAPS, Key(namespace, name), body)).decode()["data"] == {"calls": calls}


async def test_warnings_arrive_with_refusals_and_deletions(client, namespace, here, installed) -> None:
    webhooks = Webhooks("warnings.example.com")

    @webhooks.validate(CONFIG_MAPS, V1ConfigMap, operations=["CREATE", "UPDATE", "DELETE"], configuration=here)
    def check(config, request) -> None:
        if not request.dry_run:
            request.warnings.append(f"{request.operation}\n{config.data['verdict']}")
        if config.data["verdict"] == "no":
            raise ValueError("no")

    async def refused(write):
        try:
            await write
        except ForbiddenError:
            return True
        return False

    key, no = Key(namespace, "a"), {"data": {"verdict": "no"}}
    async with installed(webhooks):
        await until(lambda: refused(client.apply(CONFIG_MAPS, key, no, dry_run=True)))
        with structlog.testing.capture_logs() as logged:
            assert await refused(client.apply(CONFIG_MAPS, key, no))
            made = await client.apply(CONFIG_MAPS, key, {"data": {"verdict": "yes"}})
            assert await refused(client.patch(CONFIG_MAPS, key, merge_patch(no)))
            with pytest.raises(ConflictError):
                await client.delete(CONFIG_MAPS, key, uid="another")
            await client.patch(CONFIG_MAPS, key, merge_patch({"data": {"verdict": "go"}}))
            await client.delete(CONFIG_MAPS, key, uid=made.head.uid)
    warned = [record["warning"] for record in logged if "warning" in record]
    assert warned == ["CREATE no", "CREATE yes", "UPDATE no", "UPDATE go", "DELETE go"]


@pytest.mark.parametrize(
    "mistake",
    [{"failurePolicy": "ignore"}, {"matchPolicy": "Any"}, {"sideEffects": "Some"}, {"timeoutSeconds": 31}],
    ids=str,
)
async def test_a_mistake_in_a_configuration_is_refused(client, mistake) -> None:
    webhooks = Webhooks("mistaken.example.com")
    webhooks.validate(CONFIG_MAPS, V1ConfigMap, configuration=mistake)(lambda config, request: None)
    (configuration,) = webhooks.configurations(Key("default", "webhooks"))
    with pytest.raises(InvalidError, match=rf"webhooks\[0\].{next(iter(mistake))}"):
        await client.create(VALIDATING_WEBHOOK_CONFIGURATIONS, configuration, dry_run=True)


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

        await client.patch(v1, key, merge_patch({"metadata": {"annotations": {"large": "x" * 200_000}}}))
        assert len((await client.get(v2, key)).head.annotations["large"]) == 200_000

        await client.patch(v1, key, merge_patch({"spec": {"inches": -1}}))
        with pytest.raises(ApiError, match=r"conversion webhook for .* failed: a: no plank is that short"):
            await client.get(v2, key)
        await client.delete(v1, key, uid=made.head.uid)


class Joined(Model):
    address: str
    note: str | None = None
    tries: int = 3


class Split(Model):
    host: str
    port: int
    remark: str | None = None
    attempts: int = 3


class LinkV1(CustomResource):
    spec: Split


class LinkV2(CustomResource):
    spec: Joined


async def test_an_apply_in_another_version_converts_objects_that_lack_required_fields(
    client, namespace, installed
) -> None:
    v1, v2 = (Resource("net.example.com", version, "links", "Link") for version in ("v1", "v2"))
    webhooks, key, asked = Webhooks("links.example.com"), Key(namespace, "a"), []

    @webhooks.convert(v1, LinkV1, to="v2")
    def up(link):
        spec = link.spec
        return LinkV2(spec=Joined(address=f"{spec.host}:{spec.port}", note=spec.remark, tries=spec.attempts))

    @webhooks.convert(v2, LinkV2, to="v1")
    def down(link):
        host, port = link.spec.address.split(":")
        return LinkV1(spec=Split(host=host, port=int(port), remark=link.spec.note, attempts=link.spec.tries))

    async def review(path, body, answer=webhooks.review):
        asked.extend(json.loads(body)["request"]["objects"])
        return await answer(path, body)

    async def applied(resource, spec, **options):
        """Return the stored spec, apart from its default."""
        stored = (await client.apply(resource, key, {"spec": spec}, **options)).decode()["spec"]
        return {name: value for name, value in stored.items() if (name, value) not in {("tries", 3), ("attempts", 3)}}

    webhooks.review = review
    versions = [CrdVersion("v1", LinkV1), CrdVersion("v2", LinkV2, storage=False)]
    async with installed(webhooks, partial(crd, group=v1.group, kind="Link", plural="links", versions=versions)):
        await until(partial(applied, v1, {"host": "db", "port": 1, "remark": "old", "attempts": 9}))
        assert await applied(v2, {"address": "db:2"}) == {"address": "db:2"}
        pruned = [each for each in asked if "spec" not in each]
        assert pruned
        assert all("managedFields" in each["metadata"] for each in pruned)

        # Two managers in two versions, of which one has only a part of the required fields.
        assert await applied(v1, {"host": "db", "port": 3}) == {"host": "db", "port": 3}
        await applied(v2, {"note": "theirs"}, field_manager="other")
        await applied(v1, {"port": 3}, field_manager="third")
        assert (await applied(v1, {"host": "db", "attempts": 7}))["attempts"] == 7
        assert await applied(v1, {"host": "web"}) == {"host": "web", "port": 3, "remark": "theirs"}
        assert await applied(v2, {"address": "web:3"}, field_manager="other") == {"address": "web:3"}
        await client.delete(v1, key, uid=(await client.get(v1, key)).head.uid)


async def test_a_function_is_called_for_the_subresource_that_it_names(client, namespace, here, installed) -> None:
    webhooks, seen, key = Webhooks("status.example.com"), [], Key(namespace, "a")

    @webhooks.validate(SERVICES, V1Service, configuration=here)
    @webhooks.validate(SERVICES, V1Service, subresource="status", configuration=here)
    def check(service, request) -> None:
        seen.append((request.operation, request.name, request.subresource))

    async def called():
        await client.apply(SERVICES, key, body, dry_run=True)
        return seen

    body = {"spec": {"clusterIP": "None"}}
    async with installed(webhooks):
        await until(called)
        seen.clear()
        await client.apply(SERVICES, key, body)
        await client.patch(SERVICES, key, merge_patch({"status": {"loadBalancer": {}}}), subresource="status")
    assert seen == [("CREATE", "a", ""), ("UPDATE", "a", "status")]


async def test_a_failing_function_does_not_stop_a_write_under_the_policy_ignore(
    client, namespace, here, installed
) -> None:
    webhooks, seen = Webhooks("optional.example.com"), []

    @webhooks.mutate(CONFIG_MAPS, V1ConfigMap, configuration={**here, "failurePolicy": "Ignore"})
    def fails(config, request) -> None:
        seen.append(request.name)
        raise OSError("the registry is down")

    async def called():
        await client.create(CONFIG_MAPS, {"metadata": {"name": "a"}}, namespace=namespace, dry_run=True)
        return seen

    async with installed(webhooks):
        await until(called)
        await client.create(CONFIG_MAPS, {"metadata": {"name": "b"}}, namespace=namespace)
    assert seen[-1] == "b"


async def test_reviews_beyond_the_limit_of_connections_wait_and_are_answered(
    control_plane, tmp_path, monkeypatch
) -> None:
    monkeypatch.setattr(server, "_CONNECTIONS", 4)
    webhooks, release, waiting = Webhooks("maps.example.com", timeout=30), asyncio.Event(), []

    @webhooks.validate(CONFIG_MAPS, dict)
    async def look_up(config, request) -> None:
        waiting.append(config)
        await release.wait()

    async def full():
        return len(waiting) >= 4

    async with serving(control_plane.admin_kubeconfig, webhooks, tmp_path) as (url, authority):
        tls = ssl.create_default_context(cadata=authority.decode())
        review = {"request": {"uid": "1", "operation": "CREATE", "object": {}}}
        async with aiohttp.ClientSession() as session:

            async def ask():
                async with session.post(f"{url}/validate--v1-configmap", json=review, ssl=tls) as response:
                    return (await response.json())["response"]["allowed"]

            answers = asyncio.gather(*(ask() for _ in range(15)))
            await until(full)
            assert len(waiting) == 4
            release.set()
            assert await answers == [True] * 15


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


async def test_a_webhook_reads_another_object_through_its_client(client, namespace, here, installed) -> None:
    webhooks, policy = Webhooks("lookups.example.com"), Key(namespace, "policy")

    @webhooks.mutate(CONFIG_MAPS, V1ConfigMap, configuration=here)
    async def inherit(config, request) -> None:
        config.data = (await request.client.get(CONFIG_MAPS, policy)).decode()["data"]

    async def inherited(on):
        return (await on.apply(CONFIG_MAPS, Key(namespace, "new"), {}, dry_run=True)).decode()["data"]

    await client.apply(CONFIG_MAPS, policy, {"data": {"tier": "gold"}})
    async with installed(webhooks):
        assert await until(partial(inherited, client)) == {"tier": "gold"}
    async with EmbeddedCluster() as cluster:
        await cluster.namespace(namespace)
        await cluster.client.apply(CONFIG_MAPS, policy, {"data": {"tier": "tin"}})
        await cluster.install(webhooks=webhooks)
        assert await inherited(cluster.client) == {"tier": "tin"}
