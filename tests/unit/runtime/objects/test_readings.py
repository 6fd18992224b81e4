"""What an author assigned is what is sent, and what they did not touch is unchanged."""

from __future__ import annotations

import copy
import json
import random
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Annotated

import msgspec
import pytest
from kubernetes_asyncio import client as k8s
from pydantic import BaseModel, ConfigDict, Field, RootModel, Secret, SecretBytes, SecretStr, field_validator
from pydantic.alias_generators import to_camel

from fivespot.runtime import Key, Object, Resource, merge_patch
from fivespot.runtime.crd import CrdVersion, crd, nullable
from fivespot.runtime.models import CustomResource, Model
from fivespot.runtime.objects.models import encode_json, fields_of, written
from fivespot.runtime.objects.readings import Purpose, is_untouched, remember
from fivespot.runtime.resources import CONFIG_MAPS, SECRETS

TASKS = Resource("example.com", "v1", "tasks", "Task")
METADATA = {"name": "a", "namespace": "default", "uid": "u", "resourceVersion": "1"}


class Narrow(BaseModel):
    model_config = ConfigDict(alias_generator=to_camel, validate_by_name=True)


class Checked(Narrow, validate_assignment=True):
    pass


def family(base):
    """A partial view of a Pod's spec, with defaults of its own, and the class of its tolerations."""

    class Toleration(base):
        key: str
        operator: str = "Equal"

    class Security(base):
        run_as_user: int = 0
        run_as_non_root: bool = False

    class Spec(base):
        hostname: SecretStr | None = None
        host_network: bool = False
        priority: int | None = None
        node_selector: dict[str, str] = Field({})
        tolerations: list[Toleration] = Field([])
        security_context: Security = Security()

    class Metadata(base):
        name: str
        namespace: str
        creation_timestamp: datetime | None = None

    class Root(base):
        metadata: Metadata
        spec: Spec

    return Root, lambda key: Toleration(key=key, operator="Exists"), SecretStr


FAMILIES = {
    "Model": family(Model),
    "BaseModel": family(Narrow),
    "validate_assignment": family(Checked),
    "kubernetes_asyncio": (k8s.V1Pod, lambda key: k8s.V1Toleration(key=key, operator="Exists"), str),
}


def some(rng, **members):
    return {name: value for name, value in members.items() if rng.random() < 0.6}


def random_spec(rng):
    tolerations = [
        {"key": f"k{rng.randrange(3)}", **some(rng, operator="Exists", tolerationSeconds=at, future=[at, None])}
        for at in range(rng.randrange(1, 4))
    ]
    optional = some(rng, hostname="tulip", hostNetwork=True, priority=7, schedulerName="other", future={"a": None})
    security = some(rng, runAsUser=5, fsGroup=9)
    return {"tolerations": tolerations, "nodeSelector": {"a": "1", "b": "2"}, "securityContext": security, **optional}


def edit(rng, spec, expected, toleration, secret):
    """Make one random change to a model, and the same to its JSON."""
    items, wanted, word = spec.tolerations, expected["tolerations"], f"w{rng.randrange(99)}"
    at = rng.randrange(len(items))
    match rng.randrange(10):
        case 0:
            spec.host_network = expected["hostNetwork"] = rng.random() < 0.5
        case 1:
            spec.hostname, expected["hostname"] = secret(word), word
        case 2:
            spec.priority = None
            expected.pop("priority", None)
        case 3:
            spec.security_context.run_as_non_root = expected["securityContext"]["runAsNonRoot"] = False
        case 4:
            spec.node_selector.pop("a", None)
            expected["nodeSelector"].pop("a", None)
        case 5:
            items[at].key = wanted[at]["key"] = word
        case 6:
            items[at], wanted[at] = toleration(word), {"key": word, "operator": "Exists"}
        case 7:
            items.insert(at, toleration("k0"))
            wanted.insert(at, {"key": "k0", "operator": "Exists"})
        case 8:
            items.reverse()
            wanted.reverse()
        case 9:
            items[at] = copy.deepcopy(items[at])


def edited(seed, obj, name):
    rng, (root, *makers) = random.Random(seed), FAMILIES[name]
    model, expected = obj.read(root), obj.decode()
    for _ in range(rng.randrange(6)):
        edit(rng, model.spec, expected["spec"], *makers)
    return copy.deepcopy(model) if rng.random() < 0.3 else model, expected


