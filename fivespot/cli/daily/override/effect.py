"""The effect of an override on a schedule: simulated by the providers' rules, and described in one sentence. Pure.

An override forces a schedule active or inactive for a time. A verdict is the schedule's ``status.active``, and its
``rule`` computes the verdict that it would have without overrides.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta
from functools import partial
from itertools import islice
from typing import Final, NamedTuple

from fivespot.forecast.lending import Window
from fivespot.providers.sdk import Override, OverrideRecord, Verdict, apply_overrides
from fivespot.schedule import Zone
from fivespot.verdicts.overrides import OverrideTimeline, Stretch
from fivespot.views.wall_clock import local

from .schedule import LiveSchedule, verdict_at

_MAX_STEPS: Final = 32
"""Changes that are simulated where the override has no end."""


@dataclass(frozen=True, slots=True)
class Effect:
    """The effect of an override.

    :param changes: whether ``status.active`` is different at some time because of it.
    :param sentence: what happens and when it ends, for the person who sets it.
    """

    changes: bool
    sentence: str


class _Future(NamedTuple):
    """A simulation: the entries of ``status.overrides`` now, and the schedule's successive states from some time on."""

    records: Sequence[OverrideRecord]
    steps: Sequence[Stretch]


def predict(schedule: LiveSchedule, override: Override, now: datetime, zone: Zone) -> Effect:
    """Predict the effect of an override that replaces the entry of its name.

    :param zone: the zone in which instants are shown.
    """
    if (why := schedule.invalid) is not None:
        return Effect(False, f"{schedule.label} is invalid, and overrides have no effect until it is corrected: {why}")
    return _EffectWriter(schedule, override, now, zone).effect()


def describe(schedule: LiveSchedule, overrides: Sequence[Override], now: datetime, zone: Zone) -> str:
    """Describe the verdict of a schedule with these overrides, and its end."""
    steps = _future(schedule, overrides, schedule.rule(now), now).steps
    active = steps[0].active
    if active is None:
        return f"{schedule.label} follows its own schedule"
    change = next((step.at for step in steps if step.active is not active), None)
    until = f" until {_show_instant(change, zone, now)}" if change is not None else ""
    return f"{schedule.label} is {_state(active)}{until}"


def earlier_ends(schedule: LiveSchedule, overrides: Sequence[Override], now: datetime) -> dict[bool, datetime]:
    """Return when each verdict ends under these overrides, if that is sooner than under the stored ones.

    The end of either can be a close: a composite that has the schedule under ``not`` closes when it becomes active.
    """
    if schedule.invalid is not None:
        return {}
    present, new = (_future(schedule, each, schedule.rule(now), now) for each in (schedule.overrides, overrides))
    ends = {}
    for verdict in (True, False):
        present_end, new_end = _end_of(verdict, present), _end_of(verdict, new)
        if new_end is not None and (present_end is None or new_end < present_end):
            ends[verdict] = new_end
    return ends


def next_close(
    schedule: LiveSchedule, overrides: Sequence[Override], now: datetime, start: datetime | None = None
) -> datetime | None:
    """Return the first time from ``start`` on, by default from now, at which a valid schedule is inactive."""
    return _end_of(True, _future(schedule, overrides, schedule.rule(now), now, start))


def _end_of(verdict: bool, future: _Future) -> datetime | None:
    """Return the first time at which a schedule has the opposite verdict."""
    return next((step.at for step in future.steps if step.active is (not verdict)), None)


def opened_window(schedule: LiveSchedule, override: Override, now: datetime) -> Window | None:
    """Return the window that an active override opens, or the present one if it extends that; otherwise None."""
    overrides, start = schedule.overrides_with(override), override.begin or now
    close = next_close(schedule, overrides, now)
    if close is None or close > start:
        return Window(now, close)
    just_before = max(start - timedelta(seconds=1), now)
    if next_close(schedule, overrides, now, just_before) != just_before:
        return None
    return Window(start, next_close(schedule, overrides, now, start))


