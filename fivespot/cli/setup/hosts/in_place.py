"""Edits a list of hosts into the text of a file, without touching the rest of it."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from contextlib import suppress
from itertools import pairwise
from typing import Any, NamedTuple

import yaml

from fivespot.api.yaml_documents import compose_documents, load_documents
from fivespot.cli.shared.yaml_text import Json, flow_line, node_end
from fivespot.runtime import ConfigError


class Entry(NamedTuple):
    """A host to write, with the position of the listed host that it continues, if there is one."""

    host: Json
    former: int | None


class _Item(NamedTuple):
    """The lines of one listed host, and the comments and empty lines above them."""

    above: list[str]
    lines: list[str]


def replace_hosts(text: str, file: str, source: Json, entries: Sequence[Entry]) -> str:
    """Return the text with ``spec.hosts`` of one of its objects replaced or added.

    A host keeps its comments, and also its layout unless it has changed.

    :raises ConfigError: the layout of the text does not allow it, or the edit would change anything else.
    """
    mark, text = "\ufeff" * text.startswith("\ufeff"), text.removeprefix("\ufeff")
    newline = "\r\n" if "\r\n" in text else "\n"
    with suppress(yaml.YAMLError, ConfigError, ValueError, TypeError, IndexError):
        documents = load_documents(text, file)
        index = documents.index(source)
        [spec] = [value for key, value in list(compose_documents(text))[index].value if key.value == "spec"]
        found = [pair for pair in spec.value if pair[0].value == "hosts"]
        indent = " " * spec.value[0][0].start_mark.column
        if found:
            [(key, listed)] = found
            if isinstance(listed, yaml.SequenceNode) and not listed.flow_style:
                text = _with_block_replaced(text, newline, key, listed, source["spec"]["hosts"], entries)
            else:
                lines = _new_lines(entries, indent, newline)
                text = f"{text[: key.start_mark.index]}hosts:{lines}{text[node_end(listed) :]}"
        else:
            end = _line_end(text, spec, newline)
            text = f"{text[:end]}{newline}{indent}hosts:{_new_lines(entries, indent, newline)}{text[end:]}"
        documents[index] = source | {"spec": source["spec"] | {"hosts": [entry.host for entry in entries]}}
        if load_documents(text, file) == documents:
            return mark + text
    raise ConfigError(f"{file}: is unchanged; editing needs YAML in block style with a spec")


def _new_lines(entries: Sequence[Entry], indent: str, newline: str) -> str:
    return "".join(f"{newline}{indent}  - {flow_line(entry.host)}" for entry in entries)


def _with_block_replaced(
    text: str, newline: str, key: yaml.Node, node: yaml.SequenceNode, listed: Sequence[Json], entries: Sequence[Entry]
) -> str:
    lines, with_ends = text.splitlines(), text.splitlines(keepends=True)
    # A list in block style ends at the next token, which is in a later line unless the text ends there.
    after = len(lines) if node.end_mark.index == len(text) else node.end_mark.line
    starts = [_line_of_dash(lines, item) for item in node.value]
    ends = [_end_of_content(lines, limit) for limit in (*starts[1:], after)]
    tops = [key.start_mark.line + 1, *ends[:-1]]
    items = [_Item(lines[top:start], lines[start:end]) for top, start, end in zip(tops, starts, ends, strict=True)]
    # The host that has an anchor may change, move or leave.
    has_anchors = any(_has_anchor(item.lines) for item in items)
    dash = f"{' ' * lines[starts[0]].index('-')}- "
    written = []
    for host, former in entries:
        if former is None:
            written.append(dash + flow_line(host))
        elif host == listed[former] and not has_anchors:
            written += [*items[former].above, *items[former].lines]
        else:
            written += _rewritten(items[former], dash, host)
    last_line_end = with_ends[ends[-1] - 1].removeprefix(lines[ends[-1] - 1])
    return "".join([*with_ends[: tops[0]], newline.join(written), last_line_end, *with_ends[ends[-1] :]])


def _line_of_dash(lines: Sequence[str], item: yaml.Node) -> int:
    return next(at for at in range(item.start_mark.line, -1, -1) if lines[at].lstrip().startswith("-"))


def _end_of_content(lines: Sequence[str], limit: int) -> int:
    """Return the number of the line after the last one before ``limit`` that is neither empty nor a comment."""
    return next(at for at in range(limit, 0, -1) if lines[at - 1].lstrip()[:1] not in ("", "#"))


def _has_anchor(lines: Sequence[str]) -> bool:
    text = "\n".join(lines)
    return "&" in text and any(isinstance(token, yaml.AnchorToken) for token in yaml.scan(text))


def _rewritten(item: _Item, dash: str, host: Json) -> list[str]:
    """Return a host as one line. Comments from several lines go above it."""
    comments = list(_comments("\n".join(item.lines)))
    if len(item.lines) == 1:
        return [*item.above, dash + flow_line(host) + "".join(comments)]
    indent = dash.removesuffix("- ")
    return [*item.above, *(indent + comment.lstrip() for comment in comments), dash + flow_line(host)]


def _comments(text: str) -> Iterator[str]:
    """Yield each comment with the spaces before it. Whatever lies between two tokens is no part of a value."""
    tokens: list[Any] = list(yaml.scan(text)) if "#" in text else []
    for before, after in pairwise(tokens):
        yield from re.findall(r"[ \t]*#.*", text[before.end_mark.index : after.start_mark.index])


def _line_end(text: str, node: yaml.Node, newline: str) -> int:
    """Return the end of a node's last line, after the comment that it may have."""
    end = node_end(node)
    # A block of text ends at the start of the next line.
    return end - len(newline) if text[end - 1] == "\n" else end + len(re.split(r"[\r\n]", text[end:])[0])