def stored(**fields) -> Object:
    return Object.parse(json.dumps({"metadata": METADATA, **fields}).encode())


@pytest.mark.parametrize("name", FAMILIES)
def test_random_edits_of_a_model_are_the_same_edits_of_its_object(name) -> None:
    for seed in range(150):
        metadata = {**METADATA, "creationTimestamp": "2027-03-01T13:00:00.123456789+01:00"}
        model, expected = edited(seed, stored(metadata=metadata, spec=random_spec(random.Random(seed))), name)
        assert fields_of(model, Purpose.WHOLE) == expected, seed


@pytest.mark.filterwarnings("ignore:a merge patch of a model does not remove")
@pytest.mark.parametrize("name", FAMILIES)
@pytest.mark.parametrize("verb", ["replace", "patch", "apply", "create"])
async def test_random_edits_arrive_through_every_write(fivespot_cluster, name, verb) -> None:
    class Task(CustomResource):
        spec: dict

    client = fivespot_cluster.client
    await fivespot_cluster.install(
        crd(group=TASKS.group, kind="Task", plural="tasks", versions=[CrdVersion("v1", Task)])
    )
    for seed in range(8):
        spec = random_spec(random.Random(seed))
        if verb in {"apply", "create"} and name in {"BaseModel", "validate_assignment"}:
            # These verbs send what a model shows.
            spec = {key: spec[key] for key in spec.keys() - {"schedulerName", "future"}}
            spec["tolerations"] = [{"key": each["key"]} for each in spec["tolerations"]]
            spec["securityContext"].pop("fsGroup", None)
        spec.pop("future", None)
        key = Key("default", f"t{seed}")
        obj = await client.apply(TASKS, key, {"spec": spec})
        model, expected = edited(seed, obj, name)
        if verb == "replace":
            answer = await client.replace(TASKS, model)
        elif verb == "patch":
            answer = await client.patch(TASKS, key, merge_patch(model))
            expected["spec"] = spec | expected["spec"] | {"nodeSelector": spec["nodeSelector"]}  # nothing is removed
        elif verb == "apply":
            answer = await client.apply(TASKS, key, model)
        else:
            model.metadata = type(model.metadata)(name=f"copy{seed}", namespace="default")
            answer = await client.create(TASKS, model)
        assert answer.decode()["spec"] == expected["spec"], seed


def test_secrets_have_their_values_wherever_they_are() -> None:
    @dataclass
    class Login:
        word: SecretStr

    class Vault(Model):
        one_key: SecretBytes
        pin: Secret[int]
        by_user: dict[int, list[SecretStr]]
        login: Login
        wrapped: RootModel[SecretStr]

    fields = {"oneKey": "k", "pin": 4711, "byUser": {"7": ["a", ""]}, "login": {"word": "w"}, "wrapped": "r"}
    vault = Vault.model_validate_json(json.dumps(fields))
    assert json.loads(encode_json({"spec": vault, "bare": SecretStr("b")})) == {"spec": fields, "bare": "b"}


def test_none_is_sent_where_no_member_would_mean_something_else() -> None:
    class Limits(Model):
        required: int | None
        preset: int | None = 3
        kept: Annotated[int | None, nullable()] = None
        optional: int | None = None
        unset: Annotated[int | None, nullable()] = None

    limits, nulls = Limits(required=None, preset=None, kept=None, optional=None), ["required", "preset", "kept"]
    assert fields_of(limits) == dict.fromkeys(nulls)
    assert json.loads(merge_patch({"spec": limits}).body) == {"spec": {}}


def test_a_stored_null_stays() -> None:
    model = stored(spec={"priority": None}).read(FAMILIES["Model"][0])
    assert fields_of(model)["spec"] == fields_of(model, Purpose.WHOLE)["spec"] == {"priority": None}
    assert json.loads(merge_patch(model).body)["spec"] == {}


def test_a_part_of_a_model_that_is_sent_elsewhere_has_its_defaults() -> None:
    spec = stored(spec={"securityContext": {"fsGroup": 2}}).read(FAMILIES["BaseModel"][0]).spec
    assert fields_of(spec.security_context) == {"runAsUser": 0, "runAsNonRoot": False}


def test_an_assignment_inside_a_default_sends_only_itself() -> None:
    model = stored(spec={}).read(FAMILIES["BaseModel"][0])
    model.spec.security_context.run_as_user = 0
    assert fields_of(model)["spec"] == {"securityContext": {"runAsUser": 0}}


