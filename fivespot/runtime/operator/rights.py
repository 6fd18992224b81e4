"""The RBAC rules that follow from the declaration of a controller."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from fivespot.runtime.manager import ControllerFactory
from fivespot.runtime.objects import Resource
from fivespot.runtime.telemetry.events import EVENTS

Rule = dict[str, list[str]]

_READ: Final = ("get", "list", "watch")
_ATTRIBUTE: Final = "_rbac_rules"


def with_rules(
    factory: ControllerFactory,
    resource: Resource,
    *,
    owns: Sequence[Resource],
    reads: Sequence[Resource],
    finalizes: bool,
    deletes: Sequence[Resource],
) -> ControllerFactory:
    """Note on a factory what its controller may ask for. ``functools.wraps`` passes the note on."""
    rules = [
        _rule(resource, *_READ, *(["patch"] if finalizes else [])),
        _rule(resource, "patch", subresource="status"),
        # OwnerReferencesPermissionEnforcement asks for this before it accepts blockOwnerDeletion.
        *([_rule(resource, "update", subresource="finalizers")] if owns else []),
        *(_rule(each, *_READ, "create", "patch", *(["delete"] if each in deletes else [])) for each in owns),
        *(_rule(each, *_READ) for each in reads if each not in owns),
        _rule(EVENTS, "create", "patch"),
    ]
    setattr(factory, _ATTRIBUTE, rules)
    return factory


def declared_rules(factory: ControllerFactory) -> list[Rule] | None:
    """Return the rules of a factory from ``controller_for``; None for another."""
    return getattr(factory, _ATTRIBUTE, None)


def _rule(resource: Resource, *verbs: str, subresource: str = "") -> Rule:
    name = f"{resource.plural}/{subresource}".rstrip("/")
    return {"apiGroups": [resource.group], "resources": [name], "verbs": list(verbs)}
