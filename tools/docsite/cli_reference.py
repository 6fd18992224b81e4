"""The reference of commands, from their help."""

from __future__ import annotations

import inspect
from collections.abc import Iterator, Mapping

import click

from fivespot.cli.main import cli

from .markup import prose, table

_HEADER = ("Option", "Description")
_COMMON = ("--namespace", "--kubeconfig", "--context", "--timezone")
"""These options of ``why`` are described once, for all commands whose help has the same text for them."""

Row = tuple[str, str]


def cli_reference() -> Iterator[str]:
    """Yield the blocks of the page: the common options, and a section for each command and subcommand."""
    root = click.Context(cli, info_name="fivespot")
    why = cli.get_command(root, "why")
    assert why is not None
    rows = list(_options(why, click.Context(why, root, "why", show_default=True)))
    common = {row: flag for flag in _COMMON for row in rows if flag in row[0].strip("`").replace(",", "").split()}
    yield "## Common options"
    yield table(_HEADER, common)
    yield from _subcommands(cli, root, "##", common)


def _subcommands(group: click.Group, parent: click.Context, level: str, common: Mapping[Row, str]) -> Iterator[str]:
    for name in group.list_commands(parent):
        command = group.get_command(parent, name)
        if command is None or command.hidden:
            continue
        context = click.Context(command, parent, name, show_default=True)
        yield f"{level} {context.command_path}"
        yield f"```text\n{context.command_path} {' '.join(command.collect_usage_pieces(context))}\n```"
        for paragraph in inspect.cleandoc(command.help or "").split("\n\n"):
            # Click marks preformatted paragraphs with a backspace.
            yield f"```text{paragraph[1:]}\n```" if paragraph.startswith("\b") else prose(paragraph)
        rows = list(_options(command, context))
        if own := [row for row in rows if row not in common]:
            yield table(_HEADER, own)
        if shared := [f"`{flag}`" for row, flag in common.items() if row in rows]:
            yield f"[Common options](#common-options): {', '.join(shared)}."
        if isinstance(command, click.Group):
            yield from _subcommands(command, context, f"{level}#", common)


def _options(command: click.Command, context: click.Context) -> Iterator[Row]:
    for option in command.params:
        if isinstance(option, click.Option) and (record := option.get_help_record(context)):
            # A bar would end the table's cell, and renderers disagree on how to escape one in code.
            flags, text = record[0].replace("|", ", "), record[1]
            variables = [option.envvar] if isinstance(option.envvar, str) else option.envvar or ()
            yield f"`{flags}`", prose(text + "".join(f" Variable: `{name}`." for name in variables if name not in text))
