"""Sets and removes the paused annotation of ScheduledMachines."""

from __future__ import annotations

from contextlib import suppress
from typing import Final

from fivespot.api import names
from fivespot.cli.cluster.kinds import MACHINE
from fivespot.controllers.scheduledmachine import read_spec
from fivespot.lending.pause import Pause, read_pause
from fivespot.lending.status import read_instant, value_at
from fivespot.runtime import ApiError, Object, TransportError
from fivespot.runtime.objects import rfc3339
from fivespot.views.summaries import summarize_machine

from .annotation import Annotator, Outcome, Terms

_FIELD_MANAGER: Final = "fivespot-hold"


async def set_holds(run: Annotator, terms: Terms | None) -> list[Outcome]:
    """Hold machines, or release them if ``terms`` is None. :raises ConfigError: an end cannot be used."""
    ends = await run.ends(terms) if terms else {}

    async def write(obj: Object) -> Outcome:
        before = read_pause(obj.head.annotations)
        pause = Pause(run.user, ends[obj.key], terms.reason) if terms else None
        if before is None and pause is None:
            return Outcome(obj.key, f"is not held{_reclaimed(run, obj)}")
        if run.in_the_way(before):
            action = "replaces" if pause else "ends"
            return Outcome(obj.key, f"is {before}; --force {action} a hold that is not yours", before, failed=True)
        await run.annotate(
            obj, {names.ANNOTATION_PAUSED: pause.encode() if pause else None}, field_manager=_FIELD_MANAGER
        )
        message = f"{pause}{await _caveat(run, obj, pause)}" if pause else f"released{_reclaimed(run, obj)}"
        return Outcome(obj.key, message, pause)

    return await run.each(write)


def _reclaimed(run: Annotator, obj: Object) -> str:
    reclaim = summarize_machine(obj).reclaimed(run.now)
    return f"; it stays {reclaim} (release ends no reclaim; fivespot reclaim --end {obj.key} does)" if reclaim else ""


async def _caveat(run: Annotator, obj: Object, pause: Pause) -> str:
    """Name what the hold does not prevent, or what it costs."""
    summary = summarize_machine(obj)
    if summary.kill_switch:
        return "; its kill switch is on, and acts all the same"
    if reclaim := summary.reclaimed(run.now):
        return f"; a reclaim outranks a hold, and it is {reclaim}"
    with suppress(ApiError, TransportError):
        machine = await run.session.find(MACHINE, obj.key, metadata_only=True)
        if machine is not None and machine.head.deleting:
            return "; its Machine is already being deleted, which a hold cannot undo"
    body = obj.decode(truncate=True)
    spec, close = read_spec(body), read_instant(value_at(body, "status", "handbackClose"))
    # Not status.handbackStart, which an earlier hold has moved.
    start = spec.handback and close and spec.handback.drain_start(close, spec.grace, spec.drain_timeout)
    if start and summary.node and pause.in_force(start):
        return f"; it may miss its deadline, for which the drain was to begin at {rfc3339(start)}"
    return ""
