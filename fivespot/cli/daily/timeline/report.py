"""Computes the timeline of one schedule with its margins, overrides and machines, and writes it in each format.

Margins are lead and lag time. A verdict is whether a schedule is active. Members are the schedules that it builds on.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from datetime import datetime, timedelta
from functools import partial
from typing import Any

from msgspec import structs

from fivespot._extras import require_modules
from fivespot.cli.shared.zones import in_zone
from fivespot.contract.warnings import MEMBER_WARNINGS
from fivespot.forecast.forecast import Forecast, HorizonReached, Interval
from fivespot.forecast.margins import margins, without_margins
from fivespot.forecast.overridden import NOT_OVERRIDDEN, overridden_times, without_overrides
from fivespot.forecast.samples import Recording
from fivespot.forecast.schedules import (
    ProviderKinds,
    Schedule,
    find_grants,
    find_object,
    find_schedules,
    lending_verdicts,
)
from fivespot.forecast.simulate import Simulation, prepare
from fivespot.providers.capitalmarkets.spec import CALENDAR_ENDING
from fivespot.providers.evaluator import Evaluator
from fivespot.providers.sdk import EventNote
from fivespot.providers.sdk.status import SPEC_WARNINGS
from fivespot.runtime import ConfigError
from fivespot.runtime.objects import rfc3339
from fivespot.schedule import Zone
from fivespot.schedule.period import Period
from fivespot.views.wording import listed

from .assumptions import Assumption, assumptions_for, describe, stand_in
from .machines import machine_timelines
from .pools import pool_timelines
from .tables import shared_tables
from .text import Marks, render


class TimelineInputs:
    """The objects of the files or of the cluster, and what it takes to simulate them."""

    def __init__(
        self, objects: Sequence[Mapping[str, Any]], kinds: ProviderKinds, samples: Mapping[str, Recording]
    ) -> None:
        self.objects = objects
        self._kinds = kinds
        self._samples = samples
        self._grants = find_grants(objects)
        self.schedules = find_schedules(objects)
        self._check_sample_names()

    def _check_sample_names(self) -> None:
        """Refuse a misspelt name, because the query that it means would get an assumed verdict."""
        queries = {each.name for each in self.schedules if each.kind == "PrometheusSchedule"}
        unknown, unsampled = sorted(self._samples.keys() - queries), sorted(queries - self._samples.keys())
        if unknown and unsampled:
            raise ConfigError(
                f"--samples {unknown[0]}: no PrometheusSchedule has that name; without samples are: {listed(unsampled)}"
            )

    def is_predictable(self, schedule: Schedule) -> bool:
        """Whether the provider of a schedule is at hand, and needs no source outside the inputs."""
        if self._kinds.is_foreign(schedule.kind):
            return False
        provider = self._kinds.provider(schedule)
        is_replayed = schedule.kind == "PrometheusSchedule" and schedule.name in self._samples
        return not provider.asynchronous and (provider.poller is None or is_replayed)

    def without_assumed(self, chosen: Sequence[Schedule]) -> list[Schedule]:
        """Drop unpredictable schedules that another chosen one builds on. That one's timeline assumes their verdict."""
        if all(map(self.is_predictable, chosen)):
            return list(chosen)
        members = {member for each in chosen for member, _ in lending_verdicts(each, self.schedules)}
        return [each for each in chosen if each not in members or self.is_predictable(each)]

    def simulate(
        self, schedules: Sequence[Schedule], start: datetime, assumptions: Sequence[Assumption] = ()
    ) -> Simulation:
        """Simulate :attr:`schedules`, or variants of them."""
        return Simulation(
            schedules,
            partial(self._evaluator, dict(assumptions)),
            start,
            grants=self._grants,
            samples=self._samples,
            objects=partial(find_object, self.objects),
        )

    def _evaluator(self, assumed: Mapping[Schedule, bool], schedule: Schedule) -> Evaluator:
        if schedule not in assumed:
            return prepare(schedule, self._kinds.provider(schedule))
        provider = None if self._kinds.is_foreign(schedule.kind) else self._kinds.provider(schedule)
        if provider is not None and not provider.asynchronous:
            # An assumption must not hide a mistake in the spec.
            prepare(schedule, provider)
        return stand_in(schedule, active=assumed[schedule], with_overrides=provider is not None and provider.overrides)


def _simulation(
    inputs: TimelineInputs, schedule: Schedule, start: datetime, assumptions: Sequence[Assumption]
) -> Simulation:
    """Simulate from the start, or from the last second with a verdict if calendar data ends before it."""
    simulation = inputs.simulate(inputs.schedules, start, assumptions)
    try:
        simulation.forecast(schedule)
    except HorizonReached as reached:
        return _simulation(inputs, schedule, reached.horizon - timedelta(seconds=1), assumptions)
    return simulation


def active_times(inputs: TimelineInputs, schedule: Schedule, period: Period) -> list[Interval]:
    """Return the times at which a schedule is active, or may be. Raises as :class:`TimelineReport`."""
    assumptions = assumptions_for(schedule, inputs.schedules, inputs.is_predictable)
    return _simulation(inputs, schedule, period.start, assumptions).forecast(schedule).active_times(period)


