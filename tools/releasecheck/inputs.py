"""The files whose change outdates the result of a step."""

from __future__ import annotations

import hashlib
import re
from collections.abc import Iterable
from pathlib import Path
from typing import Final

from release.programs import run

from .plan import Step

_PACKAGE: Final = ("fivespot", "manifests", "Containerfile", "pyproject.toml", "requirements/runtime.txt")
_TEST_FILES: Final = "tests/*test_*.py"
_FILE_NAME: Final = re.compile(r'"([\w/-]+\.(?:md|py))(?:"|::)')
_CODE_BLOCK: Final = re.compile(rb"^ *```.*?^ *```$", re.MULTILINE | re.DOTALL)


def inputs_digest(checkout: Path, step: Step) -> str:
    """Identify the package and a step's own files, committed or not. Of a page, only the code blocks count."""
    digest = hashlib.sha256()
    for name in sorted(_files(checkout, *_PACKAGE) | own_files(checkout, step)):
        content = (checkout / name).read_bytes()
        if name.endswith(".md"):
            content = b"".join(_CODE_BLOCK.findall(content))
        digest.update(f"{name} {len(content)}\n".encode() + content)
    return digest.hexdigest()[:16]


def own_files(checkout: Path, step: Step) -> set[str]:
    """Return a step's code, with the test files and the pages that this code names."""
    tests = _files(checkout, _TEST_FILES)
    code = _files(checkout, *step.sources) if step.sources else set()
    code |= _named_in(checkout, code, tests)
    if step.selects:
        code |= {name for name in tests if re.search(step.selects, (checkout / name).read_text())}
    return code | _named_in(checkout, code, _files(checkout, "*.md"))


def _files(checkout: Path, *pathspecs: str) -> set[str]:
    listed = run("git", "-C", checkout, "ls-files", "-z", "--cached", "--others", "--exclude-standard", *pathspecs)
    return {name for name in listed.split("\0") if (checkout / name).is_file()}


def _named_in(checkout: Path, code: Iterable[str], candidates: Iterable[str]) -> set[str]:
    """Return the candidates whose path ends with a string literal of the code."""
    text = "".join((checkout / name).read_text() for name in code if name.endswith(".py"))
    endings = tuple(f"/{literal}" for literal in _FILE_NAME.findall(text))
    return {name for name in candidates if f"/{name}".endswith(endings)}
