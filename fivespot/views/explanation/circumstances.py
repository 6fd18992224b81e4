"""Gathers the times and phrases for the first sentences of ``fivespot why``: where a server is, and why. Pure.

``evaluated`` is a dry run of the reconciliation. Its ``status`` is what the controller would write now, and
``reported`` is what it last wrote. ``plan.want`` is the reason why the Machine should or should not exist, and
``announced`` is the schedule's next transition time.
"""

from __future__ import annotations

from datetime import datetime
from typing import Final

from fivespot.api import ConditionType, Reason
from fivespot.api.names import ProviderReason
from fivespot.contract import Resolved, clean
from fivespot.forecast.lending import MachineForecast
from fivespot.lending.controls import Want
from fivespot.lending.health import REPORT_TIMEOUT
from fivespot.lending.status import Status
from fivespot.runtime.objects import rfc3339
from fivespot.views.explanation.judge import Evaluated
from fivespot.views.explanation.opening import Circumstances
from fivespot.views.plain_words import plain
from fivespot.views.wording import sentence, verdict_phrase

_MAX_TEXT_BYTES: Final = 1024


def circumstances(evaluated: Evaluated, forecast: MachineForecast, name: str, unknown: str) -> Circumstances:
    """Gather the inputs of the opening sentences. ``unknown`` says why the evaluation is uncertain, if it is."""
    snapshot = evaluated.snapshot
    status = evaluated.reported if unknown else evaluated.status
    machine = snapshot.machine
    back_until, at_least = _back_until(evaluated, forecast)
    shutdown = forecast.first_shutdown if _has_forecast(evaluated) else None
    early_drain = _early_drain(status, forecast, snapshot.now)
    return Circumstances(
        name=name,
        now=snapshot.now,
        status=status,
        decision=clean(_describe_desired_state(evaluated, back_until), _MAX_TEXT_BYTES),
        hold=clean(_describe_pause(evaluated, status), _MAX_TEXT_BYTES),
        progress=clean(sentence(plain(status.message if unknown else _describe_progress(evaluated))), _MAX_TEXT_BYTES),
        unknown=clean(unknown, _MAX_TEXT_BYTES),
        lent_until=early_drain or status.handback_deadline or (shutdown.drain if shutdown else None),
        back_until=back_until,
        at_least=at_least,
        deleting=snapshot.head.deleting,
        running=_reported_running(status) if unknown else machine is not None and not machine.deleting,
    )


def _early_drain(status: Status, forecast: MachineForecast, now: datetime) -> datetime | None:
    """Return the end of a grace period that a control such as a reclaim has begun, whatever the deadline is."""
    leads_to_deadline = status.decided_by in (Want.INACTIVE, Want.HANDING_BACK, Want.BOOKED)
    if leads_to_deadline or (drain := status.next_cleanup) is None:
        return None
    decision = forecast.decision_at(max(drain, now))
    reclaim_ends_first = status.decided_by == Want.RECLAIMED and not decision.want.down
    return None if decision.freezes or reclaim_ends_first else drain


def _has_forecast(evaluated: Evaluated) -> bool:
    """Whether the forecast holds. A schedule without a verdict may still announce a change, which nothing acts on."""
    return isinstance(evaluated.snapshot.world.resolution, Resolved) or evaluated.plan.next_cleanup is not None


def _reported_running(status: Status) -> bool:
    return status.has_machine and (status.ready or status.condition(ConditionType.SCHEDULED).is_true)


def _back_until(evaluated: Evaluated, forecast: MachineForecast) -> tuple[datetime | None, bool]:
    """Return when the server is lent again, and whether it may be later: a schedule announces only one change."""
    now, next_transition = evaluated.snapshot.now, evaluated.announced
    if not isinstance(evaluated.snapshot.world.resolution, Resolved):
        return None, False
    starts = (each.start for each in forecast.lendings if each.start and each.start > now and not each.too_short)
    if (start := next(starts, None)) is not None:
        return start, not evaluated.plan.verdict.active and start != next_transition
    reclaims_end = forecast.released(now)
    if reclaims_end is None:
        return None, False
    earliest = (
        max(reclaims_end, next_transition or now)
        if forecast.decision_at(reclaims_end).want.by_schedule
        else reclaims_end
    )
    return (earliest, True) if earliest > now else (None, False)


