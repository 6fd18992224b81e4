"""``fivespot hold``, ``release`` and ``reclaim``: their flags and output."""

from __future__ import annotations

import functools
import sys
from collections.abc import Awaitable, Callable
from typing import Any, Final

import click

from fivespot.cli.cluster.flags import FLEET_LIMIT, ClusterFlags, cluster_options, complete_objects, output_option
from fivespot.cli.cluster.selection import Selection, selection_options
from fivespot.cli.cluster.session import Session
from fivespot.cli.console import echo_json, progress
from fivespot.runtime import ConfigError
from fivespot.runtime.objects import rfc3339

from .annotation import Annotator, Outcome, Terms
from .holds import set_holds
from .reclaims import end_reclaims, set_reclaims

_Work = Callable[[Annotator], Awaitable[list[Outcome]]]
_FORCE: Final = {
    "hold": "Also change holds that somebody else has set.",
    "reclaim": "Also shorten reclaims, and change those that somebody else has set.",
}


def _on_machines(noun: str) -> Callable[[Callable[..., _Work]], Callable[..., None]]:
    """Add the flags that choose machines to a function that reads the others; run the work that it returns."""

    def decorate(prepare: Callable[..., _Work]) -> Callable[..., None]:
        @click.argument("names", metavar="[NAMESPACE/][KIND/]NAME...", nargs=-1, shell_complete=complete_objects)
        @selection_options
        @click.option("--force", is_flag=True, help=_FORCE[noun])
        @click.option("--dry-run", is_flag=True, help="Have the server check the change, and store nothing.")
        @output_option
        @cluster_options
        @functools.wraps(prepare)
        def command(
            *,
            names: tuple[str, ...],
            selector: str | None,
            node: str | None,
            everything: bool,
            force: bool,
            dry_run: bool,
            output: str,
            cluster: ClusterFlags,
            **others: Any,
        ) -> None:
            selection = Selection.parse(names, selector, node, everything=everything)
            work = prepare(**others)

            async def run(session: Session) -> list[Outcome]:
                return await work(await Annotator.begin(session, selection, force=force, dry_run=dry_run, step=step))

            with progress() as step:
                results = cluster.run(run, limit=FLEET_LIMIT)
            if output == "json":
                echo_json([result.to_json(noun) for result in results])
            else:
                _print(results, dry_run=dry_run)
            sys.exit(int(any(result.failed for result in results)))

        return command

    return decorate


def _print(results: list[Outcome], *, dry_run: bool) -> None:
    for result in results:
        click.echo(f"{result.machine} {result.message}{' (dry run)' if dry_run else ''}", err=result.failed)
        if result.warning:
            click.secho(f"  warning: {result.warning}", fg="yellow")
        for at, what in result.next:
            click.echo(f"  {rfc3339(at)}: {what}" if at else f"  {what}")


def _terms_options(command: Callable[..., None]) -> Callable[..., None]:
    for option in (
        click.option("--reason", metavar="TEXT", default="", help="Shown in status, and by why, top and the web UI."),
        click.option("--timezone", metavar="ZONE", help="Zone of --until; default that of the machine's schedule."),
        click.option(
            "--until", metavar="TIME", help='When it ends: 20:00, "fri 20:00", a date, an instant, or forever.'
        ),
        click.option("--for", "duration", metavar="TIME", help="How long it lasts, such as 90m, 2h or 3d."),
    ):
        command = option(command)
    return command


@click.command()
@_terms_options
@_on_machines("hold")
def hold(*, duration: str | None, until: str | None, timezone: str | None, reason: str) -> _Work:
    """Keep machines as they are, up or down, whatever their schedule says.

    Sets the annotation cluster.x-k8s.io/paused with your name and the end of the hold. Until then nothing is created
    or deleted; only the kill switch and a reclaim still act. The name of a schedule stands for all its machines.

    \b
    fivespot hold web-1 --for 2h --reason "taking a heap dump"
    fivespot hold tbss/office-hours --until 20:00
    fivespot hold -l rack=r1 --for 30m

    Exit codes: 0 done, 1 a machine could not be held, 2 the arguments or the cluster cannot be used.
    """
    return functools.partial(set_holds, terms=Terms.parse(duration, until, timezone, reason))


@click.command()
@_on_machines("hold")
def release() -> _Work:
    """End holds, so that the schedule decides again.

    A machine whose grace period ran out during the hold is drained at once. A reclaim stays: reclaim --end ends it.

    Exit codes: 0 done, 1 a machine could not be released, 2 the arguments or the cluster cannot be used.
    """
    return functools.partial(set_holds, terms=None)


@click.command()
@_terms_options
@click.option("--now", is_flag=True, help="Skip the grace period, or end one that is running. The node is drained.")
@click.option("--end", is_flag=True, help="End the reclaim, so that the schedule decides again.")
@_on_machines("reclaim")
def reclaim(
    *, duration: str | None, until: str | None, timezone: str | None, reason: str, now: bool, end: bool
) -> _Work:
    """Take machines back for a time, whatever their schedule or a hold says.

    Sets the annotation 5spot.finos.org/reclaim with your name and the end. The machine gets its grace period, is
    drained and deleted, and is not created again before that end. The manager's limit on deletions applies to
    machines that -l, --all or the name of a schedule chooses. --end also ends an emergency reclaim.
    It warns if a pause or the administrator's stop keeps the machine, or if the drain may outlast the reclaim.

    \b
    fivespot reclaim web-1 --for 4h --reason "replacing a disk"
    fivespot reclaim --node gpu-17 --until "mon 08:00" --now
    fivespot reclaim web-1 --now      already reclaimed: end its grace period
    fivespot reclaim -l rack=r1 --end

    Exit codes: 0 done, 1 a machine was not changed, 2 the arguments or the cluster cannot be used.
    """
    has_terms = duration is not None or until is not None or bool(timezone or reason)
    if end and (has_terms or now):
        raise ConfigError("--end takes none of --for, --until, --timezone, --reason and --now")
    if end:
        return end_reclaims
    terms = Terms.parse(duration, until, timezone, reason) if has_terms or not now else None
    return functools.partial(set_reclaims, terms=terms, at_once=now)
