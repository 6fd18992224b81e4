"""What is known of the peaks of a ScheduledCapacity, and how status shows it (contract E14). Pure.

A peak is a greater size with a schedule of its own.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from datetime import datetime
from typing import NamedTuple

from fivespot.api.machine_status import SpotScheduleStatus
from fivespot.api.names import CapacityCondition, CapacityReason
from fivespot.contract import RESOLVED, EffectiveVerdict, Resolution, Resolved, effective_verdict
from fivespot.history.windows import announced_change
from fivespot.lending.health import REPORT_TIMEOUT
from fivespot.lending.pool_size import PeakSize
from fivespot.lending.verdict_status import last_verdict, resolved_condition, shown_verdict
from fivespot.runtime import Condition
from fivespot.runtime.objects import rfc3339


class PeakReading(NamedTuple):
    """The result of looking up a peak's schedule.

    :param due_wait: seconds for which a change that it announced is still awaited (A3.1).
    """

    resolution: Resolution
    due_wait: float = 0.0


class PeakState(NamedTuple):
    """A peak with its verdict, which is the last one while its schedule gives none."""

    peak: PeakSize
    reading: PeakReading
    verdict: EffectiveVerdict

    @property
    def in_doubt(self) -> bool:
        """Whether it may as well be active as not. It then raises nothing, and keeps the present size up to its own."""
        return not self.verdict.known or not self.verdict.may_begin or self.reading.due_wait > 0

    def to_status(self) -> SpotScheduleStatus:
        return shown_verdict(self.reading.resolution, self.verdict, self.peak.schedule)


def peak_states(
    peaks: Sequence[PeakSize], readings: Sequence[PeakReading], stored: Iterable[SpotScheduleStatus]
) -> tuple[PeakState, ...]:
    """Combine the readings with the verdicts that ``status.peaks`` holds. An edit may have reordered the peaks."""
    verdicts = filter(None, map(last_verdict, stored))
    held = {each.reference: each for each in verdicts}
    return tuple(
        PeakState(peak, reading, effective_verdict(reading.resolution, held.get(peak.schedule), peak.schedule))
        for peak, reading in zip(peaks, readings, strict=True)
    )


def peaks_condition(states: Iterable[PeakState], now: datetime) -> Condition:
    """Build condition ``PeaksResolved``, which names the first peak that does not follow its schedule."""
    type_ = CapacityCondition.PEAKS_RESOLVED
    for state in states:
        peak, resolution = state.peak, state.reading.resolution
        effect = f"its peak stays {'active' if state.verdict.active else 'inactive'}"
        if state.in_doubt:
            effect = f"its peak raises nothing, and keeps the present size up to {peak.size.max}"
        if not isinstance(resolution, Resolved):
            cause = resolved_condition(resolution)
            return Condition(type_, "False", cause.reason, f"{cause.message}; until then {effect}")
        change = announced_change(resolution)
        if change is not None and change < now - REPORT_TIMEOUT and not state.reading.due_wait:
            message = f"{peak.schedule} has not changed as announced for {rfc3339(change)}, so {effect}"
            return Condition(type_, "False", CapacityReason.PEAK_OVERDUE, message)
    return Condition(type_, "True", RESOLVED)
