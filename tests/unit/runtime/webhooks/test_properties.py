"""Through mutation and conversion, what a function assigned is sent, and what it did not touch is unchanged.

Each edit is made in a model and, as the oracle, in plain JSON.
"""

from __future__ import annotations

import asyncio
import base64
import copy
import json

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from kubernetes_asyncio.client import V1Pod, V1Toleration
from pydantic import BaseModel, SecretStr
from pydantic.alias_generators import to_camel

from fivespot.apiserver.protocol.json_patch import apply_operations
from fivespot.runtime import Resource
from fivespot.runtime.models import Model
from fivespot.runtime.webhooks import Webhooks

PODS = Resource("example.com", "v1", "pods", "Pod")


class Partial(BaseModel, alias_generator=to_camel, validate_by_name=True):
    pass


def models_on(base):
    class Toleration(base):
        key: str
        value: SecretStr | None = None

    class Spec(base):
        host_network: bool = False
        priority: int = 0
        hostname: SecretStr | None = None
        tolerations: list[Toleration]

    class Pod(base):
        spec: Spec

    return Pod, Toleration, SecretStr


MODELS = {"Model": models_on(Model), "BaseModel": models_on(Partial), "generated": (V1Pod, V1Toleration, str)}

texts = st.sampled_from(["a", "b", "x/~"])
unknown = st.sampled_from([None, 0, False, "", [], {}, {"deep": [None, 1.5]}])
items = st.fixed_dictionaries(
    {"key": texts}, optional={"value": texts, "tolerationSeconds": st.integers(0, 9), "later": unknown}
)
specs = st.fixed_dictionaries(
    {"tolerations": st.lists(items, max_size=4)},
    optional={"hostNetwork": st.booleans(), "priority": st.integers(0, 1), "hostname": texts, "newer": unknown},
)
places = st.integers(0, 3)
edits = st.lists(
    st.one_of(
        st.tuples(st.just("host_network"), st.booleans()),
        st.tuples(st.just("priority"), st.integers(0, 1)),
        st.tuples(st.just("hostname"), st.none() | texts),
        st.tuples(st.sampled_from(["insert", "replace", "remove", "change", "copy", "reverse"]), places),
    ),
    max_size=4,
)


def edit(model, plain, steps, toleration, secret) -> None:
    for what, value in steps:
        ours, theirs = model.tolerations, plain["tolerations"]
        if what == "hostname":
            model.hostname = value and secret(value)
            plain.pop("hostname", None)
            plain.update({"hostname": value} if value else {})
        elif what in {"host_network", "priority"}:
            setattr(model, what, value)
            plain[to_camel(what)] = value
        elif what == "reverse":
            ours.reverse()
            theirs.reverse()
        elif what == "insert":
            ours.insert(value, toleration(key="new", value=secret("s")))
            theirs.insert(value, {"key": "new", "value": "s"})
        elif value >= len(ours):
            continue
        elif what == "replace":
            ours[value], theirs[value] = toleration(key="other"), {"key": "other"}
        elif what == "remove":
            del ours[value], theirs[value]
        else:
            ours[value] = copy.deepcopy(ours[value]) if what == "copy" else ours[value]
            ours[value].key = theirs[value]["key"] = "changed"


def answer(webhooks, path, **request):
    review = json.dumps({"request": {"uid": "1", **request}}).encode()
    return json.loads(asyncio.run(webhooks.review(path, review)))["response"]


def pod_of(spec):
    metadata = {"name": "a", "creationTimestamp": "2026-01-05T00:00:00Z", "managedFields": [{"manager": "m"}]}
    return {"apiVersion": "example.com/v1", "kind": "Pod", "metadata": metadata, "spec": spec, "status": {"new": 1}}


@pytest.mark.parametrize("name", MODELS)
@settings(max_examples=100)
@given(specs, edits)
def test_a_mutation_is_the_edit_and_nothing_else(name, spec, steps) -> None:
    (model, *parts), webhooks = MODELS[name], Webhooks("pods.example.com")
    sent, wanted = pod_of(spec), pod_of(json.loads(json.dumps(spec)))
    webhooks.mutate(PODS, model)(lambda pod, request: edit(pod.spec, wanted["spec"], steps, *parts))
    response = answer(webhooks, "/mutate-example-com-v1-pod", operation="CREATE", object=sent)
    assert response["allowed"]
    patch = json.loads(base64.b64decode(response["patch"])) if "patch" in response else []
    assert apply_operations(copy.deepcopy(sent), patch) == wanted


@pytest.mark.parametrize("name", MODELS)
@settings(max_examples=100)
@given(specs, edits, st.booleans())
def test_a_conversion_is_the_edit_and_nothing_else(name, spec, steps, rewrapped) -> None:
    (model, *parts), webhooks = MODELS[name], Webhooks("pods.example.com")
    wanted = pod_of(json.loads(json.dumps(spec))) | {"apiVersion": "example.com/v2"}
    # In a conversion, a new item in the place of an old one counts as its other version.
    steps = [step for step in steps if step[0] not in {"replace", "insert"}]

    @webhooks.convert(PODS, model, to="v2")
    def upgrade(pod):
        edit(pod.spec, wanted["spec"], steps, *parts)
        return {"spec": pod.spec, "status": wanted["status"]} if rewrapped else pod

    response = answer(webhooks, "/convert", desiredAPIVersion="example.com/v2", objects=[pod_of(spec)])
    assert response["convertedObjects"] == [wanted]
