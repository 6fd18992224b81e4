"""``fivespot timeline``: its flags and outputs."""

from __future__ import annotations

import sys
from collections.abc import Iterator
from contextlib import contextmanager

import click

from fivespot.cli.cluster.flags import ClusterFlags, cluster_options, complete_objects, output_option
from fivespot.cli.console import colours, echo_json, shows, write_file
from fivespot.cli.exchanges import exchange_data_option, read_catalog
from fivespot.cli.provider_loader import load_providers, provider_option
from fivespot.cli.timeline.documents import STDIN
from fivespot.cli.timeline.files import read_files
from fivespot.cli.timeline.live import read_live
from fivespot.cli.timeline.period import read_period, read_zone
from fivespot.cli.timeline.report import TimelineInputs, TimelineReport
from fivespot.cli.timeline.samples import read_samples
from fivespot.cli.timeline.sets import with_members
from fivespot.cli.timeline.text import ASCII, UNICODE
from fivespot.forecast.schedules import ProviderKinds, followed_exchanges, listed, select, zone_name
from fivespot.forecast.simulate import prepare
from fivespot.runtime import ConfigError, SystemClock
from fivespot.runtime.objects import rfc3339


@click.command(context_settings={"show_default": True})
@click.argument("target", metavar="[[NAMESPACE/]KIND/NAME]", required=False, shell_complete=complete_objects)
@click.option(
    "-f",
    "--filename",
    "filenames",
    metavar="FILE",
    multiple=True,
    type=click.Path(readable=False),
    help="YAML or JSON with schedules, a directory of them, or an iCalendar file; also a URL, and - for standard "
    "input. Repeatable.",
)
@click.option("--from", "start", metavar="T", default="now", help="Start of the period.")
@click.option("--to", "end", metavar="T", default="+14d", help="End of the period; a distance counts from --from.")
@click.option("--zone", metavar="ZONE", help="Time zone to read and show times in; default that of the schedule.")
@click.option("--name", metavar="[NAMESPACE/][KIND/]NAME", help="The schedule to show, if there are several.")
@output_option
@click.option(
    "--png",
    metavar="FILE",
    help="Draw the period as a picture, too; - is standard output, in place of the text.",
)
@click.option("--ics", metavar="FILE", help="Write the active times as a calendar (iCalendar), too; - as for --png.")
@provider_option(help="A provider of a kind that does not come with fivespot. Repeatable.")
@click.option(
    "--samples",
    metavar="NAME=FILE",
    multiple=True,
    help="Replay the PrometheusSchedule NAME over the JSON result of a range query, whose time is then the default "
    "period. Repeatable.",
)
@exchange_data_option
@cluster_options
def timeline(
    *,
    target: str | None,
    cluster: ClusterFlags,
    filenames: tuple[str, ...],
    start: str,
    end: str,
    zone: str | None,
    name: str | None,
    output: str,
    png: str | None,
    ics: str | None,
    provider: tuple[str, ...],
    samples: tuple[str, ...],
    exchange_data: str | None,
) -> None:
    """Show when a schedule is active over a period.

    \b
    fivespot timeline -f hours.yaml         from a file, without a cluster
    fivespot timeline team-a/tbss/hours     from the cluster
    fivespot timeline web-1                 the schedule of a machine

    For a set, or a machine with a deadline or a reclaim, also in the files, it shows when they are drained and gone.

    T is an instant (2027-03-28T01:00:00Z), a date or a time of day in the zone (2027-03-28, 2027-03-28T02:30), now, or
    a distance (+7d, +1h30m; s, m, h, d or w).
    """
    _check_source(target, filenames, name)
    if png == ics == "-":
        raise ConfigError("--png - and --ics - both write to standard output: name a file for one of them")
    exchanges, recordings = read_catalog(exchange_data), read_samples(samples)
    own = load_providers(provider)
    if recordings and start == "now":
        start = rfc3339(min(each.start for each in recordings.values()), fraction=True)
        end = rfc3339(max(each.end for each in recordings.values()), fraction=True) if end == "+14d" else end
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
        chosen = select(inputs.schedules, name, where=where, namespace=cluster.namespace)
        if len(chosen) > 1 and (output == "json" or png or ics):
            raise ConfigError(
                f"{where} holds {len(chosen)} schedules, and this output is for one: choose with --name: "
                f"{listed(chosen)}"
            )
    with _adding(reported):
        for schedule in chosen:
            # Problems of all schedules are reported before anything is shown.
            prepare(schedule, known.provider(schedule))
    for number, schedule in enumerate(chosen):
        origin = "--zone" if zone else f"{schedule}: spec.timezone"
        zoned = read_zone(zone or zone_name(schedule, inputs.schedules, exchanges), origin)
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
