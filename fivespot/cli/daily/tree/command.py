"""Run ``fivespot tree`` with the flags that were given."""

from __future__ import annotations

import sys
from collections.abc import Iterator, Sequence
from typing import Final

import click

from fivespot.api import names
from fivespot.cli.shared.cluster.flags import (
    FLEET_LIMIT,
    ClusterFlags,
)
from fivespot.cli.shared.cluster.kinds import MACHINE, OPTIONAL_KINDS, SCHEDULED_MACHINE
from fivespot.cli.shared.cluster.read_ahead import discover, discover_machines, leases, leftover_nodes, together
from fivespot.cli.shared.cluster.session import Session
from fivespot.cli.shared.cluster.targets import read_target
from fivespot.cli.shared.cluster.zones import RowZones, zones_for_rows
from fivespot.cli.shared.console import colours, echo_json, shows, table, terminal_width
from fivespot.lending.kinds import ScheduleId
from fivespot.runtime import ConfigError
from fivespot.views.reader import list_schedules, optional_lendings
from fivespot.views.tree import Branch, tree_of, whole_tree

_ASCII: Final = str.maketrans("├└│─", "|`|-")
_SHORTEST_DETAIL: Final = 16


def tree(*, name: str | None, all_namespaces: bool, output: str, cluster: ClusterFlags) -> None:
    """Show schedules with their machines, and each machine's objects down to its Node."""
    if name is not None and all_namespaces:
        raise ConfigError("a name and --all-namespaces exclude each other; write NAMESPACE/NAME")

    async def read(session: Session) -> tuple[list[Branch], RowZones]:
        roots = await _read(session, name, all_namespaces)
        return roots, await zones_for_rows(session, map(_schedule_of, roots))

    if name is None:
        cluster = cluster.reading_ahead(
            lambda session: _list_ahead(session, None if all_namespaces else session.namespace)
        )
    roots, zones = cluster.reading_ahead(discover_machines, leases).run(read, limit=FLEET_LIMIT)
    if output == "json":
        echo_json([root.to_json() for root in roots])
    elif roots:
        text = _render(roots, all_namespaces, zones)
        click.echo(text if shows(sys.stdout, "├") else text.translate(_ASCII), nl=False, color=colours())
    else:
        click.echo(f"no schedules or machines{'' if all_namespaces else ' in this namespace; try -A'}", err=True)


async def _list_ahead(session: Session, namespace: str | None) -> None:
    """Begin the lists of the whole tree."""

    async def machines() -> None:
        listed = await session.snapshot.list(SCHEDULED_MACHINE.resource, namespace)
        if listed and (served := await session.resource(MACHINE)):
            await together(session.snapshot.list(served, namespace), leftover_nodes(session, listed))

    await together(
        machines(),
        list_schedules(session, namespace),
        discover(session, names.GROUP),
        optional_lendings(session, namespace),
    )


async def _read(session: Session, name: str | None, all_namespaces: bool) -> list[Branch]:
    if name is None:
        namespace = None if all_namespaces else session.namespace
        session.snapshot.prefer_lists(namespace)
        return await whole_tree(session, namespace)
    target, obj = await read_target(session, name, also=OPTIONAL_KINDS.values())
    if not target.is_machine:
        session.snapshot.prefer_lists(target.key.namespace)
    return await tree_of(session, target.resource, obj)


def _schedule_of(root: Branch) -> ScheduleId:
    return ScheduleId(root.namespace, root.kind, root.name)


def _render(roots: Sequence[Branch], namespaces: bool, zones: RowZones) -> str:
    rows = [["NAMESPACE", "NAME", "STATE", "DETAIL"]]
    rows += ([*row, zones.in_zone(_schedule_of(root), detail)] for root in roots for *row, detail in _rows(root))
    if not namespaces:
        rows = [row[1:] for row in rows]
    if width := terminal_width():
        # Lines that wrap would break the branches.
        room = max(width - table(rows).index("DETAIL"), _SHORTEST_DETAIL)
        rows = [[*row, detail if len(detail) <= room else f"{detail[: room - 3]}..."] for *row, detail in rows]
    text = table(rows)
    return text + zones.note(text)


def _rows(branch: Branch, lead: str = "", indent: str = "") -> Iterator[list[str]]:
    state = click.style(branch.state, fg="green" if branch.ok else "yellow")
    yield [branch.namespace, f"{lead}{branch.kind}/{branch.name}", state, branch.detail]
    for child in branch.children:
        fork, below = ("└─", "  ") if child is branch.children[-1] else ("├─", "│ ")
        yield from _rows(child, indent + fork, indent + below)
