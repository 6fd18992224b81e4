"""Sets and removes the reclaim annotation of ScheduledMachines, and says what follows."""

from __future__ import annotations

import asyncio
from contextlib import suppress
from dataclasses import dataclass, field, replace
from datetime import datetime
from typing import Final, NamedTuple

from msgspec import structs

from fivespot.api import Reason, names
from fivespot.cli.cluster.kinds import SCHEDULED_MACHINE
from fivespot.cli.cluster.server_time import server_clock
from fivespot.contract import clean
from fivespot.contract.reclaim import (
    ANNOTATION_EMERGENCY,
    ANNOTATION_RECLAIM,
    Emergency,
    Reclaim,
    read_emergency,
    read_ordinary_reclaim,
)
from fivespot.controllers.scheduledmachine import Answers, read_stored_status, reported_others
from fivespot.lending.controls import CAUSES, Want
from fivespot.lending.pause import TEXT_BYTES
from fivespot.lending.servers import server_of
from fivespot.runtime import Clock, ConfigError, FivespotError, Key, Object
from fivespot.views.explanation.explain import Explanation, explain
from fivespot.views.explanation.judge import judge_object
from fivespot.views.explanation.live import LiveInputs
from fivespot.views.explanation.verdict import Settled
from fivespot.views.summaries import summarize_machine

from .annotation import Annotator, Outcome, Terms
from .caveats import caveat
from .other_names import LentServers

_FIELD_MANAGER: Final = "fivespot-reclaim"
_LOOK_AHEAD: Final = 20.0
_CONTROLLER: Final = 3.0
"""Seconds for saying what follows for all machines, and those of them that are spent waiting for the controller."""
_DOWN: Final = "the machine is down"

_Events = list[tuple[datetime | None, str]]


async def set_reclaims(run: Annotator, terms: Terms | None, *, at_once: bool) -> list[Outcome]:
    """Reclaim machines.

    :param terms: None keeps those of the reclaims in force.
    :param at_once: without a grace period.
    :raises ConfigError: an end cannot be used, or there is none.
    """
    ends = await run.ends(terms) if terms else {}
    in_bulk = {obj.key for obj, in_bulk in run.machines if in_bulk}
    for obj, _ in run.machines:
        if terms is None and summarize_machine(obj).reclaimed(run.now) is None:
            raise ConfigError(f"{obj.key} is not reclaimed yet, so say for how long, such as --now --for 2h")

    async def write(obj: Object) -> Outcome:
        summary = summarize_machine(obj)
        # An emergency has its own annotation, and is not replaced.
        before = read_ordinary_reclaim(obj.head.annotations) if terms else summary.reclaimed(run.now)
        if terms is None:
            if isinstance(before, Emergency):
                return Outcome(obj.key, f"is {before}", before)
            if before is None:
                return Outcome(obj.key, "is not reclaimed any more", failed=True)
            # Hurrying takes nothing from the author, so it needs no --force.
            reclaim = replace(before, now=True, limited=before.limited and obj.key in in_bulk)
        elif run.in_the_way(before):
            return Outcome(obj.key, f"is {before}; --force replaces a reclaim that is not yours", before, failed=True)
        elif before is not None and _shortens(ends[obj.key], before) and not run.force:
            return Outcome(obj.key, f"is {before}; --force shortens a reclaim", before, failed=True)
        else:
            limited = obj.key in in_bulk
            reclaim = Reclaim(run.user, ends[obj.key], terms.reason, now=at_once, limited=limited, node=summary.node)
        changed[obj.key] = await run.annotate(obj, {ANNOTATION_RECLAIM: reclaim.encode()}, field_manager=_FIELD_MANAGER)
        return Outcome(obj.key, str(reclaim), reclaim)

    changed: dict[Key, Object] = {}
    return await _with_consequences(run, await run.each(write), changed)


def _shortens(until: datetime | None, before: Reclaim) -> bool:
    return until is not None and before.in_force(until)


async def end_reclaims(run: Annotator) -> list[Outcome]:
    """End reclaims and emergencies, and remove those that have ended."""
    in_bulk = {obj.key for obj, in_bulk in run.machines if in_bulk}

    async def write(obj: Object) -> Outcome:
        before, emergency = read_ordinary_reclaim(obj.head.annotations), read_emergency(obj.head.annotations)
        if before is None and emergency is None:
            stop = reported_others(read_stored_status(obj.decode(truncate=True))).taken_back
            elsewhere = f", but {clean(stop.words, 4 * TEXT_BYTES)}; end it there" if stop is not None else ""
            return Outcome(obj.key, f"is not reclaimed{elsewhere}")
        if run.in_the_way(before):
            return Outcome(obj.key, f"is {before}; --force ends a reclaim that is not yours", before, failed=True)
        if emergency is not None and obj.key in in_bulk and run.in_the_way(emergency):
            # Somebody may be working at that host.
            return Outcome(obj.key, f"is {emergency}; name it, or add --force", emergency, failed=True)
        if before is not None and before.until is None and not before.limited and obj.key in in_bulk and not run.force:
            # It was taken out by name and for good, which the end of a rack's maintenance does not undo.
            return Outcome(obj.key, f"is {before}; name it, or add --force", before, failed=True)
        ended = dict.fromkeys((ANNOTATION_RECLAIM, ANNOTATION_EMERGENCY))
        changed[obj.key] = await run.annotate(obj, ended, field_manager=_FIELD_MANAGER)
        return Outcome(obj.key, "is no longer reclaimed")

    changed: dict[Key, Object] = {}
    return await _with_consequences(run, await run.each(write), changed)