class _EffectWriter:
    """Describes the difference between the simulations without (``before``) and with (``after``) the new override.

    Both begin when the override does.
    """

    def __init__(self, schedule: LiveSchedule, override: Override, now: datetime, zone: Zone) -> None:
        self._schedule, self._override = schedule, override
        self._rule, self._now, self._zone = schedule.rule(now), now, zone
        self._start = max(override.begin or now, now)
        before, after = self._simulate(self._start)
        self._before, self._after = before.steps, after.steps
        self._record = next(record for record in after.records if record.name == override.name)

    def _simulate(self, start: datetime) -> tuple[_Future, _Future]:
        schedule = self._schedule
        before = _future(schedule, schedule.overrides, self._rule, self._now, start)
        return before, _future(schedule, schedule.overrides_with(self._override), self._rule, self._now, start)

    def effect(self) -> Effect:
        base = verdict_at(self._rule, self._start)
        label, state = self._schedule.label, _state(self._override.active)
        if base is not None and base.final:
            return Effect(
                False, f"{label} is {_state(base.active)} by {base.message or base.reason}: overrides have no effect"
            )
        if self._start > self._now:
            return self._coming_effect(base)
        if not (_differ(self._before, self._after) or self._pins(base)):
            return Effect(False, self._why_no_change(base))
        verb = "stays" if self._before[0].active is self._override.active else "becomes"
        return Effect(True, f"{label} {verb} {state} {self._until()}")

    def _coming_effect(self, base: Verdict | None) -> Effect:
        label, start, first = self._schedule.label, self._show(self._start), self._after[0]
        # The entry that it replaces may have decided before the start.
        before, after = self._simulate(self._now)
        changes = _differ(self._before, self._after) or _differ(before.steps, after.steps) or self._pins(base)
        if first.active is not self._override.active:
            return Effect(changes, f"override {first.override} of {label} also begins at {start}, and decides instead")
        # Beyond what a schedule has announced, its verdict is a guess, which is no proof that nothing changes.
        is_guess = base is not None and base.until is None and not base.foreseen
        changes = changes or (is_guess and first.override == self._override.name and not self._before[0].override)
        sentence = f"{label} will be {_state(self._override.active)} from {start} {self._until()}"
        return Effect(changes, sentence if changes else f"{sentence}. As things stand, this override changes nothing")

    def _pins(self, base: Verdict | None) -> bool:
        """Whether the override pins a state that the schedule could leave at any time, as a PrometheusSchedule can."""
        decides = self._after[0].override == self._override.name
        return decides and base is not None and not base.foreseen and self._override.until != "nextTransition"

    def _until(self) -> str:
        """The end of the override, and what follows."""
        end, takeover = self._record.end, self._takeover()
        if takeover is not None:
            at, name = takeover
            return f"until {self._show(at)}, when override {name} takes over"
        if end is None:
            if self._record.open_ended and self._override.until == "forever":
                return f"until the override is removed ({self._clear_command()})"
            if self._record.open_ended:
                return f"until the override is removed ({self._clear_command()}): its schedule never changes by itself"
            return f"until the verdict of its own schedule changes next{self._next_change_text()}"
        return self._until_end(end)

    def _until_end(self, end: datetime) -> str:
        _, following, successor = next(step for step in reversed(self._after) if step.at <= end)
        if following is not None and successor is not None:
            return f"until {self._show(end)}; then it is {_state(following)} by override {successor}"
        base = verdict_at(self._rule, end)
        # What a schedule has announced says little about the time after an override that begins later.
        is_guess = self._start > self._now and base is not None and not base.foreseen
        if following is None or is_guess:
            return f"until {self._show(end)}; then its own schedule decides"
        if following is not self._override.active:
            return f"until {self._show(end)}; then it is {_state(following)} by its own schedule"
        change = next((step.at for step in self._after if step.at > end and step.active is not following), None)
        ends = f"the override ends at {self._show(end)}, and its own schedule is {_state(following)} then"
        if change is not None:
            return f"until {self._show(change)}: {ends}"
        last = verdict_at(self._rule, self._after[-1].at)
        if last is None or not last.foreseen:
            return f"until {self._show(end)}; then its own schedule decides"
        return f"indefinitely: {ends}"

    def _why_no_change(self, base: Verdict | None) -> str:
        label, state = self._schedule.label, _state(self._override.active)
        decider = self._after[0].override
        if decider not in (None, self._override.name):
            return f"override {decider} of {label} started later and decides, so this override changes nothing"
        in_force = self._before[0].override
        by = f"override {in_force}" if in_force else "its own schedule"
        end = self._record.end
        if end is None and base is not None and not base.foreseen:
            return f"{label} is {state} by {by} already, so this override changes nothing; --for or --until keeps it so"
        if end is None:
            return f"{label} is {state} by {by} already and does not change by itself, so this override changes nothing"
        change = next((step.at for step in self._before if step.active is not self._override.active), None)
        until = f" until {self._show(change)}" if change is not None else ""
        ends = "this override would end then too" if change == end else f"this override would end at {self._show(end)}"
        longer = "; --for or --until sets a later end" if change is not None else ""
        return f"{label} is {state} by {by} already{until}, and {ends}: nothing changes{longer}"

    def _takeover(self) -> tuple[datetime, str] | None:
        """The override that decides differently before this one ends, and from when."""
        for step in self._after[1:]:
            if self._record.end is not None and step.at >= self._record.end:
                return None
            decider = step.override
            if decider not in (None, self._override.name) and step.active is not self._override.active:
                return step.at, str(decider)
        return None

    def _next_change_text(self) -> str:
        base = verdict_at(self._rule, self._start)
        return (
            f", which it announces for {self._show(base.until)}" if base is not None and base.until is not None else ""
        )

    def _clear_command(self) -> str:
        name = f" --name {self._override.name}" if self._start > self._now else ""
        return f"fivespot override clear {self._schedule.label} -n {self._schedule.key.namespace}{name}"

    def _show(self, instant: datetime) -> str:
        return _show_instant(instant, self._zone, self._now)


