"""Decoding of Kubernetes' protobuf encoding, for the kinds that typed Go clients write.

There is no encoder: clients that send protobuf accept JSON. ``model.protobuf_fields`` has the messages.
"""

from __future__ import annotations

import base64
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from functools import cache
from typing import Any, Final

import msgspec

from fivespot.apiserver.builtin.roles import RBAC_GROUP
from fivespot.apiserver.model.go_types import ZERO, fields_of
from fivespot.apiserver.protocol.clock import micro_time, timestamp
from fivespot.apiserver.protocol.wire import ProtobufError, wire_fields

MEDIA_TYPE: Final = "application/vnd.kubernetes.protobuf"
_MAGIC: Final = b"k8s\x00"
_EPOCH: Final = datetime(1970, 1, 1, tzinfo=UTC)

Reader = Callable[[Any], Any]


@dataclass(frozen=True, slots=True)
class _Field:
    """A field of a message.

    :param name: in JSON; "" for a struct whose members are the message's own there.
    :param mark: ``+`` for lists, ``%`` for maps, ``*`` for pointers and ``!`` for others whose zero values are kept.
    :param zero: the value of a field that is always shown.
    """

    name: str
    read: Reader
    mark: str
    zero: Any


Message = Mapping[int, _Field]


def _text(raw: Any) -> str:
    if not isinstance(raw, bytes):
        raise ProtobufError("a text is not of bytes")
    return raw.decode(errors="replace")


def _integer(raw: Any) -> int:
    if not isinstance(raw, int):
        raise ProtobufError("a number is no number")
    return raw - 2**64 if raw >= 2**63 else raw


def _flag(raw: Any) -> bool:
    return bool(_integer(raw))


def _bytes(raw: Any) -> str:
    if not isinstance(raw, bytes):
        raise ProtobufError("bytes are none")
    return base64.b64encode(raw).decode()


def _instant(show: Callable[[datetime], str]) -> Reader:
    def read(raw: Any) -> str | None:
        found = _numbers(raw)
        seconds, nanos = _integer(found.get(1, 0)), _integer(found.get(2, 0))
        # Go's zero time means that no time is set.
        if not found or not 0 <= seconds < 253_402_300_800:
            return None
        return show(_EPOCH + timedelta(seconds=seconds, microseconds=nanos // 1000))

    return read


def _json(raw: Any) -> Any:
    try:
        return msgspec.json.decode(_numbers(raw).get(1, b"{}"))
    except msgspec.DecodeError as error:
        raise ProtobufError(str(error)) from None


def _message(name: str) -> Reader:
    return lambda raw: _read(raw, _fields(name))


def _numbers(raw: Any) -> dict[int, Any]:
    """The last value of each field."""
    return dict(wire_fields(raw))


def _texts(raw: Any) -> list[str]:
    """A message with a list of texts, which is a list in JSON."""
    return [_text(value) for number, value in wire_fields(raw) if number == 1]


def _choice(raw: Any) -> int | str:
    """An integer or a string."""
    found = _numbers(raw)
    return _text(found.get(3, b"")) if found.get(1) else _integer(found.get(2, 0))


_READERS: Final[Mapping[str, Reader]] = {
    "text": _text,
    "int": _integer,
    "long": _integer,
    "flag": _flag,
    "bytes": _bytes,
    "texts": _texts,
    "time": _instant(timestamp),
    "micro": _instant(micro_time),
    "json": _json,
    "choice": _choice,
    "quantity": lambda raw: _text(_numbers(raw).get(1, b"")),
}
_KINDS: Final[Mapping[tuple[str, str], str]] = {
    ("events.k8s.io/v1", "Event"): "EventsEvent",
    **{("v1", kind): kind for kind in ("Namespace", "ConfigMap", "Secret", "ServiceAccount", "Node", "Pod", "Service")},
    **{("v1", kind): kind for kind in ("Event", "Binding", "DeleteOptions")},
    **{("apps/v1", kind): kind for kind in ("Deployment", "ReplicaSet", "StatefulSet")},
    **{(f"{RBAC_GROUP}/v1", kind): kind for kind in ("Role", "RoleBinding", "ClusterRole", "ClusterRoleBinding")},
    ("authentication.k8s.io/v1", "TokenRequest"): "TokenRequest",
    ("autoscaling/v1", "Scale"): "Scale",
    ("certificates.k8s.io/v1", "CertificateSigningRequest"): "CertificateSigningRequest",
    ("coordination.k8s.io/v1", "Lease"): "Lease",
    ("policy/v1", "PodDisruptionBudget"): "PodDisruptionBudget",
    ("policy/v1", "Eviction"): "Eviction",
}


@cache
def _fields(name: str) -> Message:
    """The fields of a message by number."""
    return {
        each.number: _Field(
            each.name,
            _READERS.get(each.type) or _message(each.type),
            each.mark,
            ZERO.get(each.type) if each.mark == "!" else None,
        )
        for each in fields_of(name)
    }


def decode_protobuf(body: bytes) -> dict[str, Any]:
    """The object in a body.

    :raises ProtobufError: it is no protobuf, or of a kind that is not known here.
    """
    if not body.startswith(_MAGIC):
        raise ProtobufError("provided data does not appear to be a protobuf message, expected prefix [107 56 115 0]")
    envelope = _numbers(body[len(_MAGIC) :])
    type_ = _numbers(envelope.get(1, b""))
    version, kind = _text(type_.get(1, b"")), _text(type_.get(2, b""))
    name = _KINDS.get(("v1", kind) if kind == "DeleteOptions" else (version, kind))
    if name is None:
        raise ProtobufError(f"the embedded API server does not read {version}, Kind={kind} as protobuf")
    return {"apiVersion": version, "kind": kind, **_read(envelope.get(2, b""), _fields(name))}


def _read(raw: Any, fields: Message) -> dict[str, Any]:
    found: dict[str, Any] = {field.name: field.zero for field in fields.values() if field.zero is not None}
    for number, value in wire_fields(raw):
        field = fields.get(number)
        if field is None:
            continue
        if field.mark == "%":
            pair = _numbers(value)
            found.setdefault(field.name, {})[_text(pair.get(1, b""))] = field.read(pair.get(2, b""))
        elif field.mark == "+":
            found.setdefault(field.name, []).append(field.read(value))
        elif not field.name:
            found |= field.read(value)
        else:
            read = field.read(value)
            if field.mark or read:
                found[field.name] = read
    return found
