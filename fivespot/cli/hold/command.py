"""``fivespot hold``, ``release`` and ``reclaim``: what they do with their flags, and their output."""

from __future__ import annotations

import functools
import sys
from collections.abc import Awaitable, Callable, Mapping
from typing import Any

import click

from fivespot.cli.cluster.flags import FLEET_LIMIT, ClusterFlags
from fivespot.cli.cluster.selection import Selection
from fivespot.cli.cluster.session import Session
from fivespot.cli.console import echo_json, progress
from fivespot.cli.zones import in_zone
from fivespot.runtime import ConfigError, Key
from fivespot.runtime.objects import rfc3339
from fivespot.schedule import Zone

from .annotation import Annotator, Outcome, Terms
from .holds import set_holds
from .reclaims import end_reclaims, set_reclaims

_Work = Callable[[Annotator], Awaitable[list[Outcome]]]


def _on_machines(noun: str) -> Callable[[Callable[..., _Work]], Callable[..., None]]:
    """Read the flags that choose machines for a function that reads the others; run the work that it returns."""

    def decorate(prepare: Callable[..., _Work]) -> Callable[..., None]:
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

            async def run(session: Session) -> tuple[dict[Key, Zone], list[Outcome]]:
                annotator = await Annotator.begin(session, selection, force=force, dry_run=dry_run, step=step)
                return await annotator.zones(), await work(annotator)

            with progress() as step:
                zones, results = cluster.run(run, limit=FLEET_LIMIT)
            if output == "json":
                echo_json([result.to_json(noun) for result in results])
            else:
                _print(results, zones, dry_run=dry_run)
            sys.exit(int(any(result.failed for result in results)))

        return command

    return decorate


def _print(results: list[Outcome], zones: Mapping[Key, Zone], *, dry_run: bool) -> None:
    for result in results:
        shown = functools.partial(in_zone, zones[result.machine])
        click.echo(shown(f"{result.machine} {result.message}{' (dry run)' if dry_run else ''}"), err=result.failed)
        if result.warning:
            click.secho(shown(f"  warning: {result.warning}"), fg="yellow")
        for at, what in result.next:
            click.echo(shown(f"  {rfc3339(at)}: {what}" if at else f"  {what}"))


@_on_machines("hold")
def hold(*, duration: str | None, until: str | None, reason: str) -> _Work:
    """Keep machines as they are, up or down, whatever their schedule says."""
    return functools.partial(set_holds, terms=Terms.parse(duration, until, reason))


@_on_machines("hold")
def release() -> _Work:
    """End holds, so that the schedule decides again."""
    return functools.partial(set_holds, terms=None)


@_on_machines("reclaim")
def reclaim(*, duration: str | None, until: str | None, reason: str, now: bool, end: bool) -> _Work:
    """Take machines back for a time, whatever their schedule or a hold says."""
    has_terms = duration is not None or until is not None or bool(reason)
    if end and (has_terms or now):
        raise ConfigError("--end takes none of --for, --until, --reason and --now")
    if end:
        return end_reclaims
    terms = Terms.parse(duration, until, reason) if has_terms or not now else None
    return functools.partial(set_reclaims, terms=terms, at_once=now)
