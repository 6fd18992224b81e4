"""An inventory of the command blocks of all pages: which test runs each, or why none does.

``<!-- tested by: FILE -->`` names the test that runs a page. On the line above a block, ``<!-- run by: FILE -->`` names
another test for that block, and ``<!-- not run: WHY -->`` exempts it. Run the module to print the counts.
"""

from __future__ import annotations

import re
import sys
import textwrap
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

ROOT = Path(__file__).resolve().parents[2]
PAGES = sorted({*ROOT.glob("*.md"), *ROOT.glob("docs/**/*.md")})

_BLOCK = re.compile(
    r"(?:<!-- (?P<mark>not run|run by): (?P<text>[^\n]+) -->\s*)?^ *```(?P<language>sh|bash|shell|console)\n"
    r"(?P<body>.*?)^ *```$",
    re.MULTILINE | re.DOTALL,
)
_HERE_DOCUMENT = re.compile(r"<<-? ?'?(\w+)'?.*?^\1$", re.MULTILINE | re.DOTALL)


class CommandBlock(NamedTuple):
    """A block of commands. ``tests`` is empty if it is not run, and ``reason`` then says why."""

    page: Path
    line: int
    commands: int
    tests: list[str]
    reason: str


def command_blocks(page: Path) -> Iterator[CommandBlock]:
    """Yield the blocks of a page."""
    text = page.read_text()
    of_page = " ".join(re.findall(r"^<!-- tested by: (.+) -->$", text, re.MULTILINE))
    for found in _BLOCK.finditer(text):
        reason = found["text"] if found["mark"] == "not run" else ""
        tests = [] if reason else re.findall(r"tests/\S+\.py", found["text"] or of_page)
        start = r"^\$ " if found["language"] == "console" else r"^[^\s#]"
        commands = re.findall(start, _HERE_DOCUMENT.sub("", textwrap.dedent(found["body"])), re.MULTILINE)
        yield CommandBlock(page, text.count("\n", 0, found.start("body")), len(commands), tests, reason)


if __name__ == "__main__":
    blocks = [block for page in PAGES for block in command_blocks(page)]
    run, exempt = sum(b.commands for b in blocks if b.tests), sum(b.commands for b in blocks if b.reason)
    total = sum(block.commands for block in blocks)
    sys.stdout.write(f"{len(PAGES)} pages with {total} commands: {run} run in tests, {exempt} say why they do not\n")
