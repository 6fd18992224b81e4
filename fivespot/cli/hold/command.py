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
from .listing import print_listing, read_listing
from .reclaims import end_named, end_reclaims, hurry_reclaims, set_reclaims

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


def reclaim(*, listing: bool, **given: Any) -> None:
    """Take machines back for a time, whatever their schedule or a hold says; or list their reclaims."""
    (_list if listing else _reclaim)(**given)


def _list(
    *,
    names: tuple[str, ...],
    selector: str | None,
    node: str | None,
    everything: bool,
    output: str,
    cluster: ClusterFlags,
    **others: object,
) -> None:
    if any(others.values()):
        raise ConfigError("--list changes nothing, and takes only the flags that choose machines")
    selection = Selection.parse(names, selector, node, everything=everything or not (names or selector or node))
    entries, zone = cluster.run(functools.partial(read_listing, selection=selection), limit=FLEET_LIMIT)
    if output == "json":
        echo_json(entries)
    else:
        print_listing(entries, zone)


@_on_machines("reclaim")
def _reclaim(
    *,
    start: str | None,
    duration: str | None,
    until: str | None,
    reason: str,
    now: bool,
    end: bool,
    named: str | None,
) -> _Work:
    has_terms = any(each is not None for each in (start, duration, until)) or bool(reason)
    if end or named is not None:
        if has_terms or now:
            raise ConfigError("--end takes none of --from, --for, --until, --reason and --now")
        if named == "":
            raise ConfigError("--end= names no reclaim; fivespot reclaim --list shows the names")
        return end_reclaims if named is None else functools.partial(end_named, name=named)
    if now and start is not None:
        raise ConfigError("give either --from, to have the server back at a time, or --now")
    if now and not has_terms:
        return hurry_reclaims
    return functools.partial(set_reclaims, terms=Terms.parse(duration, until, reason, start), at_once=now)
