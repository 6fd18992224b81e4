"""Webhook functions, called by the server in memory without a socket."""

from __future__ import annotations

import asyncio
import cProfile
import json
from datetime import datetime
from typing import Literal

import pytest
from kubernetes_asyncio.client import V1Pod
from pydantic import Field, SecretStr

from fivespot.runtime import ForbiddenError, Key, Object, Resource, merge_patch
from fivespot.runtime.crd import CrdVersion, crd
from fivespot.runtime.errors import ServerError
from fivespot.runtime.models import CustomResource, Model
from fivespot.runtime.objects.models import encode_json
from fivespot.runtime.operator import controller_for
from fivespot.runtime.resources import CONFIG_MAPS, DAEMON_SETS
from fivespot.runtime.webhooks import Webhooks
from fivespot.runtime.webhooks.patches import operations
from support.operators import issue_certificate

A = Key("default", "a")


def review_of(operation, obj, **more):
    return encode_json({"request": {"uid": "1", "operation": operation, "object": obj, **more}})


class Config(Model):
    data: dict[str, str] = Field(default={})


class Container(Model):
    name: str
    image: str = "unset"


class Containers(Model):
    containers: list[Container]


class Template(Model):
    spec: Containers


class Workload(Model):
    template: Template


class DaemonSet(Model):
    spec: Workload


async def test_a_model_of_a_few_fields_loses_none_of_the_others(fivespot_cluster) -> None:
    webhooks = Webhooks("sidecars.example.com")

    @webhooks.mutate(DAEMON_SETS, DaemonSet)
    def inject(workload, request) -> None:
        containers = workload.spec.template.spec.containers
        containers.reverse()
        containers[0].image = "pinned"
        containers.insert(0, Container(name="sidecar"))

    await fivespot_cluster.install(webhooks=webhooks)
    pod = {"hostname": "h", "containers": [{"name": "a", "args": ["1"]}, {"name": "b", "image": "b", "args": ["2"]}]}
    made = await fivespot_cluster.client.apply(DAEMON_SETS, A, {"spec": {"template": {"spec": pod}}})
    assert made.decode()["spec"]["template"]["spec"] == {
        "hostname": "h",
        "containers": [
            {"name": "sidecar", "image": "unset"},
            {"name": "b", "image": "pinned", "args": ["2"]},
            {"name": "a", "args": ["1"]},
        ],
    }


def test_a_patch_escapes_names_and_tells_true_from_one() -> None:
    assert list(operations({"a": {"x/~": 1}, "b": [1]}, {"a": {}, "b": [True]})) == [
        {"op": "remove", "path": "/a/x~1~0"},
        {"op": "add", "path": "/b", "value": [True]},
    ]


async def test_the_work_for_a_patch_grows_with_the_length_of_a_list_and_not_with_its_square() -> None:
    webhooks = Webhooks("sidecars.example.com")

    @webhooks.mutate(CONFIG_MAPS, Containers)
    def rebuild(pod, request) -> None:
        pod.containers = [Container(name=each.name, image="set") for each in reversed(pod.containers)]

    async def calls(length):
        obj, counter = {"containers": [{"name": str(n)} for n in range(length)]}, cProfile.Profile()
        with counter:
            answer = await webhooks.review("/mutate--v1-configmap", review_of("CREATE", obj))
        assert "patch" in json.loads(answer)["response"]
        return sum(each.callcount for each in counter.getstats())

    assert await calls(400) < 5 * await calls(100)


def test_a_generated_model_keeps_the_fields_of_a_newer_server() -> None:
    pod = {
        "metadata": {"name": "a", "uid": "1", "resourceVersion": "1"},
        "spec": {"containers": [{"name": "c", "new": [1]}]},
    }
    assert json.loads(encode_json(Object.parse(encode_json(pod)).read(V1Pod))) == pod


async def hangs(config, request) -> None:
    await asyncio.Event().wait()


