"""The four guarantees, as rules about the notes of a day in the life of lent servers.

Nothing here comes from the controllers. The true windows are those of the day's plan, whatever a schedule said. Most
rules name the time in which something *must* happen and the time in which it *may*.
"""

from __future__ import annotations

from functools import reduce
from itertools import combinations
from math import inf
from operator import or_

from .histories import PROMPT, ROUNDING
from .life_bookings import Bookings
from .life_deletions import end_stops_with_objects, lingering, stale_copies
from .life_notes import one_server
from .life_plan import END, LOOK, MIN_DRAIN, RESERVE
from .spans import Spans

__all__ = ["Member", "judge"]

_MINUTE = 60
_DUE = 30
"""Seconds for which a change that a schedule announced is waited for (A3.1)."""
_EMERGENCY_DRAIN = 60
_URGENT = ("kill", "emergency")
_STOPS = (*_URGENT, "reclaim")
_RESTORE_WAIT = 120
"""Seconds for which a copy waits for its Machine (B16.2)."""
_STALL = 90
"""Seconds after which a Machine whose provider reports a failure has stalled (B9.3)."""
_BACK = ("Inactive", "Disabled", "Terminated")


def judge(plan, notes, listed, counts):
    """Return the violations of a day, and add to ``counts`` what was judged.

    :param listed: the side that lists each host at the end.
    """
    found = end_stops_with_objects(notes, counts)
    found += [*lingering(notes, counts), *stale_copies(notes)]
    found += [
        f"server/doubled: {first} and {second} were on one server"
        for first, second in combinations(notes.lendings, 2)
        if one_server(first.server, second.server) and _span(first) & _span(second)
    ]
    present = notes.present()
    for name, side in listed.items():
        if name not in present or (present[name].side, present[name].enabled) != (side, True):
            found.append(f"server/listed: {name} is not an enabled member of {side} at the end")
    found += (f"server/forgotten: {what}" for what in _forgotten(notes, counts))
    for name in notes.seen:
        for terms in plan.sides:
            member = Member(name, terms, notes, counts)
            for guarantee, checks in member.checks().items() if member.exists else ():
                found += (f"{guarantee}/{check.__name__}: {name} {what}" for check in checks for what in check())
    return found


def _forgotten(notes, counts):
    """A set keeps the hours and lateness of the members that it has deleted, and counts none twice."""
    for name, kept in notes.former.items():
        departed = [seen for seen in notes.departed if seen.set_name == name or seen.set_name not in notes.former]
        by_hand = [seen for seen in departed if seen.uid in notes.deleted_by_hand]
        # It may inherit a member of a set that is gone. It may miss one that a user deletes, or add its last period.
        own = [seen.totals for seen in departed if seen.set_name == name and seen not in by_hand]
        possible = [seen.totals for seen in departed] + [(END, 0, 0, 1, 1)] * len(by_hand)
        counts["former hosts"] += len(own)
        for column, total in enumerate(kept):
            least, most = (sum(totals[column] for totals in each) for each in (own, possible))
            if not least <= total <= most:
                yield f"set {name} has {total} in column {column} of its former hosts, not {least} to {most}"


def _span(lending):
    return Spans([(lending.created, lending.gone)])


def _union(spans):
    return reduce(or_, spans, Spans())


