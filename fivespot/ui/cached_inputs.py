"""The inputs of an explanation, read from informers."""

from __future__ import annotations

import asyncio
from collections.abc import Iterable, Mapping
from contextlib import suppress
from typing import Final

from fivespot.controllers.scheduledmachine import (
    CHILDREN,
    CLUSTER,
    CLUSTER_KIND,
    MACHINE,
    MACHINE_KIND,
    NamedKind,
    machine_version,
)
from fivespot.runtime import Cache, GroupKind, Informer, KindAbsent, KindUnknown, Projection
from fivespot.runtime.objects import KindState
from fivespot.views.explanation.live import LiveKind, LiveObjects

from .definitions import Definitions

_PATIENCE: Final = 1.0
"""Seconds to wait for new informers. After that the explanation says what is not listed yet."""


class CachedInputs:
    """Implements :class:`~fivespot.views.explanation.judge.ExplanationInputs`.

    Informers are opened on first use with the machine controller's own projections, so in a manager they are shared.

    :param schedules: the informers of schedules, by kind.
    """

    unread = ()

    def __init__(
        self, cache: Cache, definitions: Definitions, schedules: Mapping[str, Informer], capi_version: str | None
    ) -> None:
        self._cache = cache
        self._definitions = definitions
        self._schedules = schedules
        self._opened: dict[tuple[GroupKind, str], Informer] = {}
        self._fresh: list[Informer] = []
        self.capi_version = capi_version
        self.plurals: dict[GroupKind, str] = {}

    @property
    def machines(self) -> Informer | None:
        state = self.lookup(MACHINE_KIND)
        version = machine_version(state, self.capi_version) if isinstance(state, KindState) else ""
        return self._open(MACHINE_KIND, MACHINE, version) if version else None

    @property
    def clusters(self) -> Informer | None:
        return self._open(CLUSTER_KIND, CLUSTER, "")

    def lookup(self, gk: GroupKind) -> KindState | KindAbsent | KindUnknown:
        state = self._definitions.lookup(gk)
        if isinstance(state, KindState):
            self.plurals[gk] = state.crd_name
        else:
            self.plurals.pop(gk, None)
        return state

    def in_group(self, group: str) -> tuple[KindState, ...] | KindUnknown:
        return self._definitions.in_group(group)

    def schedules(self, gk: GroupKind) -> LiveKind | None:
        return _as_open(self._schedules.get(gk.kind))

    def children(self, gk: GroupKind) -> LiveKind | None:
        return _as_open(self._opened.get((gk, CHILDREN.name)))

    def require(self, schedule: GroupKind, children: Iterable[NamedKind]) -> None:
        for named in children:
            self._open(named.group_kind, CHILDREN, named.version)

    async def complete(self) -> bool:
        fresh, self._fresh = self._fresh, []
        if not fresh and not self._definitions.pending:
            return False
        with suppress(TimeoutError):
            async with asyncio.timeout(_PATIENCE):
                await self._definitions.complete()
                for informer in fresh:
                    await informer.wait_synced()
                return True
        return bool(fresh)

    def release(self) -> None:
        """Release all informers; the next use opens them again."""
        while self._opened:
            self._opened.popitem()[1].release()

    def _open(self, gk: GroupKind, projection: Projection, version: str) -> Informer | None:
        state, key = self.lookup(gk), (gk, projection.name)
        served = state.served if isinstance(state, KindState) and state.established else ()
        if key in self._opened and self._opened[key].resource.version not in served:
            self._opened.pop(key).release()
        if key not in self._opened and isinstance(state, KindState) and served:
            resource = state.resource(version if version in served else None)
            self._opened[key] = self._cache.informer(resource, projection=projection)
            self._fresh.append(self._opened[key])
        return self._opened.get(key)


def _as_open(informer: Informer | None) -> LiveKind | None:
    if informer is None:
        return None
    if not informer.synced and (error := informer.status.last_error) is not None:
        # The refusal may be the viewer's alone, so it must not be explained as a failure of the controller.
        return LiveKind(informer.resource, LiveObjects(informer.resource, last_error=error))
    return LiveKind(informer.resource, informer)
