"""A run of ``fivespot top``: informers, the server's clock, and the screen."""

from __future__ import annotations

import asyncio
import itertools
from contextlib import suppress
from datetime import datetime
from typing import Final

from fivespot.cli.shared.board.feed import ActivityFeed, JsonLines, Lines, logs_to
from fivespot.cli.shared.board.informers import BoardInformers
from fivespot.cli.shared.board.keys import on_keys
from fivespot.cli.shared.board.model import Board, short_time
from fivespot.cli.shared.cluster.kinds import SCHEDULED_MACHINE
from fivespot.cli.shared.cluster.server_time import server_clock
from fivespot.cli.shared.cluster.session import NOT_INSTALLED, Session
from fivespot.cli.shared.cluster.zones import zone_of_namespace
from fivespot.runtime import ApiError, Cache, ConfigError, FivespotError
from fivespot.runtime.clock import system_random
from fivespot.runtime.errors import NotServedError
from fivespot.runtime.manager.entrypoint import stop_on_signals
from fivespot.runtime.objects import rfc3339
from fivespot.schedule import load_zone
from fivespot.views.leaders import NO_LAPSE, lapsed, read_leases
from fivespot.views.leftover_nodes import read_leftover_nodes
from fivespot.views.wall_clock import local

_FRAME: Final = 0.5
_HEARTBEAT: Final = 5.0
"""Seconds between two readings of the server's clock, and the limit of one. A silent watch takes far longer to fail."""
_BEATS_PER_DISCOVERY: Final = 6
_KEYS: Final = " up/down scroll   ? legend   q quit "


class Monitor:
    """Shows the cluster until it is told to stop.

    :param output: ``screen``, ``text`` or ``json``.
    """

    def __init__(self, session: Session, all_namespaces: bool, output: str) -> None:
        self._session = session
        self._namespace = None if all_namespaces else session.namespace
        self._zone = load_zone("UTC")
        self._screen = output == "screen"
        self._clock = session.client.clock
        self._stop = asyncio.Event()
        self._outage = ""
        self._feed: ActivityFeed
        if output == "json":
            self._feed = JsonLines(lambda: rfc3339(self._clock.now()), self._stop.set)
        else:
            self._feed = ActivityFeed(self._stamp) if self._screen else Lines(self._stamp, self._stop.set)
        self._board = Board(self._feed.saw, rfc3339 if output == "json" else self._short, namespaces=all_namespaces)

    async def run(self) -> None:
        """Run until q or a signal. :raises ConfigError: ScheduledMachines cannot be listed."""
        session = self._session
        try:
            # A mistake is better reported in one line than on an empty board.
            await session.client.page(SCHEDULED_MACHINE.resource, self._namespace, metadata_only=True, limit=1)
        except NotServedError as error:
            raise ConfigError(NOT_INSTALLED) from error
        self._clock = await server_clock(session.connection)
        self._zone = await zone_of_namespace(session, self._namespace)
        # The board reports the informers' problems itself.
        with logs_to(None):
            async with Cache(session.client, clock=session.client.clock, rng=system_random()) as cache:
                informers = BoardInformers(self._board, cache, self._namespace)
                await informers.discover(session)
                await asyncio.gather(self._read_leases(), self._read_nodes())
                stop_on_signals(self._stop)
                cache.spawn(self._keep_in_touch(informers), "heartbeat")
                if self._screen:
                    cache.spawn(self._show(informers), "screen")
                await self._stop.wait()

    async def _keep_in_touch(self, informers: BoardInformers) -> None:
        reported = ""
        for beat in itertools.count(1):
            await asyncio.sleep(_HEARTBEAT)
            try:
                async with asyncio.timeout(_HEARTBEAT):
                    self._clock = await server_clock(self._session.connection)
                    # A Lease takes a minute to lapse, but a manager that is back should show at once.
                    if beat % _BEATS_PER_DISCOVERY == 0 or self._board.leaders != NO_LAPSE:
                        await self._read_leases()
                self._outage = ""
                if beat % _BEATS_PER_DISCOVERY == 0:
                    with suppress(ApiError):
                        await informers.discover(self._session)
                    await self._read_nodes()
            except (FivespotError, TimeoutError):
                self._outage = self._outage or f"out of date: no answer from the API server since {self._stamp()}"
            problem = self._outage or informers.problem()
            if problem != reported:
                self._feed.note(problem or "up to date again")
                reported = problem

    async def _read_leases(self) -> None:
        """Tell the board whether the manager or Cluster API has stopped. Only its rows show that, and lines do not."""
        if self._screen:
            self._board.leaders = lapsed(await read_leases(self._session.client), self._clock.now())

    async def _read_nodes(self) -> None:
        """Tell the board which servers run as a Node without a Machine, which also only its rows show."""
        if self._screen:
            self._board.leftovers = await read_leftover_nodes(self._session.client, self._namespace)

    async def _show(self, informers: BoardInformers) -> None:
        from fivespot.cli.shared.board.view import BoardView, Frame  # noqa: PLC0415 - lines do not need rich

        def draw() -> None:
            now = self._local(self._clock.now())
            where = f"namespace {self._namespace}" if self._namespace else "all namespaces"
            title = f"fivespot top   {now:%a %H:%M:%S} {self._zone.name}   {where}   {self._session.connection.server}"
            alert = self._outage or informers.problem() or ("loading..." if informers.loading else "")
            view.draw(Frame(now, title, _KEYS, alert))

        with BoardView(self._board, self._feed) as view, on_keys({**view.actions, "q": self._stop.set}, draw):
            while informers.loading:
                draw()
                await asyncio.sleep(_FRAME / 5)
            # The first lists are no changes.
            self._feed.lines.clear()
            while True:
                draw()
                await asyncio.sleep(_FRAME)

    def _local(self, instant: datetime) -> datetime:
        return local(self._zone, instant)

    def _stamp(self) -> str:
        return f"{self._local(self._clock.now()):%a %H:%M:%S}"

    def _short(self, instant: datetime) -> str:
        return short_time(self._local(instant), self._clock.now())