class TimelineReport:
    """One schedule over a period.

    :param now: decides which reclaims and holds are in force; by default the start of the period.
    :raises ConfigError: its spec is invalid, or its future cannot be computed.
    """

    def __init__(
        self, inputs: TimelineInputs, schedule: Schedule, period: Period, zone: Zone, now: datetime | None = None
    ) -> None:
        def variant(schedules: Sequence[Schedule] | None) -> Forecast | None:
            """Forecast the same schedule from modified copies of all schedules, for comparison."""
            if schedules is None:
                return None
            return inputs.simulate(schedules, self._forecast.start, self._assumptions).forecast(
                schedules[inputs.schedules.index(schedule)]
            )

        def open_before(instant: datetime) -> bool:
            """Whether the schedule was active from before ``instant`` until the period starts; True if unknown."""
            before = Period(instant - timedelta(seconds=1), period.start)
            with suppress(ConfigError):
                earlier = inputs.simulate(inputs.schedules, before.start, self._assumptions).forecast(schedule)
                return earlier.initial and not earlier.changes(before.end)
            return True

        self._schedule, self._period, self._zone = schedule, period, zone
        members = dict.fromkeys(each for each, _ in lending_verdicts(schedule, inputs.schedules))
        self._members = [each for each in members if each != schedule and inputs.is_predictable(each)]
        self._assumptions = assumptions_for(schedule, inputs.schedules, inputs.is_predictable)
        self._simulation = _simulation(inputs, schedule, period.start, self._assumptions)
        self._forecast = self._simulation.forecast(schedule)
        self._forecast.changes(period.end)
        self._machines = machine_timelines(
            inputs.objects, schedule, self._forecast, period, now or period.start, open_before
        )
        forecast_of = self._simulation.forecast
        self._pools = list(
            pool_timelines(inputs.objects, schedule, inputs.schedules, forecast_of, period, now or period.start)
        )
        self._core = variant(without_margins(inputs.schedules))
        self._overridden = NOT_OVERRIDDEN
        # A schedule may have no verdict but that of its override; then there is nothing to compare with.
        with suppress(ConfigError):
            if (rule := variant(without_overrides(inputs.schedules))) is not None:
                self._overridden = overridden_times(self._forecast, rule, period)

    def text(self, marks: Marks) -> str:
        table = render(
            self._schedule.title,
            self._forecast,
            self._period,
            self._zone,
            core=self._core,
            overridden=self._overridden,
            notes=[*self._simulation.notes(self._schedule, self._period), *self._notes_of_members()],
            almanac=self._simulation.almanac(self._schedule),
            marks=marks,
            assumed=describe(self._assumptions),
        )
        tables = [each.lines(self._zone) for each in shared_tables(self._machines)]
        tables += [each.lines(self._zone) for each in self._pools]
        return in_zone(self._zone, table + "".join(f"{line}\n" for lines in tables for line in ("", *lines)))

    def _notes_of_members(self) -> Iterator[EventNote]:
        for member in self._members:
            # A member may have no verdict where the result does not depend on it.
            with suppress(ConfigError):
                self._simulation.forecast(member).changes(self._period.end)
                for note in self._simulation.notes(member, self._period):
                    # The schedule's own notes have the end of a calendar.
                    if note.warning and note.reason != CALENDAR_ENDING:
                        yield structs.replace(note, message=f"{member}: {note.message}")

    def png(self) -> bytes:
        require_modules("matplotlib", extra="plot")
        from .png import draw  # noqa: PLC0415 - matplotlib is an extra

        shown = self._schedule.title, self._forecast, self._period, self._zone
        assumed = describe(self._assumptions)
        tables = shared_tables(self._machines)
        return draw(*shown, core=self._core, overridden=self._overridden, machines=tables, assumed=assumed)

    def ics(self, now: datetime) -> bytes:
        from .ics import export  # noqa: PLC0415 - icalendar takes 6 MiB

        shown = self._schedule.title, self._schedule.identity, self._forecast, self._period
        return export(*shown, now, core=self._core, assumed=describe(self._assumptions))

    def to_json(self) -> dict[str, object]:
        schedule, forecast, period = self._schedule, self._forecast, self._period
        # With a fraction of a second where there is one: overrides may have it.
        instant = partial(rfc3339, fraction=True)
        changes = [each for each in forecast.changes(period.end) if each.at > period.start]
        found: dict[str, object] = {
            "kind": schedule.kind,
            "namespace": schedule.namespace,
            "name": schedule.name,
            "initialActive": forecast.active_at(period.start),
            "transitions": [{"at": instant(each.at), "active": each.active} for each in changes],
        }
        notes = (*forecast.notes, *self._notes_of_members())
        if warnings := [note.message for note in notes if note.reason == MEMBER_WARNINGS]:
            found["memberWarnings"] = warnings
        if advice := [
            note.message for note in self._simulation.notes(schedule, period) if note.reason == SPEC_WARNINGS
        ]:
            found["specWarnings"] = advice
        if self._assumptions:
            found["assumed"] = [each.to_json() for each in self._assumptions]
        if forecast.horizon is not None and forecast.horizon < period.end:
            found["horizon"] = {"at": rfc3339(forecast.horizon), "message": forecast.horizon_reason}
        if self._core is not None:
            spans = margins(forecast.intervals(period), self._core.intervals(period))
            found["leadAndLag"] = [{"start": instant(start), "end": instant(end)} for start, end in spans]
        on, off = self._overridden.on, self._overridden.off
        if marked := [*((each, True) for each in on), *((each, False) for each in off)]:
            found["overridden"] = [
                {"start": instant(each.start), "end": instant(each.end), "active": active}
                for each, active in sorted(marked, key=lambda pair: pair[0].start)
            ]
        if self._machines:
            found["machines"] = [each.to_json() for each in self._machines]
        if self._pools:
            found["pools"] = [each.to_json() for each in self._pools]
        return found
