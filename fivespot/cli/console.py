"""Output for terminals and for scripts: colours, characters, width, tables, progress and JSON."""

from __future__ import annotations

import json
import os
import shutil
import sys
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import Final, TextIO

import click

from fivespot.runtime import ConfigError

WIDEST: Final = 100
"""Columns beyond which prose is hard to read."""


def colours() -> bool | None:
    """The value for click's ``color``: False if ``NO_COLOR`` is set, else None, which lets click detect a terminal."""
    return False if os.environ.get("NO_COLOR") else None


def shows(stream: TextIO, text: str) -> bool:
    """Whether the stream's encoding can represent the text."""
    try:
        text.encode(stream.encoding or "ascii")
    except (UnicodeEncodeError, LookupError):
        return False
    return True


def printable(text: str) -> str:
    """Replace control characters, line breaks included, by spaces."""
    return "".join(character if character.isprintable() else " " for character in text)


def warn(text: str) -> None:
    """Print a warning about the input on standard error."""
    click.secho(f"warning: {printable(text)}", fg="yellow", err=True, color=colours())


def text_width() -> int:
    """The width at which prose on standard output is wrapped."""
    return min(shutil.get_terminal_size().columns, WIDEST) if sys.stdout.isatty() else WIDEST


def table(rows: Sequence[Sequence[str]]) -> str:
    """Align columns as kubectl does. Cells may be styled."""
    widths = [max(len(click.unstyle(cell)) for cell in column) for column in zip(*rows, strict=True)]

    def padded(cell: str, width: int) -> str:
        return cell + " " * (width - len(click.unstyle(cell)))

    return "".join("   ".join(map(padded, row, widths)).rstrip() + "\n" for row in rows)


def echo_json(value: object) -> None:
    """Print a value as indented JSON."""
    click.echo(json.dumps(value, indent=2, ensure_ascii=False))


@contextmanager
def progress() -> Iterator[Callable[[str], None]]:
    """Provide a function that shows the current step on standard error, if that is a terminal; erase it at the end."""

    def show(step: str) -> None:
        if sys.stderr.isatty():
            click.echo(f"\r\x1b[K{step}", err=True, nl=False)

    try:
        yield show
    finally:
        show("")


@contextmanager
def unusable(what: object) -> Iterator[None]:
    """Turn an :class:`OSError` into a :class:`ConfigError` that names a flag, file or port."""
    try:
        yield
    except OSError as error:
        raise ConfigError(f"{what}: {error.strerror or error}") from error


def write_file(option: str, path: str, content: bytes) -> None:
    """Write the file that an option names; ``-`` is standard output."""
    if path == "-":
        sys.stdout.buffer.write(content)
        sys.stdout.buffer.flush()
        return
    with unusable(f"{option} {path}"):
        Path(path).write_bytes(content)
