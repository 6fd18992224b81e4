"""Chooses the facts with which an explanation begins: where the server is, and why. Pure.

An example is "lab/desk-1 is lent until TIME. Its schedule nights is active." The guard is a script on the server that
stops the Pods at the deadline.
"""

from __future__ import annotations

from collections.abc import Iterator
from datetime import datetime
from typing import Final, NamedTuple

from fivespot.api import ConditionType, Reason
from fivespot.contract.late import HELD_PAST_CLOSE, NODE_LOST, NOT_READY_IN_TIME, TEARDOWN_OVERDUE
from fivespot.history.record import read_history
from fivespot.lending.controls import Want
from fivespot.lending.health import Health, State
from fivespot.lending.problems import Code, Problem
from fivespot.lending.status import Status, text_at
from fivespot.views.blockers import IDLE, NO_MANAGER, Blocker, guard_stop_times
from fivespot.views.explanation.circumstances import Circumstances
from fivespot.views.facts import Claim, Fact, joined
from fivespot.views.plain_words import plain
from fivespot.views.shown_problems import shown_problems
from fivespot.views.state_words import LATE, WITHOUT_CLUSTER_API, WITHOUT_MANAGER
from fivespot.views.urgency import Urgency, urgency_of
from fivespot.views.whereabouts import Whereabouts, unreachable_since, whereabouts
from fivespot.views.wording import sentence

_INTRODUCTIONS: Final[dict[str, str]] = {
    Code.UNREADABLE: "the manager cannot see it: ",
    Code.NOT_LAUNCHABLE: "it cannot be lent: ",
    Code.WORKLOAD_ACCESS: "its workload cluster has a problem: ",
    Code.NO_VERDICT: "its schedule gives no verdict, because ",
    Code.FAILED: "a step has failed: ",
    Reason.PROVISIONING_STALLED: "it cannot join, because ",
    Reason.DELETION_STALLED: "its clean-up hangs: ",
    TEARDOWN_OVERDUE: "its clean-up is late: ",
}
"""By reason or else by code, for the problems whose messages do not say what they mean for the server."""
_ONLY_TIMES: Final = (NODE_LOST, NOT_READY_IN_TIME)
"""The reasons of Late whose messages say no more than the first sentence does."""


class Opening(NamedTuple):
    """Where the server is, and why.

    :param place: the facts of the first sentence.
    :param cause: a sentence each. ``also`` has further problems, and what overrules the schedule.
    :param problem: the problem that ``cause`` is about.
    """

    name: str
    place: tuple[Fact, ...]
    cause: tuple[Fact, ...]
    also: tuple[Fact, ...] = ()
    problem: Problem | None = None

    @property
    def where(self) -> str:
        return f"{self.name} {joined(self.place)}."

    def __str__(self) -> str:
        return " ".join([self.where, *(sentence(fact.what) for fact in (*self.cause, *self.also))])


def opening(facts: Circumstances, health: Health) -> Opening:
    """Say where the server is, and then what is wrong or else who decides."""
    place = whereabouts(facts.status, health)
    problems = [(said, problem) for said, problem in _problems(facts, health, place) if said]
    further = tuple(fact for said, _ in problems for fact in said)
    if facts.unknown:
        cause = Fact(Claim.PROBLEM, words=f"its present state cannot be judged: {facts.unknown}")
        return Opening(facts.name, (_last_reported(health, place),), (cause,), further)
    where = tuple(_place(facts, health, place))
    decision = (facts.decision,) if facts.decision is not None else ()
    overruling = decision if facts.overruled else ()
    if not problems:
        problem = None if _is_on_short_notice(facts, health) else health.first_problem
        if (activity := _present_activity(facts, health, place)) is None:
            return Opening(facts.name, where, decision, (), problem)
        return Opening(facts.name, where, (activity,), () if facts.deleting else overruling, problem)
    said, problem = problems[0]
    hold_is_harmless = health.problem(Code.HELD) and not health.late_back and not health.problem(Code.AT_RISK)
    hold = (_hold(facts, place),) if hold_is_harmless else ()
    occupied = (facts.occupied,) if facts.occupied is not None else ()
    return Opening(facts.name, where, (*said, *occupied), (*further[len(said) :], *hold, *overruling), problem)


def _last_reported(health: Health, place: Whereabouts) -> Fact:
    if place is Whereabouts.UNKNOWN:
        return Fact(Claim.UNSEEN if health.problem(Code.UNREADABLE) else Claim.NO_REPORT)
    return Fact(Claim.LAST_REPORTED, words=place)


