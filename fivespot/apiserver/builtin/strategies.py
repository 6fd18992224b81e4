"""Strategies of the built-in kinds."""

from __future__ import annotations

import base64
import re
from collections.abc import Mapping
from types import MappingProxyType
from typing import Any, Final

import msgspec

from fivespot.apiserver.model.field_errors import forbidden_field, invalid_value, required_value
from fivespot.apiserver.model.kinds import Strategy
from fivespot.apiserver.model.label_selectors import selector_problems
from fivespot.apiserver.model.metadata import is_standard_finalizer
from fivespot.apiserver.protocol.names import qualified_problem
from fivespot.apiserver.protocol.status import FieldCause
from fivespot.apiserver.schema.validation import format_value

Object = dict[str, Any]

_KEY: Final = re.compile(r"[-._a-zA-Z0-9]+")
_KEY_WORDS: Final = (
    "a valid config key must consist of alphanumeric characters, '-', '_' or '.' (e.g. 'key.name',  or 'KEY_NAME',  or "
    "'key-name', regex used for validation is '[-._a-zA-Z0-9]+')"
)


_SIZE_LIMIT: Final = 1024 * 1024
_SECRET_KEYS: Final[Mapping[str, tuple[str, ...]]] = {
    "kubernetes.io/tls": ("tls.crt", "tls.key"),
    "kubernetes.io/dockercfg": (".dockercfg",),
    "kubernetes.io/dockerconfigjson": (".dockerconfigjson",),
    "kubernetes.io/ssh-auth": ("ssh-privatekey",),
}
_SECRET_DOCUMENTS: Final[Mapping[str, str]] = {
    "kubernetes.io/dockercfg": ".dockercfg",
    "kubernetes.io/dockerconfigjson": ".dockerconfigjson",
}
_PERCENT: Final = re.compile(r"[0-9]+%")


def _key_problem(key: str) -> str:
    if key in {".", ".."}:
        return f"must not be '{key}'"
    if key.startswith(".."):
        return "must not start with '..'"
    return "" if _KEY.fullmatch(key) and len(key) <= 253 else _KEY_WORDS


def _decoded_size(text: str) -> int:
    return len(text) * 3 // 4 - text[-2:].count("=")


def _too_long(field: str) -> FieldCause:
    return FieldCause(field, "FieldValueTooLong", f"Too long: may not be more than {_SIZE_LIMIT} bytes")


def restore(new: Object, old: Object, name: str) -> None:
    """Give a member its old value, or remove it if it had none."""
    new.pop(name, None)
    if name in old:
        new[name] = old[name]


class StatusStrategy(Strategy):
    """Kinds with a status subresource: the status is not set on creation, and changed only through it."""

    def prepare_create(self, new: Object) -> None:
        new.pop("status", None)

    def prepare_update(self, new: Object, old: Object, subresource: str) -> None:
        restore(new, old, "spec" if subresource == "status" else "status")


class NamespaceStrategy(StatusStrategy):
    label_names = True
    deletes_many = False
    selectable = ("status.phase",)

    def prepare_create(self, new: Object) -> None:
        given = new.get("spec", {}).get("finalizers", [])
        new["spec"] = {"finalizers": given if "kubernetes" in given else [*given, "kubernetes"]}
        new["status"] = {"phase": "Active"}

    def prepare_update(self, new: Object, old: Object, subresource: str) -> None:
        super().prepare_update(new, old, subresource)
        if subresource != "finalize":
            restore(new, old, "spec")

    def validate(self, new: Object, old: Object | None) -> list[FieldCause]:
        words = "name is neither a standard finalizer name nor is it fully qualified"
        causes = [
            invalid_value("spec.finalizers" if old is None else f"spec.finalizers[{number}]", name, problem)
            for number, name in enumerate(new["spec"].get("finalizers", ()))
            if (problem := qualified_problem(name) or ("" if is_standard_finalizer(name) else words))
        ]
        phase, state = ("Terminating", "not empty") if "deletionTimestamp" in new["metadata"] else ("Active", "empty")
        if (given := new["status"]["phase"]) != phase:
            causes.append(
                invalid_value("status.Phase", given, f"may only be '{phase}' if `deletionTimestamp` is {state}")
            )
        return causes

    def default(self, new: Object) -> None:
        metadata = new["metadata"]
        metadata["labels"] = {**metadata.get("labels", {}), "kubernetes.io/metadata.name": metadata.get("name", "")}

    def fields(self, body: Object) -> Mapping[str, str]:
        return {"status.phase": body.get("status", {}).get("phase", "")}


class DataStrategy(Strategy):
    """ConfigMap and Secret."""

    def validate(self, new: Object, old: Object | None) -> list[FieldCause]:
        causes = [
            invalid_value(f"{part}[{key}]", key, problem)
            for part in ("data", "binaryData")
            for key in new.get(part, {})
            if (problem := _key_problem(key))
        ]
        causes += [
            invalid_value(f"data[{key}]", key, "duplicate of key present in binaryData")
            for key in new.get("data", {})
            if key in new.get("binaryData", {})
        ]
        causes += self._size_problems(new)
        if old is not None and old.get("immutable"):
            words = "field is immutable when `immutable` is set"
            if not new.get("immutable"):
                causes.append(forbidden_field("immutable", words))
            causes += [
                forbidden_field(part, words)
                for part in ("data", "binaryData")
                if new.get(part, {}) != old.get(part, {})
            ]
        return causes

    def _size_problems(self, new: Object) -> list[FieldCause]:
        size = sum(len(value.encode()) for value in new.get("data", {}).values())
        size += sum(_decoded_size(value) for value in new.get("binaryData", {}).values())
        return [_too_long("[]")] if size > _SIZE_LIMIT else []


