"""``fivespot why``: its flags and exit codes."""

from __future__ import annotations

import json
import sys
from contextlib import suppress
from typing import Final

import click

from fivespot.cli.cluster.flags import (
    FLEET_LIMIT,
    LIMIT,
    ClusterFlags,
    all_namespaces_option,
    cluster_options,
    complete_objects,
    output_option,
)
from fivespot.cli.cluster.selection import Selection, selection_options
from fivespot.cli.console import colours, echo_json, progress, text_width
from fivespot.cli.options import api_version
from fivespot.runtime import ApiError, ConfigError

from .ask import Answer, WhyQuery
from .render import as_json, render, render_all, render_change

EXIT: Final = {"AsWanted": 0, "NotAsWanted": 1, "CannotTell": 2}
"""Exit code for each verdict; 2 is also that of a mistake on the command line."""


@click.command()
@click.argument("name", metavar="[[NAMESPACE/][KIND/]NAME]", required=False, shell_complete=complete_objects)
@selection_options
@all_namespaces_option
@click.option("-w", "--watch", is_flag=True, help="Print the answer again whenever it changes, until Ctrl-C.")
@output_option
@click.option("--capi-machine-api-version", envvar="CAPI_MACHINE_API_VERSION", hidden=True)
@cluster_options
def why(
    *,
    name: str | None,
    selector: str | None,
    node: str | None,
    everything: bool,
    all_namespaces: bool,
    watch: bool,
    output: str,
    capi_machine_api_version: str | None,
    cluster: ClusterFlags,
) -> None:
    """Explain a machine or a schedule: what is wanted, who decides, what happens next, what to do.

    Reads only, with your own rights, and says what it could not read.

    \b
    fivespot why web-1               a ScheduledMachine; also sm/web-1, team-a/web-1
    fivespot why tbss/office-hours   a schedule of any kind
    fivespot why scap/gpu-pool       a ScheduledCapacity; sms/lab is a set
    fivespot why --node gpu-17       the machine of a node
    fivespot why -l rack=r1          a line for each machine with these labels
    fivespot why --all --watch       all machines, as they change

    Exit codes: 0 as wanted, 1 not (yet) as wanted, 2 unknown, or the arguments are wrong. Of several machines the
    highest code counts.
    """
    names = [] if name is None else [name]
    selection = Selection.parse(names, selector, node, everything=everything, all_namespaces=all_namespaces)
    query = WhyQuery(selection, api_version(capi_machine_api_version))

    def show_change(answer: Answer) -> None:
        if output == "json":
            click.echo(json.dumps(as_json(answer), ensure_ascii=False))
        else:
            click.echo(render_change(answer, width=text_width(), brief=not query.single), color=colours())

    if watch:
        with suppress(KeyboardInterrupt):
            cluster.run(lambda session: query.watch(session, show_change, _warn), limit=None)
        return
    try:
        with progress() as step:
            answers = cluster.run(lambda session: query.ask(session, step), limit=LIMIT if name else FLEET_LIMIT)
    except ApiError as error:
        # Exit code 1 would say that a machine is not as wanted.
        raise ConfigError(str(error)) from error
    if output == "json":
        echo_json(as_json(answers[0]) if query.single else [as_json(answer) for answer in answers])
    else:
        text = render(answers[0], width=text_width()) if query.single else render_all(answers)
        click.echo(text, nl=False, color=colours())
    sys.exit(max((EXIT[answer.settled.value] for answer in answers), default=0))


def _warn(text: str) -> None:
    click.echo(f"fivespot: {text}", err=True)
