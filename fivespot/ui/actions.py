"""``POST /reclaims``: an owner takes a server back, books it, changes the end, or undoes that.

Every request to the API server carries the viewer's own token. So RBAC and the admission policies judge the viewer, the
audit log names them, and the manager needs no right for this.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Mapping
from contextlib import AbstractAsyncContextManager, suppress
from dataclasses import replace
from datetime import UTC, datetime
from typing import Annotated, Final, TypeAlias
from urllib.parse import urlsplit

import msgspec
from aiohttp import web

from fivespot.contract import clean
from fivespot.contract.reclaim import read_reclaims
from fivespot.lending.bookings import MAX_RECLAIMS, Changes, add_reclaim, drop_expired, drop_reclaims, new_reclaim
from fivespot.lending.kinds import MACHINES
from fivespot.lending.owners import owners_of
from fivespot.runtime import ApiError, Client, ConfigError, ConflictError, FivespotError, Key, Object, merge_patch
from fivespot.runtime.objects import UNDECODABLE

from .viewers import Denied, Viewer, Viewers

ActAs: TypeAlias = Callable[[Viewer, str], AbstractAsyncContextManager[Client]]
"""Opens a client that the API server takes for a viewer, given their Authorization header."""

_SECONDS: Final = 20.0
_AT_ONCE: Final = 4
_ATTEMPTS: Final = 5
"""The controllers write the status of a machine that is changing, which makes a patch conflict."""
_Instant = Annotated[int, msgspec.Meta(ge=0, lt=2**33)]
_Name = Annotated[str, msgspec.Meta(pattern=r"\A[a-z0-9]([-a-z0-9.]*[a-z0-9])?\Z", max_length=253)]


class _Span(msgspec.Struct, forbid_unknown_fields=True):
    """Seconds since the epoch. Without a start it begins now, with no grace period; without an end it lasts."""

    start: _Instant | None = None
    until: _Instant | None = None


class _Action(msgspec.Struct, forbid_unknown_fields=True):
    """The body of a request, which is carried out whole or not at all.

    :param end: the names of reclaims to remove.
    :param until: new ends, by the names of reclaims.
    """

    namespace: _Name
    name: _Name
    add: Annotated[list[_Span], msgspec.Meta(max_length=MAX_RECLAIMS)] = []
    end: Annotated[list[str], msgspec.Meta(max_length=MAX_RECLAIMS)] = []
    until: Annotated[dict[str, _Instant], msgspec.Meta(max_length=MAX_RECLAIMS)] = {}
    reason: Annotated[str, msgspec.Meta(max_length=200)] = ""


class Actions:
    """Carries out the requests of owners.

    :param act_as: None refuses all requests.
    :param speed: the most seconds that pass on the loop's clock in a real one.
    """

    def __init__(self, viewers: Viewers, act_as: ActAs | None, speed: float) -> None:
        self._viewers = viewers
        self._act_as = act_as
        self._seconds = _SECONDS * speed
        self._slots = asyncio.Semaphore(_AT_ONCE)

    async def carry_out(self, request: web.Request) -> None:
        """Authenticate a request and write its change of reclaims. :raises Denied: with a message for the owner."""
        if self._act_as is None:
            raise Denied(403, "this page is read-only; an administrator turns its actions on with --ui-actions")
        _require_own_page(request)
        authorization = request.headers.get("authorization", "")
        viewer = await self._viewers.identify(authorization)
        try:
            async with asyncio.timeout(self._seconds):
                action = _read(await request.read())
                async with self._slots, self._act_as(viewer, authorization) as client:
                    await _write(client, viewer, action)
        except ConfigError as error:
            raise Denied(422, str(error)) from error
        except (FivespotError, TimeoutError) as error:
            if isinstance(error, ApiError) and error.status < 500:
                raise Denied(error.status, f"the cluster refused this: {clean(error.message, 600)}") from error
            raise Denied(503, "the cluster did not answer; if the change does not appear, try again") from error


def _require_own_page(request: web.Request) -> None:
    """Refuse what another site can make a browser send. A proxy would add the viewer's token to that too."""
    site, origin = request.headers.get("sec-fetch-site"), request.headers.get("origin")
    own = origin is None
    with suppress(ValueError):
        own = site == "same-origin" if site is not None else own or urlsplit(origin or "").netloc == request.host
    if not own:
        raise Denied(403, "requests from other sites are refused")
    # No form can send this type, and another site's script needs a preflight request, which is never granted.
    if request.content_type != "application/json":
        raise Denied(415, "send the request as application/json")


def _read(body: bytes) -> _Action:
    try:
        return msgspec.json.decode(body, type=_Action)
    except UNDECODABLE as error:
        raise Denied(400, f"the request cannot be read: {clean(str(error), 200)}") from error


async def _write(client: Client, viewer: Viewer, action: _Action) -> None:
    key = Key(action.namespace, action.name)
    for _ in range(_ATTEMPTS):
        machine = await client.get(MACHINES.resource, key)
        changes = _changes(machine, viewer, action, client.clock.now())
        with suppress(ConflictError):
            if changes:
                patch = merge_patch({"metadata": {"annotations": changes}}, machine.head)
                await client.patch(MACHINES.resource, key, patch)
            return
    raise Denied(409, f"{action.name} is changing at the moment; try again")


def _changes(machine: Object, viewer: Viewer, action: _Action, now: datetime) -> Changes:
    """Return the change of the annotations. The page does no more for an administrator than for an owner."""
    if not owners_of(machine.decode().get("spec", {})).include(viewer.user, viewer.groups):
        raise Denied(403, f"{action.name} is not yours: its owners include neither you nor one of your groups")
    stored = machine.head.annotations
    named = {each.name: each for each in read_reclaims(stored) if each.name}
    ended = [each for each in named.values() if each.name in action.end or each.name in action.until]
    if other := next((each for each in ended if not each.is_by(viewer.user)), None):
        raise Denied(403, f"{other.by or 'somebody else'} has made this booking, so you cannot undo or change it")
    changes = drop_expired(stored, now, by=viewer.user) | drop_reclaims(ended)
    for name, seconds in action.until.items():
        before = named.get(name)
        if before is None or before.expired(now):
            raise Denied(409, "this booking has ended meanwhile; make a new one")
        # A reclaim's name follows from its times. All else stays, also a past start, from which lateness counts.
        renewed = new_reclaim(viewer.user, now, start=before.start, until=datetime.fromtimestamp(seconds, UTC))
        changed = replace(before, name=renewed.name, until=renewed.until)
        changes |= add_reclaim(_applied(stored, changes), changed, now)
    for span in action.add:
        start, until = (None if at is None else datetime.fromtimestamp(at, UTC) for at in (span.start, span.until))
        reason = clean(action.reason, 256)
        reclaim = new_reclaim(viewer.user, now, start=start, until=until, reason=reason, at_once=start is None)
        changes |= add_reclaim(_applied(stored, changes), reclaim, now)
    return changes


def _applied(annotations: Mapping[str, str], changes: Changes) -> dict[str, str]:
    return {key: value for key, value in {**annotations, **changes}.items() if value is not None}
