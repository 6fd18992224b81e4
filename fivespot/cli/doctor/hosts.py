"""Finds ScheduledMachines that describe one host. Pure; no value of a spec leaves this module."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Mapping
from typing import Final

import msgspec

from fivespot.cli.cluster.summaries import text_at, value_at
from fivespot.cli.console import natural
from fivespot.runtime import Key, Object
from fivespot.runtime.objects import group_of

__all__ = ["same_hosts"]

_ANY_HOST: Final = frozenset(
    {"pool", "hostSelector", "hardwareAffinity", "image", "template", "instanceType", "vmSize", "flavor", "imageName"}
)
"""Fields by which a provider picks a free host or makes a new one, so that equal specs are the rule."""


def same_hosts(machines: Iterable[Object]) -> list[list[Key]]:
    """Return the groups of machines with the same address, or else the same infrastructure spec."""
    groups: defaultdict[tuple[str, str, bytes], list[Key]] = defaultdict(list)
    for obj in machines:
        template = value_at(obj.decode(truncate=True), "spec", "infrastructureSpec")
        if (identity := _identity(obj.key.namespace, value_at(template, "spec"))) is not None:
            kind = group_of(text_at(template, "apiVersion")), text_at(template, "kind")
            groups[*kind, msgspec.json.encode(identity, order="sorted")].append(obj.key)
    return [sorted(keys, key=natural) for keys in groups.values() if len(keys) > 1]


def _identity(namespace: str, spec: object) -> object:
    if not isinstance(spec, Mapping) or not spec:
        return None
    if address := text_at(spec, "address"):
        return address.lower(), spec.get("port") or 22
    # A name in the spec means another object in another namespace.
    return (namespace, spec) if _ANY_HOST.isdisjoint(spec) else None
