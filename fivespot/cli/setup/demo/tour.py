"""The text below the board: the chapter of a story, or the guided tour of the scenario ``office``.

The tour makes one suggestion at a time, and the next when the board shows that it was followed.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from datetime import datetime
from typing import Final

from fivespot.cli.shared.board.model import Board
from fivespot.lending.kinds import ScheduleId
from fivespot.runtime import Key
from fivespot.verdicts.overrides import OVERRIDDEN

from .sample import MARKET, NAMESPACE, Chapter

FIRST_MACHINE: Final = Key(NAMESPACE, "web-1")
"""The machine under the cursor at the start."""


@dataclass(frozen=True, slots=True)
class TourStop:
    """A suggestion.

    :param command: to be run in a second terminal.
    :param done: whether it was followed; None where the board cannot tell.
    """

    text: str
    command: str = ""
    done: Callable[[Board], bool] | None = None


def _first_is_up(board: Board) -> bool:
    row = board.machines.get(FIRST_MACHINE)
    return row is not None and row.health.lent and row.health.as_wanted


def _first_is_killed(board: Board) -> bool:
    row = board.machines.get(FIRST_MACHINE)
    return row is not None and row.inputs.own.switches.kill_switch


def _market_is_overridden(board: Board) -> bool:
    row = board.schedules.get(ScheduleId(NAMESPACE, MARKET.kind, "new-york"))
    return row is not None and row.reason == OVERRIDDEN


STOPS: Final = (
    TourStop("At 08:00 office-hours becomes active. Watch web-1, web-2 and web-3 come up.", done=_first_is_up),
    TourStop("Press k: the kill switch takes web-1 down at once, whatever its schedule says.", done=_first_is_killed),
    TourStop("Press k again: the schedule decides, and web-1 comes back.", done=_first_is_up),
    TourStop("Why is pricing-1 down? Ask in a second terminal:", "fivespot why pricing-1"),
    TourStop(
        "Run the pricing machines for a day, whether New York is open or not:",
        "fivespot override set cms/new-york --on --for 1d",
        _market_is_overridden,
    ),
    TourStop(
        "Keep web-1 as it is until late in the evening:",
        'fivespot hold web-1 --until 23:00 --reason "heap dump"',
        lambda board: any(row.paused for row in board.machines.values()),
    ),
    TourStop("You own pricing-1. Open the address above in a browser, choose My servers, and take it back."),
    TourStop("Press space to skip through the day. kubectl works too, and so does:", "fivespot tree"),
)


class Tour:
    """The position in :data:`STOPS`. The last stop stays."""

    def __init__(self, board: Board) -> None:
        self._board = board
        self._index = 0

    def advance(self) -> None:
        """Go to the next stop; after the last one, to the first."""
        self._index = (self._index + 1) % len(STOPS)

    def lines(self) -> list[str]:
        """Move on if the suggestion was followed, and return the heading and the lines of the current one."""
        done = STOPS[self._index].done
        if done is not None and done(self._board):
            self.advance()
        stop = STOPS[self._index]
        commands = [f"$ {stop.command}"] if stop.command else []
        return [f"try this next ({self._index + 1} of {len(STOPS)}; Enter moves on)", stop.text, *commands]


def story_lines(chapters: Sequence[Chapter], board: Board, now: datetime) -> list[str]:
    """Return the heading and the lines of the chapter that began last."""
    index = sum(chapter.at <= now for chapter in chapters[1:])
    chapter = chapters[index]
    commands = [f"$ {chapter.command}"] if chapter.command else []
    return ["what is happening", chapter.tell(board), *commands]
