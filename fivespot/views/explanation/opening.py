"""The sentences with which an explanation begins: where the server is, and why. Pure.

An example is "lab/desk-1 is lent until TIME. Its schedule nights is active." The ``_phrase`` helpers return what
follows the name in the first sentence. The guard is a script on the server that stops the Pods at the deadline.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from datetime import datetime
from typing import Final, NamedTuple

from fivespot.api import ConditionType, Reason, names
from fivespot.contract.late import HELD_PAST_CLOSE, NODE_LOST, NOT_READY_IN_TIME, TEARDOWN_OVERDUE
from fivespot.lending.controls import Want
from fivespot.lending.health import OUTRANK_SCHEDULE, Health, State
from fivespot.lending.host_status import LentServer
from fivespot.lending.problems import Code, Problem
from fivespot.lending.status import Status, text_at
from fivespot.runtime.objects import rfc3339
from fivespot.views.plain_words import plain, root_cause, shortened
from fivespot.views.shown_problems import shown_problems
from fivespot.views.urgency import Urgency, urgency_of
from fivespot.views.whereabouts import Whereabouts, unreachable_since, whereabouts
from fivespot.views.wording import sentence

_MESSAGE_PREFIXES: Final = {
    Code.UNREADABLE: "the manager cannot see it",
    Code.NOT_LAUNCHABLE: "it cannot be lent",
    Code.WORKLOAD_ACCESS: "its workload cluster has a problem",
}
"""For the problems whose messages do not say what they mean for the server."""
_ONLY_TIMES: Final = (NODE_LOST, NOT_READY_IN_TIME)
"""The reasons of Late whose messages say no more than the first sentence does."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Circumstances:
    """What the sentences need beside the machine's health.

    :param decision: the sentence on why the Machine should or should not exist; "" if that is not known.
    :param hold: the clause on a hold, a pause or the administrator's stop, if there is one.
    :param progress: the sentence on what a join or a hand-back waits for.
    :param unknown: why the present state cannot be judged. ``status`` is then the controller's last report.
    :param lent_until: the deadline, or the start of the drain if no deadline ends the lending.
    :param back_until: when it is lent again, or with ``at_least`` the earliest time for that.
    :param running: its Machine exists, and nobody has deleted it yet.
    """

    name: str
    now: datetime
    status: Status
    decision: str = ""
    hold: str = ""
    progress: str = ""
    unknown: str = ""
    lent_until: datetime | None = None
    back_until: datetime | None = None
    at_least: bool = False
    running: bool = False
    deleting: bool = False


class Opening(NamedTuple):
    """Where the server is, and why.

    :param also: a sentence for each further problem, and for what overrules the schedule if ``cause`` omits that.
    :param problem: the problem that ``cause`` is about.
    """

    where: str
    cause: str
    also: tuple[str, ...] = ()
    problem: Problem | None = None

    def __str__(self) -> str:
        return " ".join(filter(None, (self.where, self.cause, *self.also)))


def opening(facts: Circumstances, health: Health) -> Opening:
    """Say where the server is, and then what is wrong or else who decides."""
    place = whereabouts(facts.status, health)
    where = f"{facts.name} {_location_phrase(facts, health, place)}."
    problem_sentences = dict(_problems(facts, health, place))
    if facts.unknown:
        where = f"{facts.name} was {place} when its controller last reported."
        if place is Whereabouts.UNKNOWN:
            where = f"It is not known where {facts.name} is."
        return Opening(
            where, sentence(f"its present state cannot be judged: {facts.unknown}"), tuple(problem_sentences)
        )
    if not problem_sentences:
        cause = _present_activity(facts, health, place)
        if cause is None:
            return Opening(where, facts.decision, (), health.first_problem)
        overrules_schedule = facts.status.decided_by in OUTRANK_SCHEDULE and not facts.deleting
        return Opening(where, cause, (facts.decision,) * overrules_schedule, health.first_problem)
    (cause, problem), *others = problem_sentences.items()
    also = [text for text, _ in others]
    if health.problem(Code.HELD) and not health.late_back and not health.problem(Code.AT_RISK):
        also.append(_describe_pause(facts))
    if facts.status.decided_by in OUTRANK_SCHEDULE:
        also.append(facts.decision)
    return Opening(where, cause, tuple(also), problem)