@pytest.mark.parametrize(
    ("function", "model", "error", "words"),
    [
        (hangs, Config, ServerError, "did not finish in time"),
        (lambda config, request: False, Config, ServerError, "unexpected TypeError"),
        (
            lambda config, request: {}["a password"],
            Config,
            ServerError,
            "unexpected KeyError; see the log of the controller$",
        ),
        (hangs, DaemonSet, ForbiddenError, "denied the request: spec: Field required$"),
    ],
)
async def test_whatever_goes_wrong_refuses_with_a_message(fivespot_cluster, function, model, error, words) -> None:
    webhooks = Webhooks("maps.example.com")
    webhooks.validate(CONFIG_MAPS, model)(function)
    await fivespot_cluster.install(webhooks=webhooks)
    with pytest.raises(error, match=words):
        await fivespot_cluster.client.create(CONFIG_MAPS, {"metadata": {"name": "a"}}, namespace="default")
    assert not await fivespot_cluster.client.list(CONFIG_MAPS)


@pytest.mark.parametrize("policy", ["Fail", "Ignore"])
async def test_the_failure_policy_decides_when_nobody_answers(fivespot_cluster, policy) -> None:
    webhooks = Webhooks("maps.example.com")
    webhooks.validate(CONFIG_MAPS, Config, configuration={"failurePolicy": policy})(hangs)
    await fivespot_cluster.install(webhooks=webhooks)
    fivespot_cluster.server.services.clear()
    [result] = await asyncio.gather(fivespot_cluster.client.apply(CONFIG_MAPS, A, {}), return_exceptions=True)
    assert ("failed calling webhook" in str(result)) is (policy == "Fail")


async def test_a_write_that_is_overtaken_during_its_webhook_is_judged_again(fivespot_cluster) -> None:
    client, webhooks, seen = fivespot_cluster.client, Webhooks("maps.example.com"), []

    @webhooks.validate(CONFIG_MAPS, Config, operations=["UPDATE"])
    async def slow(config, request) -> None:
        seen.append(sorted(config.data))
        await asyncio.sleep(2 if "slow" in config.data else 1)

    await fivespot_cluster.install(webhooks=webhooks)
    await client.apply(CONFIG_MAPS, A, {})
    await asyncio.gather(
        *(client.patch(CONFIG_MAPS, A, merge_patch({"data": {name: ""}})) for name in ("slow", "fast"))
    )
    assert seen == [["slow"], ["fast"], ["fast", "slow"]]
    assert (await client.get(CONFIG_MAPS, A)).decode()["data"].keys() == {"slow", "fast"}


async def test_versions_without_a_function_between_them_are_converted_by_way_of_others() -> None:
    webhooks = Webhooks("maps.example.com")
    for source, target in (("v1", "v2"), ("v2", "v1"), ("v2", "v3")):
        resource = Resource("example.com", source, "maps", "Map")
        webhooks.convert(resource, Config, to=target)(lambda old, step=target: Config(data={**old.data, step: ""}))

    async def converted(source, target):
        obj = {"apiVersion": f"example.com/{source}", "kind": "Map", "metadata": {"name": "a", "labels": {"a": "b"}}}
        review = {"request": {"uid": "1", "desiredAPIVersion": f"example.com/{target}", "objects": [obj]}}
        return json.loads(await webhooks.review("/convert", encode_json(review)))["response"]

    [made] = (await converted("v1", "v3"))["convertedObjects"]
    assert (list(made["data"]), made["metadata"]["labels"]) == (["v2", "v3"], {"a": "b"})
    assert "no function converts" in (await converted("v3", "v1"))["result"]["message"]


def refuses(config, request) -> None:
    raise ValueError("not today")


