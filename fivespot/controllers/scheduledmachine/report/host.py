"""Reports what is known of the server itself: status fields, condition HostVacated, events (contract B18). Pure."""

from __future__ import annotations

from collections.abc import Iterator
from datetime import timedelta
from typing import Any, Final

import msgspec

from fivespot.api import ConditionType, Reason, names
from fivespot.contract import clean
from fivespot.contract.guard import RECEIPT_WAIT
from fivespot.contract.handback import Handback
from fivespot.lending.host import Host, HostState
from fivespot.lending.host_status import UnconfirmedHandback, read_unconfirmed
from fivespot.lending.servers import read_server
from fivespot.runtime import Condition
from fivespot.runtime.objects import rfc3339
from fivespot.runtime.telemetry import EventNote

from ..observe.snapshot import Snapshot

_USUAL_RESERVE: Final = Handback(timedelta()).reserve


def host_fields(host: Host) -> dict[str, Any]:
    """Return the fields of status; None stands for an absent one."""
    return {
        "host": msgspec.to_builtins(host.evidence),
        "unconfirmedHandbacks": msgspec.to_builtins(list(host.unconfirmed)) or None,
    }


def host_vacated(host: Host) -> Condition | None:
    """Return condition HostVacated; None while there is nothing to say."""
    state = host.state
    evidence = host.evidence
    if state is HostState.NOT_CONFIRMED:
        message = "; ".join(map(_not_confirmed, host.unconfirmed))
        return Condition(ConditionType.HOST_VACATED, "Unknown", host.unconfirmed[0].reason, message)
    if state is HostState.NO_EVIDENCE or evidence is None:
        return None
    if evidence.vacated_time is not None:
        message = f"the server confirms that it was free at {rfc3339(evidence.vacated_time)} ({evidence.vacated_cause})"
        return Condition(ConditionType.HOST_VACATED, "True", Reason.RECEIPT_RECEIVED, message)
    message = "the guard frees the server after the drain"
    if evidence.stop_time is not None:
        message += f", or else at {rfc3339(evidence.stop_time)}"
    return Condition(ConditionType.HOST_VACATED, "False", Reason.GUARDED, message)


def host_events(snapshot: Snapshot) -> Iterator[EventNote]:
    """Yield the events for what has changed since status was last written."""
    reported = {handback.machine_uid for handback in read_unconfirmed(snapshot.stored.raw)}
    for handback in snapshot.host.unconfirmed:
        if handback.machine_uid not in reported:
            yield EventNote(reason=Reason.HANDBACK_NOT_CONFIRMED, message=_not_confirmed(handback), warning=True)
    if reported and (uid := snapshot.head.annotations.get(names.ANNOTATION_CONFIRMED)) in reported:
        message = f"a person has confirmed the hand-back of Machine {uid}"
        yield EventNote(reason=Reason.HANDBACK_CONFIRMED, message=message, warning=False)
    terms = snapshot.spec.handback
    short_reserve = snapshot.spec.guarded and terms is not None and terms.reserve < _USUAL_RESERVE
    if short_reserve and snapshot.stored.raw.get("observedGeneration") != snapshot.head.generation:
        message = (
            f"the guard's receipt is awaited for up to {RECEIPT_WAIT.seconds} s before the teardown, so a hand-back "
            f"may be late: set spec.handback.reserve to {_USUAL_RESERVE.seconds // 60}m or more"
        )
        yield EventNote(reason=Reason.RESERVE_TOO_SHORT, message=message, warning=True)


def parting_events(snapshot: Snapshot) -> Iterator[EventNote]:
    """Yield a last Warning for each hand-back whose condition goes with its ScheduledMachine."""
    for handback in snapshot.host.unconfirmed:
        message = f"{_not_confirmed(handback)}; this object is deleted and reports that no more, so check the server"
        yield EventNote(reason=Reason.HANDBACK_NOT_CONFIRMED, message=message, warning=True, once=handback.machine_uid)


def _not_confirmed(handback: UnconfirmedHandback) -> str:
    name = read_server(handback.server) or clean(handback.provider_id, 128)
    server = f"server {name}" if name else "the server"
    why = "its guard sent no receipt" if handback.reason == Reason.NO_RECEIPT else "its node was not Ready"
    return f"jobs may still run on {server}: {why} at the hand-back of {rfc3339(handback.since)}"
