"""References from one schedule to another: their model, where specs hold them, and their failures."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from typing import Annotated, Any, ClassVar, Final, NamedTuple

from pydantic import Field

from fivespot.api.types import DNS_SUBDOMAIN_PATTERN, KIND_PATTERN, ApiModel
from fivespot.contract import PROVIDER_NOT_READY, STATUS_ACTIVE_MISSING, UNRESOLVED_RETRY, Reference
from fivespot.contract.resolution import describe_not_ready
from fivespot.providers.registry import SHIPPED
from fivespot.providers.sdk import UNREADABLE_PATIENCE, NoVerdict, Unreadable, Unresolved
from fivespot.runtime.crd import matches
from fivespot.verdicts.verdict import PartialOutlook

LONGEST_CHAIN: Final = 8
"""The most references in a row from one schedule."""

_REFERENCE_FIELDS: Final = {
    "CompositeSchedule": ("all", "any", "not", "of"),
    "ManualSchedule": ("base",),
    "MirroredSchedule": ("source",),
}

_KIND_MESSAGE: Final = "must be a kind such as TimeBasedSpotSchedule, in CamelCase"


def _kind_message(text: str) -> str:
    by_name = {kind.lower(): kind for kind in SHIPPED} | {
        "tbss": "TimeBasedSpotSchedule",
        "cms": "CapitalMarketsSchedule",
    }
    meant = by_name.get(text.lower()) or by_name.get(text.lower().removesuffix("s"))
    return f"{_KIND_MESSAGE}; did you mean {meant}?" if meant else _KIND_MESSAGE


KindName = Annotated[str, Field(max_length=63), replace(matches(KIND_PATTERN, _KIND_MESSAGE), explain=_kind_message)]

ObjectName = Annotated[
    str,
    Field(min_length=1, max_length=253),
    matches(DNS_SUBDOMAIN_PATTERN, "must be the name of an object: lower-case letters, digits, '-' and '.'"),
]


class LocalReference(ApiModel):
    """Another schedule of the namespace."""

    EXAMPLE: ClassVar[str] = "{kind: TimeBasedSpotSchedule, name: office-hours}"

    kind: KindName
    """Its kind, such as TimeBasedSpotSchedule; any kind of the group spotschedules.5spot.finos.org."""
    name: ObjectName
    """Its name."""


class Target(NamedTuple):
    """The schedule that a reference leads to."""

    namespace: str
    kind: str
    name: str

    def __str__(self) -> str:
        return f"{self.kind}/{self.name}"

    @property
    def reference(self) -> Reference:
        return Reference(self.kind, self.name)


def section(body: Mapping[str, Any], name: str) -> Mapping[str, Any]:
    """Return a field of an object, such as its spec; empty if that is not an object itself."""
    found = body.get(name)
    return found if isinstance(found, Mapping) else {}


def entries(body: Mapping[str, Any], field: str) -> list[Mapping[str, Any]]:
    """Return the objects in a field of a spec, which holds one or a list of them."""
    found = section(body, "spec").get(field)
    return [entry for entry in (found if isinstance(found, list) else [found]) if isinstance(entry, dict)]


def targets_of(schedule: Target, body: Mapping[str, Any]) -> list[Target]:
    """Return the schedules that the object of a schedule refers to, whether its spec is valid or not."""
    found = []
    for field in _REFERENCE_FIELDS.get(schedule.kind, ()):
        for entry in entries(body, field):
            namespace = (field == "source" and entry.get("namespace")) or schedule.namespace
            kind, name = entry.get("kind"), entry.get("name")
            if isinstance(namespace, str) and isinstance(kind, str) and isinstance(name, str):
                found.append(Target(namespace, kind, name))
    return found


def negated_by(schedule: Target, body: Mapping[str, Any]) -> set[Target]:
    """Return the schedules of :func:`targets_of` that are under ``not``."""
    return set(targets_of(schedule, {"spec": {"not": entries(body, "not")}}))


def no_verdict(
    reason: str,
    name: str,
    resolution: Unresolved | Unreadable,
    partial_outlook: PartialOutlook | None = None,
    *,
    needed_by: str,
    foreign: bool = False,
) -> NoVerdict:
    """Return the failure of a schedule that depends on one without a verdict.

    :param name: the other schedule, in messages.
    :param needed_by: the schedule that fails, as ``KIND/NAME``. Others pass its message on without naming it.
    :param foreign: it is in another namespace, so its texts are another tenant's and are not copied.
    """
    if isinstance(resolution, Unreadable):
        # Nothing is known about it, which is reported only if it lasts.
        return NoVerdict(
            reason,
            f"{resolution.why} (needed by {needed_by})",
            ready="Unknown",
            patience=UNREADABLE_PATIENCE,
            retry=UNRESOLVED_RETRY,
            doubt=partial_outlook,
        )
    if resolution.reason == STATUS_ACTIVE_MISSING:
        why = resolution.message
    elif resolution.reason != PROVIDER_NOT_READY:
        # The mistake may be in the reference.
        why = f"{resolution.message} (needed by {needed_by})"
    elif foreign:
        why = f"{name} is not Ready; ask its owner for the cause"
    else:
        why = describe_not_ready(name, resolution.display)
    return NoVerdict(reason, why, retry=UNRESOLVED_RETRY, doubt=partial_outlook)
