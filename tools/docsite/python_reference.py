"""The reference of the documented Python names, from their source: signatures as written, and docstrings."""

from __future__ import annotations

import ast
import inspect
import re
import textwrap
from collections import defaultdict
from collections.abc import Iterator
from functools import cache
from importlib import import_module
from importlib.util import resolve_name
from itertools import zip_longest
from typing import NamedTuple

from compat.public import PUBLIC, documented_names

from .markup import prose, table

_Function = ast.FunctionDef | ast.AsyncFunctionDef
_FIELD = re.compile(r"^:(param|ivar|raises|returns?) ?([^:\n]*): ", re.MULTILINE)
_ROLE = re.compile(r":\w+:`(?:~[\w.]*\.)?([^`]+)`")
_WIDTH = 110
_TOP = (
    "fivespot.operator",
    "fivespot.providers.sdk",
    "fivespot.testing.cluster",
    "fivespot.testing.faults",
    "fivespot.testing.virtual_time",
    "fivespot.testing.conformance",
)
PAGES = {"python.md": _TOP, "python-runtime.md": tuple(module for module in PUBLIC if module not in _TOP)}
"""Page -> its modules. A name that several modules offer is described under the first of them."""


class _Definition(NamedTuple):
    """The statement that defines a name, the text below it, and the module that has it."""

    node: ast.stmt
    note: str
    module: str


def python_reference(page: str) -> Iterator[str]:
    """Yield the blocks of a page: a section for each of its modules."""
    for module in PAGES[page]:
        yield f"## {module}"
        yield _inline(inspect.cleandoc(import_module(module).__doc__ or "").partition("\n\n")[0])
        by_section = defaultdict[tuple[str, str], list[str]](list)
        for name in documented_names(module):
            by_section[_sections()[_definition(module, name).node]].append(name)
        own_names = by_section.pop((page, module), [])
        for (other_page, other_module), names in by_section.items():
            link = f"[{other_module}]({other_page}#{other_module.replace('.', '')})"
            yield f"Described under {link}: {', '.join(f'`{name}`' for name in names)}."
        yield from _descriptions(module, own_names)


def _descriptions(module: str, names: list[str]) -> Iterator[str]:
    constants = []
    for name in names:
        node, note, home = _definition(module, name)
        if isinstance(node, ast.ClassDef):
            yield from (f"### {name}", *_class(node, home))
        elif isinstance(node, _Function):
            yield from (f"### {name}", _code(_signature(node)), *_docstring(ast.get_docstring(node) or ""))
        else:
            constants.append((f"`{name}`", _inline(note) or _value(node)))
    if constants:
        yield from (f"### Values of {module}", table(("Name", "Meaning"), constants))


@cache
def _sections() -> dict[ast.stmt, tuple[str, str]]:
    """Map the definition of each documented name to the page and the module under which it is described."""
    sections: dict[ast.stmt, tuple[str, str]] = {}
    for page, modules in PAGES.items():
        for module in modules:
            for name in documented_names(module):
                sections.setdefault(_definition(module, name).node, (page, module))
    return sections


@cache
def _statements(module: str) -> list[ast.stmt]:
    return ast.parse(inspect.getsource(import_module(module))).body


@cache
def _definition(module: str, name: str) -> _Definition:
    """Follow imports to the statement that defines a name."""
    for node, note in reversed(list(_with_notes(_statements(module)))):
        if _name(node) == name:
            return _Definition(node, note, module)
    for each in (inner for statement in _statements(module) for inner in ast.walk(statement)):
        if isinstance(each, ast.ImportFrom):
            source = resolve_name("." * each.level + (each.module or ""), import_module(module).__package__)
            for alias in each.names:
                if alias.name == "*" and name in import_module(source).__all__:
                    return _definition(source, name)
                if (alias.asname or alias.name) == name:
                    return _definition(source, alias.name)
    raise LookupError(f"{module} does not define or import {name}")


def _with_notes(body: list[ast.stmt]) -> Iterator[tuple[ast.stmt, str]]:
    for node, following in zip_longest(body, body[1:]):
        text = getattr(following.value, "value", "") if isinstance(following, ast.Expr) else ""
        yield node, text if isinstance(text, str) else ""


