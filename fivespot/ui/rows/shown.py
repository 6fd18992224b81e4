"""Chooses the problems that the page shows of a machine, and the words under which it lists them. Pure."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final, NamedTuple

from fivespot.api import Reason
from fivespot.contract.late import NODE_LOST, NOT_READY_IN_TIME, TEARDOWN_OVERDUE
from fivespot.lending.problems import Code
from fivespot.views.blockers import Blocker
from fivespot.views.server import Word
from fivespot.views.urgency import Urgency

from .model import RowProblem, ShownProblem


class _Name(NamedTuple):
    kind: str
    label: str


_LOOKS: Final = {
    "late": "late",
    "error": "error",
    "stale": "unknown",
    "unresolved": "unresolved",
    "unlaunchable": "error",
    "unready": "late",
    "warning": "unknown",
    "held": "held",
}
"""The kinds by which the page filters, in their order, with the look that each has on the timeline."""
_NOT_READY: Final = _Name("unready", "Not ready")
_UNREACHABLE: Final = _Name("warning", "Unreachable")
_WITHOUT_MANAGER: Final = _Name("stale", "Without a manager")
_BY_CODE: Final[dict[str, _Name]] = {
    Code.LATE: _Name("late", "Late"),
    Code.OUT_OF_DATE: _Name("stale", "Out of date"),
    Code.NO_VERDICT: _Name("unresolved", "No verdict"),
    Code.NOT_LAUNCHABLE: _Name("unlaunchable", "Not launchable"),
    Code.NOT_CONFIRMED: _Name("warning", "Not confirmed"),
    Code.AT_RISK: _Name("warning", "Will be late"),
    Code.START_MISSED: _Name("warning", "Missed its start"),
    Code.HELD: _Name("held", "Held"),
}
"""Any other code counts as its severity says."""
_BY_REASON: Final[dict[str, _Name]] = {
    NOT_READY_IN_TIME: _NOT_READY,
    NODE_LOST: _NOT_READY,
    Reason.PROVISIONING_STALLED: _NOT_READY,
    TEARDOWN_OVERDUE: _Name("error", "Not cleaned up"),
    Blocker.MANAGER: _WITHOUT_MANAGER,
    Blocker.CLUSTER_API: _Name("stale", "Without Cluster API"),
}
"""Reasons that outrank their code: only a server that its owner lacks is late."""
_LABELS_BY_REASON: Final[dict[str, str]] = {Blocker.SERVER: "Cut off", Blocker.DUPLICATE: "Listed twice"}
_OF_UNREACHABLE: Final = (Blocker.SERVER, Reason.HOST_SILENT, NODE_LOST, TEARDOWN_OVERDUE, Reason.DELETION_STALLED)
"""The reasons that an unreachable server has for that one cause. The first that it has tells of it best."""


def shown_problems(problems: Sequence[RowProblem], word: str) -> tuple[ShownProblem, ...]:
    """Return the problems to show of a machine that is counted under a word, the most urgent first."""
    named = [(each, _name(each)) for each in problems if each.code in _BY_CODE or each.severity != "note"]
    # A drain that takes its course after a deadline that came unannounced is not called late.
    named = [(each, name) for each, name in named if name.kind != "late" or word == Word.LATE]
    if word == Word.UNREACHABLE:
        named = _with_one_unreachable(named)
    shown = [
        ShownProblem(each.code, each.reason, each.text, each.urgency, kind, label, _LOOKS[kind])
        for each, (kind, label) in named
    ]
    return tuple(sorted(shown, key=lambda each: (each.urgency, list(_LOOKS).index(each.kind))))


def _name(problem: RowProblem) -> _Name:
    if problem.urgency == Urgency.SILENT:
        return _UNREACHABLE
    if problem.reason in _BY_REASON:
        return _BY_REASON[problem.reason]
    if problem.reason in _LABELS_BY_REASON:
        return _Name(problem.severity, _LABELS_BY_REASON[problem.reason])
    # No manager has reported on a deadline that the guard knew. Any other late return is more urgent.
    if problem.code == Code.LATE and problem.urgency == Urgency.FAULT:
        return _WITHOUT_MANAGER
    return _BY_CODE.get(problem.code, _Name(problem.severity, problem.severity.capitalize()))


def _with_one_unreachable(named: list[tuple[RowProblem, _Name]]) -> list[tuple[RowProblem, _Name]]:
    """Replace the problems that an unreachable server causes by one."""
    telling = next((each for reason in _OF_UNREACHABLE for each, _ in named if each.reason == reason), None)
    if telling is None:
        return named
    kind = telling.severity if telling.reason == Blocker.SERVER else _UNREACHABLE.kind
    others = [(each, name) for each, name in named if not _follows_from_unreachability(each)]
    return [(telling, _Name(kind, _UNREACHABLE.label)), *others]


def _follows_from_unreachability(problem: RowProblem) -> bool:
    fails_to_join = problem.code == Code.START_MISSED or _BY_REASON.get(problem.reason) == _NOT_READY
    return fails_to_join or problem.reason in _OF_UNREACHABLE
