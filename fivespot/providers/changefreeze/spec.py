"""ChangeFreezeSchedule: freezes as dates, periods, windows and iCalendar feeds."""

from __future__ import annotations

from typing import Annotated, ClassVar, Final

from pydantic import Field

from fivespot.api.types import (
    DATE_PATTERN,
    INSTANT_PATTERN,
    SPAN_HAS_LENGTH,
    VALIDITY_IN_ORDER,
    WINDOW_LIST,
    ApiModel,
    Instant,
    LocalDate,
    LongDuration,
    TimeZone,
)
from fivespot.providers.timebased.spec import Window
from fivespot.runtime.crd import matches
from fivespot.schedule.freeze.events import MAX_BYTES

KIND: Final = "ChangeFreezeSchedule"

DateOrInstant = Annotated[
    str,
    Field(max_length=64),
    matches(
        f"^(({DATE_PATTERN[1:-1]})|({INSTANT_PATTERN[1:-1]}))$",
        "must be a date such as 2027-12-20, or an instant such as 2027-12-20T18:00:00+01:00",
    ),
]
Texts = Annotated[list[Annotated[str, Field(min_length=1, max_length=128)]], Field(min_length=1, max_length=16)]


class FreezePeriod(ApiModel):
    """A single freeze of any length."""

    EXAMPLE: ClassVar[str] = '{name: year end, from: "2027-12-20", until: "2028-01-03"}'

    name: Annotated[str, Field(max_length=64)] | None = None
    """A name for status messages and events."""
    from_: Annotated[DateOrInstant, Field(alias="from")]
    """The first frozen local date YYYY-MM-DD, or the instant at which the freeze begins."""
    until: DateOrInstant
    """The last frozen local date YYYY-MM-DD (inclusive), or the instant at which the freeze ends."""


class FeedReference(ApiModel):
    """A ConfigMap in the schedule's namespace with the label 5spot.finos.org/calendar=true."""

    EXAMPLE: ClassVar[str] = "{name: change-calendar}"

    name: Annotated[str, Field(max_length=253, pattern="^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$")]
    """The name of the ConfigMap."""
    key: Annotated[str, Field(max_length=253, pattern="^[-._a-zA-Z0-9]+$")] | None = None
    """The key that holds the feed. By default every key that ends in .ics is read."""


class EventFilter(ApiModel):
    """Selects the events of feeds that are freezes. An event must pass every list that is set. Case is ignored."""

    EXAMPLE: ClassVar[str] = "{categories: [freeze]}"

    categories: Texts | None = None
    """The event has one of these CATEGORIES."""
    summaries: Texts | None = None
    """The event's SUMMARY contains one of these texts."""
    exclude_categories: Texts | None = None
    """The event has none of these CATEGORIES."""
    exclude_summaries: Texts | None = None
    """The event's SUMMARY contains none of these texts. Microsoft Exchange publishes a cancelled meeting with a
    summary that begins with Canceled: or Cancelled:, which still counts as a freeze unless activeDuring is true. To
    skip such meetings, list that word here, in the language of your feed."""


class FreezeWindow(Window):
    """A window, in one of three forms: {days, start, end}, {from, until}, or {recurrence, start, end}."""

    RULES = (*Window.RULES, SPAN_HAS_LENGTH)


class ChangeFreezeScheduleSpec(ApiModel):
    """A schedule that is active outside change freezes, or inside them. Freezes that touch or overlap are one."""

    RULES = (VALIDITY_IN_ORDER,)

    timezone: TimeZone = "UTC"
    """IANA name of the time zone of dates, windows, all-day events and floating times, such as Europe/Berlin."""
    active_during: bool = False
    """Whether the schedule is active during freezes instead of outside them."""
    enabled: bool = True
    """Whether the schedule can be active; false means never."""
    dates: Annotated[list[LocalDate], Field(max_length=366)] | None = None
    """Local dates YYYY-MM-DD that are frozen from midnight to midnight."""
    freezes: Annotated[list[FreezePeriod], Field(max_length=128)] | None = None
    """Single freezes, each from a date or instant until another."""
    windows: Annotated[list[FreezeWindow], Field(max_length=32), WINDOW_LIST] | None = None
    """Recurring freezes, written like the windows of a TimeBasedSpotSchedule."""
    calendar: Annotated[str, Field(max_length=MAX_BYTES)] | None = None
    """An iCalendar text (RFC 5545) whose events are freezes. All feeds of a schedule together may have 1 MiB."""
    config_maps: Annotated[list[FeedReference], Field(max_length=8)] | None = None
    """ConfigMaps with iCalendar feeds. An administrator must list the namespace in --calendar-namespaces."""
    filter: EventFilter | None = None
    """Selects events of the feeds. By default every event that is not cancelled is a freeze. An event has to meet every
    condition that is set, and case is ignored."""
    valid_from: Instant | None = None
    """Not active before this instant, such as 2027-01-01T00:00:00Z."""
    valid_until: Instant | None = None
    """Not active at and after this instant."""
    lead_time: LongDuration | None = None
    """Time by which the schedule becomes active earlier: a duration such as 90m or 1h30m, at most 168h. Without
    activeDuring this is before a freeze ends."""
    lag_time: LongDuration | None = None
    """Time by which the schedule stays active longer: a duration such as 90m or 1h30m, at most 168h. Without
    activeDuring this is after a freeze begins."""
