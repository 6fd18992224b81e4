"""The content of the site: the pages, and the files of the repository that they link to.

Pages are written to be read in the repository, with relative links into all of it. The site has to stand alone, so each
linked file or folder outside of ``docs/`` becomes a page under ``repository/``.
"""

from __future__ import annotations

import posixpath
import re
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
DOCS = ROOT / "docs"

_CODE_OR_LINK = re.compile(r"(`+).*?\1|\]\((?![a-z]+:)(?P<path>[^)#\s]+)", re.DOTALL)
_IMAGES = frozenset({".png", ".svg", ".jpg", ".gif", ".webp"})
_UNSEARCHABLE = "---\nsearch:\n  exclude: true\n---\n\n"
_NOT_FOR_OPERATORS = frozenset(
    DOCS / page for page in ("reference/python.md", "reference/python-runtime.md", "develop/specification.md")
)
"""Their headings and rules would take the first hits for an operator's words. The search has no weights."""


class BrokenLink(ValueError):
    """A page links to something that is not in the repository."""


def site_content() -> dict[str, bytes]:
    """Return path in the site -> content, for everything that can be reached from the index."""
    content: dict[str, bytes] = {}
    pending = [DOCS / "README.md"]
    while pending:
        source = pending.pop()
        path = _site_path(source)
        if path not in content:
            content[path] = source.read_bytes() if source.suffix in _IMAGES else _relinked(source, pending).encode()
    return content


def _site_path(source: Path) -> str:
    path = source.relative_to(DOCS) if DOCS in source.parents else "repository" / source.relative_to(ROOT)
    if source.name == "README.md":
        path = path.with_name("index.md")
    elif source.is_dir():
        path /= "files.md"
    elif source.suffix not in {".md", *_IMAGES}:
        path = path.with_name(f"{path.name}.md")
    # The generator ignores hidden files.
    return path.as_posix().replace("/.", "/dot-")


def _relinked(source: Path, linked: list[Path]) -> str:
    """Return the page with links as the site needs them, and add their targets to ``linked``."""

    def relink(found: re.Match[str]) -> str:
        if not found["path"]:
            return found[0]
        target = (source.parent / found["path"]).resolve()
        if not target.exists() or ROOT not in target.parents:
            raise BrokenLink(f"{source.relative_to(ROOT)}: {found['path']} is not in the repository")
        linked.append(target)
        return "](" + posixpath.relpath(f"/{_site_path(target)}", posixpath.dirname(f"/{_site_path(source)}"))

    return _CODE_OR_LINK.sub(relink, _markdown(source))


def _markdown(source: Path) -> str:
    if source.suffix == ".md":
        return (_UNSEARCHABLE if source in _NOT_FOR_OPERATORS else "") + source.read_text()
    head = f"{_UNSEARCHABLE}# `{source.relative_to(ROOT)}`\n\n"
    if source.is_dir():
        names = sorted(path.name for path in source.iterdir() if path.name != "__pycache__")
        return head + "".join(f"- [`{name}`]({source.name}/{name})\n" for name in names)
    return f"{head}````{source.suffix[1:] or 'text'}\n{source.read_text().rstrip()}\n````\n"
