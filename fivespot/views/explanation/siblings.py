"""Adds to an explanation what only another ScheduledMachine for the same server reports."""

from __future__ import annotations

from dataclasses import replace

from fivespot.lending.problems import Code
from fivespot.runtime import Object
from fivespot.views.explanation.explain import Explanation
from fivespot.views.explanation.verdict import Remedy, Settled
from fivespot.views.siblings import Siblings
from fivespot.views.whereabouts import Whereabouts


async def with_sibling_handback(explanation: Explanation, machine: Object, siblings: Siblings) -> Explanation:
    """Return the explanation with an unconfirmed hand-back of its server that a sibling reports."""
    if (unconfirmed := await siblings.handback(machine, explanation.health)) is None:
        return explanation
    command = f"fivespot why {unconfirmed.reported_by}"
    remedy = Remedy("ExplainMachine", "see how to check and confirm its server", command, solves=(Code.NOT_CONFIRMED,))
    word = Whereabouts.NOT_CONFIRMED if explanation.health.back else explanation.circumstances.word
    return replace(
        explanation,
        settled=Settled.NOT_AS_WANTED if explanation.settled is Settled.AS_WANTED else explanation.settled,
        health=explanation.health.with_problem(unconfirmed.problem),
        circumstances=replace(explanation.circumstances, word=word),
        remedies=(remedy, *explanation.remedies),
    )
