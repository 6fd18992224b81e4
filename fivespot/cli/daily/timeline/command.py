"""Run ``fivespot timeline`` with the flags that were given."""

from __future__ import annotations

import sys
from collections.abc import Iterator
from contextlib import contextmanager

import click
from click.core import ParameterSource

from fivespot.cli.shared.cluster.flags import ClusterFlags
from fivespot.cli.shared.console import colours, echo_json, shows, write_file
from fivespot.cli.shared.documents import STDIN
from fivespot.cli.shared.period import read_period
from fivespot.cli.shared.zones import read_zone
from fivespot.forecast.schedules import (
    ProviderKinds,
    followed_exchanges,
    listed,
    select,
    zone_name,
)
from fivespot.forecast.simulate import prepare
from fivespot.manager.exchange_data import read_catalog
from fivespot.manager.provider_loader import load_providers
from fivespot.runtime import ConfigError, SystemClock, configure_logging
from fivespot.runtime.objects import rfc3339

from .diff import compare
from .files import read_files
from .live import read_live
from .report import TimelineInputs, TimelineReport
from .samples import read_samples
from .sets import warn_of_other_schedules, with_members
from .text import ASCII, UNICODE


def timeline(
    *,
    target: str | None,
    cluster: ClusterFlags,
    filenames: tuple[str, ...],
    start: str,
    end: str,
    diff: bool,
    name: str | None,
    output: str,
    png: str | None,
    ics: str | None,
    provider: tuple[str, ...],
    samples: tuple[str, ...],
    exchange_data: str | None,
) -> None:
    """Show when a schedule is active over a period."""
    _check_source(target, filenames, name)
    zone = cluster.zone.name if cluster.zone else None
    _check_outputs(png, ics, misused_diff=diff and any((target, name, png, ics, samples)))
    exchanges, recordings = read_catalog(exchange_data), read_samples(samples)
    own = load_providers(provider)
    # Only the log has the text of a provider's error, and by default it would mix with the output.
    configure_logging("text")
    has_end = click.get_current_context().get_parameter_source("end") is not ParameterSource.DEFAULT
    if diff:
        sys.exit(compare(cluster, filenames, own, exchanges, start, end if has_end else None, output))
    if recordings and start == "now":
        start = rfc3339(min(each.start for each in recordings.values()), fraction=True)
        end = end if has_end else rfc3339(max(each.end for each in recordings.values()), fraction=True)
    if target is not None:
        live = cluster.run(lambda session: read_live(session, target))
        objects, now, reported = live.bodies, live.now, live.reported
        exchanges = exchanges or followed_exchanges(objects)
    else:
        objects, now, reported = with_members(read_files(filenames, zone)), SystemClock().now(), ""
    known = ProviderKinds(own, exchanges)
    inputs = TimelineInputs(objects, known, recordings)
    if target is not None:
        chosen = inputs.schedules[:1]
    else:
        where = ", ".join("standard input" if path == STDIN else path for path in filenames)
        chosen = inputs.without_assumed(select(inputs.schedules, name, where=where, namespace=cluster.namespace))
        if len(chosen) > 1 and (output == "json" or png or ics):
            raise ConfigError(
                f"{where} holds {len(chosen)} schedules, and this output is for one: choose with --name: "
                f"{listed(chosen)}"
            )
    with _adding(reported):
        for schedule in chosen:
            # Problems of all schedules are reported before anything is shown.
            prepare(schedule, known.provider(schedule))
    warn_of_other_schedules(objects, chosen)
    for number, schedule in enumerate(chosen):
        zoned = read_zone(zone or zone_name(schedule, inputs.schedules, exchanges), f"{schedule}: spec.timezone")
        period = read_period(start, end, zoned, now)
        with _adding(reported):
            report = TimelineReport(inputs, schedule, period, zoned, now)
        if png:
            write_file("--png", png, report.png())
        if ics:
            write_file("--ics", ics, report.ics(now))
        if "-" in (png, ics):
            continue
        if output == "json":
            echo_json(report.to_json())
        else:
            text = report.text(UNICODE if shows(sys.stdout, UNICODE.all) else ASCII)
            click.echo(f"\n{text}" if number else text, nl=False, color=colours())


def _check_outputs(png: str | None, ics: str | None, *, misused_diff: bool) -> None:
    if png == ics == "-":
        raise ConfigError("--png - and --ics - both write to standard output: name a file for one of them")
    if misused_diff:
        raise ConfigError(
            "--diff compares whole files with the cluster: give -f FILE, and no schedule's name, --name, --png, --ics "
            "or --samples"
        )


def _check_source(target: str | None, filenames: tuple[str, ...], name: str | None) -> None:
    if target is not None and target.endswith((".yaml", ".yml", ".json", ".ics")):
        raise ConfigError(f"{target} looks like a file; write -f {target}")
    if (target is not None) == bool(filenames):
        raise ConfigError("give either -f FILE, or a schedule of the cluster such as tbss/office-hours")
    if target is not None and name is not None:
        raise ConfigError("--name chooses among the schedules of files; leave it out")


@contextmanager
def _adding(reported: str) -> Iterator[None]:
    """Add what a schedule reports to the reason why its future cannot be computed."""
    try:
        yield
    except ConfigError as error:
        if not reported:
            raise
        raise ConfigError(f"{error}; {reported}") from error
