"""The operators in ``examples``: each runs in memory, and then on the server under the role that it needed there."""

from __future__ import annotations

import asyncio
import runpy
import socket
from contextlib import AsyncExitStack
from functools import partial

import pytest

from compat.programs import write_programs
from fivespot.runtime import ForbiddenError, InvalidError, Key, connect, merge_patch
from fivespot.runtime.resources import CONFIG_MAPS, DEPLOYMENTS, JOBS, NAMESPACES, SECRETS, SERVICES
from fivespot.runtime.telemetry.events import EVENTS
from fivespot.testing.cluster import EmbeddedCluster
from support import make_namespace
from support.operators import example, managing, serving, until

RBAC = "rbac.authorization.k8s.io"
POD = {"restartPolicy": "Never", "containers": [{"name": "c", "image": "c", "resources": {"limits": {"cpu": 1}}}]}


async def read(client, resource, key, *path):
    found = (await client.get(resource, key)).decode()
    for step in path:
        found = found[step]
    return found


async def shows(client, resource, key, *path, value) -> None:
    async def check():
        return await read(client, resource, key, *path) == value

    await until(check)


async def run_web_app(client, namespace) -> None:
    apps, key = example("web_app").WEB_APPS, Key(namespace, "shop")
    app = await client.create(apps, {"metadata": {"name": "shop"}, "spec": {"image": "shop:1"}}, namespace=namespace)
    await shows(client, apps, key, "status", "conditions", 0, "message", value="0 of 1 available")
    service = await client.get(SERVICES, key)
    assert (service.head.controller.uid, service.decode()["spec"]["ports"][0]["targetPort"]) == (app.head.uid, 8080)

    await client.patch(apps, key, merge_patch({"spec": {"replicas": 2}}), subresource="scale")
    await shows(client, DEPLOYMENTS, key, "spec", "replicas", value=2)
    counts = dict.fromkeys(("replicas", "readyReplicas", "availableReplicas"), 2)
    await client.patch(DEPLOYMENTS, key, merge_patch({"status": counts}), subresource="status")
    await shows(client, apps, key, "status", "conditions", 0, "status", value="True")
    assert (await client.get(apps, key, subresource="scale")).decode()["status"]["replicas"] == 2
    assert await read(client, apps, key, "status", "observedGeneration") == 2

    await client.delete(SERVICES, key, uid=service.head.uid)
    assert (await until(partial(client.get, SERVICES, key))).head.uid != service.head.uid


async def run_secret_replicator(client, namespace) -> None:
    operator, source = example("secret_replicator"), Key(namespace, "token")
    copy, taken = (Key(f"{namespace[:50]}-{end}", "token") for end in ("asks", "has"))
    asking = merge_patch({"metadata": {"labels": {operator.FROM: namespace}}})
    for key in (copy, taken):
        await client.create(NAMESPACES, {"metadata": {"name": key.namespace}})
    own = await client.create(SECRETS, {"metadata": {"name": "token"}}, namespace=taken.namespace)
    shared = {"metadata": {"name": "token", "labels": {operator.SHARED: ""}}, "data": {"a": "MQ=="}}
    secret = await client.create(SECRETS, shared, namespace=namespace)
    for key in (copy, taken):
        await client.patch(NAMESPACES, Key("", key.namespace), asking)
    await shows(client, SECRETS, copy, "data", value={"a": "MQ=="})
    await until(partial(client.list, EVENTS, namespace))
    for edited in (source, copy):
        await client.patch(SECRETS, edited, merge_patch({"data": {"a": "Mg==" if edited is source else "Mw=="}}))
        await shows(client, SECRETS, copy, "data", value={"a": "Mg=="})

    async def is_gone():
        return not await client.list(SECRETS, namespace)

    await client.delete(SECRETS, source, uid=secret.head.uid)
    await until(is_gone)
    assert not await client.list(SECRETS, copy.namespace)
    assert (await client.get(SECRETS, taken)).head.version == own.head.version
    for key in (copy, taken):
        made = await client.get(NAMESPACES, Key("", key.namespace))
        await client.delete(NAMESPACES, made.key, uid=made.head.uid)


async def run_cron_job(client, namespace) -> None:
    operator, key = example("cron_job"), Key(namespace, "report")

    def create(schedule, job=None, **options):
        spec = {"schedule": schedule, "job": job or {"template": {"spec": POD}}}
        body = {"metadata": {"name": "report", "labels": {"a": "b"}}, "spec": spec}
        return client.create(operator.V1, body, namespace=namespace, **options)

    async def is_refused():
        try:
            await create("61 *", dry_run=True)
        except ForbiddenError as error:
            return (
                "spec.schedule: '61' is not" in error.message
                and "history" in (await create("0 0", dry_run=True)).decode()["spec"]
            )
        return False

    await until(is_refused)
    with pytest.raises(InvalidError, match=r"containers\[0\].name: Required"):
        await create("0 0", {"template": {"spec": {"containers": [{"image": "c"}]}}})
    assert (await create("0 0")).decode()["spec"]["history"] == 3
    [stored] = await client.list(operator.V2, namespace)
    assert (stored.decode()["spec"]["schedule"], stored.head.labels) == ({"minute": "0", "hour": "0"}, {"a": "b"})

    await shows(client, operator.V1, key, "status", "observedGeneration", value=1)
    overdue = merge_patch({"status": {"lastScheduleTime": "2020-01-01T00:00:00Z"}})
    await client.patch(operator.V1, key, overdue, subresource="status")
    await shows(client, operator.V1, key, "status", "active", value=1)
    [job] = await client.list(JOBS, namespace)
    assert job.head.controller.uid == stored.head.uid
    assert str(job.decode()["spec"]["template"]["spec"]["containers"][0]["resources"]["limits"]["cpu"]) == "1"


