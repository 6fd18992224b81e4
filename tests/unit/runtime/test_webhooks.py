"""Webhook functions, called by the server in memory without a socket."""

from __future__ import annotations

import asyncio
import json

import pytest
from kubernetes_asyncio.client import V1Pod
from pydantic import Field

from fivespot.runtime import ForbiddenError, Key, Object, Resource, merge_patch
from fivespot.runtime.errors import ServerError
from fivespot.runtime.models import Model
from fivespot.runtime.objects.models import encode_json
from fivespot.runtime.resources import CONFIG_MAPS, DAEMON_SETS
from fivespot.runtime.webhooks import Webhooks
from fivespot.runtime.webhooks.patches import operations, rebase

A = Key("default", "a")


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


def test_a_patch_creates_the_parents_that_only_the_model_had_and_escapes_names() -> None:
    changed = rebase({"a": {"x/~": 1}}, {"a": {"x/~": 1}, "b": {"c": 0}}, {"a": {}, "b": {"c": 0, "d": 1}})
    assert list(operations({"a": {"x/~": 1}}, changed)) == [
        {"op": "remove", "path": "/a/x~1~0"},
        {"op": "add", "path": "/b", "value": {"c": 0, "d": 1}},
    ]


def test_the_work_for_a_patch_grows_with_the_length_of_a_list_and_not_with_its_square() -> None:
    compared = []

    class Item(dict):
        __hash__ = None

        def __eq__(self, other):
            compared.append(other)
            return super().__eq__(other)

    before = [Item(name=str(n)) for n in range(300)]
    after = [Item(item, image="set") for item in reversed(before)]
    changed = rebase([{**item, "args": item["name"]} for item in before], before, after)
    assert len(compared) < 10 * len(before)
    assert changed == [{**item, "args": item["name"]} for item in after]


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