class SecretStrategy(DataStrategy):
    selectable = ("type",)

    def default(self, new: Object) -> None:
        if not new.get("type"):
            new["type"] = "Opaque"
        plain = new.pop("stringData", None) or {}
        if plain:
            encoded = {key: base64.b64encode(value.encode()).decode() for key, value in plain.items()}
            new["data"] = {**new.get("data", {}), **encoded}

    def validate(self, new: Object, old: Object | None) -> list[FieldCause]:
        causes = [*super().validate(new, old), *self._type_problems(new)]
        if old is not None and new.get("type") != old.get("type"):
            causes.append(invalid_value("type", new.get("type"), "field is immutable"))
        return causes

    def _size_problems(self, new: Object) -> list[FieldCause]:
        size = sum(map(_decoded_size, new.get("data", {}).values()))
        return [_too_long("data")] if size > _SIZE_LIMIT else []

    @staticmethod
    def _type_problems(new: Object) -> list[FieldCause]:
        data, kind = new.get("data", {}), new.get("type", "")
        causes = []
        if kind == "kubernetes.io/service-account-token":
            annotation = "kubernetes.io/service-account.name"
            if not new["metadata"].get("annotations", {}).get(annotation):
                causes.append(required_value(f"metadata.annotations[{annotation}]"))
        elif kind == "kubernetes.io/basic-auth":
            if not {"username", "password"} & set(data):
                causes += [required_value(f"data[{key}]") for key in ("username", "password")]
        else:
            given = {key for key, value in data.items() if value or key != "ssh-privatekey"}
            causes += [required_value(f"data[{key}]") for key in _SECRET_KEYS.get(kind, ()) if key not in given]
        key = _SECRET_DOCUMENTS.get(kind, "")
        if key in data:
            try:
                msgspec.json.decode(base64.b64decode(data[key]), type=dict[str, Any] | None)
            except (ValueError, msgspec.DecodeError) as error:
                causes.append(invalid_value(f"data[{key}]", "<secret contents redacted>", str(error)))
        return causes

    def fields(self, body: Object) -> Mapping[str, str]:
        return {"type": body.get("type", "")}


class LeaseStrategy(Strategy):
    standard_finalizers = False
    unconditional = False
    create_on_update = True

    def default(self, new: Object) -> None:
        # Fields of a feature that is disabled by default.
        for name in ("strategy", "preferredHolder"):
            new.get("spec", {}).pop(name, None)

    def validate(self, new: Object, old: Object | None) -> list[FieldCause]:
        spec = new.get("spec", {})
        causes = []
        duration, transitions = spec.get("leaseDurationSeconds"), spec.get("leaseTransitions")
        if duration is not None and duration <= 0:
            causes.append(invalid_value("spec.leaseDurationSeconds", duration, "must be greater than 0"))
        if transitions is not None and transitions < 0:
            causes.append(invalid_value("spec.leaseTransitions", transitions, "must be greater than or equal to 0"))
        return causes


class ServiceAccountStrategy(Strategy):
    returns_deleted = True
    actions = MappingProxyType({"token": {"group": "authentication.k8s.io", "version": "v1", "kind": "TokenRequest"}})

    def default(self, new: Object) -> None:
        if "secrets" in new:
            new["secrets"] = [{"name": each["name"]} if "name" in each else {} for each in new["secrets"]]


class DisruptionBudgetStrategy(StatusStrategy):
    """The strategy of PodDisruptionBudgets."""

    standard_finalizers = False

    def prepare_create(self, new: Object) -> None:
        names = ("disruptionsAllowed", "currentHealthy", "desiredHealthy", "expectedPods")
        new["status"] = dict.fromkeys(names, 0)

    def validate(self, new: Object, old: Object | None) -> list[FieldCause]:
        spec = new.get("spec", {})
        causes = []
        if spec.get("minAvailable") is not None and spec.get("maxUnavailable") is not None:
            causes.append(invalid_value("spec", spec, "minAvailable and maxUnavailable cannot be both set"))
        causes += [
            invalid_value(f"spec.{name}", spec[name], problem)
            for name in ("minAvailable", "maxUnavailable")
            if (problem := amount_problem(spec.get(name)))
        ]
        policy = spec.get("unhealthyPodEvictionPolicy")
        if policy is not None and policy not in {"AlwaysAllow", "IfHealthyBudget"}:
            words = f'Unsupported value: {format_value(policy)}: supported values: "AlwaysAllow", "IfHealthyBudget"'
            causes.append(FieldCause("spec.unhealthyPodEvictionPolicy", "FieldValueNotSupported", words))
        return causes + selector_problems(spec.get("selector", {}), "spec.selector")


def amount_problem(value: Any, *, bounded: bool = True) -> str:
    """Validate a count or a percentage, which is at most 100 if bounded; "" when valid."""
    if isinstance(value, int):
        return "must be greater than or equal to 0" if value < 0 else ""
    if not isinstance(value, str):
        return ""
    if not _PERCENT.fullmatch(value):
        return (
            "a valid percent string must be a numeric string followed by an ending '%' (e.g. '1%',  or '93%', regex "
            "used for validation is '[0-9]+%')"
        )
    return "must not be greater than 100%" if bounded and int(value[:-1]) > 100 else ""
