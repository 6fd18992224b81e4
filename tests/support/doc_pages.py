"""The code on pages of the documentation: as files that a reader would make of it, and as commands to run.

Blocks of Python and YAML whose first line is a comment with a file's name are files. Blocks of ``sh`` are run, and
have to succeed. Blocks of ``console`` are commands after ``$`` with what they print; ``...`` in it stands for anything.
A command goes on in the next line after a backslash.
A block below a line ``<!-- not run: WHY -->`` or ``<!-- run by: OTHER TEST -->`` is left out.
"""

from __future__ import annotations

import os
import re
import signal
import subprocess
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any, NamedTuple

from fivespot.api.yaml_documents import load_documents

_FENCE = re.compile(r"^```(\w+)\n(.*?)^```$", re.MULTILINE | re.DOTALL)
_NAMED = re.compile(r"# ([a-z0-9_-]+\.(?:py|yaml))\n")
_MARK = "=== step"
# When `kubectl wait` is done, it cancels its own watch. Now and then it logs that as an error before it exits.
_CANCELED_WATCH = re.compile(r'^I\d{4} .* "Warning: watch ended with error" .*: context canceled\\".*\n', re.MULTILINE)


class Step(NamedTuple):
    """A command, or several, and what has to be printed; None where only success counts."""

    line: int
    script: str
    expected: str | None


class Walkthrough(NamedTuple):
    """The files and steps of a page."""

    files: dict[str, str]
    steps: list[Step]

    def run(self, folder: Path, environment: Mapping[str, str], seconds: float) -> None:
        """Write the files and run the steps, in order. What was started in the background is ended.

        Raises AssertionError with everything that was printed when a step fails, prints something else, or all of them
        together take longer than ``seconds``.
        """
        for name, text in self.files.items():
            (folder / name).write_text(text)
        process = subprocess.Popen(
            ["bash", "--noprofile", "--norc", "-c", self._script()],
            cwd=folder,
            env=dict(environment),
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            start_new_session=True,
        )
        try:
            output, _ = process.communicate(timeout=seconds)
        except subprocess.TimeoutExpired:
            os.killpg(process.pid, signal.SIGKILL)
            output, _ = process.communicate()
            raise AssertionError(f"not done after {seconds:g} s:\n{output}") from None
        assert process.returncode == 0, f"ended with {process.returncode}:\n{output}"
        printed = re.split(rf"^{_MARK} \d+\n", _CANCELED_WATCH.sub("", output), flags=re.MULTILINE)[1:]
        assert len(printed) == len(self.steps), output
        for step, text in zip(self.steps, printed, strict=True):
            if step.expected is not None:
                assert _matches(step.expected, text), f"line {step.line}: {step.script}\nprinted:\n{text}"

    def _script(self) -> str:
        lines = ["set -euo pipefail", "trap 'kill $(jobs -p) 2>/dev/null || true' EXIT"]
        for step in self.steps:
            lines.append(f"echo '{_MARK} {step.line}'")
            lines.append(step.script if step.expected is None else f"{{ {step.script}\n}} 2>&1 || true")
        return "\n".join(lines)


def read_page(page: Path, section: str = "") -> Walkthrough:
    """The files and steps of a page, or of the second-level section whose heading begins with ``section``."""
    text = page.read_text()
    files: dict[str, str] = {}
    steps: list[Step] = []
    for fence in _FENCE.finditer(text):
        language, body = fence[1], fence[2]
        line = text.count("\n", 0, fence.start()) + 1
        if _left_out(fence) or not text[: fence.start()].rpartition("\n## ")[2].startswith(section):
            continue
        if language in ("python", "yaml"):
            named = _NAMED.match(body)
            assert named or language != "python", f"{page.name}:{line}: a block of Python that does not name its file"
            if named:
                files[named[1]] = files.get(named[1], "") + body[named.end() :]
        elif language == "sh":
            steps.append(Step(line, body, None))
        elif language == "console":
            steps.extend(Step(line, *part) for part in _commands(body))
    return Walkthrough(files, steps)


def blocks_run_by(page: Path, test: str) -> list[Walkthrough]:
    """The blocks of ``sh`` on a page that name a test in a comment ``run by``."""
    text = page.read_text()
    return [
        Walkthrough({}, [Step(text.count("\n", 0, fence.start()) + 1, fence[2], None)])
        for fence in _FENCE.finditer(text)
        if _line_above(fence) == f"<!-- run by: {test} -->"
    ]


def manifests_of(page: Path) -> list[dict[str, Any]]:
    """The Kubernetes objects in the YAML blocks of a page, or in a YAML file that a page has its reader apply."""
    text = page.read_text()
    fenced = [fence[2] for fence in _FENCE.finditer(text) if fence[1] == "yaml" and not _left_out(fence)]
    blocks = [text] if page.suffix == ".yaml" else fenced
    documents = (document for block in blocks for document in load_documents(block, page.name))
    return [document for document in documents if isinstance(document, dict) and "apiVersion" in document]


def _left_out(fence: re.Match[str]) -> bool:
    return _line_above(fence).startswith(("<!-- not run: ", "<!-- run by: "))


def _line_above(fence: re.Match[str]) -> str:
    return fence.string[: fence.start()].rstrip().rpartition("\n")[2]


def _commands(body: str) -> Iterator[tuple[str, str]]:
    for part in re.split(r"^\$ ", body, flags=re.MULTILINE)[1:]:
        command, printed = re.split(r"(?<!\\)\n", part, maxsplit=1)
        yield command, printed


def _matches(expected: str, printed: str) -> bool:
    """Whether it is what was expected; how wide columns are does not count."""
    pattern = ".*".join(re.escape(" ".join(part.split())) for part in " ".join(expected.split()).split("..."))
    return re.fullmatch(pattern, " ".join(printed.split())) is not None


def python_files(page: Path) -> dict[str, str]:
    """Return file name -> text. Each block names its file in its first line; blocks of one file follow each other."""
    return {name: text for name, text in read_page(page).files.items() if name.endswith(".py")}
