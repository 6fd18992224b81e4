"""Models of kubernetes_asyncio as JSON, and back."""

from __future__ import annotations

import json
from datetime import UTC, datetime

import pytest
from kubernetes_asyncio import client as k8s

from fivespot.runtime import Client, Object, Resource
from fivespot.runtime.client.requests import encode_body
from fivespot.runtime.errors import ProtocolError
from fivespot.runtime.objects.models import encode_json

PODS = Resource("", "v1", "pods", "Pod")
METADATA = {"name": "a", "namespace": "ns", "uid": "u", "resourceVersion": "1"}


def stored(**fields) -> Object:
    return Object.parse(json.dumps({"metadata": METADATA, **fields}).encode())


def test_nested_lists_maps_and_reserved_names_come_back_as_they_were() -> None:
    schema = {"$ref": "x", "not": {"default": {"a_b": None}}, "properties": {"a_b": {"maximum": 3, "enum": [1, "b"]}}}
    # The model requires a group, names and a scope, which a projection may have left out.
    obj = stored(spec={"versions": [{"name": "v1", "served": False, "schema": {"openAPIV3Schema": schema}}]})
    assert json.loads(encode_json(obj.read(k8s.V1CustomResourceDefinition))) == obj.decode()


@pytest.mark.parametrize(
    ("fields", "path"),
    [
        ({"spec": {"containers": {}}}, "$.spec.containers"),
        ({"spec": {"containers": ["web"]}}, "$.spec.containers[0]"),
        ({"status": {"startTime": "noon"}}, "$.status.startTime"),
    ],
)
def test_a_field_of_another_shape_is_named_with_its_object(fields, path) -> None:
    with pytest.raises(ProtocolError, match="ns/a") as caught:
        stored(**fields).read(k8s.V1Pod)
    assert f"`{path}`" in str(caught.value)


def test_a_time_without_a_zone_is_refused() -> None:
    with pytest.raises(ValueError, match=r"V1PodStatus\.startTime has no time zone"):
        encode_json({"status": k8s.V1PodStatus(start_time=datetime.fromisoformat("2027-03-01T12:00"))})


def test_the_dict_of_a_model_warns_that_it_loses_fields() -> None:
    with pytest.warns(UserWarning, match="pass the model itself"):
        encode_body(PODS, k8s.V1Pod(metadata=k8s.V1ObjectMeta(name="a")).to_dict())


async def test_a_status_with_unchanged_times_is_not_sent() -> None:
    noon = "2027-03-01T12:00:00Z"
    obj = stored(status={"startTime": noon, "conditions": [{"type": "A", "status": "True", "lastProbeTime": noon}]})
    client = Client(transport=None)
    assert await client.patch_status(PODS, obj, obj.read(k8s.V1Pod).status) is obj
    assert await client.patch_status(PODS, obj, {"startTime": datetime(2027, 3, 1, 12, tzinfo=UTC)}) is obj
