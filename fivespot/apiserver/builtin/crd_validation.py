"""Validation of CustomResourceDefinitions."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Any, Final

from fivespot.apiserver.model.custom_validation import default_problems
from fivespot.apiserver.model.field_errors import invalid_value, required_value, unsupported_value
from fivespot.apiserver.protocol.jsonpath import find
from fivespot.apiserver.protocol.names import label1035_problem, subdomain_problem
from fivespot.apiserver.protocol.status import FieldCause
from fivespot.apiserver.schema import ROOT, schema_problems
from fivespot.apiserver.schema.validation import format_value

Object = dict[str, Any]
_COLUMN_TYPES: Final = ("boolean", "date", "integer", "number", "string")
_COLUMN_FORMATS: Final = ("byte", "date", "date-time", "double", "float", "int32", "int64", "password")
_SIMPLE_PATH: Final = re.compile(r"(?:\.[A-Za-z_][\w-]*)+")
_WARNING_LIMIT: Final = 256
_SELECTABLE_LIMIT: Final = 8
_APPROVAL: Final = "api-approved.kubernetes.io"
_NOT_BESIDE_STATUS: Final = (
    "additionalProperties", "allOf", "anyOf", "default", "enum", "maxProperties", "minProperties", "not", "oneOf",
    "x-kubernetes-embedded-resource", "x-kubernetes-map-type",
)  # fmt: skip
"""Members that the root of a schema must not have when the status is validated apart from the rest."""


def versions_of(body: Mapping[str, Any]) -> list[Object]:
    """The versions of a definition."""
    return body.get("spec", {}).get("versions") or []


def definition_problems(new: Object, old: Object | None) -> list[FieldCause]:
    """Validate a definition; the spec only when it changes."""
    spec = new.get("spec", {})
    causes = _approval_problems(new, old)
    if old is not None and spec == old.get("spec"):
        return causes
    name, names = new["metadata"].get("name", ""), spec.get("names", {})
    if old is None and name != f"{names.get('plural', '')}.{spec.get('group', '')}":
        causes.append(invalid_value("metadata.name", name, 'must be spec.names.plural+"."+spec.group'))
    causes += _names_problems(spec)
    causes += _version_problems(spec)
    causes += _conversion_problems(spec.get("conversion") or {})
    if spec.get("preserveUnknownFields"):
        causes.append(invalid_value("spec.preserveUnknownFields", True, "must be false"))
    causes += _stored_problems(new.get("status", {}).get("storedVersions") or [], versions_of(new))
    if old is not None:
        conditions = old.get("status", {}).get("conditions") or ()
        established = any((each.get("type"), each.get("status")) == ("Established", "True") for each in conditions)
        causes += [
            invalid_value(path, find(new, f".{path}"), "field is immutable")
            for path in (*(("spec.scope", "spec.names.kind") if established else ()), "spec.group", "spec.names.plural")
            if find(new, f".{path}") != find(old, f".{path}")
        ]
    return causes


def _stored_problems(stored: list[str], versions: list[Object]) -> list[FieldCause]:
    if not stored:
        return [invalid_value("status.storedVersions", None, "must have at least one stored version")]
    names = {each.get("name") for each in versions}
    causes = [
        invalid_value("status.storedVersions", stored, f"must have the storage version {each.get('name')}")
        for each in versions
        if each.get("storage") and each.get("name", "") not in stored
    ]
    words = (
        "missing from spec.versions; {0} was previously a storage version, and must remain in spec.versions until a "
        "storage migration ensures no data remains persisted in {0} and removes {0} from status.storedVersions"
    )
    return causes + [
        invalid_value(f"status.storedVersions[{number}]", name, words.format(name))
        for number, name in enumerate(stored)
        if name and name not in names
    ]


def _approval_problems(new: Object, old: Object | None) -> list[FieldCause]:
    """Validate the annotation that definitions in the groups of the Kubernetes project need."""
    approval = new["metadata"].get("annotations", {}).get(_APPROVAL, "")
    protected = f".{new.get('spec', {}).get('group', '')}".endswith((".k8s.io", ".kubernetes.io"))
    if not protected or (old is not None and old["metadata"].get("annotations", {}).get(_APPROVAL, "") == approval):
        return []
    field, words = f"metadata.annotations[{_APPROVAL}]", f'protected groups must have approval annotation "{_APPROVAL}"'
    if not approval:
        return [required_value(field, words)]
    if not re.match(r"unapproved|\w+://[^/]", approval):
        return [invalid_value(field, approval, f'{words} with either a URL or a reason starting with "unapproved"')]
    return []


def _names_problems(spec: Object) -> list[FieldCause]:
    causes = []
    names, group = spec.get("names", {}), spec.get("group", "")
    if not group:
        causes.append(required_value("spec.group"))
    elif problem := subdomain_problem(group):
        causes.append(invalid_value("spec.group", group, problem))
    elif "." not in group:
        causes.append(invalid_value("spec.group", group, "should be a domain with at least one dot"))
    scope = spec.get("scope")
    if not scope:
        causes.append(required_value("spec.scope"))
    elif scope not in {"Cluster", "Namespaced"}:
        causes.append(unsupported_value("spec.scope", scope, ("Cluster", "Namespaced")))
    for each in ("plural", "singular", "kind", "listKind"):
        value = names.get(each)
        if not value:
            causes.append(required_value(f"spec.names.{each}"))
        elif each in {"kind", "listKind"}:
            if problem := label1035_problem(value.lower()):
                words = f"may have mixed case, but should otherwise match: {problem}"
                causes.append(invalid_value(f"spec.names.{each}", value, words))
        elif problem := label1035_problem(value):
            causes.append(invalid_value(f"spec.names.{each}", value, problem))
    if names.get("kind") and names.get("kind") == names.get("listKind"):
        causes.append(invalid_value("spec.names.listKind", names["listKind"], "kind and listKind may not be the same"))
    for part in ("shortNames", "categories"):
        for number, word in enumerate(names.get(part) or ()):
            if problem := label1035_problem(word):
                causes.append(invalid_value(f"spec.names.{part}[{number}]", word, problem))
    return causes


def _conversion_problems(conversion: Object) -> list[FieldCause]:
    strategy, webhook = conversion.get("strategy"), conversion.get("webhook") or {}
    path = "spec.conversion"
    if not strategy:
        return [required_value(f"{path}.strategy")]
    if strategy not in {"None", "Webhook"}:
        return [unsupported_value(f"{path}.strategy", strategy, ("None", "Webhook"))]
    if strategy == "None":
        parts = (("clientConfig", "webhookClientConfig"), ("conversionReviewVersions", "conversionReviewVersions"))
        words = "Forbidden: should not be set when strategy is not set to Webhook"
        return [FieldCause(f"{path}.{name}", "FieldValueForbidden", words) for part, name in parts if webhook.get(part)]
    causes = []
    if not webhook.get("clientConfig"):
        causes.append(required_value(f"{path}.webhookClientConfig", "required when strategy is set to Webhook"))
    if not webhook.get("conversionReviewVersions"):
        causes.append(required_value(f"{path}.conversionReviewVersions"))
    return causes


def _version_problems(spec: Object) -> list[FieldCause]:
    causes = []
    versions = spec.get("versions") or []
    if sum(each.get("storage") is True for each in versions) != 1:
        words = "must have exactly one version marked as storage version"
        causes.append(invalid_value("spec.versions", versions or None, words))
    seen: set[str] = set()
    for number, each in enumerate(versions):
        path = f"spec.versions[{number}]"
        name = each.get("name", "")
        if problem := label1035_problem(name):
            causes.append(invalid_value(f"{path}.name", name, problem))
            if number == 0 and name:
                causes.append(invalid_value("spec.version", name, problem))
        if name in seen:
            causes.append(invalid_value("spec.versions", name, "must contain unique version names"))
        seen.add(name)
        causes += _deprecation_problems(each, path)
    return causes + _parts_problems(versions)


def _parts_problems(versions: list[Object]) -> list[FieldCause]:
    """Validate schemas, columns, subresources and selectable fields.

    kube-apiserver reports a part that all versions share once, without a version in the path.
    """
    causes: list[FieldCause] = []
    alike = {
        part: all(each.get(part) == versions[0].get(part) for each in versions)
        for part in ("schema", "additionalPrinterColumns", "subresources", "selectableFields")
    }
    for number, each in enumerate(versions):
        path = f"spec.versions[{number}]"
        schema = (each.get("schema") or {}).get("openAPIV3Schema")
        if not isinstance(schema, dict):
            causes.append(required_value(f"{path}.schema.openAPIV3Schema"))
        elif not alike["schema"] or number == 0:
            where = ROOT if alike["schema"] else f"{path}.schema.openAPIV3Schema"
            causes += schema_problems(schema, where) or default_problems(schema, where)
            sharing = versions if alike["schema"] else [each]
            if any("status" in version.get("subresources", {}) for version in sharing):
                words = "is not allowed at the root of the schema if the status subresource is enabled"
                causes += [invalid_value(where, name, words) for name in _NOT_BESIDE_STATUS if name in schema]
        for part, check in (
            ("additionalPrinterColumns", _columns_problems),
            ("subresources", _subresources_problems),
        ):
            if each.get(part) and (not alike[part] or number == 0):
                causes += check(each[part], f"spec.{part}" if alike[part] else f"{path}.{part}")
        if each.get("selectableFields") and (not alike["selectableFields"] or number == 0):
            where = "spec.selectableFields" if alike["selectableFields"] else f"{path}.selectableFields"
            causes += _selectable_problems(each["selectableFields"], schema or {}, where)
    return causes


def _deprecation_problems(version: Object, path: str) -> list[FieldCause]:
    words = version.get("deprecationWarning")
    field = f"{path}.deprecationWarning"
    if words is None:
        return []
    if not version.get("deprecated"):
        return [invalid_value(field, words, "can only be set for deprecated versions")]
    if not words:
        return [invalid_value(field, words, "must not be empty")]
    if len(words) > _WARNING_LIMIT:
        return [invalid_value(field, words, f"must be {_WARNING_LIMIT} characters or less")]
    if not words.isprintable():
        return [
            invalid_value(field, words, "must only contain printable UTF-8 characters; non-printable character found")
        ]
    return []


def _columns_problems(columns: list[Object], path: str) -> list[FieldCause]:
    causes = []
    for number, column in enumerate(columns):
        at = f"{path}[{number}]"
        causes += [required_value(f"{at}.{name}") for name in ("name", "type") if not column.get(name)]
        if column.get("type") and column["type"] not in _COLUMN_TYPES:
            causes.append(invalid_value(f"{at}.type", column["type"], f"must be one of {','.join(_COLUMN_TYPES)}"))
        if column.get("format") and column["format"] not in _COLUMN_FORMATS:
            causes.append(
                invalid_value(f"{at}.format", column["format"], f"must be one of {','.join(_COLUMN_FORMATS)}")
            )
        steps = column.get("jsonPath")
        if not steps:
            causes.append(required_value(f"{at}.JSONPath"))
        elif not steps.startswith("."):
            # Everything else is found out when a cell is printed.
            causes.append(invalid_value(f"{at}.JSONPath", steps, "must be a simple json path starting with ."))
    return causes


def _subresources_problems(subresources: Object, path: str) -> list[FieldCause]:
    scale = subresources.get("scale")
    if not isinstance(scale, dict):
        return []
    causes = []
    for name, roots in (
        ("specReplicasPath", (".spec",)),
        ("statusReplicasPath", (".status",)),
        ("labelSelectorPath", (".spec", ".status")),
    ):
        at, steps = f"{path}.scale.{name}", scale.get(name)
        if not steps:
            if name != "labelSelectorPath":
                causes.append(required_value(at))
        elif not steps.startswith(tuple(f"{root}." for root in roots)):
            causes.append(invalid_value(at, steps, f"should be a json path under {' or '.join(roots)}"))
    return causes


def _selectable_problems(fields: list[Object], schema: Object, path: str) -> list[FieldCause]:
    causes = []
    seen: set[str] = set()
    if len(fields) > _SELECTABLE_LIMIT:
        words = f"Too many: {len(fields)}: must have at most {_SELECTABLE_LIMIT} items"
        causes.append(FieldCause(path, "FieldValueTooMany", words))
    for number, each in enumerate(fields):
        at, steps = f"{path}[{number}].jsonPath", each.get("jsonPath") or ""
        if not steps:
            causes.append(required_value(at))
        elif steps in seen:
            causes.append(FieldCause(at, "FieldValueDuplicate", f"Duplicate value: {format_value(steps)}"))
        elif not _is_selectable(steps, schema):
            words = "must refer to a field of type string, boolean or integer that is not in metadata"
            causes.append(invalid_value(at, steps, words))
        seen.add(steps)
    return causes


def _is_selectable(path: str, schema: Object) -> bool:
    if not _SIMPLE_PATH.fullmatch(path):
        return False
    names = path.split(".")[1:]
    if names[0] == "metadata":
        return False
    inner: Any = schema
    for name in names:
        inner = (inner.get("properties") or {}).get(name) or inner.get("additionalProperties")
        if not isinstance(inner, dict):
            return False
    return inner.get("type") in {"string", "boolean", "integer"}
