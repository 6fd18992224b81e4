"""Explains a machine to somebody with the owner's role. Pure.

That role may not read Machines and Clusters, so the controller's decision cannot be repeated. Its report is shown
instead, with only the advice that an owner can follow.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace

from fivespot.contract.reclaim import Emergency, Reclaim
from fivespot.lending.owners import Owners
from fivespot.runtime import Key
from fivespot.runtime.client.identity import Identity
from fivespot.views.explanation.coming import Next, booking_begins
from fivespot.views.explanation.explain import Explanation
from fivespot.views.explanation.verdict import Remedy, Settled
from fivespot.views.summaries import LendingSummary


def for_owner(explanation: Explanation, machine: LendingSummary, user: Identity) -> Explanation:
    """Fill in an inconclusive explanation from the stored status, unless that is of an earlier generation."""
    machine = replace(machine, health=explanation.health).at(explanation.at, None)
    health = machine.health
    status = machine.status
    if not health.current:
        return explanation
    coming = (
        Next(status.next_cleanup or status.handback_start, "the drain begins"),
        Next(health.deadline.gone_by, "the server is due back"),
        *(Next(each.start, booking_begins(each), is_booking=True) for each in machine.reclaims),
    )
    ahead = (entry for entry in coming if entry.at is not None and entry.at > explanation.at)
    return replace(
        explanation,
        settled=Settled.NOT_AS_WANTED if explanation.kept_by_sibling else Settled.of(health),
        health=health,
        circumstances=replace(explanation.circumstances, unknown=""),
        phase=status.phase,
        reason=status.reason,
        message=status.message,
        node=status.node,
        next=tuple(sorted(ahead, key=lambda entry: entry.at or explanation.at)),
        drain_start=status.handback_start,
        gone_by=status.handback_deadline,
        reported=None,
        remedies=tuple(_remedies(explanation, machine, user)),
        unread=(),
    )


def owner_may_end(reclaim: Reclaim, owners: Owners, user: Identity) -> bool:
    """Whether the owners' policy lets a user end a reclaim. A former owner cannot even end their own."""
    return bool(reclaim.name) and reclaim.is_by(user.name) and owners.include(user.name, user.groups)


def ask_operator_to_end(reclaim: Reclaim, machine: Key) -> Remedy:
    limit = "no emergency" if isinstance(reclaim, Emergency) else "only your own reclaims on your own servers"
    advice = f"the owner's role ends {limit}, so ask an operator to run"
    which = f"={reclaim.name}" if reclaim.name else ""
    return Remedy("AskOperator", advice, f"fivespot reclaim {machine} --end{which} --force")


def _remedies(explanation: Explanation, machine: LendingSummary, user: Identity) -> Iterator[Remedy]:
    if machine.health.first_problem is not None:
        yield Remedy("AskOperator", "to have the cause found, ask an operator to run", f"fivespot why {machine.key}")
    usable = {"ExplainMachine", "ListBookings"}
    if (reclaim := explanation.reclaim) is not None:
        in_force = (reclaim, *(each for each in machine.reclaims if each.in_force(explanation.at)))
        if (
            foreign := next((each for each in in_force if not owner_may_end(each, machine.owners, user)), None)
        ) is None:
            usable.add("UndoReclaimed")
        else:
            yield ask_operator_to_end(foreign, machine.key)
    yield from (remedy for remedy in explanation.remedies if remedy.code in usable)
