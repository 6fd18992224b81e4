"""Explains a machine to somebody who may not read Machines and Clusters, such as a server's owner. Pure.

The controller's decision cannot be repeated then. Its report is shown instead.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace

from fivespot.contract.reclaim import Emergency, Reclaim
from fivespot.lending.owners import Owners
from fivespot.lending.problems import Code
from fivespot.runtime import Key
from fivespot.runtime.client.identity import Identity
from fivespot.views.explanation.explain import Explanation
from fivespot.views.explanation.verdict import Remedy, Settled
from fivespot.views.summaries import LendingSummary


def is_denied(explanation: Explanation) -> bool:
    """Whether an explanation is inconclusive because its user may not read some of Cluster API's objects."""
    return explanation.settled is Settled.CANNOT_TELL and any(each.hides_cluster_api for each in explanation.unread)


def by_report(explanation: Explanation, machine: LendingSummary, owner: Identity | None) -> Explanation:
    """Fill in an inconclusive explanation from the stored status, unless a new status is about to be written.

    :param owner: the user, if they have only the owner's role. They get only advice that an owner can follow.
    """
    health, status = explanation.health, machine.status
    if not health.current and explanation.circumstances.state.blocker is None:
        return explanation
    # A missing right matters only where the report leaves a problem unexplained, so it comes last.
    rights = [each for each in explanation.remedies if each.code == "CheckOwnRight"]
    others = [each for each in explanation.remedies if each not in rights]
    remedies = [*others, *rights] if health.first_problem else others
    return replace(
        explanation,
        settled=Settled.NOT_AS_WANTED if explanation.kept_by_sibling else Settled.of(health),
        circumstances=replace(explanation.circumstances, unknown=""),
        phase=status.phase,
        reason=status.reason,
        message=status.message,
        node=status.node,
        drain_start=status.handback_start,
        gone_by=status.handback_deadline,
        reported=None,
        remedies=tuple(remedies if owner is None else _owners_remedies(explanation, machine, owner)),
        unread=explanation.unread if owner is None else (),
    )


def owner_may_end(reclaim: Reclaim, owners: Owners, user: Identity) -> bool:
    """Whether the owners' policy lets a user end a reclaim. A former owner cannot even end their own."""
    return bool(reclaim.name) and reclaim.is_by(user.name) and owners.include(user.name, user.groups)


def ask_operator_to_end(reclaim: Reclaim, machine: Key) -> Remedy:
    limit = "no emergency" if isinstance(reclaim, Emergency) else "only your own reclaims on your own servers"
    advice = f"the owner's role ends {limit}, so ask an operator to run"
    which = f"={reclaim.name}" if reclaim.name else ""
    return Remedy("AskOperator", advice, f"fivespot reclaim {machine} --end{which} --force", optional=True)


def _owners_remedies(explanation: Explanation, machine: LendingSummary, user: Identity) -> Iterator[Remedy]:
    known = replace(explanation, circumstances=replace(explanation.circumstances, unknown=""))
    if (problem := known.opening.problem or explanation.health.problem(Code.HELD)) is not None:
        advice = "tell the people who run the cluster, and ask them to run"
        yield Remedy("AskOperator", advice, f"fivespot why {machine.key}", solves=(problem.code,))
    usable = {"ExplainMachine", "ListBookings", "TakeBack", "LongerReclaim"}
    if (reclaim := explanation.reclaim) is not None:
        in_force = (reclaim, *(each for each in machine.inputs.own.reclaims if each.in_force(explanation.at)))
        foreign = next((each for each in in_force if not owner_may_end(each, machine.owners, user)), None)
        if foreign is None:
            usable.add("UndoReclaimed")
        else:
            yield ask_operator_to_end(foreign, machine.key)
    yield from (remedy for remedy in explanation.remedies if remedy.code in usable)