def _name(node: ast.stmt) -> str:
    if isinstance(node, ast.Assign | ast.AnnAssign):
        return getattr(node.targets[0] if isinstance(node, ast.Assign) else node.target, "id", "")
    return getattr(node, "name", "")


def _value(node: ast.stmt) -> str:
    value = getattr(node, "value", None)
    text = ast.unparse(value) if value is not None else ""
    # A bar would end the table's cell.
    return " or ".join(f"`{part}`" for part in text.split(" | ")) if 0 < len(text) <= 2 * _WIDTH else ""


def _members(node: ast.ClassDef, module: str) -> dict[str, tuple[ast.stmt, str]]:
    """Return the members of a class, with those that it inherits from classes which have no description."""
    members: dict[str, tuple[ast.stmt, str]] = {}
    for base in reversed(getattr(import_module(module), node.name).__bases__):
        if base.__module__.startswith("fivespot."):
            found = _definition(base.__module__, base.__name__)
            if isinstance(found.node, ast.ClassDef) and found.node not in _sections():
                members |= _members(found.node, found.module)
    # By name, so that the last of several overloads stands for them.
    return members | {_name(each): (each, note) for each, note in _with_notes(node.body)}


def _class(node: ast.ClassDef, module: str) -> Iterator[str]:
    members = _members(node, module)
    public = [found for name, found in members.items() if name and not name.startswith(("_", "model_config"))]
    bases = ", ".join(ast.unparse(base) for base in node.bases)
    lines = [f"class {node.name}({bases})" if bases else f"class {node.name}"]
    lines += [f"    {ast.unparse(each)}" for each, _ in public if isinstance(each, ast.Assign | ast.AnnAssign)]
    if isinstance(constructor := members.get("__init__", (None,))[0], _Function):
        lines.append(textwrap.indent(_signature(constructor), "    "))
    yield _code("\n".join(lines))
    yield from _docstring(ast.get_docstring(node) or "")
    if notes := [f"- `{_name(each)}`: {_inline(note)}" for each, note in public if note]:
        yield "\n".join(notes)
    for each, _ in public:
        if isinstance(each, _Function):
            yield _code(_signature(each, f"{node.name}."))
            yield from _docstring(ast.get_docstring(each) or "")


def _signature(node: _Function, owner: str = "") -> str:
    result = ast.unparse(node.returns) if node.returns is not None else "None"
    if any(re.search(r"property|\.setter", ast.unparse(each)) for each in node.decorator_list):
        return f"{owner}{node.name}: {result}"
    parameters = re.sub(r"^(self|cls)(, /)?(, |$)", "", ast.unparse(node.args))
    text = f"{'async ' * isinstance(node, ast.AsyncFunctionDef)}def {owner}{node.name}({parameters}) -> {result}"
    # Lines break between parameters only.
    joined = re.sub(r"(?<!,) |(?<=,) (?!\*|\w+[:=])", "\0", text)
    lines = textwrap.wrap(joined, _WIDTH, subsequent_indent="    ", break_long_words=False, break_on_hyphens=False)
    return "\n".join(lines).replace("\0", " ")


def _docstring(text: str) -> Iterator[str]:
    """Yield Markdown for the reStructuredText that the docstrings use: paragraphs, literal blocks, lists, fields."""
    for block in filter(None, re.split(r"\n\n(?=\S)|(?<=::)\n\n", text)):
        if block.startswith(" "):
            yield _code(textwrap.dedent(block))
        elif block != "::":
            first, *fields = _FIELD.split(block)
            if first := first.strip():
                items = re.split(r"^[-*] ", re.sub("::$", ":", first), flags=re.MULTILINE)
                yield "\n".join([_inline(items[0]), *(f"- {_inline(item)}" for item in items[1:])]).strip()
            if fields:
                yield "\n".join(map(_field, fields[::3], fields[1::3], fields[2::3]))


def _field(kind: str, name: str, text: str) -> str:
    label = {"param": f"`{name}`", "ivar": f"Attribute `{name}`", "raises": f"Raises `{name}`"}.get(kind, "Returns")
    return f"- {label}: {_inline(text)}"


def _inline(text: str) -> str:
    return prose(re.sub(r":raises (\w+):", r"Raises `\1`:", _ROLE.sub(r"`\1`", text).replace("``", "`")))


def _code(text: str) -> str:
    # Not `python`: such blocks are run by the tests.
    return f"```py\n{text}\n```"