def _show_instant(instant: datetime, zone: Zone, now: datetime) -> str:
    """An instant in a zone, with the time left."""
    left = _distance(instant - now)
    return f"{local(zone, instant):%a %Y-%m-%d %H:%M} {zone.name} ({left})"


def _distance(left: timedelta) -> str:
    minutes = round(left.total_seconds() / 60)
    if minutes < 1:
        return "now" if minutes > -1 else "past"
    days, minutes = divmod(minutes, 24 * 60)
    hours, minutes = divmod(minutes, 60)
    parts = [f"{count}{unit}" for count, unit in ((days, "d"), (hours, "h"), (minutes, "m")) if count]
    return f"in {''.join(parts[:2])}"


def _future(
    schedule: LiveSchedule,
    overrides: Sequence[Override],
    rule: Callable[[datetime], Verdict] | None,
    now: datetime,
    start: datetime | None = None,
) -> _Future:
    records = apply_overrides(overrides, schedule.records, verdict_at(rule, now), rule or _no_rule, now).records
    timeline = OverrideTimeline(records, partial(verdict_at, rule), start or now)
    return _Future(records, list(islice(timeline.stretches(), _MAX_STEPS)))


def _differ(before: Sequence[Stretch], after: Sequence[Stretch]) -> bool:
    # Beyond the last step of a simulation that was cut off nothing is known.
    horizon = min((steps[-1].at for steps in (before, after) if len(steps) == _MAX_STEPS), default=None)
    return any(
        _active_at(before, step.at) is not _active_at(after, step.at)
        for step in (*before, *after)
        if horizon is None or step.at <= horizon
    )


def _no_rule(at: datetime) -> Verdict:
    raise AssertionError("not called without a base verdict")


def _active_at(steps: Sequence[Stretch], at: datetime) -> bool | None:
    return next((step.active for step in reversed(steps) if step.at <= at), None)


def _state(active: bool) -> str:
    return "active" if active else "inactive"
