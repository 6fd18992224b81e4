"""Checks of the CustomResourceDefinition of the kind under test. They report as those of :mod:`.checks` do."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final

from fivespot.api.names import LABEL_CLUSTERCTL, LABEL_CLUSTERCTL_MOVE, PROVIDER_GROUP
from fivespot.api.types import UNOBSERVED_STATUS
from fivespot.runtime import find_condition

from .harness import Harness, InconclusiveError, ViolationError

_DEFAULTED_KINDS: Final = frozenset({"TimeBasedSpotSchedule", "CapitalMarketsSchedule"})
"""Kinds that keep the default of status.active for compatibility with 5-Spot."""


async def check_served(harness: Harness) -> str:
    resource = harness.resource
    if resource.group != PROVIDER_GROUP:
        raise ViolationError(f"its group is {resource.group}, so no ScheduledMachine can reference it")
    if not resource.namespaced:
        raise ViolationError(f"{resource.kind} is cluster-scoped")
    if harness.definition is None:
        return f"served as {resource}; its CustomResourceDefinition cannot be read"
    conditions = (harness.definition.get("status") or {}).get("conditions")
    if (find_condition(conditions, "Established") or {}).get("status") != "True":
        raise ViolationError(f"{resource.qualified} is not Established")
    if harness.definition["metadata"].get("deletionTimestamp"):
        raise ViolationError(f"{resource.qualified} is being deleted")
    return f"served as {resource}"


async def check_status_subresource(harness: Harness) -> None:
    for version in _versions(harness):
        if "status" not in (version.get("subresources") or {}):
            raise ViolationError(f"version {version['name']} has no status subresource")


async def check_active_required(harness: Harness) -> str | None:
    note = None
    for version in _versions(harness):
        where = f"status.active of version {version['name']}"
        schema = (version.get("schema") or {}).get("openAPIV3Schema") or {}
        status = (schema.get("properties") or {}).get("status") or {}
        unobserved = status.get("default") == UNOBSERVED_STATUS
        if "default" in status and not unobserved:
            raise ViolationError(f"status of version {version['name']} has a default: {status['default']!r}")
        active = (status.get("properties") or {}).get("active")
        if active is None:
            preserved = any(part.get("x-kubernetes-preserve-unknown-fields") for part in (status, schema))
            if not preserved:
                raise ViolationError(f"{where} is not in the schema, so the API server drops it")
            raise ViolationError(f"{where} is not in the schema, so it may be absent or no boolean")
        if active.get("type") != "boolean":
            raise ViolationError(f"{where} has the type {active.get('type')!r} in the schema")
        if "default" in active:
            if unobserved or harness.resource.kind not in _DEFAULTED_KINDS:
                raise ViolationError(f"{where} has the default {active['default']!r}")
            note = f"{where} keeps its default for compatibility"
        elif not unobserved and "active" not in (status.get("required") or ()):
            raise ViolationError(f"{where} is not required")
    return note


async def check_move_label(harness: Harness) -> None:
    labels = _definition(harness)["metadata"].get("labels") or {}
    if LABEL_CLUSTERCTL_MOVE not in labels and f"{LABEL_CLUSTERCTL_MOVE}-hierarchy" not in labels:
        raise ViolationError(f"the CustomResourceDefinition has no label {LABEL_CLUSTERCTL_MOVE}")
    if LABEL_CLUSTERCTL not in labels:
        raise ViolationError(f"the CustomResourceDefinition has no label {LABEL_CLUSTERCTL}, so clusterctl ignores it")


def _definition(harness: Harness) -> Mapping[str, Any]:
    if harness.definition is None:
        raise InconclusiveError("the CustomResourceDefinition cannot be read")
    return harness.definition


def _versions(harness: Harness) -> list[Mapping[str, Any]]:
    return [version for version in _definition(harness)["spec"]["versions"] if version.get("served")]
