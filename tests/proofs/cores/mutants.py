"""The mutants of a source file: mutmut's small changes, and the removal of one statement.

mutmut's own runner skips properties and other decorated functions, so only its operators are used.
"""

from __future__ import annotations

import difflib
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from types import CodeType

import libcst as cst
import libcst.matchers as m
from libcst.metadata import MetadataWrapper, PositionProvider
from mutmut.mutation.mutators import mutation_operators

_PROSE = (
    m.SimpleString(m.MatchIfTrue(lambda text: " " in text))
    | m.ConcatenatedString()
    | m.FormattedString(parts=[m.ZeroOrMore(), m.FormattedStringText(m.MatchRegex(r"(?s).* .*")), m.ZeroOrMore()])
)
_UNCHANGED = _PROSE | m.Annotation() | m.Assert() | m.Expr(m.SimpleString() | m.Ellipsis())
"""No test pins the wording of a message, and the others do not change what a correct program does."""
_REMOVABLE = m.Expr() | m.AugAssign() | m.Del() | m.Raise() | m.Assign([m.AssignTarget(m.Attribute() | m.Subscript())])


@dataclass(frozen=True)
class Function:
    """A function of a module, or a method.

    :param line: where its code object begins, which is at its first decorator.
    """

    file: Path
    owner: cst.ClassDef | None
    node: cst.FunctionDef
    line: int

    @property
    def name(self) -> str:
        """The qualified name."""
        return ".".join(each.name.value for each in (self.owner, self.node) if each)


@dataclass(frozen=True)
class Mutant:
    """A function in which one node is replaced.

    :param statement: the lines of the statement around that node.
    """

    function: Function
    original: cst.CSTNode
    replacement: cst.CSTNode
    statement: range

    def code(self) -> CodeType:
        """Compile the changed function."""
        definition, owner = self._changed(), self.function.owner
        if owner:
            definition = cst.ClassDef(owner.name, cst.IndentedBlock([definition]))
        code = compile(f"from __future__ import annotations\n{_source(definition)}", "<mutant>", "exec")
        for name in self.function.name.split("."):
            code = next(each for each in code.co_consts if isinstance(each, CodeType) and each.co_name == name)
        return code

    def change(self) -> str:
        """Return the changed lines, as in a diff."""
        lines = difflib.unified_diff(_source(self.function.node).splitlines(), _source(self._changed()).splitlines())
        return "\n".join(f"{line[0]} {line[1:].strip()}" for line in list(lines)[2:] if line[0] in "+-")

    def _changed(self) -> cst.FunctionDef:
        return self.function.node.deep_replace(self.original, self.replacement)


def mutants_of(file: Path) -> Iterator[Mutant]:
    """Yield the mutants of every function and method of a file."""
    wrapper = MetadataWrapper(cst.parse_module(file.read_text()))
    positions = wrapper.resolve(PositionProvider)
    for owner, node in _definitions(wrapper.module):
        function = Function(file, owner, node, positions[(*node.decorators, node)[0]].start.line)
        for statement, original in _nodes(node.body, node):
            lines = range(positions[statement].start.line, positions[statement].end.line + 1)
            for replacement in _replacements(original):
                yield Mutant(function, original, replacement, lines)


def _definitions(module: cst.Module) -> Iterator[tuple[cst.ClassDef | None, cst.FunctionDef]]:
    for node in module.body:
        if isinstance(node, cst.FunctionDef):
            yield None, node
        elif isinstance(node, cst.ClassDef):
            yield from ((node, each) for each in node.body.body if isinstance(each, cst.FunctionDef))


def _nodes(node: cst.CSTNode, statement: cst.CSTNode) -> Iterator[tuple[cst.CSTNode, cst.CSTNode]]:
    """Yield a node and those below it, each after the innermost statement around it."""
    if m.matches(node, _UNCHANGED):
        return
    if isinstance(node, cst.BaseStatement):
        statement = node
    yield statement, node
    for child in node.children:
        yield from _nodes(child, statement)


def _replacements(node: cst.CSTNode) -> Iterator[cst.CSTNode]:
    for node_type, _name, operator in mutation_operators:
        if isinstance(node, node_type):
            yield from operator(node)
    if m.matches(node, _REMOVABLE):
        yield cst.Pass()
    # A forgotten condition.
    if isinstance(node, cst.BooleanOperation):
        yield from (
            side.with_changes(lpar=[cst.LeftParen()], rpar=[cst.RightParen()]) for side in (node.left, node.right)
        )
    if isinstance(node, cst.If):
        yield node.with_changes(test=cst.Name("False"))


def _source(node: cst.CSTNode) -> str:
    return cst.Module([]).code_for_node(node)