@pytest.mark.parametrize(
    ("verb", "function", "model", "allowed"),
    [
        ("validate", hangs, Config, True),
        ("validate", lambda config, request: 1 / 0, Config, True),
        ("mutate", lambda config, request: config.data.update(half="done") or 1 / 0, Config, True),
        ("mutate", hangs, DaemonSet, True),
        ("validate", hangs, DaemonSet, False),
        ("validate", refuses, Config, False),
        ("mutate", refuses, Config, False),
    ],
)
@pytest.mark.virtual_time
async def test_the_policy_ignore_admits_failures_unchanged_and_keeps_refusals(verb, function, model, allowed) -> None:
    webhooks = Webhooks("maps.example.com")
    getattr(webhooks, verb)(CONFIG_MAPS, model, configuration={"failurePolicy": "Ignore"})(function)
    response = json.loads(await webhooks.review(f"/{verb}--v1-configmap", review_of("CREATE", {})))["response"]
    assert (response["allowed"], "warnings" in response, "patch" in response) == (allowed, allowed, False)


class Disk(Model):
    size_gb: int = Field(ge=8)
    made: datetime | None = None


class Server(Model):
    owner: str
    disks: list[Disk] | None = None


class Strict(CustomResource):
    spec: Server


async def test_an_object_that_is_older_than_a_rule_is_judged_labelled_repaired_and_deleted(fivespot_cluster) -> None:
    client, webhooks, seen = fivespot_cluster.client, Webhooks("maps.example.com"), []
    servers = Resource("example.com", "v1", "servers", "Server")

    class Loose(CustomResource):
        spec: Model = Model()

    definition = crd(group="example.com", kind="Server", plural="servers", versions=[CrdVersion("v1", Loose)])
    definition["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["properties"]["spec"] = {
        "type": "object",
        "x-kubernetes-preserve-unknown-fields": True,
    }
    webhooks.mutate(servers, Strict)(lambda server, request: None)

    @webhooks.validate(servers, Strict, operations=["UPDATE", "DELETE"])
    def check(server, request) -> None:
        old = request.old.spec
        seen.append((old.owner, old.disks[0].size_gb, old.disks[0].made.year, server.spec.disks[0].size_gb))
        if "forbidden" in server.metadata.labels:
            raise ValueError("not that label")

    await fivespot_cluster.install(definition)
    older = {"spec": {"disks": [{"sizeGb": 2, "made": "2020-01-01T00:00:00Z"}]}}
    _, other = [await client.apply(servers, key, older) for key in (A, Key("default", "b"))]
    await fivespot_cluster.install(webhooks=webhooks)
    await client.patch(servers, A, merge_patch({"metadata": {"labels": {"team": "x"}}}))
    with pytest.raises(ForbiddenError, match="not that label"):
        await client.patch(servers, A, merge_patch({"metadata": {"labels": {"forbidden": "x"}}}))
    with pytest.raises(ForbiddenError, match=r"spec\.disks\.0\.sizeGb"):
        await client.patch(servers, A, merge_patch({"spec": {"disks": [{"sizeGb": 3}]}}))
    await client.patch(servers, A, merge_patch({"spec": {"owner": "ann", "disks": [{"sizeGb": 9}]}}))
    await client.delete(servers, other.key, uid=other.head.uid)
    assert seen == [(None, 2, 2020, size) for size in (2, 2, 9, 2)]


class Login(Model):
    user: str = Field(pattern="^[a-z]+$", min_length=3)
    password: SecretStr
    port: int = Field(gt=1023)
    tls: bool
    mode: Literal["ro", "rw"]
    since: datetime
    note: str = ""


class Account(CustomResource):
    spec: Login


WHOLE = {"user": "ann", "password": "x", "port": 5432, "tls": True, "mode": "ro", "since": "2026-01-01T00:00:00Z"}


async def convert_account(function, part="spec", **obj):
    webhooks = Webhooks("accounts.example.com")
    webhooks.convert(Resource("example.com", "v1", "accounts", "Account"), Account, to="v2")(function)
    obj = {"apiVersion": "example.com/v1", "kind": "Account", **obj}
    review = {"request": {"uid": "1", "desiredAPIVersion": "example.com/v2", "objects": [obj]}}
    response = json.loads(await webhooks.review("/convert", encode_json(review)))["response"]
    return response["convertedObjects"][0].get(part) if "convertedObjects" in response else response["result"]


