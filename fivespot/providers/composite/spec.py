"""The spec and status of CompositeSchedule, and the rule that a spec stands for."""

from __future__ import annotations

from datetime import timedelta
from typing import Annotated, Final

from pydantic import Field

from fivespot.api.types import LongDuration, ScheduleStatus, Timestamp, duration_seconds
from fivespot.contract import Reference
from fivespot.providers.references import LocalReference
from fivespot.providers.sdk import ApiModel, SpecError
from fivespot.runtime.crd import Cel, list_map

from .composition import Clause, Composition

MAX_MEMBERS: Final = 32
"""Entries in each list of members."""

_Members = Annotated[list[LocalReference], Field(min_length=1, max_length=MAX_MEMBERS), list_map("kind", "name")]


class CompositeScheduleSpec(ApiModel):
    """Conditions on other schedules of the namespace. The schedule is active while all that are given hold."""

    RULES = (
        Cel(
            "has(self.atLeast) == has(self.of)",
            "atLeast and of must be given together: a number, and the schedules to count",
            check=lambda spec: (spec.at_least is None) == (spec.of is None),
        ),
        Cel(
            "has(self.all) || has(self.any) || has(self.not) || has(self.of)",
            "at least one of all, any, not and atLeast must be given",
            check=lambda spec: bool(spec.all or spec.any or spec.not_ or spec.of),
        ),
        Cel(
            "!has(self.atLeast) || !has(self.of) || self.atLeast <= size(self.of)",
            "atLeast must not exceed the number of schedules in of",
            check=lambda spec: spec.at_least is None or spec.of is None or spec.at_least <= len(spec.of),
        ),
    )

    all: _Members | None = None
    """Schedules that must all be active."""
    any: _Members | None = None
    """Schedules of which at least one must be active."""
    not_: Annotated[_Members | None, Field(alias="not")] = None
    """Schedules of which none may be active. A market without leadTime counts from 15 minutes before it opens."""
    at_least: Annotated[int, Field(ge=1, le=MAX_MEMBERS)] | None = None
    """The number of schedules in of that must be active."""
    of: _Members | None = None
    """The schedules that atLeast counts."""
    lead_time: LongDuration | None = None
    """Time by which each opening of the result moves earlier, where it is known in advance: a duration such as 90m or
    1h30m, at most 168h. It does not reach into a change freeze, or into the hours of a market under not."""
    lag_time: LongDuration | None = None
    """Time by which each closing of the result moves later: a duration such as 90m or 1h30m, at most 168h. It
    does not reach into a change freeze, or into the hours of a market under not."""


class MembersResult(ApiModel):
    """The result of the members, before lead time, lag time and overrides."""

    active: bool
    """Whether the conditions hold."""
    closing_time: Timestamp | None = None
    """Time at which they ceased to hold, or are expected to; lagTime counts from it."""
    opening_time: Timestamp | None = None
    """Time from which they are expected to hold again, so that a window during downtime gets its lagTime."""
    announcement_time: Timestamp | None = None
    """After a closing that was not expected, the time at which the end of lagTime will be announced."""


class CompositeScheduleStatus(ScheduleStatus):
    """The verdict of a CompositeSchedule."""

    result: MembersResult | None = None
    """The result of the members; present with lagTime, so that the lag survives a restart."""


def prepare(spec: CompositeScheduleSpec) -> Composition:
    """Turn a spec into its rule.

    :raises SpecError: a schedule is both wanted and excluded.
    """
    wanted = [*(spec.all or ()), *(spec.any or ()), *(spec.of or ())]
    for position, member in enumerate(spec.not_ or ()):
        if member in wanted:
            raise SpecError(
                f"spec.not[{position}]: {member.kind}/{member.name} is also in all, any or of; remove one entry"
            )
    lists = (
        ("all", spec.all, len(spec.all or ()), True),
        ("any", spec.any, 1, True),
        ("of", spec.of, spec.at_least or 0, True),
        ("not", spec.not_, len(spec.not_ or ()), False),
    )
    clauses = tuple(
        Clause(name, tuple(Reference(member.kind, member.name) for member in members), needed, active)
        for name, members, needed, active in lists
        if members
    )
    lead, lag = (timedelta(seconds=duration_seconds(text or "0s")) for text in (spec.lead_time, spec.lag_time))
    return Composition(clauses, lead, lag)