def _location_phrase(facts: Circumstances, health: Health, place: Whereabouts) -> str:
    status = facts.status
    if health.late_back:
        return _overdue_phrase(facts, health)
    if place is Whereabouts.UNREACHABLE:
        stop = _unreachable_host(facts, health).stop_time
        place_now = "still counts as lent" if stop is not None and stop > facts.now else "may not be back"
        return f"has been unreachable{_since(facts, unreachable_since(status, health))}, and {place_now}"
    if place is Whereabouts.USED_BY_OTHER:
        other = f"{names.KIND} {text_at(status.raw, 'serverInUseBy')}"
        return f"shares its server with {other}, which {'still ' * health.wanted}has it lent to the cluster"
    if place is Whereabouts.BACK:
        return _back_phrase(facts, health)
    if place is Whereabouts.LENT:
        return _lent_phrase(facts, health)
    if place is Whereabouts.JOINING:
        return _joining_phrase(facts, health)
    if place is Whereabouts.RETURNING:
        failed = health.problem(Code.START_MISSED) or status.reason == Reason.MACHINE_CREATION_FAILED
        if failed and not status.node and not health.not_confirmed:
            return "has not joined the cluster, and the attempt is being cleaned up"
        state = "is still lent" if facts.running else "is on its way back"
        due = status.handback_deadline
        if due is not None and due > facts.now:
            return f"{state}, and {'may not be back' if health.problem(Code.AT_RISK) else 'is due'} by {rfc3339(due)}"
        since = _since(facts, status.condition(ConditionType.SCHEDULED).since)
        return f"{state}, and has not been wanted{since}" if since else f"{state}, and is no longer wanted"
    return "is not confirmed to be back" if place is Whereabouts.NOT_CONFIRMED else "cannot be seen by its controller"


def _overdue_phrase(facts: Circumstances, health: Health) -> str:
    late = health.problem(Code.LATE)
    assert late is not None
    due = next((at for at in (health.deadline.gone_by, late.since) if at is not None and at <= facts.now), facts.now)
    if late.guard_knew:
        return f"was due back at {rfc3339(due)}, and no manager has reported on it since"
    state = "is still lent" if health.lent or facts.running else "is not back yet"
    return f"is late: it {state}, and was due back at {rfc3339(due)}"


def _back_phrase(facts: Circumstances, health: Health) -> str:
    if facts.back_until is not None and health.obstacle is None:
        return f"is back with its owner until {'at least ' * facts.at_least}{rfc3339(facts.back_until)}"
    since = _since(facts, health.vacated or facts.status.condition(ConditionType.READY).since)
    return f"has been back with its owner{since}" if since else "is back with its owner"


def _lent_phrase(facts: Circumstances, health: Health) -> str:
    if health.problem(Code.AT_RISK):
        due = facts.status.handback_deadline
        return f"is lent, and may not be back by {rfc3339(due)}" if due else "is lent, and will be late"
    if health.problem(Code.START_MISSED) and not facts.status.node:
        return "has not joined the cluster, and the attempt is about to be cleaned up"
    if facts.lent_until is None or facts.lent_until <= facts.now:
        since = _since(facts, facts.status.created)
        return f"has been lent{since}, and no end is known" if since else "is lent, and no end is known"
    event = "" if facts.lent_until == facts.status.handback_deadline else "its drain begins at "
    return f"is lent until {event}{rfc3339(facts.lent_until)}"


def _joining_phrase(facts: Circumstances, health: Health) -> str:
    status, late = facts.status, health.problem(Code.LATE)
    since = _since(facts, status.start_requested)
    if late is not None and late.reason == NODE_LOST:
        return (
            f"is lent, but has not been ready{since}"
            if status.node
            else f"has not been ready{since}, and has to join again"
        )
    if not facts.running and status.message_reason == Reason.WAITING_FOR_SERVER:
        return "is waiting for its server, which is still lent through another machine"
    if not facts.running:
        return f"is not lent yet, and has been waiting to join{since}"
    if late is not None or health.problem(Code.FAILED):
        return f"is not ready, and has been failing to join{since}"
    return f"has been joining the cluster{since}"


def _since(facts: Circumstances, instant: datetime | None) -> str:
    """Return " since TIME" for a past instant. A time that is not stored yet is the present, and says nothing."""
    return "" if instant is None or instant >= facts.now.replace(microsecond=0) else f" since {rfc3339(instant)}"


def _present_activity(facts: Circumstances, health: Health, place: Whereabouts) -> str | None:
    """Describe a hold, a replacement or a join that is under way; None if there is none."""
    if health.problem(Code.HELD):
        return _describe_pause(facts)
    if place is Whereabouts.RETURNING and health.wanted:
        return "Its Machine is being deleted, and a new one follows."
    return facts.progress if place is Whereabouts.JOINING else None


