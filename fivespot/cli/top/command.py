"""``fivespot top``: its flags."""

from __future__ import annotations

import sys

import click

from fivespot.cli.cluster.flags import ClusterFlags, all_namespaces_option, cluster_options, output_option
from fivespot.cli.extras import require_modules
from fivespot.cli.timeline.period import read_zone

from .monitor import Monitor


@click.command()
@all_namespaces_option
@click.option("--zone", metavar="ZONE", help="Time zone to show times in; default that of this computer.")
@click.option("--headless", is_flag=True, help="Write a line for each change instead of the full-screen board.")
@output_option
@cluster_options
def top(*, all_namespaces: bool, zone: str | None, headless: bool, output: str, cluster: ClusterFlags) -> None:
    """Watch schedules and machines on a live board; those that need attention come first.

    Reads only. The arrow keys scroll, ? shows the legend, q quits. Without a terminal, and with -o json, it writes a
    line for each change.

    Exit codes: 0 ended by q or Ctrl-C, 2 the arguments or the cluster cannot be used.
    """
    screen = output == "text" and not headless and sys.stdout.isatty()
    if screen:
        require_modules("rich", extra="demo", alternative=", or use --headless")
    chosen = read_zone(zone) if zone else None
    cluster.run(
        lambda session: Monitor(session, all_namespaces, chosen, "screen" if screen else output).run(), limit=None
    )
