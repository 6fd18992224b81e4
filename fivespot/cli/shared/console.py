"""Output for terminals and for scripts: colours, characters, width, tables, progress and JSON."""

from __future__ import annotations

import json
import os
import re
import shutil
import sys
import textwrap
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from itertools import pairwise, zip_longest
from pathlib import Path
from typing import Final, TextIO

import click

from fivespot.runtime import ConfigError
from fivespot.runtime._files import OUT_OF_MEMORY, memory_for_report

WIDEST: Final = 100
"""Columns beyond which prose is hard to read."""
_WIDEST_COMMAND: Final = 120
_GAP: Final = "   "
MOMENT: Final = re.compile(r"[A-Z][a-z]{2} \d{4}-\d\d-\d\d \d\d:\d\d")
"""The beginning of a time as commands show it."""
_UNBROKEN: Final = re.compile(rf"{MOMENT.pattern}|\bfivespot [a-z]+(?: (?:-\S+|\S+/\S+))+|\bkubectl -n [^;]+")
"""A time, or a command within a sentence, which has to be pasted in one piece."""
_SHELL_WORD: Final = re.compile(r"""(?:'[^']*'|"[^"]*"|\S)+""")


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


def terminal_width() -> int | None:
    """The width of standard output; None if that is not a terminal."""
    return shutil.get_terminal_size().columns if sys.stdout.isatty() else None


def attended() -> bool:
    """Whether a person can be asked: no standard stream is redirected, as one usually is in a script."""
    return all(stream is not None and stream.isatty() for stream in (sys.stdin, sys.stdout, sys.stderr))


def text_width() -> int:
    """The width at which prose on standard output is wrapped."""
    return min(terminal_width() or WIDEST, WIDEST)


def wrap(text: str, width: int, *, first: str = "", indent: str = "") -> list[str]:
    """Break prose into lines, but never within a word, a time or a command.

    :param first: goes before the first line, and ``indent`` before the others.
    """
    glued = _UNBROKEN.sub(lambda found: found[0].replace(" ", "\0"), text)
    lines = textwrap.wrap(
        glued, width, initial_indent=first, subsequent_indent=indent, break_long_words=False, break_on_hyphens=False
    )
    return [line.replace("\0", " ") for line in lines] or [first]


def command_lines(command: str, indent: str) -> list[str]:
    """Style a command to be copied. A long one is continued with backslashes, so that a shell still takes it."""
    lines = [f"{indent}$ {command}"]
    if len(lines[0]) > _WIDEST_COMMAND:
        lines = [f"{indent}$"]
        for word in _SHELL_WORD.findall(command):
            if len(f"{lines[-1]} {word} \\") > _WIDEST_COMMAND:
                lines[-1:] = f"{lines[-1]} \\", f"{indent}   "
            lines[-1] += f" {word}"
    return [indent + click.style(line.removeprefix(indent), fg="cyan") for line in lines]


def table(rows: Sequence[Sequence[str]]) -> str:
    """Align columns as kubectl does. Cells may be styled."""
    widths = _widths(rows)

    def padded(cell: str, width: int) -> str:
        return cell + " " * (width - len(click.unstyle(cell)))

    return "".join(_GAP.join(map(padded, row, widths)).rstrip() + "\n" for row in rows)


def fitted_table(rows: Sequence[Sequence[str]], width: int, *, names: int) -> str:
    """Do as :func:`table`, within a width: headings take two lines if need be, and further tables take the rest.

    :param names: how many columns, from the first, each table repeats. They get half of the width at most, and a
        longer name continues on the next line. They must not be styled.
    """
    if _span(_widths(rows)) > width:
        upper, _, lower = zip(*(heading.rpartition(" ") for heading in rows[0]), strict=True)
        rows = [upper, lower, *rows[1:]]
    widths = _widths(rows)
    if _span(widths) <= width:
        return table(rows)
    named = widths[:names]
    while _span(named) > width // 2 and max(named) > 1:
        named[named.index(max(named))] -= 1

    def lines(row: Sequence[str], start: int, end: int) -> Iterator[Sequence[str]]:
        cells = [*map(_pieces, row, named), *([cell] for cell in row[start:end])]
        return zip_longest(*cells, fillvalue="")

    starts = [names]
    for column in range(names + 1, len(widths)):
        if _span(named + widths[starts[-1] : column + 1]) > width:
            starts.append(column)
    parts = pairwise([*starts, len(widths)])
    return "\n".join(table([line for row in rows for line in lines(row, *part) if any(line)]) for part in parts)


def _widths(rows: Sequence[Sequence[str]]) -> list[int]:
    return [max(len(click.unstyle(cell)) for cell in column) for column in zip(*rows, strict=True)]


def _span(widths: Sequence[int]) -> int:
    return sum(widths) + len(_GAP) * (len(widths) - 1)


def _pieces(text: str, size: int) -> list[str]:
    return [text[start : start + size] for start in range(0, len(text), size)]


def echo_json(value: object) -> None:
    """Print a value as indented JSON."""
    click.echo(json.dumps(value, indent=2, ensure_ascii=False))


@contextmanager
def progress() -> Iterator[Callable[[str], None]]:
    """Provide a function that shows the current step on standard error, if that is a terminal; erase it at the end."""

    def show(step: str) -> None:
        if sys.stderr.isatty():
            # The terminal may close at any moment, and the work may have to go on.
            with suppress(OSError):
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


@contextmanager
def reading(file: object) -> Iterator[None]:
    """As :func:`unusable`, around the reading and parsing of a file, which may also exhaust the memory."""
    try:
        with unusable(file), memory_for_report():
            yield
    except MemoryError:
        raise ConfigError(f"{file}: {OUT_OF_MEMORY}") from None


def write_file(option: str, path: str, content: bytes) -> None:
    """Write the file that an option names; ``-`` is standard output."""
    if path == "-":
        sys.stdout.buffer.write(content)
        sys.stdout.buffer.flush()
        return
    with unusable(f"{option} {path}"):
        Path(path).write_bytes(content)
