"""The reference of commands, from their help."""

from __future__ import annotations

import inspect
from collections.abc import Iterator

import click

from fivespot.cli.main import cli

from .markup import prose, table


def cli_reference() -> Iterator[str]:
    """Yield the blocks of the page: a section for each command and subcommand."""
    return _subcommands(cli, click.Context(cli, info_name="fivespot"), "##")


def _subcommands(group: click.Group, parent: click.Context, level: str) -> Iterator[str]:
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
        if rows := list(_options(command, context)):
            yield table(("Option", "Description"), rows)
        if isinstance(command, click.Group):
            yield from _subcommands(command, context, f"{level}#")


def _options(command: click.Command, context: click.Context) -> Iterator[tuple[str, str]]:
    for option in command.params:
        if isinstance(option, click.Option) and (record := option.get_help_record(context)):
            # A bar would end the table's cell, and renderers disagree on how to escape one in code.
            flags, text = record[0].replace("|", ", "), record[1]
            variables = [option.envvar] if isinstance(option.envvar, str) else option.envvar or ()
            yield f"`{flags}`", prose(text + "".join(f" Variable: `{name}`." for name in variables if name not in text))
