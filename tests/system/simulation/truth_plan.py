"""Draws a situation in which the views are asked: a set of hosts, what people did before, and an outage.

A story knows what people want of each host at any time. It uses none of fivespot's code for that.
"""

from __future__ import annotations

from datetime import datetime, timedelta
from random import Random
from typing import NamedTuple
from zoneinfo import ZoneInfo

MINUTE = timedelta(minutes=1)
ZONE = ZoneInfo("Europe/Berlin")
HOST, BYSTANDER, COPY = "lab-1", "lab-2", "lab-9"
"""The host that acts and faults of a server concern, one that they do not, and the copy of the first one's line."""
ADDRESSES = {HOST: "192.0.2.1", BYSTANDER: "192.0.2.2", "lab-3": "192.0.2.3", COPY: "192.0.2.1"}

RECLAIMS = ("reclaim now", "reclaim", "short reclaim")
TIMED = (*RECLAIMS, "booking", "hold", "override on", "override off")
ACTS = (*TIMED, "kill switch", "disable", "remove", "hours", "duplicate")
MANAGER_DOWN, CLUSTER_API_DOWN = "manager down", "Cluster API down"
OF_SERVER = ("cut off", "sshd down")
OUTAGES = (MANAGER_DOWN, CLUSTER_API_DOWN, *OF_SERVER)
REQUESTS_FAIL, PROVIDER_DOWN = "requests fail", "provider down"
"""No Machine can be created or deleted, as with a dead webhook; the provider below the composite writes no status."""
DELETION = "deletion"
"""The act of somebody else who deletes the host's Machine."""

_EVENINGS = tuple(datetime(2027, 2, day, tzinfo=ZONE) for day in (9, 9, 9, 12, 14))
"""Mostly a Tuesday, else a Friday or a Sunday."""
_TIMES_ASKED = ((18.7, 19.5), (19.5, 30.5), (30.7, 31.5))
"""In hours from that day's midnight: around the opening, at night, and around the close."""
_MINUTES_BEFORE = (1, 2, 3, 4, 6, 9, 15, 30, 60)
_OF_SCHEDULE = ("hours", "override on", "override off")
_BRIEF = 3 * MINUTE
_NEVER = datetime(2100, 1, 1, tzinfo=ZONE)


class Event(NamedTuple):
    """What happens at an instant, and from when until when it has its effect."""

    at: datetime
    what: str
    start: datetime
    end: datetime = _NEVER

    def is_on(self, time):
        return self.start <= time < self.end


