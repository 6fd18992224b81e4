"""What happens on a day of hand-backs, drawn from its seed. Times are seconds from the start of the day."""

from __future__ import annotations

from dataclasses import dataclass, field
from math import inf
from random import Random

from .histories import History
from .spans import Spans

__all__ = ["END", "DayPlan", "Loan", "Said", "Work", "draw_day", "draw_work"]

_ROUND = 3000
"""Each schedule opens and closes once in a round. Closes fall on few instants, so that machines go together."""
_ROUNDS = 2
END = _ROUNDS * _ROUND + 600
"""From here on every schedule is closed, and nothing disturbs."""


@dataclass(frozen=True)
class Said:
    """The status of a schedule."""

    active: bool
    since: float
    announced: float | None = None
    ready: bool = True


@dataclass(frozen=True)
class Work:
    """What keeps one Machine, in seconds from its deletion.

    :ivar job: until a Pod that asks to be waited for has ended.
    :ivar lost: when its node is not ready, in seconds from its first readiness.
    """

    job: float
    volume: float
    hook: float
    hook_kind: str
    lost: tuple[float, float] | None


@dataclass
class Loan:
    """One ScheduledMachine, its schedule and what its users do.

    :ivar windows: if there are any, they are those of a TimeBasedSpotSchedule, which it follows through a
        ManualSchedule. Otherwise the day plays its provider.
    :ivar at_once: whether its reclaims skip the grace.
    :ivar keeps: whether it has ``onScheduleFailure: Keep``.
    """

    name: str
    deadline: int
    reserve: int
    min_drain: int
    drain: int
    grace: int
    ready_timeout: int
    boot: int
    teardown: int
    at_once: bool
    keeps: bool = False
    schedule: History[Said] = field(default_factory=History, repr=False)
    windows: list[tuple[int, int]] = field(default_factory=list)
    held: Spans = field(default_factory=Spans)
    reclaimed: Spans = field(default_factory=Spans)
    disabled: Spans = field(default_factory=Spans)


@dataclass
class DayPlan:
    """The loans, and what the administrator and the managers do.

    :ivar limited: whether only one deletion may begin in a minute.
    :ivar elected: whether a second manager stands by.
    :ivar killed: when the leading manager is dead.
    """

    loans: list[Loan] = field(repr=False)
    shortest_grace: int
    limited: bool
    elected: bool
    stopped: Spans
    killed: Spans


def draw_day(random: Random) -> DayPlan:
    closes = [number * _ROUND + random.choice((2100, 2400)) for number in range(_ROUNDS)]
    return DayPlan(
        [_loan(random, number, closes) for number in range(4)],
        shortest_grace=random.choice((0, 0, 0, 120)),
        limited=random.random() < 0.25,
        elected=random.random() < 0.3,
        stopped=_around(random, closes, 0.12),
        killed=_around(random, closes, 0.5, lengths=(0.5, 20, 100, 400, 700)),
    )


def draw_work(random: Random) -> Work:
    lost = (random.uniform(10, 1200), random.choice((20, 200, 600)))
    return Work(
        job=random.choice((0, 15, 100, 250, inf, inf)),
        volume=random.choice((0, 0, 130, inf)),
        hook=random.choice((30, 400)) if random.random() < 0.12 else 0,
        hook_kind=random.choice(("pre-drain", "pre-terminate")),
        lost=lost if random.random() < 0.15 else None,
    )


def _loan(random, number, closes):
    reserve = random.choice((60, 120, 120, 180))
    loan = Loan(
        f"web-{number}",
        deadline=random.choice((0, 0, 0, 120, 300, 600)),
        reserve=reserve,
        min_drain=random.choice((30, 60)),
        drain=random.choice((0, 45, 180, 300, 300)),
        grace=random.choice((0, 60, 300)),
        ready_timeout=random.choice((180, 300)),
        boot=random.choice((5, 5, 60, 60, 400)),
        teardown=random.choice((0, 10, 10, reserve - 45, reserve - 45, reserve + 100)),
        at_once=random.random() < 0.5,
        held=_around(random, closes, 0.12),
        reclaimed=_around(random, closes, 0.15),
        disabled=_around(random, closes, 0.08),
    )
    loan.schedule.record(0, Said(False, 0))
    for close in closes:
        opening = close - random.choice((120, 420, 1500, 1800, 1800, 1800, 1800, 1800))
        if number == 0:
            loan.windows.append((opening, close))
        story = "kept" if number == 0 else random.choice(_STORIES)
        for begin, said in _window(random, story, opening, close):
            loan.schedule.record(begin, said)
    loan.keeps = Random(repr((number, closes, loan.drain, loan.teardown))).random() < 0.4
    return loan


_STORIES = (
    "kept",
    "kept",
    "unannounced",
    "short notice",
    "later",
    "earlier",
    "surprise",
    "withdrawn",
    "stale",
    "unready",
)


def _window(random, story, opening, close):
    """Return the statuses of a schedule that opens and closes, with the instants at which they are written."""
    turn = max(opening + 7, close - random.randint(10, 900))
    off = random.choice((40, 200, 500))
    early = max(turn + 5, close - off)
    announced = {
        "kept": [(opening, close)],
        "unannounced": [(opening, None)],
        "short notice": [(opening, None), (turn, close)],
        "later": [(opening, early), (turn, close)],
        "earlier": [(opening, close + off), (turn, close)],
        "surprise": [(opening, close + off)],
        "withdrawn": [(opening, early), (turn, None)],
        "stale": [(opening, early)],
        "unready": [(opening, close), (turn, close), (early, close)],
    }[story]
    written = [(at, Said(True, opening, instant, ready=(story, at) != ("unready", turn))) for at, instant in announced]
    return [*written, (close, Said(False, close))]


def _around(random, closes, chance, lengths=(40, 200, 500, 900)):
    """Return times near closes. They begin between two seconds, so that no rule has to break a tie."""
    begins = [close + random.randint(-800, 200) + 0.5 for close in closes if random.random() < chance]
    return Spans((begin, min(END, int(begin + random.choice(lengths)))) for begin in begins)