async def _with_consequences(run: Annotator, outcomes: list[Outcome], changed: dict[Key, Object]) -> list[Outcome]:
    """Add what follows for each changed object. This comes after all writes, and its failure does not hide them."""
    foreseen = {key: _Consequences([(None, f"to see what follows: fivespot why {key}")]) for key in changed}
    with suppress(FivespotError, TimeoutError):
        async with asyncio.timeout(_LOOK_AHEAD):
            clock = await server_clock(run.session.connection)
            preview = _Preview(run, clock, patience=clock.monotonic() + _CONTROLLER)
            for number, (key, obj) in enumerate(changed.items()):
                run.step(f"looking ahead for {number} of {len(changed)} machines")
                foreseen[key] = await preview.of_server(obj) or await preview.of_machine(obj) or foreseen[key]
    found = ((each, foreseen.get(each.machine, _Consequences([]))) for each in outcomes)
    return [replace(each, next=follows.next, warning=follows.warning) for each, follows in found]


class _Consequences(NamedTuple):
    next: _Events
    warning: str = ""


@dataclass(frozen=True, slots=True)
class _Preview:
    """:param patience: the time on the monotonic clock up to which the controller is waited for."""

    run: Annotator
    clock: Clock
    patience: float
    lent: dict[str, LentServers] = field(default_factory=dict)

    async def of_machine(self, obj: Object) -> _Consequences | None:
        """Return what becomes of an object's own machine; None if that cannot be told."""
        client = self.run.session.snapshot
        inputs = LiveInputs(client, None)
        judged = await judge_object(client, self.clock, obj, inputs, capi_version=None, answers=Answers())
        found, s, status = explain(judged), judged.snapshot, judged.status.raw
        if found.settled is not Settled.CANNOT_TELL:
            events = [*_state(found), *((each.at, each.what) for each in found.next)]
        elif not self.run.dry_run and (answer := await _reported(self.run, obj, self.clock, self.patience)):
            summary, status = summarize_machine(answer), answer.decode(truncate=True).get("status") or {}
            events = [
                (None, f"now: {_DOWN if summary.status.message == summary.taken_back else summary.status.message}")
            ]
        else:
            return None
        return _Consequences(events, caveat(s.reclaim, s.spec, status, s.now) if s.reclaim is not None else "")

    async def of_server(self, obj: Object) -> _Consequences | None:
        """Return what a reclaim does to the Machine of another name; None unless only such a one has the server."""
        body, head = obj.decode(truncate=True), obj.head
        server, stored = server_of(body.get("spec") or {}), read_stored_status(body)
        reclaim = read_ordinary_reclaim(head.annotations)
        if server is None or reclaim is None or stored.raw.get("machineRef"):
            return None
        if head.namespace not in self.lent:
            self.lent[head.namespace] = await LentServers.read(self.run.session, head.namespace)
        if (other := self.lent[head.namespace].other(head.name, server)) is None:
            return None
        name = f"{names.KIND} {other.name}"
        lent: _Events = [(None, f"now: server {server} is in use by {name}")]
        if other.owner is None:
            return _Consequences(lent, f"{name} is deleted, so its Machine stays until you delete it")
        if not stored.blocks_server(CAUSES[Want.RECLAIMED]):
            return _Consequences(
                lent, "a reclaim from an earlier release blocks no other name; end it and set it again"
            )
        # B15.3: the other name goes as if it had the reclaim itself.
        annotations = {**other.owner.head.annotations, ANNOTATION_RECLAIM: reclaim.encode()}
        follows = await self.of_machine(
            Object(other.owner.raw, structs.replace(other.owner.head, annotations=annotations))
        )
        if follows is None:
            return _Consequences([*lent, (None, f"to see what follows: fivespot why {other.owner.key}")])
        events = [(at, f"{other.name}: {what.removeprefix('now: ')}") for at, what in follows.next]
        return _Consequences([*lent, *events], follows.warning and f"{name}: {follows.warning}")


def _state(found: Explanation) -> _Events:
    """Say what happens now, unless another line does."""
    if found.reason == Reason.GRACE_PERIOD_ACTIVE:
        return []
    return [(None, f"now: {_DOWN if found.message == str(found.reclaim) else found.message}")]


async def _reported(run: Annotator, written: Object, clock: Clock, patience: float) -> Object | None:
    """Return the controller's answer to a write, for a user who may not read Machines; None if it is late."""
    while True:
        obj = await run.session.client.get(SCHEDULED_MACHINE.resource, written.key)
        if obj.head.version != written.head.version:
            return obj if summarize_machine(obj).status.message else None
        if clock.monotonic() >= patience:
            return None
        await asyncio.sleep(_CONTROLLER / 10)
