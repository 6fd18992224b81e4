"""The schema of ``status.history``; ``fivespot.history`` computes and reads it."""

from __future__ import annotations

from fivespot.api.types import ApiModel, Timestamp


class CurrentPeriod(ApiModel):
    """The period that has not ended yet."""

    wanted: Timestamp | None = None
    """Time at which it began."""
    ready: Timestamp | None = None
    """Time at which it was first ready."""
    unwanted: Timestamp | None = None
    """Time from which it has not been desired."""
    late_start: bool | None = None
    """Whether it was not ready in time."""
    late_handback: bool | None = None
    """Whether its hand-back is late."""
    ready_since: Timestamp | None = None
    """Beginning of the time ready that the months do not include yet."""
    teardown: Timestamp | None = None
    """Time from which its removal has not been waiting for a drain."""
    ready_until: Timestamp | None = None
    """Time at which it last ceased to be ready."""
    due: Timestamp | None = None
    """Time from which its hand-back is late."""
    inherits_removal: bool | None = None
    """Whether the machine of the period before is still being removed. That period has counted the hand-back."""
    leftover: bool | None = None
    """Whether it began with a machine that was not desired, and so is no activation."""
    interrupted: bool | None = None
    """Whether it was ready, and then lost its node or its replicas while it was desired."""
    stalled: bool | None = None
    """Whether its removal has been stalled."""
    ready_seconds: int | None = None
    """Seconds for which it was ready before readySince."""
    brief: bool | None = None
    """Whether its window has ended, and it was ready for under a tenth of it."""
    deadline: Timestamp | None = None
    """Time by which its hand-back has to end, once that has begun."""
    withheld: bool | None = None
    """Whether the owner kept the server from joining when it was last desired."""


class HistoryDetail(ApiModel):
    """How late hand-backs were, and the periods that a report needs for longer."""

    since: Timestamp | None = None
    """Time from which periods is complete."""
    periods: str | None = None
    """Periods with a fault or near a month boundary, one a line: the start in Unix seconds; the seconds from
    then until ready, until no longer ready, and until back (if late: due), or a dash for never; s for a late start;
    h and the seconds late, if known, for a late hand-back."""
    months: str | None = None
    """Up to 13 months in UTC, one a line: the month, the seconds late of the latest hand-back and of all together, and
    the number of these hand-backs."""
    period_marks: str | None = None
    """Further outcomes of periods, one a line: the first two words of the period's line, and the letters m for a missed
    start, i for an interrupted stay, b for one that was also too brief, u for a return that was not seen, n for one
    that was not confirmed, and q beside n if the host was unreachable."""
    month_marks: str | None = None
    """Up to 13 months in UTC, one a line: the month, each letter of periodMarks with its count, and s and t with the
    seconds of the second longest start and teardown."""
    endings: str | None = None
    """The latest hand-backs, one a line: the start in Unix seconds; the seconds from then until ready, until no
    longer ready, until the deadline and until the server was seen back, or a dash; r if its guard confirmed that."""


class HistoryWindows(ApiModel):
    """The time that was offered, and the time without a manager."""

    since: Timestamp | None = None
    """Time from which both are counted."""
    offered_since: Timestamp | None = None
    """Beginning of the time offered that the months do not include yet."""
    next_change: Timestamp | None = None
    """The opening or close that the schedule has announced. Once it is ten minutes past, the time since then counts as
    without a manager."""
    months: str | None = None
    """Up to 13 months in UTC, one a line: the month, the seconds offered, and the seconds without a manager."""
    spans: str | None = None
    """Times without a manager, and times offered near a month boundary, one a line: the beginning in Unix seconds,
    the length in seconds, and u for the former."""
    spans_since: Timestamp | None = None
    """Time from which spans is complete, if older ones were dropped."""
    recent: str | None = None
    """The latest times that were offered, written as in spans."""


class StatusHistory(ApiModel):
    """The last periods and monthly totals, in at most 8.5 kB."""

    since: Timestamp | None = None
    """Time from which the totals count. A move or a restore that loses status starts them again."""
    updated: Timestamp | None = None
    """Time of the last change."""
    current: CurrentPeriod | None = None
    """The period that has not ended yet."""
    periods: str | None = None
    """Up to 14 past periods, one a line: the start; the seconds from then until ready, no longer desired and gone, or a
    dash for never; late-start and late-handback where they apply."""
    months: str | None = None
    """Up to 13 months in UTC, one a line: the month, seconds ready, activations, late starts, hand-backs, late
    hand-backs, and the seconds of the longest start and of the longest teardown."""
    detail: HistoryDetail | None = None
    """How late hand-backs were, and the periods that a report needs for longer."""
    windows: HistoryWindows | None = None
    """The time that was offered, and the time without a manager."""
