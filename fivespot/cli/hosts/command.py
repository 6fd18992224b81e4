"""The command line of ``fivespot hosts``."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path
from typing import Any, Final

import click

from fivespot.api import names
from fivespot.cli.console import count, echo_json, unusable, warn
from fivespot.cli.migrate.command import read_utf8, write_atomically
from fivespot.cli.migrate.yaml_text import flow_line, replace_list
from fivespot.cli.timeline.documents import STDIN, objects_of, read_file
from fivespot.runtime import ConfigError

from .inventory import FIELDS, read_inventory

__all__ = ["hosts"]

_NAMED: Final = 10


@click.command()
@click.argument("file", metavar="FILE.csv", type=click.Path(allow_dash=True))
@click.option(
    "-c",
    "--column",
    "columns",
    multiple=True,
    metavar="TITLE=FIELD",
    help=f"The field for a column with another title: {FIELDS}; nothing leaves the column out. Repeatable.",
)
@click.option("--into", metavar="SET.yaml", help="Replace spec.hosts in this manifest, and keep the rest of its text.")
@click.option("-o", "--output", type=click.Choice(["yaml", "json"]), default="yaml", show_default=True)
def hosts(file: str, columns: tuple[str, ...], into: str | None, output: str) -> None:
    """Write the hosts of a ScheduledMachineSet from an inventory.

    Reads CSV as spreadsheets save it, with any usual delimiter and encoding and with rows above the header; - is
    standard input. A column's title is its field: name (or host, hostname, server), priority, labels.KEY,
    bootstrap.FIELD or infrastructure.FIELD, such as infrastructure.sshKeyRef.name. An empty cell leaves the template's
    value. A column of whole numbers, or of true and false, gets that type; a field may end in :text, :int, :bool or
    :json instead. Rows that begin with # are left out.

    Prints spec.hosts, which is also a merge patch. No cluster is contacted.

    \b
    Examples:
      fivespot hosts servers.csv -c "IP address=infrastructure.address" --into set.yaml
      fivespot hosts servers.csv > hosts.yaml && kubectl patch sms lab --type merge --patch-file hosts.yaml
    """
    if bad := [each for each in columns if "=" not in each]:
        raise ConfigError(f'--column {bad[0]}: write TITLE=FIELD, such as "IP address=infrastructure.address"')
    mapping = {title: field.strip() for title, _, field in (each.rpartition("=") for each in columns)}
    raw, shown = read_file(file), "standard input" if file == STDIN else file
    try:
        entries = read_inventory(raw, mapping, lambda text: warn(f"{shown}: {text}"))
    except ConfigError as error:
        raise ConfigError(f"{shown}: {error}") from None
    if into is not None:
        _write(Path(into), entries)
    if output == "json":
        echo_json({"spec": {"hosts": entries}})
    elif into is None:
        click.echo("\n".join(["spec:", "  hosts:", *(f"    - {flow_line(entry)}" for entry in entries)]))


def _write(path: Path, entries: Sequence[dict[str, Any]]) -> None:
    raw = read_file(str(path))
    sets = [each for each in objects_of(raw, str(path), None) if each["kind"] == names.SET_KIND]
    if len(sets) != 1:
        raise ConfigError(f"--into {path}: holds {count(len(sets), names.SET_KIND)}; give the set a file of its own")
    with unusable(f"--into {path}"):
        write_atomically(path.resolve(), replace_list(read_utf8(str(path)), str(path), sets[0], "hosts", entries))
    listed = [each for each in sets[0]["spec"]["hosts"] or () if isinstance(each, dict)]
    before = [str(each.get("name")) for each in listed]
    now = {entry["name"] for entry in entries}
    click.echo(f"{path}: {count(len(now), 'host')}, {len(now.difference(before))} new", err=True)
    if gone := [name for name in before if name not in now]:
        more = f" and {len(gone) - _NAMED} more" if len(gone) > _NAMED else ""
        warn(f"{count(len(gone), 'host')} left the list: {', '.join(gone[:_NAMED])}{more}")
    kept = [each for each in listed if str(each.get("name")) in now]
    if lost := sorted({*_fields(kept)} - {*_fields(entries)}):
        warn(f'no host sets {", ".join(lost[:_NAMED])} any more; if a column has it: --column "TITLE={lost[0]}"')


def _fields(entries: Iterable[dict[str, Any]]) -> Iterator[str]:
    """Yield the fields that entries set, two levels deep, such as ``infrastructure.address``."""
    for entry in entries:
        for field, value in entry.items():
            yield from (f"{field}.{inner}" for inner in value) if isinstance(value, dict) else (str(field),)
