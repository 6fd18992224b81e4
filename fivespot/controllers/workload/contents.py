"""Secrets and ConfigMaps, and the value of one of their keys."""

from __future__ import annotations

from typing import Final

import msgspec

from fivespot.runtime import Object, Projection, Resource

SECRETS: Final = Resource("", "v1", "secrets", "Secret")
CONFIG_MAPS: Final = Resource("", "v1", "configmaps", "ConfigMap")


class _SecretData(msgspec.Struct):
    data: dict[str, bytes] = {}


class _MapData(msgspec.Struct, rename="camel"):
    data: dict[str, str] = {}
    binary_data: dict[str, bytes] = {}


DATA: Final = Projection.fields("data", _MapData, annotations=frozenset())


def content_of(kind: str, obj: Object, key: str) -> bytes | None:
    """Return the value of a key in a Secret or ConfigMap."""
    if kind == SECRETS.kind:
        return obj.read(_SecretData).data.get(key)
    found = obj.read(_MapData)
    return found.data[key].encode() if key in found.data else found.binary_data.get(key)
