"""Owners, finalizers and namespaces over time; options of deletions and lists; updates of definitions."""

from __future__ import annotations

import secrets
from collections.abc import Iterator
from typing import Any

import pytest

from support.targets import DEFINITIONS, NAMESPACES, Defined, Json, Target, config_map, definition

HOLD = "example.com/hold"
OPEN: Json = {"type": "object", "x-kubernetes-preserve-unknown-fields": True}
SCALE: Json = {"specReplicasPath": ".spec.replicas", "statusReplicasPath": ".status.replicas"}
SECOND: Json = {"name": "v2", "served": True, "storage": False, "schema": {"openAPIV3Schema": OPEN}}
UNKNOWN: Json = {"apiVersion": "example.com/v1", "kind": "Unknown", "name": "n", "uid": "u"}


def blocking(of: Json) -> list[Json]:
    named = {name: of["metadata"][name] for name in ("name", "uid")}
    return [{"apiVersion": "v1", "kind": "ConfigMap", "blockOwnerDeletion": True, **named}]


def fields(answer: Any) -> set[str]:
    return {field for _, field in answer.causes}


def names(answer: Any) -> list[str]:
    return [each["metadata"]["name"] for each in answer.ok()["items"]]


@pytest.fixture(scope="module")
def widgets(target: Target) -> Iterator[Defined]:
    defined = target.define(OPEN, versions=[SECOND], subresources={"status": {}, "scale": SCALE})
    yield defined
    defined.remove()


@pytest.mark.parametrize("finalizer", ["orphan", "foregroundDeletion"])
def test_a_finalizer_is_the_policy_of_a_deletion_that_names_none(target: Target, maps: str, finalizer: str) -> None:
    target.create(maps, config_map("a", finalizers=[finalizer])).ok()
    assert target.delete(f"{maps}/a").ok()["metadata"]["finalizers"] == [finalizer]


def test_a_foreground_deletion_ends_when_the_dependant_lets_go(target: Target, maps: str) -> None:
    owner = target.create(maps, config_map("owner")).ok()
    target.create(maps, config_map("held", ownerReferences=blocking(owner), finalizers=[HOLD])).ok()
    target.delete(f"{maps}/owner", propagationPolicy="Foreground").ok()
    target.eventually(lambda: "deletionTimestamp" in target.get(f"{maps}/held").ok()["metadata"])
    target.patch(f"{maps}/held", {"metadata": {"ownerReferences": None}}).ok()
    target.eventually(lambda: target.get(f"{maps}/owner").status == 404, 10)


def test_objects_that_own_each_other_are_deleted_in_the_foreground(target: Target, maps: str) -> None:
    one = target.create(maps, config_map("one")).ok()
    two = target.create(maps, config_map("two", ownerReferences=blocking(one))).ok()
    target.patch(f"{maps}/one", {"metadata": {"ownerReferences": blocking(two)}}).ok()
    target.delete(f"{maps}/one", propagationPolicy="Foreground").ok()
    target.eventually(lambda: not {"one", "two"} & set(names(target.get(maps))), 10)


def test_an_owner_is_stored_once(target: Target, maps: str) -> None:
    answer = target.create(maps, config_map("a", ownerReferences=[UNKNOWN, UNKNOWN]))
    assert answer.ok()["metadata"]["ownerReferences"] == [UNKNOWN]
    assert "duplicate UID(s) observed: u" in answer.warnings[0]


@pytest.mark.parametrize(
    ("metadata", "field"),
    [
        ({"ownerReferences": [{**UNKNOWN, "apiVersion": "v1", "kind": "Event"}]}, "ownerReferences[0]"),
        ({"ownerReferences": [{**UNKNOWN, "apiVersion": "example.com/"}]}, "ownerReferences[0].apiVersion"),
        ({"annotations": {"a": "é" * 140_000}}, "annotations"),
        ({"generateName": "a."}, "generateName"),
        ({"generation": -1}, "generation"),
    ],
)
def test_metadata_that_is_refused(target: Target, maps: str, metadata: Json, field: str) -> None:
    assert fields(target.create(maps, config_map("a", **metadata))) == {f"metadata.{field}"}


