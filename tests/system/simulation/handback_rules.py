"""The contract of a deadline (B11 to B14), as rules about what a day of hand-backs noted.

Nothing here comes from the controller: instants are computed from the day's plan, and compared with what the API
server stored. Most rules name the time in which something *must* happen and the time in which it *may*.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from itertools import pairwise
from math import inf

from .handback_plan import Work
from .histories import PROMPT, ROUNDING, History
from .spans import Spans

__all__ = ["Life", "Notes", "judge"]

_MINUTE = 60
_USUAL_REMOVAL = 600
_DUE = 30
"""Seconds for which a change that a schedule announced is waited for (A3.1)."""
_LOOK = 20
"""Seconds between two of Cluster API's checks of a drain."""


@dataclass
class Life:
    """One Machine.

    :ivar released: when Cluster API stopped waiting for it, and deleted its infrastructure object.
    """

    work: Work
    created: float
    deleted: float = inf
    released: float = inf
    gone: float = inf
    node: str = ""
    ready: History[bool] = field(default_factory=History)


@dataclass
class Notes:
    """The Machines of one ScheduledMachine, the reasons of its condition Late, and its last ``status.history``."""

    lives: list[Life] = field(default_factory=list)
    late: History[str] = field(default_factory=History)
    history: dict | None = None


def judge(plan, notes, attended, counts):
    """Return the violations of a day, and add to ``counts`` what was judged."""
    deletions = sorted(life.deleted for each in notes.values() for life in each.lives)
    # B8.3: a new leader cannot tell when the deletion of a Machine that is gone began, and counts it from its end.
    ends = [life.gone for each in notes.values() for life in each.lives if life.gone < inf]
    inherited = [at for at in ends if Spans([(at, at + _MINUTE)]) - attended]
    limited = Spans((at, at + _MINUTE + ROUNDING) for at in deletions + inherited if plan.limited)
    found = [
        f"limit: deletions began at {first:.1f} and {second:.1f}"
        for first, second in pairwise(deletions)
        if plan.limited and second - first < _MINUTE - ROUNDING
    ]
    for loan in plan.loans:
        rules = _Rules(plan, loan, notes[loan.name], attended, limited, counts)
        for check in (rules.deletions, rules.deadlines, rules.drains, rules.creations, rules.lateness, rules.totals):
            found += (f"{check.__name__}: {loan.name} {violation}" for violation in check())
    return found