def _describe_pause(facts: Circumstances) -> str:
    waits = "the deletion of its ScheduledMachine waits" if facts.deleting else "it stays as it is"
    return sentence(f"{waits}, because {facts.hold}")


def _problems(facts: Circumstances, health: Health, place: Whereabouts) -> Iterator[tuple[str, Problem]]:
    """Yield a sentence for each problem that the first sentence does not settle, the most urgent first."""
    problems = shown_problems(health)
    if place is Whereabouts.UNREACHABLE and problems:
        from_outage = [each for each in problems if health.follows_from_unreachability(each)]
        since = f"It has been unreachable{_since(facts, unreachable_since(facts.status, health))}. " * health.late_back
        yield since + _what_the_guard_does(facts, health), (from_outage or problems)[0]
        problems = [each for each in problems if each not in from_outage or each.reason == TEARDOWN_OVERDUE]
    for problem in problems:
        if problem.code is Code.NOT_CONFIRMED and place is not Whereabouts.NOT_CONFIRMED:
            yield "An earlier hand-back is not confirmed.", problem
        for text in _describe(facts, health, problem).splitlines():
            yield text, problem


def _unreachable_host(facts: Circumstances, health: Health) -> LentServer:
    """Return what is known of the guard of an unreachable server."""
    return health.guard if health.guard is not None and health.guard.silent else facts.status.unconfirmed[-1]


def _what_the_guard_does(facts: Circumstances, health: Health) -> str:
    guard = "Its guard, a script on the server,"
    if (stop := _unreachable_host(facts, health).stop_time) is None:
        return f"{guard} was told to stop the jobs."
    if stop <= facts.now:
        return f"{guard} was to stop the jobs at {rfc3339(stop)}."
    return f"{guard} will stop the jobs at {rfc3339(stop)}, even offline."


def _describe(facts: Circumstances, health: Health, problem: Problem) -> str:
    """Describe a problem, with any further sentence on a line of its own; "" if another problem explains it."""
    message = shortened(plain(problem.message))
    if problem.code is Code.LATE:
        return _cause_of_lateness(facts, health, problem)
    if problem.code is Code.AT_RISK:
        if health.problem(Code.HELD):
            return _describe_delaying_hold(facts, problem)
        return "" if health.problem(Code.NO_VERDICT) else sentence(message.partition(": ")[2] or message)
    if problem.code is Code.NO_VERDICT:
        held = facts.status.decided_by == Want.ACTIVE and facts.status.handback_deadline is None
        counts = "\nThe schedule counts as active until it gives a verdict." if held else ""
        return sentence(f"its schedule gives no verdict, because {root_cause(message)}") + counts
    if problem.reason == Reason.PROVISIONING_STALLED:
        return sentence(f"it cannot join, because {message}")
    if problem.code is Code.FAILED:
        lead = "its clean-up hangs" if problem.reason == Reason.DELETION_STALLED else "a step has failed"
        return sentence(f"{lead}: {message}")
    if problem.code is Code.NOT_LAUNCHABLE and health.lent:
        return sentence(f"its next lending would fail: {message}")
    return sentence(": ".join(filter(None, (_MESSAGE_PREFIXES.get(problem.code), message))))


def _describe_delaying_hold(facts: Circumstances, lateness: Problem) -> str:
    """Name the hold that makes it late. The problem's message goes on with what a guard does meanwhile."""
    by_guard = lateness.message.partition("; ")[2]
    return "\n".join(map(sentence, filter(None, (f"it does not go back, because {facts.hold}", by_guard))))


def _cause_of_lateness(facts: Circumstances, health: Health, late: Problem) -> str:
    if late.guard_knew:
        return "Its guard knew that time, and should have freed it."
    if late.reason == TEARDOWN_OVERDUE:
        return sentence(f"its clean-up is late: {late.message}")
    if (stalled := health.problem(Code.FAILED)) is not None and stalled.reason == Reason.PROVISIONING_STALLED:
        return _describe(facts, health, stalled)
    if health.problem(Code.HELD) and (late.reason == HELD_PAST_CLOSE or urgency_of(late) is Urgency.LATE_BACK):
        return _describe_delaying_hold(facts, late)
    if any(map(health.problem, (Code.FAILED, Code.OUT_OF_DATE, Code.UNREADABLE))):
        return ""
    # A Node can come back after all objects are gone, and then only the problem's message tells.
    if late.reason in _ONLY_TIMES or (health.state in (State.GRACE, State.DRAINING) and facts.status.has_objects):
        return facts.progress
    return "" if health.problem(Code.NO_VERDICT) else sentence(late.message)