def _is_on_short_notice(facts: Circumstances, health: Health) -> bool:
    return health.late_back and facts.word == Whereabouts.RETURNING


def _place(facts: Circumstances, health: Health, place: Whereabouts) -> Iterator[Fact]:
    is_last_report = facts.word == WITHOUT_CLUSTER_API and (health.lent or place is Whereabouts.USED_BY_OTHER)
    has_receipt = health.back and health.vacated is not None
    if has_receipt and not health.late_back:
        yield _back(facts, health)
    elif health.late_back and facts.word in (LATE, WITHOUT_MANAGER):
        yield _overdue(facts, health)
    elif facts.word in (WITHOUT_MANAGER, Whereabouts.UNKNOWN) or is_last_report:
        yield _last_reported(health, place)
    elif place is Whereabouts.UNREACHABLE:
        yield _silence(facts, health, Claim.UNREACHABLE, Claim.LAST_HEARD)
        stops_later = all(stop is not None and stop > facts.now for stop in _guard_times(facts, health))
        yield Fact(Claim.COUNTS_AS_LENT if stops_later and facts.running else Claim.MAY_NOT_BE_BACK)
    elif place is Whereabouts.USED_BY_OTHER:
        other = text_at(facts.status.raw, "serverInUseBy")
        yield Fact(Claim.SHARED, words=f"{other}, which {'still ' * health.wanted}has it")
    elif place is Whereabouts.BACK:
        yield _back(facts, health)
    elif place is Whereabouts.LENT:
        yield from _lent(facts, health)
    elif place is Whereabouts.JOINING:
        yield _joining(facts, health)
    elif place is Whereabouts.RETURNING:
        yield from _returning(facts, health)
    else:
        yield Fact(Claim.NOT_CONFIRMED)


def _silence(facts: Circumstances, health: Health, lasts: Claim, began: Claim) -> Fact:
    """Say that a silence lasts only while its end would be noticed, which takes a Node and a running kubelet."""
    since = unreachable_since(facts.status, health)
    is_watched = health.guard is not None and health.guard.silent_since is not None and bool(facts.status.node)
    if is_watched and not _guard_was_due(facts, health):
        return Fact(lasts, if_past(since, facts.now))
    return Fact(began, since)


def _overdue(facts: Circumstances, health: Health) -> Fact:
    late = health.problem(Code.LATE)
    assert late is not None
    due = next((at for at in (health.deadline.gone_by, late.since) if at is not None and at <= facts.now), facts.now)
    may_have_joined = facts.status.node or (facts.status.host and facts.status.host.unconfirmed_reason)
    if facts.running and not may_have_joined:
        return Fact(Claim.NOT_JOINED, words="is still to be")
    take_back_is_unseen = facts.blocker is Blocker.CLUSTER_API and health.guard is not None
    may_be_free = _guard_was_due(facts, health) or take_back_is_unseen
    surely_lent = facts.running and not (facts.stuck and may_be_free)
    if facts.blocker is Blocker.MANAGER and not surely_lent:
        return Fact(Claim.OVERDUE_UNREPORTED, due)
    unsure = Claim.LATE_UNCONFIRMED if may_be_free else Claim.LATE
    return Fact(Claim.LATE_AND_LENT if surely_lent else unsure, due)


def _back(facts: Circumstances, health: Health) -> Fact:
    if facts.next_lending is not None and health.obstacle is None:
        return facts.next_lending
    if facts.status.created is None and health.vacated is None:
        return Fact(Claim.NEVER_LENT)
    since = if_past(health.vacated or _last_removal(facts.status), facts.now)
    return Fact(Claim.BACK_SINCE, since) if since else Fact(Claim.BACK)


def _last_removal(status: Status) -> datetime | None:
    """Return when its last machine was gone. No condition tells, because each also changes for other reasons."""
    history = read_history(status.raw.get("history"))
    if history is None or (history.current is not None and history.current.ready is not None):
        return None
    return next((period.gone for period in reversed(history.past()) if period.existed), None)


