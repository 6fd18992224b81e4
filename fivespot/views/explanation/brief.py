"""Chooses what the terminal and the web page show of an explanation unless they are asked for its details. Pure."""

from __future__ import annotations

from typing import Final, NamedTuple

from fivespot.api import ConditionType
from fivespot.lending.controls import Want
from fivespot.lending.problems import Code
from fivespot.views.explanation.explain import Explanation
from fivespot.views.explanation.headline import HeadlineFacts
from fivespot.views.explanation.verdict import Remedy, Settled
from fivespot.views.facts import Claim, Fact
from fivespot.views.server import Word
from fivespot.views.wording import sentence

_REMARKS: Final = (ConditionType.CALENDAR_ENDING, ConditionType.UP_TO_DATE, ConditionType.UNSUPPORTED_FIELDS)
"""The conditions that are worth knowing, and of which no problem tells."""
_NEWS_BEYOND_THEIR_TIME: Final = (Claim.BOOKING_BEGINS, Claim.OPENS_TOO_BRIEFLY, Claim.REMARK)
_BY_SCHEDULE: Final = tuple(want for want in Want if want.by_schedule)


class Brief(NamedTuple):
    """The short form of an explanation.

    :param remedies: the one thing to do, and what goes with it.
    :param needed: whether somebody has to act. Otherwise the remedy only ends what somebody has asked for.
    :param remarks: what else has not been said by then.
    """

    headline_facts: HeadlineFacts
    remedies: tuple[Remedy, ...]
    needed: bool
    remarks: tuple[Fact, ...]
    next: tuple[Fact, ...]

    @property
    def cause(self) -> str:
        return " ".join(sentence(fact.what) for fact in self.headline_facts.cause)

    @property
    def also(self) -> list[str]:
        return [sentence(fact.what) for fact in self.remarks]

    @property
    def to_do(self) -> str:
        """The advice on what to do, which introduces the first remedy's command; "" if nothing is known."""
        advice = [remedy.advice for remedy in self.remedies[:1]]
        return " ".join(advice if self.needed else ["Nothing.", *advice])


def brief(explanation: Explanation) -> Brief:
    """Return the headline, what to do, and what else has not been said by then."""
    headline_facts = explanation.headline_facts
    first = _first_remedy(explanation)
    further = (each for each in explanation.remedies if each.always_shown and each != first)
    remedies = () if first is None else (first, *further)
    stated_times = {fact.at for fact in headline_facts.place} - {None}
    major = (each for each in explanation.next if not each.minor)
    coming = (each for each in major if each.claim in _NEWS_BEYOND_THEIR_TIME or each.at not in stated_times)
    return Brief(headline_facts, remedies, _needs_attention(explanation, first), _remarks(explanation), tuple(coming))


def _remarks(explanation: Explanation) -> tuple[Fact, ...]:
    headline_facts, health, facts = explanation.headline_facts, explanation.health, explanation.headline_inputs
    remarks = []
    if health.back and health.vacated is not None:
        remarks.append(Fact(Claim.RECEIPT, health.vacated))
    if facts.word == Word.RETURNING and headline_facts.problem is None:
        remarks.append(facts.progress)
    remarks += headline_facts.also
    remarks += (Fact(Claim.REMARK, words=each.message) for each in explanation.also if each.type in _REMARKS)
    if explanation.reported is not None and not explanation.reported.type:
        remarks.append(Fact(Claim.REMARK, words=explanation.reported.message))
    return tuple(dict.fromkeys(each for each in remarks if each.what and each not in headline_facts.cause))


def _needs_attention(explanation: Explanation, remedy: Remedy | None) -> bool:
    """Whether it would be wrong to say that there is nothing to do."""
    return bool(
        explanation.headline_facts.problem
        or explanation.headline_inputs.state.blocker
        or explanation.health.problem(Code.HELD)
        or explanation.settled is Settled.CANNOT_TELL
        or (explanation.schedule_warnings and explanation.decided_by in _BY_SCHEDULE)
        or explanation.kept_by_sibling
        or (remedy is not None and not remedy.optional)
    )


def _first_remedy(explanation: Explanation) -> Remedy | None:
    """Return the remedy for the cause that the headline names."""
    problem, health, remedies = explanation.headline_facts.problem, explanation.health, explanation.remedies
    if problem is None:
        # A join or a drain that takes its ordinary course needs no look.
        remedies = tuple(each for each in remedies if Code.LATE not in each.solves)
    hold_is_cause = problem is None or (problem.code is Code.LATE and health.late_back and health.problem(Code.HELD))
    code = Code.HELD if hold_is_cause or problem is None else problem.code
    return next((each for each in remedies if code in each.solves), next(iter(remedies), None))