class Story:
    """One situation.

    :ivar terms: "guard", "deadline" or "plain", for how a hand-back is enforced.
    :ivar exchange: the hosts follow a composite that is active outside an exchange's sessions, so also at weekends.
    :ivar is_brief: the edit of the hours leaves only three minutes from 19:00, instead of ``new_hours``.
    :ivar owner: the person who asks has only the owner's role.
    :ivar follows: that person does what `why` advises. Otherwise nobody acts after the question.
    :param disturbed: requests may fail, a Machine may be deleted, or a provider may stop. That is drawn apart, so that
        without it a seed stands for the same situation.
    """

    def __init__(self, seed, *, disturbed=True):
        draw = Random(seed)
        self.seed = seed
        self.busy = draw.random() < 0.6
        self.hosts = list(ADDRESSES)[: draw.choice((2, 3))]
        self.terms = draw.choice(("guard", "guard", "deadline", "plain"))
        self.grace = draw.choice((0, 5)) * MINUTE
        self.exchange = draw.random() < 0.25
        self.owner = draw.random() < 0.3
        self.follows = draw.random() < 0.35
        self.takes_back = draw.random() < 0.4
        self.new_hours = draw.choice(((18, 7), (21, 7), (19, 5), (19, 9)))
        self.asked = draw.choice(_EVENINGS) + round(draw.uniform(*draw.choice(_TIMES_ASKED)) * 60) * MINUTE
        # An exchange has no hours to edit.
        acts = draw.sample([act for act in ACTS if act != "hours" or not self.exchange], draw.choice((0, 1, 1, 2, 2)))
        self.acts = sorted(self._draw_act(draw, act) for act in acts)
        self.is_brief = False
        if seed % 10 == 9:
            self._change_the_evening(draw)
        self.outage = self._draw_outage(draw) if draw.random() < 0.55 else None
        if disturbed:
            self._disturb(Random(f"disturbance {seed}"))

    def _disturb(self, draw):
        what = draw.choices((None, REQUESTS_FAIL, DELETION, PROVIDER_DOWN), (4, 1, 1, 1))[0]
        if what == DELETION:
            self.acts = sorted([*self.acts, self._draw_act(draw, what)])
        elif what is not None:
            self.outage = self._draw_outage(draw)._replace(what=what)
        if what == PROVIDER_DOWN:
            self.exchange, self.is_brief = True, False
            self.acts = [act for act in self.acts if act.what != "hours"]

    def _change_the_evening(self, draw):
        """Ask around an opening that has been cancelled, or whose window has been cut to a few minutes."""
        opening = _EVENINGS[0].replace(hour=19)
        self.asked = opening + draw.choice((-20, -10, -5, -2, 1, 5)) * MINUTE
        at = opening - 30 * MINUTE
        start = opening + draw.choice((-MINUTE, _BRIEF, _BRIEF))
        self.is_brief = not self.exchange and draw.random() < 0.4
        change = Event(at, "hours", at) if self.is_brief else Event(at, "override off", start, start + 120 * MINUTE)
        others = draw.sample([act for act in ACTS if act not in _OF_SCHEDULE], draw.choice((0, 0, 1)))
        self.acts = sorted([change, *(self._draw_act(draw, act) for act in others)])

    def _draw_act(self, draw, what):
        at = self.asked - draw.choice(_MINUTES_BEFORE) * MINUTE
        if what not in TIMED:
            return Event(at, what, at)
        start = at + draw.choice((5, 20, 60, 180)) * MINUTE if what == "booking" else at
        return Event(
            at, what, start, start + draw.choice((3, 8) if what == "short reclaim" else (30, 120, 600)) * MINUTE
        )

    def _draw_outage(self, draw):
        age = draw.choice((*_MINUTES_BEFORE, 20, 90))
        if self.acts and draw.random() < 0.4:
            # What is asked for during an outage is what a view most easily takes for done.
            age += (self.asked - self.acts[-1].at) // MINUTE
        start, ends = self.asked - age * MINUTE, age > 1 and draw.random() < 0.3
        return Event(start, draw.choice(OUTAGES), start, start + draw.randrange(1, age) * MINUTE if ends else _NEVER)

    def __str__(self):
        told = [self.terms, f"grace {self.grace // MINUTE}m", "busy" if self.busy else "idle"]
        told += ["exchange"] * self.exchange + ["brief hours"] * self.is_brief
        for event in sorted([*self.acts, *filter(None, [self.outage])]):
            span = "" if event.end == _NEVER else f" {event.start:%H:%M}-{event.end:%H:%M}"
            told.append(f"{event.at:%H:%M} {event.what}{f' {self.new_hours}' if event.what == 'hours' else span}")
        return ", ".join([*told, f"{'an owner' if self.owner else 'an operator'} asks {self.asked:%a %H:%M}"])

    def has(self, *whats, time=None):
        """Whether one of these acts is in effect at a time, or else whether there is one at all."""
        return any(act.what in whats and (time is None or act.is_on(time)) for act in self.acts)

    def end(self, what, time):
        """Note that somebody has ended an act or the outage."""
        self.acts = [act._replace(end=min(act.end, time)) if act.what == what else act for act in self.acts]
        if self.outage is not None and self.outage.what == what:
            self.outage = self.outage._replace(end=min(self.outage.end, time))

    def outage_of(self, host):
        """The outage, also one that has ended, if it concerns a host."""
        return None if self.outage is None or (self.outage.what in OF_SERVER and host == BYSTANDER) else self.outage

    def is_active(self, time):
        """Whether the schedule should be active."""
        overrides = [act for act in self.acts if act.what.startswith("override") and act.at <= time]
        if overrides and overrides[-1].is_on(time):
            return overrides[-1].what == "override on"
        if self.is_brief and self.has("hours", time=time):
            return time.weekday() <= 4 and time.hour == 19 and time.minute * MINUTE < _BRIEF
        opens, closes = self.new_hours if self.has("hours", time=time) else (19, 7)
        if self.exchange:
            return not self.is_in_session(time)
        evening = time if time.hour >= opens else time - timedelta(days=1)
        return evening.weekday() <= 4 and not closes <= time.hour < opens

    def is_in_session(self, time):
        """Whether the exchange is open, with its margins."""
        return time.weekday() <= 4 and 7 <= time.hour < 19

    def is_replaced(self, act, time):
        """Whether an act is a reclaim that a second one has replaced by a time."""
        later = self.acts[self.acts.index(act) + 1 :]
        return act.what in RECLAIMS and any(each.what in RECLAIMS and each.at <= time for each in later)

    def wanted(self, host, time):
        """Whether people and the schedule want a host lent at a time; None if either is right."""
        reclaims = [act for act in self.acts if act.what in RECLAIMS and not self.is_replaced(act, time)]
        kept = any(act.is_on(time) for act in reclaims) or self.has("kill switch", "booking", time=time)
        if host != BYSTANDER and kept:
            return False
        if host == HOST and self.has("hold", time=time):
            return None
        if host == HOST and self.has("disable", "remove", time=time):
            return False
        return self.is_active(time) and (host != COPY or self.has("duplicate", time=time))
