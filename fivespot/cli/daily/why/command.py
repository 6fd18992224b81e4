"""Run ``fivespot why`` with the flags that were given."""

from __future__ import annotations

import json
import sys
from contextlib import suppress
from functools import partial
from typing import Final

import click

from fivespot.cli.shared.cluster.flags import (
    FLEET_LIMIT,
    LIMIT,
    ClusterFlags,
)
from fivespot.cli.shared.cluster.read_ahead import discover_machines, leases
from fivespot.cli.shared.cluster.selection import Selection
from fivespot.cli.shared.cluster.session import Session
from fivespot.cli.shared.cluster.zones import RowZones
from fivespot.cli.shared.console import colours, echo_json, progress, terminal_width, text_width
from fivespot.manager.flag_values import api_version
from fivespot.runtime import ApiError, ConfigError

from .ask import Answer, WhyQuery
from .render import as_json, render, render_all, render_change, zone_of

EXIT: Final = {"AsWanted": 0, "NotAsWanted": 1, "CannotTell": 2}
"""Exit code for each value of ``Settled``; 2 is also the code for a mistake on the command line."""


def why(
    *,
    name: str | None,
    selector: str | None,
    node: str | None,
    everything: bool,
    all_namespaces: bool,
    watch: bool,
    details: bool,
    output: str,
    capi_machine_api_version: str | None,
    cluster: ClusterFlags,
) -> None:
    """Say where a server is, why, and what to do."""
    names = [] if name is None else [name]
    selection = Selection.parse(names, selector, node, everything=everything, all_namespaces=all_namespaces)
    query = WhyQuery(selection, api_version(capi_machine_api_version))
    cluster = cluster.reading_ahead(discover_machines, leases)

    def show_change(zones: RowZones, answer: Answer) -> None:
        if output == "json":
            click.echo(json.dumps(as_json(answer), ensure_ascii=False))
        else:
            text = render_change(
                answer, width=text_width(), zone=zone_of(zones, answer), one_line=not query.single, details=details
            )
            click.echo(text, color=colours())

    async def follow(session: Session) -> None:
        await query.watch(session, partial(show_change, await query.zones(session)), _warn)

    async def ask(session: Session) -> tuple[list[Answer], RowZones, str | None]:
        return await query.ask(session, step), await query.zones(session), selection.namespace(session)

    if watch:
        with suppress(KeyboardInterrupt):
            cluster.run(follow, limit=None)
        return
    try:
        with progress() as step:
            answers, zones, namespace = cluster.run(ask, limit=LIMIT if name else FLEET_LIMIT)
    except ApiError as error:
        # Exit code 1 would say that a machine is not in the desired state.
        raise ConfigError(str(error)) from error
    if output == "json":
        echo_json(as_json(answers[0]) if query.single else [as_json(answer) for answer in answers])
    elif query.single or details:
        # On a wide terminal each sentence gets one line, so that the third line says what to do.
        width = terminal_width() or text_width()
        texts = (render(each, width=width, zone=zone_of(zones, each), details=details) for each in answers)
        click.echo("\n".join(texts), nl=False, color=colours())
    elif answers:
        click.echo(render_all(answers, width=text_width(), zones=zones), nl=False, color=colours())
    if not answers:
        searched = f"namespace {namespace}" if namespace else "any namespace"
        click.echo(f"No ScheduledMachines or ScheduledCapacities found in {searched}.", err=True)
    sys.exit(max((EXIT[answer.settled.value] for answer in answers), default=0))


def _warn(text: str) -> None:
    click.echo(f"fivespot: {text}", err=True)
