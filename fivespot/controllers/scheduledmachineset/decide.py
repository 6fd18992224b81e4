"""Decides what a set does to its ScheduledMachines. Pure: a snapshot goes in, the steps come out.

Ids such as D3 in comments are those of the contract.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from datetime import datetime
from enum import IntEnum

import msgspec

from .hosts import Host, SetSpec
from .member import Member, Note
from .turns import next_change, turns

__all__ = ["Action", "Obstacle", "Plan", "Snapshot", "Step", "decide", "is_kept"]


class Action(IntEnum):
    """A write to one ScheduledMachine, the most urgent first.

    Stops and turns are writes of their own, so that they pass where the API server refuses an edited spec.
    """

    STOP = 1
    GATE = 2
    TURN = 3
    CREATE = 4
    UPDATE = 5
    RELEASE = 6
    DELETE = 7


class Step(msgspec.Struct, frozen=True):
    """One write.

    :param stops: for ``STOP``, the fields to set.
    :param gated: for ``CREATE``, whether the host has to wait for its turn.
    """

    action: Action
    name: str
    stops: frozenset[str] = frozenset()
    gated: bool = False


class Obstacle(msgspec.Struct, frozen=True):
    """A step that failed.

    :param due: when it is tried again, on the monotonic clock.
    :param lasting: only a person can help.
    """

    note: Note
    due: float
    lasting: bool


class Snapshot(msgspec.Struct, frozen=True, kw_only=True):
    """A set and its members at one instant.

    :param hold: why an administrator holds back everything but stops and turns; "" if there is no such hold.
    :param stopped: that hold is the stop on the Lease, which of all stops lets only the kill switch pass.
    :param resting: hosts that failed in their turn, with the time on the monotonic clock until which they get no other.
    """

    spec: SetSpec
    members: Mapping[str, Member]
    now: datetime
    monotonic: float = 0.0
    deleting: bool = False
    hold: str = ""
    stopped: bool = False
    obstacles: Mapping[tuple[Action, str], Obstacle] = {}
    resting: Mapping[str, float] = {}

    @property
    def hosts(self) -> Mapping[str, Host]:
        """The hosts that should have a member. Admission does not judge edits of a set that is being deleted."""
        return {} if self.deleting else self.spec.hosts


class Plan(msgspec.Struct, frozen=True):
    """The outcome of :func:`decide`.

    :param steps: to be taken now; at most one for each host.
    :param needed: every step that is outstanding, also those that have to wait.
    :param wait: seconds after which the plan changes by itself.
    """

    steps: tuple[Step, ...]
    needed: tuple[Step, ...]
    wait: float | None


def decide(s: Snapshot) -> Plan:
    """Return the plan for one set."""
    waits = {step: each.due - s.monotonic for step, each in s.obstacles.items() if each.due > s.monotonic}
    waits |= {(Action.TURN, name): due - s.monotonic for name, due in s.resting.items() if due > s.monotonic}
    blocked = {name for action, name in waits if action in (Action.CREATE, Action.TURN)}
    free = turns(s.spec, s.members, blocked, s.now)
    unlisted = [member for name, member in s.members.items() if name not in s.hosts and not member.obj.head.deleting]
    needed = [step for host in s.hosts.values() for step in _listed(s, host, free=host.name in free)]
    needed += [step for member in unlisted for step in _unlisted(s, member)]
    needed.sort(key=lambda step: step.action)
    steps: dict[str, Step] = {}
    for step in needed:
        if (step.action, step.name) not in waits and not _held(s, step):
            steps.setdefault(step.name, step)
    ends = [member.held_until(s.now) for member in unlisted]
    ends += [next_change(s.members, s.now)] if s.spec.max_starting else []
    wait = min([*waits.values(), *((end - s.now).total_seconds() for end in ends if end)], default=None)
    return Plan(tuple(steps.values()), tuple(needed), wait)


def is_kept(s: Snapshot, member: Member) -> bool:
    """D4: whether an unlisted member outlives its machine, because a list that returns would undo somebody's stop."""
    stopped = not member.stops.issubset(member.applied.stops) or member.held_until(s.now) is not None
    return stopped and not s.deleting


def _held(s: Snapshot, step: Step) -> bool:
    if step.action is Action.STOP:
        return s.stopped and "killSwitch" not in step.stops
    return bool(s.hold) and step.action > Action.TURN


def _listed(s: Snapshot, host: Host, *, free: bool) -> Iterator[Step]:
    member = s.members.get(host.name)
    if member is None:
        yield Step(Action.CREATE, host.name, gated=not free)
        return
    if member.obj.head.deleting:
        return
    if missing := s.spec.stops - member.stops:
        yield Step(Action.STOP, host.name, missing)
    if member.gated == free:
        yield Step(Action.TURN if free else Action.GATE, host.name)
    current = (member.applied.revision, member.admission) == (host.revision, s.spec.admission)
    if not current or not s.spec.stops.issuperset(member.applied.stops):
        yield Step(Action.UPDATE, host.name)


def _unlisted(s: Snapshot, member: Member) -> Iterator[Step]:
    if s.spec.keep:
        yield Step(Action.RELEASE, member.name)
        return
    if s.spec.max_starting and not member.gated and not s.deleting:
        yield Step(Action.GATE, member.name)
    if missing := (s.spec.stops | {"enabled"}) - member.stops:
        # D3: deleting it at once would skip grace and the limit on deletions.
        yield Step(Action.STOP, member.name, missing)
    elif member.down and not is_kept(s, member):
        yield Step(Action.DELETE, member.name)
