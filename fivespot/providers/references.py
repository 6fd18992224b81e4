"""References from one schedule to another: their model and their failures."""

from __future__ import annotations

from dataclasses import replace
from typing import Annotated, ClassVar, Final

from pydantic import Field

from fivespot.api.types import DNS_SUBDOMAIN_PATTERN, KIND_PATTERN, ApiModel
from fivespot.contract import PROVIDER_NOT_READY, STATUS_ACTIVE_MISSING, UNRESOLVED_RETRY
from fivespot.contract.resolution import describe_not_ready
from fivespot.providers.registry import SHIPPED
from fivespot.providers.sdk import UNREADABLE_PATIENCE, NoVerdict, Unreadable, Unresolved
from fivespot.runtime.crd import matches
from fivespot.verdicts.verdict import PartialOutlook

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
