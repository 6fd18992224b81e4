"""Chooses what the terminal and the web page show of an explanation unless they are asked for its details. Pure."""

from __future__ import annotations

from typing import Final, NamedTuple

from fivespot.api import ConditionType
from fivespot.lending.problems import Code
from fivespot.runtime.objects import rfc3339
from fivespot.views.explanation.coming import Next
from fivespot.views.explanation.explain import Explanation
from fivespot.views.explanation.verdict import Remedy, Settled
from fivespot.views.whereabouts import Whereabouts, whereabouts
from fivespot.views.wording import sentence

_REMARKS: Final = (ConditionType.CALENDAR_ENDING, ConditionType.UP_TO_DATE, ConditionType.UNSUPPORTED_FIELDS)
"""The conditions that are worth knowing, and of which no problem tells."""
_RESUME_REMEDIES: Final[tuple[str, ...]] = ("Release", "Resume", "ResumeCluster", "ResumeMachine", "EndStop")
_OPTIONAL_PREFIXES: Final = ("Undo", "ListBookings", "Explain", "EditSet", "CheckManager", "AskOperator")
"""The code prefixes of remedies that are optional while the machine has no problem."""
_SCHEDULE_REMEDIES: Final = (
    *("CreateSchedule", "DescribeSchedule", "InstallKind", "ListKinds", "DescribeDefinition"),
    "CheckControllerRight",
)
_LAUNCH_REMEDIES: Final = (
    *("InstallClusterAPI", "ListClusters", "EditSpec", "InspectForeignObject", "ListKinds", "DescribeDefinition"),
    *("CheckControllerRight", "DescribeQuota", "ListAdmissionRules", "CheckFeatureGates", "CheckCluster"),
)
_REMEDIES: Final[dict[Code, tuple[str, ...]]] = {
    Code.LATE: (
        "RepairChild",
        "DescribeChild",
        "DescribeMachine",
        "ListEvents",
        "Reclaim",
        "KillSwitch",
        "CheckManager",
    ),
    Code.FAILED: (*_LAUNCH_REMEDIES, "RepairChild", "DescribeChild"),
    Code.OUT_OF_DATE: ("CheckManager",),
    Code.NO_VERDICT: _SCHEDULE_REMEDIES,
    Code.NOT_LAUNCHABLE: _LAUNCH_REMEDIES,
    Code.NOT_CONFIRMED: ("ConfirmHandback", "ExplainMachine"),
    Code.AT_RISK: (*_RESUME_REMEDIES, *_SCHEDULE_REMEDIES),
    Code.START_MISSED: ("RepairChild", "RepairStart", "ListEvents"),
    Code.UNKNOWN_FIELDS: ("EditSpec",),
}
"""The codes of the remedies for each problem."""


class Brief(NamedTuple):
    """The short form of an explanation.

    :param where: the sentence on where the server is; ``cause`` says why.
    :param also: further remarks.
    :param needed: whether somebody has to act. Otherwise ``remedy`` only ends what somebody has asked for.
    """

    where: str
    cause: str
    remedy: Remedy | None
    needed: bool
    also: tuple[str, ...]
    next: tuple[Next, ...]

    @property
    def to_do(self) -> str:
        """The advice on what to do, which introduces the remedy's command; "" if nothing is known."""
        return " ".join(filter(None, ("" if self.needed else "Nothing.", self.remedy.advice if self.remedy else "")))


def brief(explanation: Explanation) -> Brief:
    """Return the opening sentences, one thing to do, and what else has not been said by then."""
    opening, health, facts = explanation.opening, explanation.health, explanation.circumstances
    place = whereabouts(facts.status, health)
    also = [*opening.also, *(sentence(each.message) for each in explanation.also if each.type in _REMARKS)]
    if explanation.reported is not None and not explanation.reported.type:
        also.append(sentence(explanation.reported.message))
    if place is Whereabouts.RETURNING and opening.problem is None:
        also.insert(0, facts.progress)
    states_next_lending = place is Whereabouts.BACK and facts.back_until is not None and not health.obstacle
    if health.back and health.vacated is not None:
        when = f"confirmed at {rfc3339(health.vacated)}" if states_next_lending else "has confirmed"
        also.insert(0, f"The server {when} that it is free.")
    stated_times = {facts.back_until} if states_next_lending else set()
    if place is Whereabouts.LENT and not health.problem(Code.AT_RISK):
        stated_times = {facts.lent_until}
    major = (each for each in explanation.next if not each.minor)
    coming = (each for each in major if each.is_booking or each.at is None or each.at not in stated_times)
    remedy = _first_remedy(explanation, place)
    return Brief(
        opening.where,
        opening.cause,
        remedy,
        _needs_attention(explanation, remedy),
        tuple(dict.fromkeys(each for each in also if each and each != opening.cause)),
        tuple(coming),
    )


def _needs_attention(explanation: Explanation, remedy: Remedy | None) -> bool:
    """Whether it would be wrong to say that there is nothing to do."""
    health = explanation.health
    return bool(
        health.first_problem
        or health.problem(Code.HELD)
        or explanation.settled is Settled.CANNOT_TELL
        or explanation.schedule_warnings
        or explanation.kept_by_sibling
        or (remedy is not None and not remedy.code.startswith(_OPTIONAL_PREFIXES))
    )


def _first_remedy(explanation: Explanation, place: Whereabouts) -> Remedy | None:
    """Return the remedy for the cause that the opening sentences name."""
    problem, health = explanation.opening.problem, explanation.health
    if problem is None:
        # A join or a drain that takes its ordinary course needs no look.
        remedies = [each for each in explanation.remedies if each.code != "DescribeMachine"]
        codes = _RESUME_REMEDIES
    else:
        remedies = list(explanation.remedies)
        codes = _REMEDIES.get(problem.code, ())
    if health.late_back and health.problem(Code.HELD):
        codes = _RESUME_REMEDIES
    elif place is Whereabouts.UNREACHABLE:
        codes = ("CheckServer",)
    return next((each for each in remedies if each.code in codes), next(iter(remedies), None))
