"""Compares the active times of two versions of the schedules, for ``--diff``."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from datetime import datetime, timedelta
from functools import partial
from typing import Any, Final, NamedTuple

import click

from fivespot.cli.shared.cluster.flags import ClusterFlags
from fivespot.cli.shared.console import colours, echo_json
from fivespot.cli.shared.period import read_period
from fivespot.cli.shared.zones import moment, read_zone
from fivespot.contract.durations import length
from fivespot.forecast.margins import margins
from fivespot.forecast.schedules import ProviderKinds, Schedule, find, find_schedules, followed_exchanges, zone_name
from fivespot.providers.sdk import Provider
from fivespot.runtime import ConfigError, FivespotError
from fivespot.runtime.objects import rfc3339
from fivespot.schedule import Zone
from fivespot.schedule.market.catalog import Catalog
from fivespot.schedule.period import Period

from .files import read_files
from .report import TimelineInputs, active_times
from .versions import Versions, read_versions

_ROWS: Final = 20

_Spans = Sequence[tuple[datetime, datetime]]


class Difference(NamedTuple):
    """The times that a schedule gains and loses.

    :param note: why the cluster has no times to compare with; "" if it has.
    """

    schedule: Schedule
    gained: _Spans
    lost: _Spans
    note: str = ""

    def lines(self, zone: Zone) -> Iterator[str]:
        """Yield the text, with styles for a terminal."""
        totals = f"gains {length(_total(self.gained))} and loses {length(_total(self.lost))} of active time"
        yield f"{click.style(self.schedule.title, bold=True)} {totals} ({zone.name})"
        if self.note:
            yield self.note
        rows = sorted([*((span, "+") for span in self.gained), *((span, "-") for span in self.lost)])
        for (start, end), sign in rows[:_ROWS]:
            yield click.style(
                f"{sign} {moment(zone, start)} to {moment(zone, end)}", fg="green" if sign == "+" else "red"
            )
        if len(rows) > _ROWS:
            yield f"and {len(rows) - _ROWS} more; -o json lists all"

    def to_json(self) -> dict[str, object]:
        schedule = self.schedule
        found: dict[str, object] = {"kind": schedule.kind, "namespace": schedule.namespace, "name": schedule.name}
        for name, spans in (("gained", self.gained), ("lost", self.lost)):
            found[name] = [{"start": rfc3339(start), "end": rfc3339(end)} for start, end in spans]
        return found | ({"note": self.note} if self.note else {})


def compare(
    cluster: ClusterFlags,
    filenames: Sequence[str],
    own: Sequence[Provider[Any]],
    exchanges: Catalog | None,
    start: str,
    end: str,
    output: str,
) -> int:
    """Print what the files would change in the cluster, and return the exit code of ``kubectl diff``.

    :raises ConfigError: for every failure, because the exit code 1 means a difference.
    """
    zone = cluster.zone.name if cluster.zone else None
    files = read_files(filenames, zone)
    # A wrong path or a misspelt apiVersion must not pass for a file without differences.
    if not find_schedules(files) and all(each["kind"] != "ConfigMap" for each in files):
        raise ConfigError(f"{', '.join(filenames)} contains neither a schedule nor a ConfigMap")
    try:
        versions = cluster.run(partial(read_versions, files=files))
        known = ProviderKinds(own, exchanges or followed_exchanges(versions.before))
        found = _differences(versions, known, start, end, zone)
    except FivespotError as error:
        raise ConfigError(str(error)) from error
    if output == "json":
        echo_json({"schedules": [each.to_json() for each, _ in found]})
    elif found:
        click.echo("\n\n".join("\n".join(each.lines(zoned)) for each, zoned in found), color=colours())
    return 1 if found else 0


def _differences(
    versions: Versions, known: ProviderKinds, start: str, end: str, zone: str | None
) -> list[tuple[Difference, Zone]]:
    """Return the difference of each affected schedule that has one, with the zone to show it in."""
    before, after = (TimelineInputs(each, known, {}) for each in (versions.before, versions.after))
    found = []
    for schedule in filter(None, (find(after.schedules, *each) for each in versions.affected)):
        if after.is_predictable(schedule):
            zoned = read_zone(zone or zone_name(schedule, after.schedules), f"{schedule}: spec.timezone")
            if changed := _difference(schedule, before, after, read_period(start, end, zoned, versions.now)):
                found.append((changed, zoned))
    return found


def _difference(schedule: Schedule, before: TimelineInputs, after: TimelineInputs, period: Period) -> Difference | None:
    """Compare a schedule of ``after`` with its version in ``before``; None if it is active at the same times.

    :raises ConfigError: the future of the new version cannot be computed.
    """
    new = active_times(after, schedule, period)
    stored = find(before.schedules, schedule.namespace, schedule.kind, schedule.name)
    old, note = [], "The cluster does not have it."
    if stored is not None:
        try:
            old, note = active_times(before, stored, period), ""
        except ConfigError as error:
            note = f"Its version in the cluster has no timeline: {error}"
    found = Difference(schedule, margins(new, old), margins(old, new), note)
    return found if found.gained or found.lost or note else None


def _total(spans: _Spans) -> timedelta:
    return sum((end - start for start, end in spans), timedelta())
