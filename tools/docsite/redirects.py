"""Redirects from the addresses that pages had in earlier releases."""

from __future__ import annotations

import posixpath
from pathlib import Path

import yaml

_PAGE = """<!doctype html>
<html lang="en">
<meta charset="utf-8">
<title>Moved</title>
<link rel="canonical" href="{target}">
<script>location.replace("{target}" + location.hash)</script>
<noscript><meta http-equiv="refresh" content="0; url={target}"></noscript>
<p>This page has <a href="{target}">moved</a>.</p>
</html>
"""


def moved_pages() -> dict[str, str]:
    """Return old path -> path of today, both below ``docs/``."""
    moved: dict[str, str] = yaml.safe_load(Path(__file__).with_name("moved.yaml").read_text())
    return moved


def redirects() -> dict[str, bytes]:
    """Return path in the site -> content. Each page has two addresses there: as HTML and as Markdown."""
    files = {}
    for old, new in moved_pages().items():
        source = old.replace("README.md", "index.md")
        target = posixpath.relpath(f"/{new}", posixpath.dirname(f"/{old}"))
        files[source] = f"This page has [moved]({target}).\n".encode()
        files[_html(source)] = _PAGE.format(target=_html(target)).encode()
    return files


def _html(page: str) -> str:
    return page.removesuffix(".md") + ".html"
