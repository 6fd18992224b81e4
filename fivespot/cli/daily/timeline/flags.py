"""``fivespot timeline``: its flags and help."""

from __future__ import annotations

from typing import TYPE_CHECKING, TypedDict, Unpack

import click

from fivespot.cli.shared.flags import (
    cluster_options,
    complete_objects,
    exchange_data_option,
    output_option,
    provider_option,
    timezone_option,
)

if TYPE_CHECKING:
    from fivespot.cli.shared.cluster.flags import ClusterFlags


class _Options(TypedDict):
    target: str | None
    cluster: ClusterFlags
    filenames: tuple[str, ...]
    start: str
    end: str
    diff: bool
    name: str | None
    output: str
    png: str | None
    ics: str | None
    provider: tuple[str, ...]
    samples: tuple[str, ...]
    exchange_data: str | None


@click.command(context_settings={"show_default": True})
@click.argument("target", metavar="[[NAMESPACE/][KIND/]NAME]", required=False, shell_complete=complete_objects)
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
@click.option(
    "--to",
    "end",
    metavar="T",
    default="+14d",
    help="End of the period; a distance counts from --from. Without it, --diff looks at 366 days, or at up to three "
    "years if the files change a later date.",
)
@click.option(
    "--diff",
    is_flag=True,
    help="Show only the active times that the files would add to or remove from the cluster's schedules. The exit code "
    "is 0 if there are none, 1 if there are, and 2 after an error.",
)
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
@timezone_option
@cluster_options
def timeline(**options: Unpack[_Options]) -> None:
    """Show when a schedule is active over a period.

    \b
    fivespot timeline -f hours.yaml         from a file, without a cluster
    fivespot timeline team-a/tbss/hours     from the cluster
    fivespot timeline web-1                 the schedule of a machine
    fivespot timeline sms/lab               that of a set, with its hosts
    fivespot timeline -f hours.yaml --diff  what applying the file would change

    For a set, or a machine with a deadline or a reclaim, also in the files, it shows when they are drained and gone.

    A member whose future is unknown, such as a query, is assumed to give the verdict that lends. The output then says
    so, and shows when the schedule may be active.

    T is an instant (2027-03-28T01:00:00Z), a date or a time of day in the zone (2027-03-28, 2027-03-28T02:30), now, or
    a distance (+7d, +1h30m; s, m, h, d or w).
    """
    from .command import timeline as run

    run(**options)