def test_a_field_that_was_cleared_in_a_part_is_left_out_of_a_merge_patch_with_a_warning() -> None:
    status = stored(status={"message": "old", "startTime": "2027-03-01T12:00:00Z"}).read(k8s.V1Pod).status
    status.message, status.start_time = None, datetime(2027, 3, 2, tzinfo=UTC)
    with pytest.warns(UserWarning, match="V1PodStatus.message"):
        assert json.loads(merge_patch(status).body) == {"startTime": "2027-03-02T00:00:00.000000Z"}


@pytest.mark.parametrize("name", FAMILIES)
def test_a_merge_patch_of_a_model_removes_only_what_a_dictionary_sets_to_none(name) -> None:
    model = stored(spec={"priority": 4, "nodeSelector": {"a": "1", "b": "2"}}).read(FAMILIES[name][0])
    model.spec.priority = None
    del model.spec.node_selector["a"]
    model.spec.node_selector["b"] = None
    with pytest.warns(UserWarning, match="spec.priority|spec.nodeSelector.a|serializer") as told:
        assert json.loads(merge_patch(model).body)["spec"] == {"nodeSelector": {"b": None}}
    assert sum("does not remove" in str(each.message) for each in told) == 2


def test_a_python_name_that_the_model_does_not_declare_draws_a_warning() -> None:
    model = stored(spec={"as_stored": 1}).read(FAMILIES["Model"][0])
    model.spec.dnsPolicy = "None"
    assert fields_of(model, Purpose.WHOLE)["spec"] == {"as_stored": 1, "dnsPolicy": "None"}
    model.spec.scheduler_name = "other"
    with pytest.warns(UserWarning, match="scheduler_name"):
        fields_of(model, Purpose.WHOLE)


def test_items_that_a_validator_sorted_keep_their_own_fields() -> None:
    class Port(BaseModel):
        port: int

    class Root(BaseModel):
        ports: list[Port]

        @field_validator("ports")
        @classmethod
        def in_order(cls, ports):
            return sorted(ports, key=lambda each: each.port)

    model = stored(ports=[{"port": 90, "protocol": "UDP"}, {"port": 80}]).read(Root)
    model.ports[0].port = 81
    assert fields_of(model, Purpose.WHOLE)["ports"] == [{"port": 81}, {"port": 90, "protocol": "UDP"}]


def test_a_struct_is_written_back_with_a_reading_beside_it() -> None:
    port = msgspec.defstruct("Port", [("port", int), ("protocol", str, "TCP")])
    root = msgspec.defstruct("Root", [("ports", list[port])])
    obj = stored(ports=[{"port": 1, "a": 1}, {"port": 2, "b": 2}])
    reading = remember(model := obj.read(root), obj.raw)
    assert is_untouched(model, reading)
    model.ports[1].port = 3
    model.ports[0] = port(4)
    assert written(model, reading)["ports"] == [{"port": 4, "protocol": "TCP"}, {"port": 3, "b": 2}]


def test_a_conversion_keeps_what_the_old_model_lacks_where_its_parent_still_is() -> None:
    items = [{"key": "a", "effect": "x"}, {"key": "b", "effect": "y"}]
    obj = stored(spec={"priority": 1, "future": 2, "tolerations": items})
    reading = remember(old := obj.read(FAMILIES["Model"][0]), obj.raw)
    made = {"spec": {"rank": old.spec.priority, "tolerations": [{"key": "b"}], "moved": old.spec.tolerations[:1]}}
    spec = written(made, reading, Purpose.CONVERSION)["spec"]
    assert spec == {"rank": 1, "future": 2, "tolerations": items[1:], "moved": items[:1]}


@pytest.mark.parametrize("metadata", [None, k8s.V1ObjectMeta(labels={"a": "b"})])
async def test_the_serialized_dict_of_a_generated_model_can_be_applied(fivespot_cluster, metadata) -> None:
    body = k8s.V1ConfigMap(metadata=metadata, data={"c": "d"}).to_dict(serialize=True)
    assert (await fivespot_cluster.client.apply(CONFIG_MAPS, Key("default", "m"), body)).decode()["data"] == {"c": "d"}


async def test_a_secret_in_a_mapping_is_stored(fivespot_cluster) -> None:
    answer = await fivespot_cluster.client.apply(SECRETS, Key("default", "s"), {"stringData": {"a": SecretStr("abc")}})
    assert answer.decode()["data"] == {"a": "YWJj"}
