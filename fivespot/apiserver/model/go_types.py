"""The Go types of the built-in kinds, and what passing through them does to an object.

kube-apiserver decodes a built-in kind into a struct and encodes that again: zero values vanish, structs appear,
quantities and times get their canonical form, and each type has its defaults.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from functools import cache
from typing import Any, Final

from fivespot.apiserver.protocol.quantity import canonical_quantity

from .protobuf_fields import MESSAGES

ZERO: Final[Mapping[str, Any]] = {"text": "", "int": 0, "long": 0, "flag": False}
_SHOWN: Final[Mapping[str, Any]] = {"time": None, "micro": None, "choice": 0, "quantity": "0"}
"""Zero values of types that are structs in Go, which ``omitempty`` does not omit."""
_FILE_MODE: Final = {"defaultMode": 0o644}
_CONTAINER: Final = {"terminationMessagePath": "/dev/termination-log", "terminationMessagePolicy": "File"}
_DEFAULTS: Final[Mapping[str, Mapping[str, Any]]] = {
    "ConfigMapVolumeSource": _FILE_MODE,
    "Container": _CONTAINER,
    "ContainerPort": {"protocol": "TCP"},
    "DownwardAPIVolumeSource": _FILE_MODE,
    "EphemeralContainer": _CONTAINER,
    "FileKeySelector": {"optional": False},
    "GRPCAction": {"service": ""},
    "HTTPGetAction": {"path": "/", "scheme": "HTTP"},
    "HostPathVolumeSource": {"type": ""},
    "NamespaceStatus": {"phase": "Active"},
    "ObjectFieldSelector": {"apiVersion": "v1"},
    "PersistentVolumeClaimSpec": {"volumeMode": "Filesystem"},
    "PodSpec": {
        "dnsPolicy": "ClusterFirst",
        "restartPolicy": "Always",
        "schedulerName": "default-scheduler",
        "terminationGracePeriodSeconds": 30,
    },
    "Probe": {"failureThreshold": 3, "periodSeconds": 10, "successThreshold": 1, "timeoutSeconds": 1},
    "ProjectedVolumeSource": _FILE_MODE,
    "SecretVolumeSource": _FILE_MODE,
    "ServiceAccountTokenProjection": {"expirationSeconds": 3600},
    "ServicePort": {"protocol": "TCP"},
}


@dataclass(frozen=True, slots=True)
class GoField:
    """A field of a struct, as :mod:`fivespot.apiserver.model.protobuf_fields` describes it."""

    number: int
    name: str
    mark: str
    type: str


@cache
def _words() -> dict[str, list[str]]:
    found: dict[str, list[str]] = {}
    words: list[str] = []
    for word in MESSAGES.split():
        if ":" in word:
            words.append(word)
        else:
            words = found[word] = []
    return found


def is_struct(type_: str) -> bool:
    """Whether a type has fields."""
    return type_[0].isupper()


@cache
def fields_of(struct: str) -> tuple[GoField, ...]:
    """The fields of a struct as they are declared."""
    fields = []
    for word in _words()[struct]:
        number, name, type_ = word.split(":")
        mark = type_[0] if type_[0] in "*!+%" else ""
        fields.append(GoField(int(number), name, mark, type_.removeprefix(mark)))
    return tuple(fields)


@cache
def members_of(struct: str) -> tuple[GoField, ...]:
    """The fields of a struct as JSON shows them: with those of inlined structs in their place."""
    return tuple(each for field in fields_of(struct) for each in ((field,) if field.name else members_of(field.type)))


def normalize(value: dict[str, Any], struct: str, *, defaults: bool = True) -> dict[str, Any]:
    """Give a value of the right types the form that it has after decoding and encoding, in place; returns it.

    :raises ValueError: a quantity is invalid.
    """
    for field in members_of(struct):
        name, member = field.name, value.get(field.name)
        if field.mark == "+":
            if member:
                value[name] = [_normalized(item, field.type, defaults) for item in member]
            elif (struct, name) == ("PodSpec", "containers"):
                value[name] = None  # without omitempty, so the list itself never gets an owner
        elif field.mark == "%":
            if member and field.type == "quantity":
                value[name] = {key: canonical_quantity(each, places=3) for key, each in member.items()}
        elif field.type == "ObjectMeta":
            value.setdefault(name, {})
        elif not field.mark and field.type in ZERO:
            if not member:
                value.pop(name, None)
        elif member is not None or (field.mark != "*" and field.type != "bytes"):
            value[name] = _normalized(member, field.type, defaults)
    if defaults:
        for name, default in _DEFAULTS.get(struct, {}).items():
            value.setdefault(name, default)
    return value


def _normalized(value: Any, type_: str, defaults: bool) -> Any:
    if is_struct(type_):
        return normalize(value or {}, type_, defaults=defaults)
    if value is None:
        return ZERO.get(type_, _SHOWN.get(type_))
    return canonical_quantity(value) if type_ == "quantity" else value
