"""Sets and removes the reclaim annotation of ScheduledMachines, and says what follows."""

from __future__ import annotations

from contextlib import suppress
from dataclasses import replace
from datetime import datetime
from typing import Final

from fivespot.api import Reason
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
from fivespot.explanation.explain import Settled, explain
from fivespot.explanation.judge import judge_object
from fivespot.explanation.live import LiveInputs
from fivespot.runtime import ConfigError, FivespotError, Key, Object

from .annotation import Annotator, Outcome, Terms

__all__ = ["end_reclaims", "set_reclaims"]

_FIELD_MANAGER: Final = "fivespot-reclaim"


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
        else:
            limited = obj.key in in_bulk
            reclaim = Reclaim(run.user, ends[obj.key], terms.reason, now=at_once, limited=limited, node=summary.node)
        changed[obj.key] = await run.annotate(obj, {ANNOTATION_RECLAIM: reclaim.encode()}, field_manager=_FIELD_MANAGER)
        return Outcome(obj.key, str(reclaim), reclaim)

    changed: dict[Key, Object] = {}
    return await _with_consequences(run, await run.each(write), changed)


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
        ended = dict.fromkeys((ANNOTATION_RECLAIM, ANNOTATION_EMERGENCY))
        changed[obj.key] = await run.annotate(obj, ended, field_manager=_FIELD_MANAGER)
        return Outcome(obj.key, "is no longer reclaimed")

    changed: dict[Key, Object] = {}
    return await _with_consequences(run, await run.each(write), changed)


async def _with_consequences(run: Annotator, outcomes: list[Outcome], changed: dict[Key, Object]) -> list[Outcome]:
    """Add the controller's decision about each changed object. It is made after all writes, which it must not delay."""
    foreseen: dict[Key, list[tuple[datetime | None, str]]] = {}
    with suppress(FivespotError):
        client, clock = run.session.snapshot, await server_clock(run.session.connection)
        for key, obj in changed.items():
            run.step(f"looking ahead for {len(foreseen)} of {len(changed)} machines")
            inputs = LiveInputs(client, None)
            found = explain(await judge_object(client, clock, obj, inputs, capi_version=None, answers=Answers()))
            if found.settled is not Settled.CANNOT_TELL:
                # The message of a grace period says what its end does.
                state = [] if found.reason == Reason.GRACE_PERIOD_ACTIVE else [(None, f"now: {found.message}")]
                foreseen[key] = [*state, *((each.at, each.what) for each in found.next)]
    return [
        replace(each, next=foreseen.get(each.machine) or [(None, f"to see what follows: fivespot why {each.machine}")])
        if each.machine in changed
        else each
        for each in outcomes
    ]
