"""Keys, read from the terminal without Enter."""

from __future__ import annotations

import asyncio
import os
import re
import sys
import termios
import tty
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager, suppress
from typing import Final

UP: Final = "\x1b[A"
DOWN: Final = "\x1b[B"
PAGE_UP: Final = "\x1b[5~"
PAGE_DOWN: Final = "\x1b[6~"
ENTER: Final = "\n"

_KEY: Final = re.compile(r"\x1b\[[0-?]*[@-~]|.", re.DOTALL)


def split_keys(typed: str) -> list[str]:
    """Split input into characters and escape sequences, in one spelling whatever the terminal's mode."""
    return _KEY.findall(typed.replace("\x1bO", "\x1b[").replace("\r", ENTER))


@contextmanager
def on_keys(actions: Mapping[str, Callable[[], None]], after: Callable[[], None]) -> Iterator[None]:
    """Call the action of each key that is pressed, then ``after``; restore the terminal at the end.

    Without a terminal on standard input nothing is read.
    """
    if not sys.stdin.isatty():
        yield
        return
    descriptor = sys.stdin.fileno()
    before = termios.tcgetattr(descriptor)
    loop = asyncio.get_running_loop()

    def read() -> None:
        typed = b""
        with suppress(OSError):
            typed = os.read(descriptor, 1024)
        if not typed:
            # A closed terminal stays readable.
            loop.remove_reader(descriptor)
            return
        for key in split_keys(typed.decode(errors="ignore")):
            if key in actions:
                actions[key]()
        after()

    tty.setcbreak(descriptor)
    loop.add_reader(descriptor, read)
    try:
        yield
    finally:
        loop.remove_reader(descriptor)
        with suppress(termios.error):
            termios.tcsetattr(descriptor, termios.TCSADRAIN, before)