def test_preconditions_of_a_deletion_count_in_the_query_too(target: Target, maps: str) -> None:
    target.create(maps, config_map("a")).ok()
    for query in ({"uid": "another"}, {"resourceVersion": "1"}):
        assert target.request("DELETE", f"{maps}/a", query=query).status == 409


def test_a_deletion_of_a_collection_takes_the_options_of_a_list(target: Target, maps: str) -> None:
    for name in "ab":
        target.create(maps, config_map(name)).ok()
    assert target.request("DELETE", maps, query={"continue": "abc"}).status == 400
    assert names(target.request("DELETE", maps, query={"limit": "1"})) == ["a"]
    assert names(target.get(maps)) == ["b"]


def test_a_list_with_a_version_and_a_limit_shows_that_version(target: Target, maps: str) -> None:
    version = target.create(maps, config_map("a")).ok()["metadata"]["resourceVersion"]
    target.create(maps, config_map("b")).ok()
    assert names(target.get(maps, query={"resourceVersion": version, "limit": "5"})) == ["a"]


@pytest.mark.parametrize("query", [{"labelSelector": "a>-1"}, {"fieldSelector": "metadata.name=a=b"}])
def test_selectors_that_are_refused(target: Target, maps: str, query: dict[str, str]) -> None:
    assert target.get(maps, query=query).status == 400


def test_the_finalizers_of_a_namespace_change_by_an_ordinary_update_of_finalize(target: Target) -> None:
    name = f"conformance-{secrets.token_hex(4)}"
    made = target.create(NAMESPACES, {"metadata": {"name": name}, "spec": {"finalizers": [HOLD]}}).ok()
    assert made["spec"]["finalizers"] == [HOLD, "kubernetes"]
    path, emptied = f"{NAMESPACES}/{name}", {**made, "spec": {}}
    target.put(f"{path}/finalize", emptied, dryRun="All").ok()
    assert target.get(path).ok() == made
    assert target.put(f"{path}/finalize", {**emptied, "metadata": {"name": name, "resourceVersion": "1"}}).status == 409
    assert fields(target.patch(f"{path}/status", {"status": {"phase": "Terminating"}})) == {"status.Phase"}


@pytest.mark.parametrize(
    ("spec", "field"),
    [
        ({"names": {"kind": "Gadget"}}, "spec.names.kind"),
        ({"names": {"plural": "gadgets"}}, "spec.names.plural"),
        ({"versions": [{**SECOND, "storage": True}]}, "status.storedVersions[0]"),
    ],
)
def test_updates_of_a_definition_that_are_refused(target: Target, widgets: Defined, spec: Json, field: str) -> None:
    assert fields(target.patch(f"{DEFINITIONS}/{widgets.name}", {"spec": spec}, dryRun="All")) == {field}


def test_a_group_of_kubernetes_needs_an_approval(target: Target) -> None:
    body = definition("unapproved.k8s.io", OPEN)
    refused = target.create(DEFINITIONS, body, dryRun="All")
    assert fields(refused) == {"metadata.annotations[api-approved.kubernetes.io]"}
    body["metadata"]["annotations"] = {"api-approved.kubernetes.io": "unapproved, for a test"}
    target.create(DEFINITIONS, body, dryRun="All").ok()


def test_a_root_with_alternatives_cannot_have_a_status_subresource(target: Target) -> None:
    body = definition("alternatives.example.com", OPEN, subresources={"status": {}})
    body["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["anyOf"] = [{"required": ["spec"]}]
    assert fields(target.create(DEFINITIONS, body, dryRun="All")) == {"spec.validation.openAPIV3Schema"}


@pytest.mark.parametrize("replicas", [-1, 2**31, "two"])
def test_the_replicas_of_a_scale_are_a_count(target: Target, widgets: Defined, ns: str, replicas: Any) -> None:
    assert fields(target.create(widgets.path(ns), widgets.body("w", {"replicas": replicas}))) == {".spec.replicas"}
