"""Nullable members, transition rules, and versions with different fields."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from support.targets import DEFINITIONS, METADATA_LIST, Answer, Defined, Json, Target, definition

TEXT = {"type": "string", "maxLength": 8}
IMMUTABLE = {"x-kubernetes-validations": [{"rule": "self == oldSelf"}]}
ANYTHING = {"x-kubernetes-preserve-unknown-fields": True}
RESOURCE = {"type": "object", "x-kubernetes-embedded-resource": True, **ANYTHING}
LIST = {"type": "array", "maxItems": 4, "items": TEXT}
SET = {**LIST, "x-kubernetes-list-type": "set"}
STATUS = {"type": "object", "properties": {"count": {"type": "integer", "format": "int32"}, "inner": RESOURCE}}
PORT = {"type": "object", "properties": {"protocol": {**TEXT, "default": "TCP"}}}
COMMON = {
    "at": {"type": "string", "format": "date-time"},
    "box": {"type": "object", "required": ["a"], "properties": {"a": ANYTHING}},
    "groups": {"type": "object", "additionalProperties": SET},
    "options": {"type": "object", "properties": {"names": SET}, **ANYTHING},
    "ports": {**LIST, "items": PORT, "x-kubernetes-list-type": "map", "x-kubernetes-list-map-keys": ["protocol"]},
    "rising": {"type": "integer", "x-kubernetes-validations": [{"rule": "self > oldSelf"}]},
    "note": TEXT,
    "word": {**TEXT, "pattern": r"^\w+$"},
    "choice": {"type": "string", "enum": ["x"], "nullable": True},
    "fixed": {**TEXT, **IMMUTABLE, "nullable": True},
    "tags": {**SET, **IMMUTABLE},
    "rows": {"type": "array", "items": {"type": "object", "properties": {"a": {**TEXT, "nullable": True}}}},
    "limits": {"type": "object", "properties": {"a": TEXT, "b": {**TEXT, "default": "b"}}},
}


@pytest.fixture(scope="module")
def kind(target: Target) -> Iterator[Defined]:
    """Version v1, which is stored, has a field ``old``; v2 has ``new``, a status subresource, and other schemas."""
    options = {"type": "object", "properties": {"b": {**TEXT, "default": "b"}}, **ANYTHING}
    spec = {"type": "object", "properties": {**COMMON, "new": TEXT, "names": LIST, "options": options}}
    [second] = definition("", spec, name="v2", storage=False, subresources={"status": {}})["spec"]["versions"]
    second["schema"]["openAPIV3Schema"]["properties"]["status"] = STATUS
    defined = target.define({"type": "object", "properties": {**COMMON, "old": TEXT, "names": SET}}, versions=[second])
    yield defined
    defined.remove()


def apply(kind: Defined, ns: str, spec: Json, version: str = "v1", manager: str = "one") -> Answer:
    return kind.target.patch(
        f"{kind.path(ns, version)}/a", kind.body("a", spec, version), "apply", fieldManager=manager
    )


def merge(kind: Defined, ns: str, patch: Json, version: str = "v1") -> Answer:
    return kind.target.patch(f"{kind.path(ns, version)}/a", patch, fieldManager="patcher")


def owners(answer: Answer) -> Json:
    return {entry["manager"]: entry["fieldsV1"] for entry in answer.ok()["metadata"]["managedFields"]}


def version_of(answer: Answer) -> int:
    return int(answer.ok()["metadata"]["resourceVersion"])


def test_an_applier_is_the_same_through_every_version(kind: Defined, ns: str) -> None:
    apply(kind, ns, {"note": "x", "word": "x"}).ok()
    applied = apply(kind, ns, {"note": "y"}, "v2").ok()
    assert applied["spec"] == {"note": "y"}
    assert [entry["apiVersion"] for entry in applied["metadata"]["managedFields"]] == [f"{kind.group}/v2"]


def test_a_field_that_the_version_of_another_manager_lacks_cannot_be_applied(kind: Defined, ns: str) -> None:
    apply(kind, ns, {"note": "x"}).ok()
    refused = apply(kind, ns, {"new": "x"}, "v2", "two")
    assert refused.status == 500
    assert refused.message.endswith(".spec.new: field not declared in schema")


def test_duplicates_in_a_set_of_another_managers_version_cannot_be_applied(kind: Defined, ns: str) -> None:
    apply(kind, ns, {"note": "x"}).ok()
    assert apply(kind, ns, {"names": ["x", "x"]}, "v2", "two").status == 500


@pytest.mark.parametrize(("tags", "recorded"), [(["x", "y"], True), (["x", "x"], False)])
def test_duplicates_in_an_ignored_spec_keep_a_status_from_being_recorded(
    kind: Defined, ns: str, tags: list[str], recorded: bool
) -> None:
    apply(kind, ns, {"note": "x"}).ok()
    patch = {"spec": {"tags": tags}, "status": {"count": 1}}
    patched = kind.target.patch(f"{kind.path(ns, 'v2')}/a/status", patch, fieldManager="patcher")
    assert patched.ok()["status"] == {"count": 1}
    assert ("patcher" in owners(patched)) == recorded


def test_an_object_that_is_no_longer_applied_goes_with_its_defaults(kind: Defined, ns: str) -> None:
    assert apply(kind, ns, {"note": "x", "limits": {"a": "a"}}).ok()["spec"]["limits"] == {"a": "a", "b": "b"}
    assert apply(kind, ns, {"note": "x"}).ok()["spec"] == {"note": "x"}


def test_a_dry_run_shows_what_the_storage_version_would_keep(kind: Defined, ns: str) -> None:
    body = kind.body("a", {"note": "x", "new": "x"}, "v2")
    assert kind.target.create(kind.path(ns, "v2"), body, dryRun="All").ok()["spec"] == {"note": "x"}


def test_an_immutable_set_may_be_reordered_and_null_is_no_old_value(kind: Defined, ns: str) -> None:
    apply(kind, ns, {"tags": ["x", "y"], "fixed": None}).ok()
    apply(kind, ns, {"tags": ["y", "x"], "fixed": "x"}).ok()
    refused = apply(kind, ns, {"tags": ["y", "z"], "fixed": "y"})
    assert {field for _, field in refused.causes} == {"spec.tags", "spec.fixed"}


def test_null_is_outside_an_enum_and_classes_of_patterns_are_ascii(kind: Defined, ns: str) -> None:
    causes = apply(kind, ns, {"choice": None, "word": "é"}).causes
    assert causes >= {("FieldValueNotSupported", "spec.choice"), ("FieldValueInvalid", "spec.word")}


def test_a_merge_patch_drops_null_members_inside_lists(kind: Defined, ns: str) -> None:
    apply(kind, ns, {"note": "x"}).ok()
    assert kind.target.patch(f"{kind.path(ns)}/a", {"spec": {"rows": [{"a": None}]}}).ok()["spec"]["rows"] == [{}]


def test_a_transition_rule_in_a_list_without_keys_is_refused(target: Target) -> None:
    body = definition("keyless.example.com", {"type": "array", "maxItems": 4, "items": {**TEXT, **IMMUTABLE}})
    assert "oldSelf cannot be used on the uncorrelatable portion" in target.create(DEFINITIONS, body).message


def test_a_manager_loses_fields_by_the_schema_of_its_own_version(kind: Defined, ns: str) -> None:
    apply(kind, ns, {"names": ["x", "y"]}).ok()
    assert owners(merge(kind, ns, {"spec": {"names": ["y"]}}, "v2"))["one"] == {"f:spec": {"f:names": {'v:"y"': {}}}}


def test_an_apply_keeps_owned_fields_by_the_schema_of_each_version(kind: Defined, ns: str) -> None:
    apply(kind, ns, {"names": ["x"]}).ok()
    apply(kind, ns, {"names": ["y"]}, manager="two").ok()
    # The list survives in v1, and is then restored in v2, where it has no parts.
    assert apply(kind, ns, {"note": "x"}, "v2").ok()["spec"] == {"names": ["x", "y"], "note": "x"}


def test_an_abandoned_field_is_removed_by_the_schema_that_it_was_applied_with(kind: Defined, ns: str) -> None:
    apply(kind, ns, {"options": {"names": ["x"]}}).ok()
    assert apply(kind, ns, {"options": {"b": "x"}}, "v2").ok()["spec"] == {"options": {"b": "x"}}


def test_an_applied_null_without_a_type_is_stored_but_not_shown(kind: Defined, ns: str) -> None:
    applied = apply(kind, ns, {"box": {"a": None}})
    assert applied.ok()["spec"] == {"box": {}}
    assert version_of(applied) < version_of(merge(kind, ns, {})) == version_of(merge(kind, ns, {}))


@pytest.mark.parametrize(("port", "key"), [({}, '"TCP"'), ({"protocol": None}, "null")], ids=["absent", "null"])
def test_only_an_absent_key_of_an_item_is_owned_by_its_default(kind: Defined, ns: str, port: Json, key: str) -> None:
    applied = apply(kind, ns, {"ports": [port]})
    assert applied.ok()["spec"] == {"ports": [{"protocol": "TCP"}]}
    assert list(owners(applied)["one"]["f:spec"]["f:ports"]) == [f'k:{{"protocol":{key}}}']


def test_an_applied_empty_list_of_finalizers_is_stored_but_not_shown(kind: Defined, ns: str) -> None:
    body = kind.body("a", {"note": "x"}, metadata={"finalizers": []})
    applied = kind.target.patch(f"{kind.path(ns)}/a", body, "apply", fieldManager="one")
    assert "finalizers" not in applied.ok()["metadata"]
    assert version_of(applied) < version_of(merge(kind, ns, {})) == version_of(merge(kind, ns, {}))


def test_a_list_passes_for_a_string_with_a_format_but_cannot_be_managed(kind: Defined, ns: str) -> None:
    apply(kind, ns, {"note": "x"}).ok()
    assert owners(merge(kind, ns, {"spec": {"at": []}})).keys() == {"one"}
    assert owners(merge(kind, ns, {"metadata": {"labels": {"a": "b"}}})).keys() == {"one"}
    assert apply(kind, ns, {"note": "y"}).status == 500


def test_a_transition_rule_applies_to_a_value_that_does_not_change(kind: Defined, ns: str) -> None:
    apply(kind, ns, {"rising": 1}).ok()
    assert merge(kind, ns, {}).causes == {("FieldValueInvalid", "spec.rising")}


def test_the_path_of_a_duplicate_has_the_keys_of_maps_in_brackets(kind: Defined, ns: str) -> None:
    refused = kind.target.create(kind.path(ns), kind.body("a", {"groups": {"k": ["x", "x"]}}))
    assert refused.causes == {("FieldValueDuplicate", "spec.groups[k][1]")}


def test_a_status_is_validated_from_its_own_root_and_without_embedded_resources(kind: Defined, ns: str) -> None:
    apply(kind, ns, {"note": "x"}, "v2").ok()
    path = f"{kind.path(ns, 'v2')}/a/status"
    assert kind.target.patch(path, {"status": {"count": 2**31}}).causes == {("FieldValueInvalid", "status")}
    kind.target.patch(path, {"status": {"inner": {}}}).ok()
    assert ("FieldValueRequired", "status.inner.kind") in merge(kind, ns, {}, "v2").causes


def test_the_first_apply_gives_the_deletion_timestamp_an_owner(kind: Defined, ns: str) -> None:
    apply(kind, ns, {"note": "x"}).ok()
    merge(kind, ns, {"metadata": {"finalizers": ["example.com/a"], "managedFields": [{}]}}).ok()
    kind.target.delete(f"{kind.path(ns)}/a").ok()
    applied = apply(kind, ns, {"note": "x"})
    merge(kind, ns, {"metadata": {"finalizers": None}}).ok()
    assert "f:deletionTimestamp" in owners(applied)["before-first-apply"]["f:metadata"]


def test_the_time_of_a_manager_is_that_of_its_last_change(kind: Defined, ns: str) -> None:
    past = "2001-01-01T00:00:00Z"

    def renewed(answer: Answer) -> set[str]:
        return {entry["manager"] for entry in answer.ok()["metadata"]["managedFields"] if entry["time"] != past}

    apply(kind, ns, {"note": "x"}).ok()
    entries = merge(kind, ns, {"spec": {"word": "x", "old": "x"}}).ok()["metadata"]["managedFields"]
    # kube-apiserver ignores a write of nothing but these times.
    backdated = {"managedFields": [{**entry, "time": past} for entry in entries]}
    merge(kind, ns, {"metadata": backdated, "spec": {"old": None}}).ok()
    assert not renewed(apply(kind, ns, {"note": "x"}))
    assert renewed(apply(kind, ns, {"note": "y"})) == {"one"}
    assert renewed(merge(kind, ns, {"spec": {"word": "y"}})) == {"one", "patcher"}


def test_generate_name_can_be_removed(kind: Defined, ns: str) -> None:
    kind.target.create(kind.path(ns), kind.body("a", metadata={"generateName": "a-"})).ok()
    assert "generateName" not in merge(kind, ns, {"metadata": {"generateName": None}}).ok()["metadata"]


def test_one_custom_resource_cannot_be_read_as_a_list(kind: Defined, ns: str) -> None:
    apply(kind, ns, {"note": "x"}).ok()
    assert kind.target.get(f"{kind.path(ns)}/a", accept=METADATA_LIST).status == 500


@pytest.mark.parametrize(
    ("schema", "status"),
    [
        pytest.param({"type": "object", "additionalProperties": {**TEXT, "default": 1}}, 201, id="inside a map"),
        pytest.param({**SET, "default": ["x", "x"]}, 201, id="duplicates"),
        pytest.param({"x-kubernetes-int-or-string": True, "default": []}, 201, id="int-or-string"),
        pytest.param({"x-kubernetes-int-or-string": True, "default": [], **IMMUTABLE}, 422, id="read by a rule"),
        pytest.param({**RESOURCE, "default": {"kind": 1}}, 422, id="embedded resource"),
        pytest.param({**TEXT, "default": "x", "x-kubernetes-validations": [{"rule": "self != 'x'"}]}, 422, id="rule"),
    ],
)
def test_only_some_invalid_defaults_are_refused(target: Target, schema: Json, status: int) -> None:
    assert target.create(DEFINITIONS, definition("defaults.example.com", schema), dryRun="All").status == status


@pytest.mark.parametrize("schema", [ANYTHING, {**LIST, "items": ANYTHING}])
def test_a_rule_on_a_field_without_a_type_is_refused(target: Target, schema: Json) -> None:
    refused = target.create(DEFINITIONS, definition("untyped.example.com", {**schema, **IMMUTABLE}))
    assert "unable to convert structural schema to CEL" in refused.message


def test_an_apply_that_changes_nothing_sets_no_default_of_its_version(kind: Defined, ns: str) -> None:
    apply(kind, ns, {"options": {}}).ok()
    assert apply(kind, ns, {"options": {}}, "v2").ok()["spec"] == {"options": {}}
    assert apply(kind, ns, {"options": {}, "note": "x"}, "v2").ok()["spec"]["options"] == {"b": "b"}


def test_null_can_be_applied_to_a_status_that_does_not_exist(kind: Defined, ns: str) -> None:
    apply(kind, ns, {"note": "x"}, "v2").ok()
    body = kind.body("a", version="v2", status=None)
    assert "status" not in kind.target.patch(f"{kind.path(ns, 'v2')}/a/status", body, "apply", fieldManager="two").ok()


def test_a_second_deletion_drops_the_fields_that_its_version_lacks(kind: Defined, ns: str) -> None:
    kind.target.create(kind.path(ns), kind.body("a", {"old": "x"}, metadata={"finalizers": ["example.com/a"]})).ok()
    first, second, third = (kind.target.delete(f"{kind.path(ns, version)}/a") for version in ("v1", "v1", "v2"))
    assert merge(kind, ns, {"metadata": {"finalizers": None}}).ok()["spec"] == {}
    assert version_of(first) == version_of(second) < version_of(third)
