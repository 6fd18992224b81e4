"""Compile libraries of the image to bytecode without their docstrings, which a process would hold in memory.

Usage: ``python3 bytecode.py ROOT FOLDER...``; tracebacks name files as they are seen inside ROOT. Name only
libraries that work without docstrings: kubernetes_asyncio, for one, reads the types of watched objects from them.

``python -OO`` is no substitute. It also drops assertions, and applies to fivespot and to providers that are added to
the image, whose docstrings are the help of commands and the descriptions in CRDs.
"""

from __future__ import annotations

import ast
import marshal
import sys
from importlib.util import MAGIC_NUMBER, cache_from_source, source_hash
from pathlib import Path

_UNCHECKED_HASH = (1).to_bytes(4, "little")
"""The flags of bytecode that is used without a look at its source, and holds no timestamp (PEP 552)."""


def compile_file(file: Path, root: Path) -> None:
    """Write the bytecode of a file to where an import looks for it."""
    source, name = file.read_bytes(), f"/{file.relative_to(root)}"
    tree = ast.parse(source, name)
    for node in ast.walk(tree):
        if isinstance(node, ast.Module | ast.ClassDef | ast.FunctionDef | ast.AsyncFunctionDef):
            match node.body:
                case [ast.Expr(ast.Constant(str()) as docstring), *_]:
                    # Blank and not empty: some modules extend their docstrings, and dataclasses compute missing ones.
                    docstring.value = "\n"
    code = compile(tree, name, "exec", dont_inherit=True)
    target = Path(cache_from_source(str(file)))
    target.parent.mkdir(parents=True, exist_ok=True)
    target.write_bytes(MAGIC_NUMBER + _UNCHECKED_HASH + source_hash(source) + marshal.dumps(code))


def main() -> None:
    root, *folders = map(Path, sys.argv[1:])
    for folder in folders:
        for file in sorted(folder.rglob("*.py")):
            if file.is_file():
                compile_file(file, root)


if __name__ == "__main__":
    main()
