"""The reference of conditions, reasons and events.

The source of the controllers says which there are, which kind has them, and the type of each event.
``meanings.yaml`` adds a sentence for each.
"""

from __future__ import annotations

import ast
import re
from collections import defaultdict
from collections.abc import Iterator, Mapping
from functools import cache
from pathlib import Path

import yaml

import fivespot
from fivespot.api import names
from fivespot.contract import late
from fivespot.contract.provider import CLOSE_CERTAIN
from fivespot.contract.warnings import INHERITED_WARNINGS, MEMBER_WARNINGS
from fivespot.lending.child_kinds import K0S_WORKER_CONFIG, KUBEADM_CONFIG, REMOTE_MACHINE
from fivespot.lending.cluster_conditions import INFRASTRUCTURE_READY
from fivespot.lending.controls import Want
from fivespot.providers.registry import SHIPPED
from fivespot.runtime.status_writer import ANOTHER_WRITER

from .markup import table

_PACKAGE = Path(fivespot.__file__).parent
_NOT_WRITERS = frozenset(
    _PACKAGE / path
    for path in (
        "lending/health.py",
        "lending/problems.py",
        "lending/state.py",
        "contract/provider.py",
        "contract/warnings.py",
    )
)
"""These modules read or define the conditions of other kinds, and write none."""
_IMPORTED = {
    "CLOSE_CERTAIN": CLOSE_CERTAIN,
    "INHERITED_WARNINGS": INHERITED_WARNINGS,
    "MEMBER_WARNINGS": MEMBER_WARNINGS,
}
"""The conditions that the contract defines for schedules. They count where a provider writes them."""
_ANY_SCHEDULE = "Common to schedules"
_CAMEL_CASE = re.compile("(?:[A-Z]+[a-z]+)+")
_NOT_REASONS = frozenset(
    {"True", "False", "Unknown", names.Phase.PENDING, INFRASTRUCTURE_READY}
    | {*SHIPPED, KUBEADM_CONFIG, K0S_WORKER_CONFIG, REMOTE_MACHINE}
)
_ENUMS = ("Reason", "ProviderReason", "ConditionType", "CapacityReason", "CapacityCondition")


def status_reference() -> Iterator[str]:
    """Yield the blocks of the page: a section for each kind."""
    conditions, reasons = meanings()["conditions"], meanings()["reasons"]
    for owner, written in written_names().items():
        yield f"## {owner}"
        if rows := [(f"`{name}`", text) for name, text in conditions.items() if name in written]:
            yield table(("Condition", "Meaning"), rows)
        listed = sorted(name for name, event in written.items() if event or name not in conditions)
        texts = conditions | reasons
        yield table(("Reason", "Event", "Meaning"), ((f"`{name}`", written[name], texts[name]) for name in listed))


@cache
def meanings() -> dict[str, dict[str, str]]:
    """Return ``conditions`` and ``reasons``, each as name -> meaning."""
    return dict(yaml.safe_load(Path(__file__).with_name("meanings.yaml").read_text()))


@cache
def written_names() -> dict[str, dict[str, str]]:
    """Return kind -> condition or reason -> the type of its own event, or "" if it has none."""
    sources = {
        names.KIND: [
            "controllers/scheduledmachine/**/*.py",
            "controllers/workload/*.py",
            "contract/*.py",
            "lending/*.py",
        ],
        names.SET_KIND: [
            f"controllers/scheduledmachineset/{each}.py" for each in ("status", "notes", "reconciler", "events")
        ],
        "ScheduledCapacity": [
            "controllers/scheduledcapacity/*.py",
            "contract/resolution.py",
            "lending/verdict_status.py",
        ],
        _ANY_SCHEDULE: ["providers/*.py", "providers/sdk/*.py", "verdicts/*.py"],
    }
    sources |= {kind: [f"providers/{module.split('.')[-2]}/*.py"] for kind, module in SHIPPED.items()}
    written: dict[str, dict[str, str]] = defaultdict(dict)
    for owner, patterns in sources.items():
        paths = (path for pattern in patterns for path in _PACKAGE.glob(pattern))
        for path in (path for path in paths if path not in _NOT_WRITERS):
            for name, event in _scan(ast.parse(path.read_text())):
                if _CAMEL_CASE.fullmatch(name) and name not in _NOT_REASONS:
                    written[owner][name] = event or written[owner].get(name, "")
    for owner in (names.KIND, _ANY_SCHEDULE):
        # The runtime's status writer records this event for both.
        written[owner][ANOTHER_WRITER] = "Warning"
    return written


def _scan(module: ast.Module) -> Iterator[tuple[str, str]]:
    constants = dict(_IMPORTED)
    for statement in module.body:
        match statement:
            case ast.AnnAssign(ast.Name(name), value=ast.Constant(str(text))) | ast.Assign(
                [ast.Name(name)], ast.Constant(str(text))
            ):
                constants[name] = text
                yield text, ""
    for node in ast.walk(module):
        event = ""
        match node:
            case ast.Call(ast.Name("EventNote"), keywords=keywords):
                given = {keyword.arg: keyword.value for keyword in keywords}
                expressions = [given["reason"]]
                event = "Normal" if ast.unparse(given["warning"]) == "False" else "Warning"
            case ast.keyword("unwritten_reason", value):
                expressions, event = [value], "Warning"
            case ast.Call(ast.Name("Condition" | "Problem" | "Verdict" | "NoVerdict"), arguments):
                expressions = arguments
            case (
                ast.keyword("reason", value) | ast.Assign([ast.Name("reason")], value) | ast.Return(ast.expr() as value)
            ):
                expressions = [value]
            case ast.Attribute():
                expressions = [node]
            case _:
                continue
        yield from ((text, event) for expression in expressions for text in _strings(expression, constants))


def _strings(expression: ast.expr, constants: Mapping[str, str]) -> list[str]:
    """Return the strings that an expression can evaluate to, as far as the source tells."""
    match expression:
        case ast.Constant(str(text)):
            return [text]
        case ast.Name(name) if name in constants:
            return [constants[name]]
        case ast.Attribute(ast.Name(enum), member) if enum in _ENUMS:
            return [getattr(names, enum)[member].value]
        case ast.Attribute(ast.Name("Want"), member):
            return [Want[member].value]
        case ast.Attribute(ast.Name("late"), member) if member.isupper():
            return [getattr(late, member)]
        case ast.IfExp(_, first, second) | ast.BoolOp(_, [first, second]) | ast.Tuple([first, second]):
            return _strings(first, constants) + _strings(second, constants)
        case ast.JoinedStr([ast.Constant(str(prefix)), ast.FormattedValue()]):
            # Kinds that pass on a verdict append it to a prefix.
            return [f"{prefix}Active", f"{prefix}Inactive"]
    return []
