"""Sets and removes the reclaim annotation of ScheduledMachines, and says what follows."""

from __future__ import annotations

import asyncio
from contextlib import suppress
from dataclasses import replace
from datetime import datetime
from typing import Final

from fivespot.api import Reason
from fivespot.cli.cluster.kinds import SCHEDULED_MACHINE
from fivespot.cli.cluster.server_time import server_clock
from fivespot.cli.cluster.summaries import summarize_machine
from fivespot.contract.reclaim import (
    ANNOTATION_EMERGENCY,
    ANNOTATION_RECLAIM,
    Emergency,
    Reclaim,
    read_emergency,
    read_ordinary_reclaim,
)
from fivespot.controllers.scheduledmachine import Answers
from fivespot.explanation.explain import Explanation, Settled, explain
from fivespot.explanation.judge import judge_object
from fivespot.explanation.live import LiveInputs
from fivespot.runtime import Clock, ConfigError, FivespotError, Key, Object

from .annotation import Annotator, Outcome, Terms
from .caveats import caveat

__all__ = ["end_reclaims", "set_reclaims"]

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
            return Outcome(obj.key, "is not reclaimed")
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
    foreseen: dict[Key, _Events] = {key: [(None, f"to see what follows: fivespot why {key}")] for key in changed}
    warnings: dict[Key, str] = {}
    with suppress(FivespotError, TimeoutError):
        async with asyncio.timeout(_LOOK_AHEAD):
            client, clock = run.session.snapshot, await server_clock(run.session.connection)
            patience = clock.monotonic() + _CONTROLLER
            for number, (key, obj) in enumerate(changed.items()):
                run.step(f"looking ahead for {number} of {len(changed)} machines")
                inputs = LiveInputs(client, None)
                judged = await judge_object(client, clock, obj, inputs, capi_version=None, answers=Answers())
                found, s, status = explain(judged), judged.snapshot, judged.status
                if found.settled is not Settled.CANNOT_TELL:
                    foreseen[key] = [*_state(found), *((each.at, each.what) for each in found.next)]
                elif not run.dry_run and (answer := await _reported(run, obj, clock, patience)):
                    summary, status = summarize_machine(answer), answer.decode(truncate=True).get("status") or {}
                    foreseen[key] = [
                        (None, f"now: {_DOWN if summary.message == summary.taken_back else summary.message}")
                    ]
                else:
                    continue
                warnings[key] = caveat(s.reclaim, s.spec, status, s.now) if s.reclaim is not None else ""
    return [
        replace(each, next=foreseen.get(each.machine, ()), warning=warnings.get(each.machine, "")) for each in outcomes
    ]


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
            return obj if summarize_machine(obj).message else None
        if clock.monotonic() >= patience:
            return None
        await asyncio.sleep(_CONTROLLER / 10)
