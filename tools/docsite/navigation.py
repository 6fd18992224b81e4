"""The structure of the site, read from its two indexes: their headings and the pages in their lists."""

from __future__ import annotations

import posixpath
import re
from typing import NamedTuple

_ITEM = re.compile(r"^- \[(.+?)\]\((\S+?\.md)\):? ?(.*(?:\n  .*)*)", re.MULTILINE)


class Entry(NamedTuple):
    """A page of the navigation."""

    title: str
    path: str
    summary: str


def joined_index(operators: str, developers: str) -> str:
    """Return ``docs/README.md`` followed by the sections of ``docs/develop/README.md``, with links from the root."""
    sections = developers[developers.index("\n## ") :]
    return operators + re.sub(r"(?<=\]\()[^)#]+", lambda path: posixpath.normpath(f"develop/{path[0]}"), sections)


def read_navigation(index: str) -> dict[str, list[Entry]]:
    """Return heading -> pages."""
    return {
        _heading(section): [Entry(title, path, " ".join(summary.split())) for title, path, summary in items]
        for section in index.split("\n## ")[1:]
        if (items := _ITEM.findall(section))
    }


def site_tabs(index: str) -> list[dict[str, object]]:
    """Return the generator's ``nav``: a tab for each heading, with a group for each subheading.

    The index itself is the first page of the first tab.
    """
    tabs: list[dict[str, object]] = []
    for section in index.split("\n## ")[1:]:
        ungrouped, *groups = section.split("\n### ")
        home = [] if tabs else [{"Home": "index.md"}]
        grouped = [{_heading(group): _pages(group)} for group in groups]
        tabs.append({_heading(section): [*home, *_pages(ungrouped), *grouped]})
    return tabs


def _heading(section: str) -> str:
    return section.partition("\n")[0]


def _pages(section: str) -> list[dict[str, str]]:
    return [{title: path} for title, path, _ in _ITEM.findall(section)]


def llms_txt(index: str) -> str:
    """Return the index as ``llms.txt``: the name, a summary in a quotation, and lists of links to Markdown files."""
    summary = " ".join(index.split("\n\n")[1].split())
    lines = ["# fivespot", "", f"> {summary}", "", "All pages in one file: [llms-full.txt](llms-full.txt)."]
    for heading, entries in read_navigation(index).items():
        lines += ["", f"## {heading}", "", *(f"- [{each.title}]({each.path}): {each.summary}" for each in entries)]
    return "\n".join(lines) + "\n"
