"""``fivespot hold`` and ``fivespot release``: their flags and output."""

from __future__ import annotations

import sys
from collections.abc import Callable, Sequence

import click

from fivespot.cli.cluster.flags import FLEET_LIMIT, ClusterFlags, cluster_options, complete_objects, output_option
from fivespot.cli.console import echo_json, progress
from fivespot.runtime import ConfigError

from .annotation import HoldTerms, set_holds

__all__ = ["hold", "release"]


def _common_options(command: Callable[..., None]) -> Callable[..., None]:
    for option in (
        cluster_options,
        output_option,
        click.option("--dry-run", is_flag=True, help="Have the server check the change, and store nothing."),
        click.option("--force", is_flag=True, help="Also change holds that somebody else has set."),
        click.option("--all", "everything", is_flag=True, help="All ScheduledMachines of the namespace."),
        click.argument("names", metavar="[NAMESPACE/][KIND/]NAME...", nargs=-1, shell_complete=complete_objects),
    ):
        command = option(command)
    return command


@click.command()
@click.option("--for", "duration", metavar="TIME", help="How long the hold lasts, such as 90m, 2h or 3d.")
@click.option("--until", metavar="TIME", help='When it ends: 20:00, "fri 20:00", a date, an instant, or forever.')
@click.option("--timezone", metavar="ZONE", help="Zone of --until; default that of the machine's schedule.")
@click.option("--reason", metavar="TEXT", default="", help="Shown in condition Paused, and by why, tree and doctor.")
@_common_options
def hold(
    *,
    names: tuple[str, ...],
    everything: bool,
    duration: str | None,
    until: str | None,
    timezone: str | None,
    reason: str,
    force: bool,
    dry_run: bool,
    output: str,
    cluster: ClusterFlags,
) -> None:
    """Keep machines as they are, up or down, whatever their schedule says.

    Sets the annotation cluster.x-k8s.io/paused with your name and the end of the hold. Until then nothing is created
    or deleted; only the kill switch still acts. The name of a schedule stands for all its machines.

    \b
    fivespot hold web-1 --for 2h --reason "taking a heap dump"
    fivespot hold tbss/office-hours --until 20:00

    Exit codes: 0 done, 1 a machine could not be held, 2 the arguments or the cluster cannot be used.
    """
    _check_selection(names, everything)
    if (duration is None) == (until is None):
        raise ConfigError("give either --for or --until, such as --for 2h, --until 20:00 or --until forever")
    terms = HoldTerms.parse(duration, until, timezone, reason)
    _set_and_report(cluster, names, terms, force=force, dry_run=dry_run, output=output)


@click.command()
@_common_options
def release(
    *, names: tuple[str, ...], everything: bool, force: bool, dry_run: bool, output: str, cluster: ClusterFlags
) -> None:
    """End holds, so that the schedule decides again.

    A machine whose grace period ran out during the hold is drained at once.

    Exit codes: 0 done, 1 a machine could not be released, 2 the arguments or the cluster cannot be used.
    """
    _check_selection(names, everything)
    _set_and_report(cluster, names, None, force=force, dry_run=dry_run, output=output)


def _check_selection(names: Sequence[str], everything: bool) -> None:
    if bool(names) == everything:
        raise ConfigError("give either names, such as web-1 or tbss/office-hours, or --all")


def _set_and_report(
    cluster: ClusterFlags, names: Sequence[str], terms: HoldTerms | None, *, force: bool, dry_run: bool, output: str
) -> None:
    with progress() as step:
        results = cluster.run(
            lambda session: set_holds(session, names, terms, force=force, dry_run=dry_run, step=step), limit=FLEET_LIMIT
        )
    if output == "json":
        echo_json([result.to_json() for result in results])
    else:
        for result in results:
            click.echo(f"{result.machine} {result.message}{' (dry run)' if dry_run else ''}", err=result.failed)
    sys.exit(int(any(result.failed for result in results)))
