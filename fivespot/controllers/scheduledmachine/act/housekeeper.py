"""Periodic work that concerns no single machine: noticing a clock that was set or a broken watch, and orphans."""

from __future__ import annotations

from typing import Final

import structlog

from fivespot.runtime import Key, ManagerContext, Result

from ..limits.restrictions import Restrictions
from ..observe.informers import MachineInformers
from ..timings import Timings
from .orphan_release import OrphanRelease
from .orphans import OrphanSearch
from .stray_hooks import remove_stray_hooks

HOUSEKEEPING: Final = Key("", "housekeeping")
"""The key under which this work runs in the controller's queue."""

_CLOCK_JUMP: Final = 2.0
"""Seconds by which the wall clock has to move against the loop's for it to count as set."""

_log = structlog.get_logger("fivespot.scheduledmachine")


class Housekeeper:
    """The reconciler of :data:`HOUSEKEEPING`."""

    def __init__(
        self, context: ManagerContext, informers: MachineInformers, timings: Timings, restrictions: Restrictions
    ) -> None:
        self._clock = context.clock
        self._context = context
        self._informers = informers
        self._timings = timings
        self._restrictions = restrictions
        self._orphans = OrphanSearch(
            context.client,
            context.clock,
            informers,
            informers.scheduled_machines,
            timings,
            context.settings.namespaces,
            dry_run=context.settings.dry_run,
            release=OrphanRelease(context, informers, restrictions).release,
        )
        self._clock_offset: float | None = None
        self._next_search = 0.0
        self._next_hook_search = 0.0

    def begin_term(self) -> None:
        """Start over at the beginning of a term of leadership."""
        self._clock_offset = None
        self._informers.note_outages(self._clock.monotonic() - self._timings.outage_limit)
        self._next_search = self._clock.monotonic() + self._timings.orphan_age

    async def run(self) -> Result:
        """Do what is due."""
        now = self._clock.monotonic()
        offset = self._clock.now().timestamp() - now
        if self._clock_offset is not None and abs(offset - self._clock_offset) > _CLOCK_JUMP:
            # Timers run on the loop's clock, and status shows instants of the wall clock.
            _log.warning("the wall clock was set", by=round(offset - self._clock_offset, 3))
            self._informers.enqueue_all()
        self._clock_offset = offset
        self._informers.note_outages(now - self._timings.outage_limit)
        self._informers.close_unnamed()
        if now >= self._next_hook_search and not self._context.settings.dry_run:
            self._next_hook_search = now + self._timings.hook_search
            await remove_stray_hooks(self._context.client, self._informers)
        if now >= self._next_search and not self._restrictions.stopped:
            self._next_search = now + self._timings.orphan_search
            await self._orphans.remove()
        return Result(requeue_after=self._timings.clock_check)