def _lent(facts: Circumstances, health: Health) -> Iterator[Fact]:
    ending, deadline = facts.ending, facts.status.handback_deadline
    if health.problem(Code.AT_RISK):
        yield from (Fact(Claim.LENT), Fact(Claim.AT_RISK, deadline) if deadline else Fact(Claim.WILL_BE_LATE))
    elif health.problem(Code.START_MISSED) and not facts.status.node:
        yield Fact(Claim.NOT_JOINED, words="is about to be")
    elif facts.stuck:
        yield Fact(Claim.LENT)
    elif ending is None:
        yield Fact(Claim.LENT_SINCE, if_past(facts.status.created, facts.now))
    elif facts.may_go_on and not facts.overruled:
        yield Fact(Claim.LENT_AT_LEAST, ending.drain)
    elif ending.promised:
        yield Fact(Claim.LENT_UNTIL, ending.back)
    elif ending.drain > facts.now:
        yield Fact(Claim.LENT_UNTIL_DRAIN, ending.drain)
    else:
        yield from _returning(facts, health)


def _returning(facts: Circumstances, health: Health) -> Iterator[Fact]:
    status, ending = facts.status, facts.ending
    failed = health.problem(Code.START_MISSED) or status.reason == Reason.MACHINE_CREATION_FAILED
    if failed and not status.node and not health.not_confirmed:
        yield Fact(Claim.NOT_JOINED, words="is still to be")
        return
    yield Fact(Claim.NOT_BACK if facts.stuck else Claim.STILL_LENT if facts.running else Claim.RETURNING)
    if health.problem(Code.AT_RISK) and status.handback_deadline is not None:
        yield Fact(Claim.AT_RISK, status.handback_deadline)
    elif ending is not None and ending.back > facts.now:
        yield Fact(Claim.DUE_BY if ending.promised else Claim.DUE_ABOUT, ending.back)
    elif not health.wanted:
        since = if_past(status.condition(ConditionType.SCHEDULED).since, facts.now)
        yield Fact(Claim.UNWANTED_SINCE, since) if since else Fact(Claim.UNWANTED)


def _joining(facts: Circumstances, health: Health) -> Fact:
    status, late = facts.status, health.problem(Code.LATE)
    since = if_past(status.start_requested, facts.now)
    was_ready = late is not None and late.reason == NODE_LOST
    has_blocked_node = bool(status.node) and health.problem(Code.BLOCKED) is not None
    if was_ready or has_blocked_node:
        return Fact(Claim.NODE_LOST if status.node else Claim.MUST_REJOIN, since)
    if not facts.running and status.message_reason == Reason.WAITING_FOR_SERVER:
        return Fact(Claim.WAITS_FOR_SERVER)
    has_failed = health.problem(Code.FAILED) is not None
    is_withheld = status.message_reason == Reason.TAKEN_BACK_ON_HOST
    if not (facts.running or has_failed) or is_withheld or facts.blocker is Blocker.CLUSTER_API:
        return Fact(Claim.WAITS_TO_JOIN, since)
    return Fact(Claim.FAILS_TO_JOIN if late is not None or has_failed else Claim.JOINING, since)


def if_past(instant: datetime | None, now: datetime) -> datetime | None:
    """Return an instant if it is past. A time that is not stored yet is the present, and says nothing."""
    return instant if instant is not None and instant < now.replace(microsecond=0) else None


def _present_activity(facts: Circumstances, health: Health, place: Whereabouts) -> Fact | None:
    """Tell of a hold, a replacement, a hasty drain or a join that is under way; None if there is none."""
    if health.problem(Code.HELD):
        return _hold(facts, place)
    if place is Whereabouts.RETURNING and health.wanted:
        return Fact(Claim.REPLACED)
    if _is_on_short_notice(facts, health):
        return Fact(Claim.SHORT_NOTICE, facts.status.handback_deadline)
    return facts.progress if place is Whereabouts.JOINING else None


def _hold(facts: Circumstances, place: Whereabouts) -> Fact:
    if place is Whereabouts.RETURNING and not facts.running and not facts.status.raw.get("pausedByClusterAPI"):
        return Fact(Claim.REMARK, words=f"{facts.hold}, but its removal had already begun")
    return Fact(Claim.DELETION_HELD if facts.deleting else Claim.HELD, words=facts.hold)


def _problems(facts: Circumstances, health: Health, place: Whereabouts) -> Iterator[tuple[tuple[Fact, ...], Problem]]:
    """Yield the sentences for each problem that the first sentence does not settle: what blocks, then the worst."""
    problems = shown_problems(health)
    idle = health.problem(Code.OUT_OF_DATE)
    if facts.blocker in IDLE:
        idle = idle or NO_MANAGER
        yield (Fact(Claim.BLOCKED, words=idle.message), *_what_the_guard_does(facts, health)), idle
        problems = [each for each in problems if each.code is not Code.OUT_OF_DATE]
    if place is Whereabouts.UNREACHABLE and problems:
        from_outage = [each for each in problems if _follows_from_outage(health, each)]
        first_sentence_tells = facts.word == Whereabouts.UNREACHABLE
        silence = () if first_sentence_tells else (_silence(facts, health, Claim.CUT_OFF, Claim.WENT_SILENT),)
        guard = () if idle else _what_the_guard_does(facts, health)
        yield (*silence, *guard), (from_outage or problems)[0]
        problems = [each for each in problems if each not in from_outage or each.reason == TEARDOWN_OVERDUE]
    for problem in problems:
        yield tuple(_describe(facts, health, problem, place)), problem


