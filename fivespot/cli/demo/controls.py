"""The controls of the demo: its pace, and the operator who changes objects by script or by key."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from datetime import datetime, timedelta
from typing import Final

from fivespot.cli.board.feed import ActivityFeed
from fivespot.cli.board.model import Board
from fivespot.lending.kinds import MACHINES, LendableKind
from fivespot.lending.status import read_instant
from fivespot.runtime import ApiError, Client, Key, merge_patch
from fivespot.testing.virtual_time import PacedLoop

from .sample import OperatorAction, acts, kill_switch

_SPEEDS: Final = (1, 10, 30, 60, 120, 300, 600, 1200, 3600)
_LEAD: Final = 2.0
"""Real seconds before an event at which a skip stops, so that the event itself can be watched."""
_LONGEST_SKIP: Final = timedelta(days=3)


class Controls:
    """Changes the pace of the running :class:`PacedLoop`, and objects.

    :param midnight: the start of the first day.
    :param speed_changed: receives each new speed.
    """

    def __init__(
        self,
        client: Client,
        board: Board,
        feed: ActivityFeed,
        midnight: datetime,
        speed_changed: Callable[[float], None],
    ) -> None:
        loop = asyncio.get_running_loop()
        assert isinstance(loop, PacedLoop)
        self._loop = loop
        self._client = client
        self._board = board
        self._feed = feed
        self._script = [(midnight + act.after, act) for act in acts(midnight)]
        self._speed_changed = speed_changed
        self._switches: asyncio.Queue[Key] = asyncio.Queue()

    @property
    def pace(self) -> str:
        return "PAUSED" if self._loop.paused else "skipping" if self._loop.skipping else f"time x {self._loop.speed:g}"

    def faster(self) -> None:
        self._set_speed(min((speed for speed in _SPEEDS if speed > self._loop.speed), default=_SPEEDS[-1]))

    def slower(self) -> None:
        self._set_speed(max((speed for speed in _SPEEDS if speed < self._loop.speed), default=_SPEEDS[0]))

    def toggle_pause(self) -> None:
        self._loop.paused = not self._loop.paused

    def resume(self) -> None:
        self._loop.paused = False

    def skip(self) -> None:
        """Run ahead to the next change of a schedule, end of a grace period or hold, or action of the operator."""
        self.resume()
        if self._loop.skipping:
            return
        now, lead = self._client.clock.now(), timedelta(seconds=_LEAD * self._loop.speed)
        machines = self._board.machines.values()
        due = [
            *(instant for instant, _ in self._script),
            *(row.next for row in self._board.schedules.values()),
            *(row.status.next_cleanup for row in machines),
            *(row.status.handback_start for row in machines),
            *(each.until for row in machines for each in row.reclaims),
            *(read_instant(row.status.raw.get("bookedUntil")) for row in machines),
            *(row.pause.until for row in machines if row.pause),
        ]
        ahead = [instant - lead - now for instant in due if instant is not None and instant > now + lead]
        self._loop.skip(min([*ahead, _LONGEST_SKIP]).total_seconds())

    def toggle_kill_switch(self, row: tuple[LendableKind, Key] | None) -> None:
        if row is not None and row[0] is MACHINES:
            self._switches.put_nowait(row[1])

    async def run(self) -> None:
        """Perform the script's actions at their times, and those of keys, until cancelled."""
        async with asyncio.TaskGroup() as group:
            group.create_task(self._follow_script())
            while True:
                row = self._board.machines.get(await self._switches.get())
                if row is not None:
                    await self._perform(kill_switch(row.key.name, on=not row.kill_switch))

    async def _follow_script(self) -> None:
        for instant, act in self._script:
            await asyncio.sleep(max(0.0, (instant - self._client.clock.now()).total_seconds()))
            await self._perform(act)

    async def _perform(self, act: OperatorAction) -> None:
        self._feed.act(act.command)
        client, resource = self._client, act.resource
        try:
            found = await client.get(resource, act.key)
            if act.change is None:
                await client.delete(resource, act.key, uid=found.head.uid)
            elif "overrides" in act.change["spec"]:
                # Applied, so that the visitor's own overrides stay.
                body = {"apiVersion": resource.api_version, "kind": resource.kind, "metadata": {"name": act.name}}
                await client.apply(resource, act.key, body | act.change, force=True, field_manager="demo-operator")
            else:
                await client.patch(resource, act.key, merge_patch(act.change))
        except ApiError as error:
            # The visitor may have deleted the object.
            self._feed.note(str(error))

    def _set_speed(self, speed: float) -> None:
        self._loop.speed = speed
        self._speed_changed(speed)
