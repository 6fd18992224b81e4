"""Reads from Python source the texts that it prints. Whatever is known only at run time becomes an ellipsis."""

from __future__ import annotations

import ast
import re
from collections.abc import Collection, Iterator
from pathlib import Path

UNKNOWN = "…"


def arguments_of(callees: Collection[str], *folders: Path) -> Iterator[list[str]]:
    """Yield the positional arguments, as texts, of each call of the named functions or methods in the folders."""
    for file in sorted(file for folder in folders for file in folder.rglob("*.py")):
        yield from _calls(ast.parse(file.read_text(encoding="utf-8")), callees, {})


def _calls(node: ast.AST, callees: Collection[str], variables: dict[str, str]) -> Iterator[list[str]]:
    for _, value in ast.iter_fields(node):
        # Each branch begins with what was known before it.
        known = dict(variables)
        for child in value if isinstance(value, list) else [value]:
            if not isinstance(child, ast.AST):
                continue
            if isinstance(child, ast.Call) and ast.unparse(child.func).rpartition(".")[2] in callees:
                yield [tidied(_text(argument, known)) for argument in child.args]
            yield from _calls(child, callees, known)
            known |= _assigned(child, known)


def _assigned(node: ast.AST, variables: dict[str, str]) -> dict[str, str]:
    """Return what a statement gives to variables. The text of one that only a branch sets is not known afterwards."""
    match node:
        case ast.Assign([ast.Name(name)], value) | ast.AnnAssign(ast.Name(name), _, ast.expr() as value):
            return {name: _text(value, variables)}
    names = (each for each in ast.walk(node) if isinstance(each, ast.Name))
    return {each.id: UNKNOWN for each in names if isinstance(each.ctx, ast.Store)}


def _text(node: ast.expr, variables: dict[str, str]) -> str:
    match node:
        case ast.Constant(str() | int() as value):
            return str(value)
        case ast.JoinedStr(parts):
            return "".join(_text(part, variables) for part in parts)
        case ast.FormattedValue(inner) | ast.Call(ast.Name("clean"), [inner, *_]):
            return _text(inner, variables)
        case ast.BinOp(left, ast.Add(), right):
            return _text(left, variables) + _text(right, variables)
        case ast.Name(name):
            return variables.get(name, UNKNOWN)
    return UNKNOWN


def tidied(text: str) -> str:
    """Join the ellipses that only punctuation separates."""
    return re.sub(rf"{UNKNOWN}(?:[ /:;,.]*{UNKNOWN})+", UNKNOWN, text)


def is_telling(text: str) -> bool:
    """Whether enough of a text is known for somebody to search for it."""
    return len(re.findall(r"\w+", text)) > 2