def _follows_from_outage(health: Health, problem: Problem) -> bool:
    return health.follows_from_unreachability(problem) or problem.reason == Blocker.SERVER


def _guard_was_due(facts: Circumstances, health: Health) -> bool:
    return any(stop is not None and stop <= facts.now for stop in _guard_times(facts, health))


def _guard_times(facts: Circumstances, health: Health) -> set[datetime | None]:
    return guard_stop_times(facts.status, health, facts.blocker)


def _what_the_guard_does(facts: Circumstances, health: Health) -> tuple[Fact, ...]:
    times = list(_guard_times(facts, health))
    if len(times) != 1:
        return (Fact(Claim.GUARD_UNSURE),) if times else ()
    if (stop := times[0]) is None:
        return (Fact(Claim.GUARD_HAS_NO_TIME),)
    return (Fact(Claim.GUARD_WAS_TO_STOP if stop <= facts.now else Claim.GUARD_STOPS, stop),)


def _describe(facts: Circumstances, health: Health, problem: Problem, place: Whereabouts) -> Iterator[Fact]:
    """Describe a problem, unless another problem explains it."""
    if problem.code is Code.NOT_CONFIRMED and place is not Whereabouts.NOT_CONFIRMED:
        yield Fact(Claim.PROBLEM, words="an earlier hand-back is not confirmed")
    if problem.code is Code.LATE and problem.reason != TEARDOWN_OVERDUE:
        yield from _cause_of_lateness(facts, health, problem)
    elif problem.code is Code.AT_RISK and health.problem(Code.HELD):
        yield from _delaying_hold(facts, health)
    elif problem.code is Code.NOT_LAUNCHABLE and health.lent:
        yield Fact(Claim.PROBLEM, words=f"its next lending would fail: {problem.message}")
    elif problem.code is not Code.AT_RISK or not health.problem(Code.NO_VERDICT):
        yield _introduced(problem)
    holds_verdict = facts.status.decided_by == Want.ACTIVE and facts.status.handback_deadline is None
    if problem.code is Code.NO_VERDICT and holds_verdict:
        yield Fact(Claim.REMARK, words="the schedule counts as active until it gives a verdict")


def _introduced(problem: Problem) -> Fact:
    introduction = _INTRODUCTIONS.get(problem.reason) or _INTRODUCTIONS.get(problem.code, "")
    return Fact(Claim.BLOCKED if problem.code is Code.BLOCKED else Claim.PROBLEM, words=introduction + problem.message)


def _delaying_hold(facts: Circumstances, health: Health) -> Iterator[Fact]:
    """Name the hold that makes it late. A pause of Cluster API cannot call the guard off."""
    yield Fact(Claim.HOLD_DELAYS, words=facts.hold)
    if facts.blocker is None:
        yield from _what_the_guard_does(facts, health)


def _cause_of_lateness(facts: Circumstances, health: Health, late: Problem) -> Iterator[Fact]:
    other_causes = (Code.FAILED, Code.OUT_OF_DATE, Code.UNREADABLE, Code.BLOCKED)
    told_elsewhere = facts.blocker is Blocker.MANAGER or any(map(health.problem, other_causes))
    if (stalled := health.problem(Code.FAILED)) is not None and stalled.reason == Reason.PROVISIONING_STALLED:
        yield _introduced(stalled._replace(message=plain(stalled.message)))
    elif health.problem(Code.HELD) and (late.reason == HELD_PAST_CLOSE or urgency_of(late) is Urgency.LATE_BACK):
        yield from _delaying_hold(facts, health)
    elif told_elsewhere or _is_on_short_notice(facts, health):
        return
    elif late.reason in _ONLY_TIMES or (health.state in (State.GRACE, State.DRAINING) and facts.status.has_objects):
        yield facts.progress
    elif not health.problem(Code.NO_VERDICT):
        # A Node can come back after all objects are gone, and then only the problem's message tells.
        yield Fact(Claim.PROBLEM, words=late.message)