def _describe_desired_state(evaluated: Evaluated, back_until: datetime | None) -> str:
    """Say why the Machine should or should not exist."""
    snapshot, want = evaluated.snapshot, evaluated.plan.want
    schedule, resolution = f"Its schedule {snapshot.spec.schedule.name}", snapshot.world.resolution
    if snapshot.head.deleting:
        waits = "The deletion of its ScheduledMachine waits until its reclaims and bookings end."
        return waits if snapshot.stored.kept_for else "Its ScheduledMachine is being deleted."
    if want is Want.KILLED:
        return "Its kill switch is on."
    if want is Want.DISABLED:
        return "It is disabled by spec.enabled."
    if want is Want.HANDING_BACK and (close := evaluated.status.handback_close or evaluated.announced) is not None:
        too_short = "" if snapshot.machine is not None else ", which leaves too little time to lend it"
        return f"{schedule} closes at {rfc3339(close)}{too_short}."
    if want in (Want.ACTIVE, Want.INACTIVE):
        if not isinstance(resolution, Resolved):
            return ""
        if (announced := evaluated.announced) is not None and announced < snapshot.now - REPORT_TIMEOUT:
            return f"{schedule} has not changed as announced for {rfc3339(announced)}."
        shown = resolution.display
        if shown.reason == ProviderReason.OVERRIDDEN and shown.message:
            return sentence(f"{schedule} is {shown.message}")
        return f"{schedule} {verdict_phrase(resolution.active, shown.reason)}."
    message = evaluated.status.condition(ConditionType.SCHEDULED).message
    reclaim = snapshot.reclaim
    if want is Want.RECLAIMED and reclaim and reclaim.until and reclaim.until == back_until and not snapshot.machine:
        # The first sentence has that time.
        message = message.replace(f" until {rfc3339(reclaim.until)}", "", 1)
    if want is Want.TAKEN_BACK and (other := evaluated.status.taken_back_by):
        return sentence(f"the same server is also listed as {other}, and is kept for its owner there")
    if want is Want.BOOKED and snapshot.booking is not None and snapshot.machine is None:
        return "Too little time is left to lend it before a booking begins."
    own_booking = want is Want.BOOKED and snapshot.booking is not None and not snapshot.booking.on
    return sentence(f"it is {message}" if want is Want.RECLAIMED or own_booking else message)


def _describe_pause(evaluated: Evaluated, status: Status) -> str:
    """Name the hold, pause or administrator's stop that applies, as a clause."""
    snapshot = evaluated.snapshot
    if snapshot.stop_lease:
        # The remedy's command names the Lease and its annotation.
        note = status.condition(ConditionType.PAUSED).message.partition(": ")[2]
        return "an administrator has stopped the manager" + (f": {note}" if note else "")
    if (pause := snapshot.own_pause) is not None:
        own = f"it is {pause}" if pause.by or pause.until else f"{snapshot.head.name} is paused by an annotation"
        return f"Cluster {snapshot.spec.cluster} is paused, and {own}" if snapshot.world.cluster.paused else own
    return status.condition(ConditionType.PAUSED).message or status.message


def _describe_progress(evaluated: Evaluated) -> str:
    """Say what a join or a hand-back waits for."""
    machine, plan = evaluated.snapshot.machine, evaluated.plan
    if plan.reason == Reason.MACHINE_CREATED and machine is None:
        return "the manager has yet to create its Machine"
    if machine is None or plan.stalled:
        return plan.message
    if machine.deleting:
        if machine.tearing_down:
            return "its provider is cleaning the server up"
        if (pods := _bullet_points(machine.deleting_message)) and machine.draining:
            return f"the drain waits for {pods}"
        return f"Cluster API reports: {machine.deleting_message}" if machine.deleting_message else "it is being drained"
    if plan.want.down:
        return "the manager has yet to delete its Machine" if plan.steps else plan.message
    if machine.node_problem is not None and machine.node:
        said = machine.node_problem.message
        return f"its node is not ready: {_bullet_points(said) or said}".removesuffix(": ")
    if machine.provider_id and not machine.misses_infrastructure:
        return "the server is set up, and its node is not ready yet"
    return "its provider has not finished setting the server up"


def _bullet_points(message: str) -> str:
    """Return the causes that Cluster API lists with asterisks in the message of a condition."""
    return "; ".join(each.strip() for each in message.split("* ")[1:])
