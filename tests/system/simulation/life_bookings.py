"""The rules of a day in the life of lent servers that concern bookings. Nothing here comes from the controllers.

From its start a booking is a reclaim, which ``life_rules.py`` judges.
"""

from __future__ import annotations

from math import inf

from .histories import PROMPT
from .life_notes import one_server
from .life_plan import LOOK, MIN_DRAIN, RESERVE
from .spans import Spans

_MINUTE = 60
_LATE = (("True", "HandbackOverdue"), ("True", "HeldPastClose"))


class Bookings:
    """The bookings of a day, as they bind one name with the terms of its set."""

    def __init__(self, member):
        self._member = member
        self._all = [stop for stop in member.notes.stops if stop.booked is not None]

    def checks(self):
        return self.announced, self.kept, self.cut_off, self.untold, self.uncounted

    def before(self, lending, instant):
        """Return the bookings of a lending's server that stood at some time during it, and start before an instant."""
        return [
            stop
            for stop in self._of(lending)
            if stop.begin < instant and stop.booked <= lending.gone and stop.end >= lending.created
        ]

    def noted(self, stop):
        """The time for which status may speak of a booking: until a manager has seen its end."""
        return Spans([(stop.booked, self._member.attended.first(stop.end) + PROMPT)])

    def due(self, lending, margin=0.0):
        """The time in which the bookings of its server leave a lending no room for its drain and the reserve."""
        return Spans(self._due(stop, margin) for stop in self._of(lending))

    def of_spec(self):
        """The same for the server that the spec has, whether it is lent or not."""
        found = Spans()
        for stop in self._all:
            own = stop.name == self._member.name
            named = self._member.when(lambda seen, stop=stop, own=own: own or one_server(seen.server, stop.server))
            found |= Spans([self._due(stop)]) & named
        return found

    def _of(self, lending):
        return [stop for stop in self._all if stop.name == lending.name or one_server(stop.server, lending.server)]

    def _due(self, stop, margin=0.0):
        return max(stop.booked, stop.begin - RESERVE - self._member.terms.drain - margin), stop.end

    def _met(self):
        for lending in self._member.lendings:
            yield from ((lending, stop) for stop in self.before(lending, inf))

    def announced(self):
        """Status has a deadline that is not after the start."""
        member = self._member
        for lending, stop in self._met():
            must = Spans([(max(stop.booked, lending.created), min(stop.end, lending.deleted))]) & member.attended
            shown = member.when(lambda seen, stop=stop: seen.deadline is not None and seen.deadline <= stop.begin)
            # A restore can lose the close. A machine that goes without one before the booking is due needs no deadline.
            going = member.when(lambda seen: seen.close is None and seen.phase == "ShuttingDown")
            if wrong := (must - (going - Spans([self._due(stop)]))).lasted(_MINUTE) - shown:
                yield f"did not announce the booking of {stop.begin} from {wrong}"

    def kept(self):
        """The drain begins in time, whatever the schedule or a hold says."""
        member = self._member
        for lending in member.lendings:
            due = self.due(lending)
            member.counts["machines that went for a booking"] += lending.deleted in due
            if overdue := (due & Spans([(lending.created, lending.deleted)]) & member.free).lasted(PROMPT):
                yield f"had to be deleted for a booking from {overdue}"

    def cut_off(self):
        """No drain runs into the reserve, whatever began it."""
        for lending, stop in self._met():
            end = max(stop.begin - RESERVE, lending.deleted + MIN_DRAIN, stop.booked)
            draining = Spans([(end, min(lending.released, stop.end))]) & self._member.free
            if overdue := draining.lasted(LOOK + PROMPT):
                yield f"was still drained for the booking of {stop.begin} from {overdue}"

    def untold(self):
        """Late is true at once if the server is not back at the start."""
        member = self._member
        late = member.when(lambda seen: seen.late in _LATE)
        for lending, stop in self._met():
            overdue = Spans([(max(stop.begin, lending.created), min(stop.end, lending.gone))])
            member.counts["missed bookings"] += bool(overdue)
            if silent := (overdue & member.attended).lasted(PROMPT) - late:
                yield f"was not back for the booking of {stop.begin}, and not late, from {silent}"

    def uncounted(self):
        """The record counts a missed booking that a manager knew of, also if none saw its start pass."""
        member = self._member
        for lending, stop in self._met():
            known = Spans([(max(stop.booked, lending.created), stop.begin)]) & member.attended
            looked = member.attended.lasted(PROMPT).first(stop.begin + _MINUTE)
            since = Spans([(lending.created, looked)])
            if not known.lasted(PROMPT) or stop.end <= stop.begin + _MINUTE or looked >= lending.gone:
                continue
            # A restore takes the status away.
            if member.arriving & since:
                continue
            totals = [(at, seen.totals[4]) for at, _, seen in member.notes.seen[member.name].spans() if seen]
            before = [total for at, total in totals if at <= lending.created][-1]
            if [total for at, total in totals if at <= looked][-1] <= before:
                yield f"was not back for the booking of {stop.begin}, and its history does not say so at {looked:.1f}"