class Member:
    """A name, while it has the terms of one set."""

    def __init__(self, name, terms, notes, counts):
        self.name, self.terms, self.notes, self.counts = name, terms, notes, counts
        self.exists = self.when(lambda seen: True)
        self.lendings = [each for each in notes.lendings if (each.name, each.side) == (name, terms.side)]
        self.lent = _union(map(_span, self.lendings))
        self.running = Spans((each.created, each.deleted) for each in self.lendings)
        self.arriving = Spans.where(notes.arriving)
        self.watched = Spans.where(notes.attended) & self.exists
        self.attended = self.watched - self.arriving
        self.frozen, self.held = Spans.where(notes.frozen), self.when(lambda seen: seen.held)
        self.disabled = self.when(lambda seen: not seen.enabled)
        self.deleting = self.even_for_an_instant(lambda seen: seen.deleting)
        self.free = self.attended - self.frozen
        self.broken = Spans.where(notes.broken[terms.side]) | self.when(lambda seen: seen.misspelt)
        self.doubtful = self.broken - (Spans.where(notes.certain[terms.side]) - self.when(lambda seen: seen.misspelt))
        """The time in which a failure leaves the close in doubt (C16)."""
        self.closed = ~terms.windows
        self.lead = RESERVE + terms.drain - terms.deadline
        """Seconds from the planned start of the drain to the close."""
        self.own = {kind: self.stops(kind, own=True) for kind in _STOPS}
        self.taken_back = _union(self.own.values())
        self.bookings = Bookings(self)
        self.blocked = self.stops() | self.bookings.of_spec()

    def checks(self):
        return {
            "deadline": (
                self.announced,
                self.erased,
                self.at_risk,
                self.untold,
                self.uncounted,
                self.kept,
                self.cut_off,
            ),
            "booking": self.bookings.checks(),
            "server": (self.lent_against_owner, self.not_given_back, self.not_started, self.waits_silently),
            "back": (self.said_back, self.lost, self.stays),
            "order": (self.created, self.obeyed, self.drained),
        }

    def when(self, test):
        return self.notes.when(self.name, lambda seen: seen.side == self.terms.side and test(seen))

    def even_for_an_instant(self, test):
        """The time in which a test held. A deletion or an edit can be over in the instant in which it begins."""
        spans = self.notes.seen[self.name].spans()
        return Spans((begin, max(end, begin + 0.01)) for begin, end, seen in spans if seen and test(seen))

    def stops(self, kind=None, *, own=False):
        """The time in which this ScheduledMachine is stopped, or else another one for the server that its spec has."""
        return _union(
            Spans([(stop.begin, stop.end)])
            & (self.exists if own else self.when(lambda seen, stop=stop: one_server(seen.server, stop.server)))
            for stop in self.notes.stops
            if (stop.name == self.name) == own and kind in (None, stop.kind)
        )

    def others_stop(self, lending, kinds=_STOPS):
        """The time in which another ScheduledMachine for a lending's server is stopped."""
        stops = (stop for stop in self.notes.stops if stop.name != self.name and stop.kind in kinds)
        return Spans((stop.begin, stop.end) for stop in stops if one_server(stop.server, lending.server))

    def closing(self, margin=0.0):
        """The time from the planned start of each drain to the next opening, or from the close if that is earlier."""
        return self.closed | Spans((close - self.lead - margin, close) for _, close in self.terms.windows)

    def promises(self):
        """Yield each lending with a close that status announced for it, and the time for which that binds.

        It binds until the schedule opens again with a verdict, or until a restore takes the status away.
        """
        for lending in self.lendings:
            for _, close in self.terms.windows:
                shown = self.when(lambda seen, close=close: seen.close == close) & _span(lending)
                reopened = (self.terms.windows - self.broken).first(close)
                for begin, end in self.exists:
                    if (since := shown.first(begin)) < end:
                        yield lending, close, Spans([(since, min(end, reopened))])

    # 1. An announced deadline is kept, or someone is told.

    def announced(self):
        """A machine whose schedule works has its close in status."""
        for opening, close in self.terms.windows:
            must = Spans([(opening, close)]) & self.running & self.attended - self.broken
            if wrong := must.lasted(_MINUTE) - self.when(lambda seen, close=close: seen.close == close):
                yield f"did not announce {close} from {wrong}"

    def erased(self):
        """Nothing but a verdict moves or withdraws it, and no verdict of these days does."""
        for lending, close, binding in self.promises():
            self.counts["announced closes"] += 1
            shown = self.when(lambda seen, close=close: seen.deadline == close + self.terms.deadline)
            for stop in self.bookings.before(lending, close + self.terms.deadline):
                shown |= self.when(lambda seen, stop=stop: seen.deadline == stop.begin) & self.bookings.noted(stop)
            if wrong := (binding & _span(lending) - shown - self.arriving).lasted(ROUNDING):
                yield f"did not show the deadline of {close} from {wrong}"

    def at_risk(self):
        """A machine that nothing will hand back says so as soon as its schedule gives no verdict."""
        unresolved = self.when(lambda seen: seen.unresolved and not seen.hands_back and not seen.misspelt)
        wanted = self.running - self.disabled - self.deleting - self.taken_back - self.blocked
        for _, close, binding in self.promises():
            # B13.5: a booking before the deadline hands the machine back, whichever Machine of the window runs then.
            deadline = close + self.terms.deadline
            bookings = [stop for lending in self.lendings for stop in self.bookings.before(lending, deadline)]
            booked = _union(map(self.bookings.noted, bookings))
            must = (binding & unresolved & self.doubtful & wanted & self.attended - booked).lasted(PROMPT)
            # A8: a schedule that fails after it has reported its close leaves a machine that is on its way out. One
            # that is broken at the close reports it once it is repaired and a manager runs.
            broken_at_close = self.broken & Spans([(close - 0.1, close)])
            reported = (self.attended - self.broken).first(close) if broken_at_close else close
            must &= Spans([(0, reported)])
            self.counts["closes at risk"] += bool(must)
            if silent := must - self.when(lambda seen: seen.late):
                yield f"was not reported as at risk for {close} from {silent}"

    def missed(self):
        for lending, close, binding in self.promises():
            if overdue := binding & Spans([(close + self.terms.deadline, lending.gone)]):
                yield lending, close, overdue

    def untold(self):
        """Late is true within a minute of the deadline."""
        late = self.when(lambda seen: seen.late in (("True", "HandbackOverdue"), ("True", "HeldPastClose")))
        for _, close, overdue in self.missed():
            if silent := (overdue & self.attended).lasted(_MINUTE) - late:
                yield f"was not back for {close}, and not late, from {silent}"

    def uncounted(self):
        """The record counts a missed deadline, also one that no manager saw pass."""
        for lending, close, overdue in self.missed():
            self.counts["missed deadlines"] += 1
            opening = max(opening for opening, _ in self.terms.windows if opening < close)
            # A Machine that is still going from an earlier window was counted then.
            if not (missed := overdue.lasted(_MINUTE)) or lending.deleted < opening:
                continue
            # So was one that has been kept since then without being wanted again.
            unwanted = self.disabled | self.deleting | self.taken_back | self.blocked
            wanted_again = Spans([(opening, close)]) & self.attended - unwanted
            late_before = self.when(lambda seen: seen.late and seen.late[0] == "True") & Spans([(opening - 1, opening)])
            if late_before and not wanted_again:
                continue
            begin, end = next((begin, end) for begin, end in self.exists if begin <= missed.first(0) < end)
            looked = self.attended.lasted(_MINUTE).first(missed.first(0))
            totals = [(at, seen.totals[4]) for at, _, seen in self.notes.seen[self.name].spans() if seen]
            before = max((total for at, total in totals if begin <= at <= opening), default=0)
            if looked < end and max(total for at, total in totals if begin <= at <= looked) <= before:
                yield f"was not back for {close}, and its history does not say so at {looked:.1f}"

    def kept(self):
        """The drain begins as planned, with ``HandBack`` whatever the schedule does. The machine stays down."""
        hands_back = self.when(lambda seen: seen.hands_back)
        # A3.1: a new leader gives a silent provider time to speak, since the two may have been down together.
        new_leader = Spans((begin, begin + _DUE) for begin, _ in Spans.where(self.notes.attended)) & self.broken
        for lending, close, binding in self.promises():
            due, undecided = binding & Spans([(close - self.lead, inf)]), new_leader & Spans([(close, inf)])
            must = due & (hands_back | ~self.doubtful) & Spans([(lending.created, lending.deleted)])
            must &= self.free - self.held - undecided
            self.counts["hand-backs without a verdict"] += bool(due & self.broken & hands_back & _span(lending))
            if overdue := must.lasted(PROMPT + (_DUE if self.lead <= 0 else 0)):
                yield f"had to be deleted for {close} from {overdue}"
            down = due if lending.deleted in due else due & hands_back
            for later in self.lendings:
                if later.created > lending.created and later.created in down:
                    yield f"was created at {later.created:.1f}, after it went for {close}"

    def cut_off(self):
        """No drain runs into the reserve, whatever began it."""
        for lending, close, binding in self.promises():
            end = max(close + self.terms.deadline - RESERVE, lending.deleted + MIN_DRAIN)
            draining = Spans([(end, lending.released)]) & binding & self.free - self.held - self.broken
            if overdue := draining.lasted(LOOK + PROMPT):
                yield f"was still drained for {close} from {overdue}"

    # 2. A server has one Machine at a time, and none while it is taken back.

    def lent_against_owner(self):
        for lending in self.lendings:
            if lending.created in (self.taken_back | self.others_stop(lending) | self.bookings.due(lending)).lasted(
                ROUNDING
            ):
                yield f"was created at {lending.created:.1f}, while its server was taken back"

    def not_given_back(self):
        """A sibling's stop takes the machine away; only a reclaim leaves it its grace."""
        for lending in self.lendings:
            running = Spans([(lending.created, lending.deleted)]) & self.free
            must, urgent = self.others_stop(lending) & running, self.others_stop(lending, _URGENT) & running
            self.counts["machines stopped by a sibling"] += bool(must)
            if overdue := (must.lasted(self.terms.grace) | urgent).lasted(PROMPT):
                yield f"ran on a server that was taken back from {overdue}"

    def wanted(self):
        unwanted = self.closing(PROMPT) | self.broken | self.disabled | self.deleting | self.taken_back | self.blocked
        unwanted |= self.stopped_by_former_name()
        return self.free - unwanted - self.kept_down() - self.held - self.arriving.lately(_RESTORE_WAIT)

    def stopped_by_former_name(self):
        """B15.7: the stops of a removed name whose server this spec had before its address was edited."""
        found = Spans()
        for stop in self.notes.stops:
            removed = self.notes.when(stop.name, lambda seen: seen.deleting or not seen.enabled)
            same = self.when(lambda seen, stop=stop: one_server(seen.server, stop.server))
            due = max(stop.made, stop.begin - RESERVE - self.terms.drain)
            found |= Spans([(max(due, (same & removed).first(0)), stop.end)]) & removed - same
        return found

    def kept_down(self):
        """B18.9: the rest of each window in which the guard has freed the server that this spec has."""
        return _union(
            rest & self.when(lambda seen, server=server: one_server(seen.server, server))
            for server, rest in self.notes.kept_down
        )

    def occupied(self):
        """Yield the lendings of siblings, with the time for which each has the server that this spec has."""
        for other in self.notes.lendings:
            if other.name != self.name:
                yield other, _span(other) & self.when(lambda seen, other=other: one_server(seen.server, other.server))

    def not_started(self):
        """A server that is wanted and free is lent. So two servers are never taken for one."""
        taken = _union(spans for _, spans in self.occupied())
        if missing := (self.wanted() - self.lent - taken).lasted(_DUE + PROMPT):
            yield f"had to be created from {missing}"

    def waits_silently(self):
        """The second says that it waits, and for whom."""
        for other, taken in self.occupied():
            must = (self.wanted() & taken - self.lent).lasted(_DUE + PROMPT)
            self.counts["waits for a server"] += bool(must)
            said = self.when(lambda seen: seen.phase == "Pending" and "WaitingForServer" in seen.reasons)
            holders = (each.name for each, spans in self.occupied() if spans & must)
            named = _union(self.when(lambda seen, name=name: name in seen.message) for name in holders)
            if silent := must - (said & named):
                yield f"did not say that it waited for {other} from {silent}"

    # 3. "Back" is said only when it is true.

    def said_back(self):
        stored = Spans.where(self.notes.stored[self.name])
        if wrong := (self.when(lambda seen: seen.phase in _BACK) & stored & self.watched).lasted(PROMPT):
            yield f"said that its server was back from {wrong}"

    def lost(self):
        """No Machine is deleted without a cause, or before the grace that its cause has."""
        working = self.terms.windows - self.broken & self.attended
        deadline = Spans((close - self.lead - ROUNDING, working.first(close)) for _, close in self.terms.windows)
        # A deletion can get ahead of a pause of the same instant, also of one that follows the pause of a move.
        frozen = self.frozen.lasted(ROUNDING) - Spans((end, end + ROUNDING) for _, end in self.arriving)
        # B1.22: a changed reference that has never resolved asks for the removal.
        gentle = self.closed | self.when(lambda seen: seen.misspelt)
        gentle |= self.even_for_an_instant(lambda seen: seen.side == self.terms.side and not seen.enabled)
        # A schedule that fails keeps its last verdict (A8).
        gentle |= Spans((close, working.first(close)) for _, close in self.terms.windows) & self.broken
        for lending in self.lendings:
            self.counts["machines that were restored or moved"] += bool(self.arriving & _span(lending))
            taken_back = self.own["reclaim"] | self.others_stop(lending)
            # What no manager saw cannot have ended a grace period.
            unwanted = gentle | taken_back | self.bookings.due(lending) | self.closing(ROUNDING) | ~self.attended
            due = unwanted.lasted(self.terms.grace - ROUNDING) | deadline | self.deleting
            may = (gentle | deadline | self.deleting) - self.held | taken_back
            urgent = self.own["emergency"] | self.others_stop(lending, _URGENT) | self.bookings.due(lending, ROUNDING)
            # B18.9: a Machine goes at once when the guard of its server has stopped.
            urgent |= Spans([(lending.ended_on_host, inf)]) | self.kept_down()
            urgent |= _union(rest for server, rest in self.notes.kept_down if one_server(server, lending.server))
            may = (may & due | urgent | self.replaceable(lending)) - frozen | self.own["kill"]
            if lending.deleted < inf and lending.deleted not in may.lately(ROUNDING):
                yield f"was deleted at {lending.deleted:.1f} without a cause, or too soon"

    def replaceable(self, lending):
        """The time in which a Machine is unhealthy (B1.8), or never started and has an outdated address (B2.10)."""
        if lending.provisioned:
            return Spans.where(lending.unhealthy) - self.held
        stalled = Spans([(lending.created + _STALL - ROUNDING, inf)])
        # Another spelling of the same address is an edit too.
        edited = self.when(lambda seen: (seen.server, seen.names_port) != (lending.server, lending.names_port))
        return (stalled & edited) - self.held

    def stays(self):
        """Every machine goes at its close, also one that was restored."""
        must = self.closed & self.running & self.free - self.broken - self.held
        if overdue := must.lasted(self.terms.grace + _DUE + PROMPT):
            yield f"ran outside of its hours from {overdue}"
        if any(lending.gone == inf for lending in self.lendings):
            yield "is left at the end of the day"

    # 4. Controls have one order.

    def created(self):
        """Every control prevents a creation."""
        controls = self.frozen, self.held, self.disabled, self.deleting, self.closing() - self.broken.lately(_DUE)
        # One that begins in the instant in which another ends may come too late.
        forbidden = _union(control.lasted(ROUNDING) for control in controls)
        for lending in self.lendings:
            if lending.created in forbidden:
                yield f"was created at {lending.created:.1f}"

    def obeyed(self):
        """Each control removes the machine unless a stronger one freezes it. ``lost`` has the converse."""
        grace = self.terms.grace
        controls = {
            "the kill switch": self.own["kill"] & self.attended,
            "its deletion": self.deleting & self.free - self.held,
            "an emergency": self.own["emergency"] & self.free,
            "a reclaim": (self.own["reclaim"] & self.free).lasted(grace),
            "enabled: false": (self.disabled & self.free - self.held).lasted(grace),
        }
        for control, must in controls.items():
            if overdue := (must & self.running).lasted(PROMPT):
                yield f"had to be deleted for {control} from {overdue}"

    def drained(self):
        """Only the kill switch, an emergency and a deadline that has come due shorten a drain."""
        drain = self.terms.drain
        for lending in self.lendings:
            if not lending.job or lending.released == inf or self.arriving & _span(lending):
                continue
            self.counts["drains"] += 1
            going = Spans([(lending.deleted - ROUNDING, lending.released + ROUNDING)])
            cut = Spans(
                (close + self.terms.deadline - RESERVE, inf)
                for _, close in self.terms.windows
                if close > lending.created or lending.created in self.broken
            )
            cut |= Spans((stop.begin - RESERVE, inf) for stop in self.bookings.before(lending, inf))
            limits = ((self.own["kill"], 0), (self.own["emergency"], _EMERGENCY_DRAIN), (cut, MIN_DRAIN))
            least = min([drain, *(seconds for cause, seconds in limits if cause & going)])
            # B18.8: a receipt ends the drain.
            if lending.released < min(lending.deleted + least - ROUNDING, lending.ended_on_host):
                yield f"had its drain cut at {lending.released:.1f}"