class _Rules:
    def __init__(self, plan, loan, notes, attended, limited, counts):
        self.loan, self.notes, self.lives, self.counts = loan, notes, notes.lives, counts
        self.attended, self.limited, self.shortest = attended, limited, plan.shortest_grace
        self.said = list(loan.schedule.spans())
        self.floor = min(loan.min_drain, loan.drain)
        self.exists = Spans((life.created, life.gone) for life in self.lives)
        self.running = Spans((life.created, life.deleted) for life in self.lives)
        self.closed = Spans((begin, end) for begin, end, said in self.said if not said.active)
        self.unwanted = self.closed | loan.disabled | loan.reclaimed
        self.blocked = plan.stopped | (loan.held - loan.reclaimed)
        self.paused = plan.stopped | loan.held
        stale = Spans((max(begin, said.announced or inf), end) for begin, end, said in self.said)
        self.unready = Spans((begin, end) for begin, end, said in self.said if not said.ready)
        self.stale, self.no_verdict = stale, stale | self.unready
        # B12.4: the deadline of a close that was announced and is not reported has passed.
        self.unreported = self.standing(0)
        self.awaited = stale - (stale & attended).lasted(_DUE + ROUNDING)
        self.free = attended - self.blocked - self.awaited
        self.lead = lead = loan.reserve + loan.drain + self.shortest
        self.handing_back = self.may_close(lead + ROUNDING)
        # B11.5: it stays down until the close that it went for, and may until the schedule has reported since.
        early = [life.deleted for life in self.lives if life.deleted not in self.unwanted]
        away = Spans((at, min(self.announced(at) or at, self.closed.first(at))) for at in early)
        # It may also stay down if it was still going for another cause when its hand-back came due.
        going = Spans((life.deleted, life.gone) for life in self.lives) & self.handing_back
        overtaken = Spans((at, self.announced(min(at + ROUNDING, end)) or at) for at, end in going)
        resting = away | overtaken | self.standing(lead + ROUNDING)
        # B11.7: however long the deadline, the hand-back for a close that is not reported starts with that close.
        resting |= stale - self.running
        self.wanted = ~(self.unwanted | self.handing_back | resting | self.unready)
        self.may_be_wanted = ~(self.unwanted | self.closing(lead - ROUNDING) | away)

    def closes(self):
        """Yield each close that can be known, with the time in which it can."""
        for begin, end, said in self.said[1:]:
            if not said.active:
                yield said.since, Spans([(begin, end)])
            elif said.ready and said.announced is not None:
                yield said.announced, Spans([(begin, min(end, said.announced))])

    def closing(self, lead):
        """The time in which a deadline is known and at most ``lead`` seconds away."""
        ahead = self.loan.deadline - lead
        return Spans(span for close, known in self.closes() for span in known & Spans([(close + ahead, inf)]))

    def standing(self, lead):
        """As :meth:`closing`, for an announcement that the schedule neither confirms nor withdraws (B11.7)."""
        ahead = self.loan.deadline - lead
        announced = ((begin, end, said.announced) for begin, end, said in self.said if said.announced is not None)
        return Spans((max(begin, close + ahead), end) for begin, end, close in announced) & self.no_verdict

    def may_close(self, lead):
        """As :meth:`closing`, with two more closes that a manager may go by.

        One is the last that it saw announced (B11.1, B11.7), the other a stale one whose hand-back had begun.
        """
        spans, seen = [], None
        for begin, end, said in self.said:
            if not said.active:
                spans += [(max(begin, seen + self.loan.deadline - lead), end)] if seen else []
            if watched := self.attended & Spans([(begin, end)]):
                close = said.announced or inf
                begun = watched & Spans([(close + self.loan.deadline - self.lead, close)])
                seen = said.announced
                spans += [(max(close, close + self.loan.deadline - lead), end)] if begun else []
        return self.closing(lead) | Spans(spans) | (Spans() if self.loan.keeps else self.standing(lead))

    def announced(self, at):
        """The close that is announced at an instant, if one is."""
        return next((close for close, known in self.closes() if at in known and close > at), None)

    def noticed(self, spans):
        """The time in which status may still show what was true in some spans."""
        # A provider that is not Ready tells a new leader nothing.
        watching = (self.attended - self.unready).lasted(PROMPT)
        return Spans((begin, watching.first(end + PROMPT)) for begin, end in spans)

    def deletions(self):
        """A deletion begins in time for the whole drain, and never without a cause."""
        loan, grace = self.loan, max(self.loan.grace, self.shortest)
        at_once = loan.reclaimed if loan.at_once else Spans()
        closing = self.closing(loan.reserve + loan.drain)
        # B11.7: except under Keep, a close that was announced counts although it is not reported.
        unwanted = self.unwanted if loan.keeps else self.unwanted | self.stale
        going, sure = unwanted | self.handing_back, (unwanted | self.closing(self.lead)) & self.free
        # Grace begins when a manager sees its cause.
        must = (unwanted & self.free).lasted(grace) | at_once | closing & sure.lasted(self.shortest)
        if overdue := (must & self.running & self.free - self.limited).lasted(PROMPT):
            yield f"had to be deleted from {overdue}"
        may = unwanted & (going | ~self.attended).lasted(grace - ROUNDING)
        graced = (going | ~self.attended).lasted(self.shortest - ROUNDING)
        may |= self.may_close(loan.reserve + loan.drain + ROUNDING) & graced
        # B11.3: a close that stands shortens the grace of a machine that goes for another cause.
        may |= self.standing(loan.reserve + loan.drain + ROUNDING) & self.unwanted & graced
        for life in self.lives:
            if life.deleted not in (may | at_once) - self.blocked:
                yield f"was deleted at {life.deleted:.1f} without a cause"

    def deadlines(self):
        """A deadline is missed only for a cause, and by no more than that cause takes."""
        loan = self.loan
        for life, close, reopened in self.handbacks():
            self.counts["hand-backs at a close"] += 1
            deadline = close + loan.deadline
            if life.gone <= deadline or life.deleted >= reopened:
                continue
            known = Spans(span for each, spans in self.closes() if each == close for span in spans)
            wished = max(deadline - loan.reserve, life.deleted + self.floor)
            cut = max(wished, (known & self.attended - self.paused).first(wished))
            hook = life.work.hook if life.node else 0
            before = Spans([(deadline - loan.reserve - loan.drain - self.shortest, cut)])
            causes = {
                "the provider overran the reserve": loan.teardown + _LOOK + PROMPT > loan.reserve,
                "a hook blocked": hook,
                "no manager ran": before - self.attended,
                "something outranked it": before & self.paused or life.deleted in self.limited.lasted(1),
                "the close came without enough notice": before - known or before & self.awaited,
            }
            cause = next((cause for cause, applies in causes.items() if applies), None)
            self.counts[f"missed: {cause}"] += 1
            latest = max(cut + _LOOK, life.deleted + hook + _LOOK) + loan.teardown + PROMPT
            if cause is None or life.gone > latest:
                yield f"was gone at {life.gone:.1f}, not by {deadline:.0f}; {cause or 'nothing was in its way'}"

    def handbacks(self):
        """Yield each Machine that was lent in a window, the window's close, and the next opening."""
        for (_, _, window), (close, reopened, said) in pairwise(self.said):
            for life in self.lives:
                if not said.active and life.created < close and life.gone > window.since:
                    yield life, close, reopened

    def drains(self):
        """A job gets all the time that the drain timeout and the deadline leave."""
        loan = self.loan
        for life in self.lives:
            end = life.deleted + min(life.work.job if life.node else 0, loan.drain)
            if life.released < end - ROUNDING:
                self.counts["jobs cut off by a deadline"] += 1
                lead = loan.reserve + ROUNDING
                cut = self.may_close(lead) | self.standing(lead) | self.passed(life, lead)
                since = Spans([(life.deleted, life.released + ROUNDING)])
                if life.released < life.deleted + self.floor - ROUNDING or not cut & since:
                    yield f"had its drain cut at {life.released:.1f}"

    def passed(self, life, lead):
        """The time from ``lead`` seconds before the deadline for which a deletion was sent, whatever was said since.

        It ends when a manager can see that the Machine is gone (B14.1).
        """
        sent_for = [close for close, known in self.closes() if life.deleted in known]
        return Spans((close + self.loan.deadline - lead, self.attended.first(life.gone)) for close in sent_for)

    def creations(self):
        """A machine comes up while it is wanted, but not before the close that it went for, nor just before one."""
        if missing := (self.wanted & self.free - self.exists).lasted(PROMPT):
            yield f"had to be created from {missing}"
        for life in self.lives:
            if life.created not in self.may_be_wanted - self.blocked - self.stale:
                yield f"was created at {life.created:.1f}"
            if life.gone == inf:
                yield "is left at the end of the day"

    def late_times(self):
        """Return for reasons of Late the time in which one of them must be given, and the time in which it may."""
        loan = self.loan
        ready = Spans(span for life in self.lives for span in Spans.where(life.ready))
        has_worked = Spans((ready.first(life.created), life.gone) for life in self.lives)
        silent = self.unreported - self.awaited - loan.reclaimed
        overdue = self.closing(0) & self.exists | silent & self.running
        may_be_overdue = (self.may_close(0) | self.unreported) & self.exists.lately(ROUNDING)
        may_be_overdue |= Spans(span for life in self.lives for span in self.passed(life, 0))
        may_be_overdue |= self.paused & (loan.disabled | loan.reclaimed) & self.running
        # B12.4: a reclaim or spec.enabled sets no deadline, but its hand-back must not take unusually long.
        usual = loan.grace + _USUAL_REMOVAL + 2 * loan.drain
        may_be_overdue |= ((loan.disabled | loan.reclaimed) & self.exists).lasted(usual - ROUNDING)
        starting = self.running - has_worked
        lost = has_worked & self.running - ready
        # A machine that is wanted anew while its node is lost counts as starting (B12.3).
        serving = Spans((begin, (~self.wanted).first(begin)) for begin, _ in (ready & self.attended).lasted(PROMPT))
        waiting = (self.may_be_wanted | ~self.attended) - serving - (ready & self.attended).lasted(PROMPT)
        return {
            ("HandbackOverdue", "HeldPastClose"): (overdue, may_be_overdue),
            ("NotReadyInTime",): (
                (starting & self.wanted & self.free).lasted(loan.ready_timeout),
                waiting.lasted(loan.ready_timeout - ROUNDING),
            ),
            ("NodeLost",): (lost & serving, lost),
        }

    def lateness(self):
        """Late says what is late within a minute, nothing else, and ahead of time what will be."""
        late = self.notes.late
        for reasons, (must, may) in self.late_times().items():
            said = Spans.where(late, *reasons)
            if silent := (must & self.attended).lasted(_MINUTE) - said:
                yield f"was not reported as {reasons[0]} from {silent}"
            if wrong := said - self.noticed(may):
                yield f"was reported as {' or '.join(reasons)} from {wrong}"
        doomed = self.closing(self.loan.reserve - ROUNDING) & self.running & self.blocked
        doomed &= Spans((begin, end - self.loan.reserve) for begin, end in self.blocked)
        if silent := (doomed & self.attended).lasted(PROMPT) - Spans.where(late):
            yield f"was not reported as at risk from {silent}"

    def totals(self):
        """The history's totals are those of the notes. Where an outage or a hold hides a fact, they are in a range."""
        months = [line.split()[1:6] for line in self.notes.history.get("months", "").splitlines()]
        recorded = [sum(int(month[column]) for month in months) for column in range(5)]
        ready = Spans(span for life in self.lives for span in Spans.where(life.ready))
        blur = ROUNDING * len(ready) + (self.noticed(self.exists) - self.attended).seconds
        (overdue, may_be_overdue), (slow, may_be_slow), _ = self.late_times().values()
        unseen = Spans((life.gone, self.attended.first(life.gone)) for life in self.lives)
        may_be_overdue |= unseen & self.may_close(0)
        # Periods without a Machine of their own: it was held back, or had stayed from the period before.
        unserved = self.may_be_wanted & ((self.paused | self.awaited) - self.running | may_be_overdue.lately(PROMPT))
        going = Spans((life.deleted, life.gone) for life in self.lives)
        given_up = set(self.periods_behind_a_removal())
        # B14.3: the removal of that Machine counts in this period too only if it is late there.
        late_again = [at for at in given_up if may_be_overdue & Spans([(at, (~(going | unseen)).first(at))])]
        outlasted = len(list(self.outlasted_deadlines()))
        called_off = sum(at not in unserved for at in set(self.late_handbacks_called_off()))
        # The hand-back of the period that begins then can be late at once, with no time in between.
        late_at_once = sum(at in may_be_overdue for at in set(self.late_handbacks_called_off()))
        lives = len(self.lives)
        # B14.8, B18.3: a Machine that never comes up is a missed start, and no hand-back unless its removal is late.
        came_up = self.seen(ready)
        # Not by its spans: a Machine may become ready in the very instant of its deletion.
        never_up = [life for life in self.lives if not (life.ready and any(up for *_, up in life.ready.spans()))]
        removed_in_time = sum(not may_be_overdue & self.noticed([(life.created, life.gone)]) for life in never_up)
        late_starts = sum(life in came_up for life in self.seen(slow))
        stayed = len(unserved & self.running) + called_off
        most_handbacks = lives - removed_in_time + stayed + len(late_again) + outlasted
        expected = {
            "seconds ready": (ready.seconds - blur, ready.seconds + blur),
            "activations": (lives, lives + len(unserved) + called_off + len(given_up) + outlasted),
            "late starts": (late_starts, len(may_be_slow & self.may_be_wanted & self.attended)),
            "hand-backs": (len(came_up), most_handbacks),
            "late hand-backs": (len(self.seen(overdue)), len(may_be_overdue) + outlasted + late_at_once),
        }
        self.counts["histories"] += 1
        self.counts["histories with one right count"] += all(low == high for low, high in list(expected.values())[1:])
        for (what, (low, high)), value in zip(expected.items(), recorded, strict=True):
            if not low <= value <= high:
                yield f"has {value} {what} in its history, not {low:.0f} to {high:.0f}"

    def periods_behind_a_removal(self):
        """Yield the end of each period that began while the last Machine was going, and never got one of its own.

        Such a period begins if its start is late (B14.8), or if the hand-back of that Machine was (B14.5).
        """
        late_start = Spans.where(self.notes.late, "NotReadyInTime")
        late_handback = Spans.where(self.notes.late, "HandbackOverdue", "HeldPastClose")
        for life in self.lives:
            after_late_handback = self.may_be_wanted & Spans([(late_handback.first(life.created), inf)])
            for begin, end in late_start | after_late_handback:
                if life.deleted <= begin < life.gone and self.running.first(begin) >= end:
                    yield end

    def late_handbacks_called_off(self):
        """B14.5, B14.8: yield when a Machine is wanted again that was reported as late, and has not been deleted."""
        for begin, _ in Spans.where(self.notes.late, "HandbackOverdue", "HeldPastClose"):
            wanted = self.may_be_wanted.first(begin)
            if any(life.created <= begin < wanted < life.deleted for life in self.lives):
                yield wanted

    def outlasted_deadlines(self):
        """B11.8: yield each deadline that a Machine outlasted in an outage, and that was put off in the same outage.

        The next manager cannot tell that from a schedule that has closed and opened again.
        """
        for begin, end in ~self.attended:
            close = self.announced(begin)
            if close is None or end not in self.exists or end in self.closed | self.no_verdict:
                continue
            if close + self.loan.deadline < end:
                yield close + self.loan.deadline

    def seen(self, spans):
        """The Machines during whose life a manager had the time to see some spans."""
        visible = (spans & self.attended).lasted(PROMPT)
        return [life for life in self.lives if visible & Spans([(life.created, life.gone)])]