class Opening(Model):
    phase: str = "Opened"


class NewAccount(Account):
    status: Opening = Field(default=Opening())


async def test_a_conversion_invents_no_status() -> None:
    def renew(account):
        return NewAccount(spec=account.spec, status=Opening(phase="Moved"))

    assert await convert_account(renew, "status", spec=WHOLE) is None
    assert await convert_account(renew, "status", spec=WHOLE, status={}) == {"phase": "Moved"}


def nest(account):
    spec = account.spec
    fields = {name: getattr(spec, name) for name in WHOLE}
    return {"spec": {"login": fields, "address": f"{spec.user}:{spec.port}"}}


@pytest.mark.parametrize("missing", WHOLE)
async def test_a_pruned_object_is_converted_without_invented_values(missing) -> None:
    rest = {name: value for name, value in WHOLE.items() if name != missing}
    address = {} if missing in {"user", "port"} else {"address": "ann:5432"}
    assert await convert_account(nest, spec=rest) == {"login": rest, **address}


async def test_an_object_without_a_spec_is_converted_whatever_the_function_makes_of_stand_ins() -> None:
    assert await convert_account(nest) is None
    for owned, answer in (("f:spec", type(None)), ("f:status", dict)):
        metadata = {"managedFields": [{"operation": "Apply", "fieldsV1": {owned: {}}}]}
        assert isinstance(await convert_account(lambda account: 1 / 0, metadata=metadata, status={}), answer)
    assert (await convert_account(lambda account: 1 / 0, spec={"user": "ann"}))["status"] == "Failure"


async def test_the_default_of_a_field_that_nobody_owned_is_converted_as_the_function_says() -> None:
    def copy(account):
        return {"spec": {"remark": account.spec.note}}

    for owned, spec in (("f:note", {}), ("f:user", {"remark": ""})):
        manager = {"operation": "Apply", "apiVersion": "example.com/v1", "fieldsV1": {"f:spec": {owned: {}}}}
        assert await convert_account(copy, metadata={"managedFields": [manager]}, spec=WHOLE) == spec


async def test_an_object_that_was_never_applied_gets_no_stand_ins() -> None:
    result = await convert_account(nest, metadata={"managedFields": [{"operation": "Update"}]}, spec={"user": "ann"})
    assert "spec.password: Field required" in result["message"]


@pytest.mark.parametrize("other_kind_missing", [False, True])
async def test_readiness_waits_for_every_kind_but_those_that_the_replica_converts(
    fivespot_cluster, tmp_path, other_kind_missing
) -> None:
    cluster, webhooks = fivespot_cluster, Webhooks("maps.example.com")
    v1, v2 = (Resource("example.com", version, "maps", "Map") for version in ("v1", "v2"))
    webhooks.convert(v1, Config, to="v2")(lambda config: config)
    versions = [CrdVersion("v1", Config), CrdVersion("v2", Config, storage=False)]
    conversion = webhooks.conversion(Key("default", "without-endpoints"))
    await cluster.install(crd(group=v1.group, kind="Map", plural="maps", versions=versions, conversion=conversion))
    await cluster.client.apply(v1, A, {})
    issue_certificate(tmp_path)
    reads = [Resource("example.com", "v1", "others", "Other")] if other_kind_missing else []

    async def reconcile(config, context) -> None:
        raise AssertionError("nothing can be read")

    def serve(manager) -> None:
        webhooks.serve(manager, address="127.0.0.1", port=0, cert_dir=str(tmp_path))

    async with cluster.manager(controller_for(v2, Config, reconcile, reads=reads), setup=serve, strict=True) as running:
        await asyncio.sleep(300)
        report = running.manager.health.ready()
    assert report.ok is not other_kind_missing
    assert "no endpoints available" in report.text()