@pytest.mark.parametrize("scenario", [run_web_app, run_secret_replicator, run_cron_job])
async def test_an_operator_does_its_work_with_the_role_that_it_needed(control_plane, api, tmp_path, scenario) -> None:
    name = scenario.__name__.removeprefix("run_")
    operator, account = example(name), name.replace("_", "-")
    definitions, webhooks = (
        [operator.DEFINITION] if hasattr(operator, "DEFINITION") else [],
        getattr(operator, "WEBHOOKS", None),
    )
    async with EmbeddedCluster() as cluster:
        await cluster.install(*definitions, webhooks=webhooks)
        async with cluster.manager(operator.CONTROLLER, name=account, strict=True):
            await scenario(cluster.client, await cluster.namespace("trial"))
        role = cluster.needed_role(account)

    namespace = make_namespace(api, account, cluster=None)
    api.create({"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": account, "namespace": namespace}})
    kubeconfig = control_plane.service_account_kubeconfig(namespace, account, tmp_path / "kubeconfig")
    binding = {
        "apiVersion": f"{RBAC}/v1",
        "kind": "ClusterRoleBinding",
        "metadata": {"name": account},
        "roleRef": {"apiGroup": RBAC, "kind": "ClusterRole", "name": account},
        "subjects": [{"kind": "ServiceAccount", "name": account, "namespace": namespace}],
    }
    async with AsyncExitStack() as stack:
        manifests = [role, binding, *definitions]
        if webhooks is not None:
            url, authority = await stack.enter_async_context(serving(kubeconfig, webhooks, tmp_path))
            spec = {**definitions[0]["spec"], "conversion": webhooks.conversion(url, ca_bundle=authority)}
            manifests[2:] = [{**definitions[0], "spec": spec}, *webhooks.configurations(url, ca_bundle=authority)]
        for body in manifests:
            api.create(body)
            stack.callback(api.delete, body["apiVersion"], body["kind"], body["metadata"]["name"])
        stack.callback(api.delete, "v1", "Namespace", namespace)
        client = (await stack.enter_async_context(await connect(kubeconfig=str(control_plane.admin_kubeconfig)))).client
        if definitions:
            await until(partial(client.page, getattr(operator, "WEB_APPS", None) or operator.V2))
        async with managing(kubeconfig, lambda manager: manager.add(operator.CONTROLLER)):
            await scenario(client, namespace)


@pytest.mark.parametrize("scenario", [run_web_app, run_cron_job])
async def test_an_operator_of_the_last_release_does_its_work(tmp_path, scenario) -> None:
    file = write_programs(tmp_path) / "examples" / f"{scenario.__name__.removeprefix('run_')}.py"
    operator = runpy.run_path(str(file))["OPERATOR"]
    async with EmbeddedCluster() as cluster:
        await cluster.install(*operator.definitions, webhooks=operator.webhooks)
        async with cluster.manager(*operator.controllers, strict=True):
            await scenario(cluster.client, await cluster.namespace("trial"))


async def test_each_feed_has_an_address_checked_again(control_plane, namespace) -> None:
    operator, key, feeds = example("port_checks"), Key(namespace, "web"), asyncio.Queue()

    feed = await asyncio.start_server(lambda _, writer: feeds.put_nowait(writer), "127.0.0.1")
    feed_address = f"127.0.0.1:{feed.sockets[0].getsockname()[1]}"
    build = partial(operator.build, namespace, feed_address)
    async with managing(control_plane.admin_kubeconfig, lambda manager: manager.add(build)) as manager:
        client, of_all = manager.context.client, await feeds.get()
        result = partial(shows, client, CONFIG_MAPS, key, "metadata", "annotations", operator.REACHABLE)
        for own_feed in (True, False):
            # A plain socket, because asyncio's server leaks a connection that arrives while it is being closed.
            with socket.create_server(("127.0.0.1", 0)) as web:
                data = {"address": f"127.0.0.1:{web.getsockname()[1]}", "feed": feed_address}
                await client.apply(CONFIG_MAPS, key, {"metadata": {"labels": {operator.LABEL: ""}}, "data": data})
                await result(value="true")
                writer = await feeds.get() if own_feed else of_all
            writer.write(f"{key}\n".encode())
            await result(value="false")
            if own_feed:
                of_one = writer
        # The new address started the daemon again.
        writers = [of_one, of_all, await feeds.get()]
    # Only now, or the operator would connect again.
    for writer in writers:
        writer.close()
        await writer.wait_closed()
    feed.close()
