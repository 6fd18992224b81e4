"""The pages of the guide, its one ``lab.yaml``, and the changes that pages make to a file of another page.

A change is a block of ``text`` whose first line says where it goes, as in ``# lab.yaml, below sshKeyRef``.
"""

import re
from itertools import takewhile
from pathlib import Path

from .transcript import DOCS

CONNECT = DOCS / "guides/existing-cluster.md"
PREPARE = DOCS / "guides/prepare-a-server.md"
LEND = DOCS / "guides/lend-a-server.md"
RUN_JOBS = DOCS / "guides/run-jobs.md"
LAB = (DOCS.parent / "manifests/examples/lab.yaml").read_text()
UNGUARDED_LAB = LAB.replace("enforceOnHost: true", "enforceOnHost: false")
WORKSTATIONS = (DOCS.parent / "manifests/examples/workstations.yaml").read_text()
HELLO = Path(__file__).with_name("hello.yaml").read_text()
KUEUE = (DOCS.parent / "examples/kueue.yaml").read_text()

_CHANGE = re.compile(r"^```text\n( *# (\S+), (above|below|in place of) (\S+)\n.*?)^```$", re.MULTILINE | re.DOTALL)


def changes_on(page, file):
    """Return the lines of each change, with its position and the word by which it names a line of the file."""
    return [(block, where, word) for block, name, where, word in _CHANGE.findall(page.read_text()) if name == file]


def changed(text, page, file="lab.yaml"):
    """Paste a page's changes into the text of a file, as they are indented on the page."""
    changes = changes_on(page, file)
    assert changes, f"{page.name} does not change {file}"
    for block, where, word in changes:
        lines = text.splitlines(keepends=True)
        [start] = [number for number, line in enumerate(lines) if re.match(rf"[^#]*\b{word}[:,]", line)]
        end = start + 1 + len(_nested_lines(*lines[start:]))
        before, after = {"above": (start, start), "below": (end, end), "in place of": (start, end)}[where]
        text = "".join([*lines[:before], block, *lines[after:]])
    return text


def _nested_lines(field, *following):
    deeper = field.removesuffix(field.lstrip()) + " "
    return list(takewhile(lambda line: line.startswith(deeper), following))
