"""Keeps the finalizer on a deleted ScheduledMachine while its reclaims are needed (contract B15.6). Pure.

A reclaim is an order to take a server back, stored in an annotation. It also binds the siblings: the other
ScheduledMachines for that server. Warning Events report where a server may be lent despite a reclaim or kill switch.
"""

from __future__ import annotations

from collections.abc import Iterator
from datetime import datetime
from typing import Final

from fivespot.api import Phase, Reason, names
from fivespot.api.parts import read_instant
from fivespot.contract.reclaim import Reclaim
from fivespot.lending.bookings import MAX_RECLAIMS
from fivespot.lending.cluster_api import Known
from fivespot.lending.controls import CAUSES, Want
from fivespot.lending.former_names import SUCCESSOR_WAIT, may_be_listed, unexpired_reclaims
from fivespot.runtime.objects import replace, rfc3339
from fivespot.runtime.telemetry import EventNote

from ..observe.snapshot import Snapshot
from .plan import DropFinalizer, Plan

ONLY_ITSELF: Final = "this was set before release 0.4.0, so other ScheduledMachines for the same server ignore it"
_SUCCESSOR: Final = f"a new {names.KIND}"


def needs_finalizer(snapshot: Snapshot) -> bool:
    """Whether to add our finalizer now. A pause postpones that (B6.2), unless a deletion would end a reclaim."""
    if not snapshot.paused:
        return True
    annotations = snapshot.head.annotations
    # Nothing removes a finalizer during a pause, so one that is added behind clusterctl's back would stay for good.
    moved_away = names.ANNOTATION_DELETE_FOR_MOVE in annotations
    return not moved_away and bool(unexpired_reclaims(annotations, snapshot.now))


def kept_for(snapshot: Snapshot) -> str:
    """B15.6: name what would lend the reclaimed server once this deleted object is gone; else "".

    The deletion of a namespace deletes every ScheduledMachine and the Cluster, so it never waits for this.
    """
    if not snapshot.head.deleting or not unexpired_reclaims(snapshot.head.annotations, snapshot.now):
        return ""
    if snapshot.siblings.named_by and _reclaims_that_bind_siblings(snapshot):
        return snapshot.siblings.named_by
    cluster = snapshot.world.cluster
    if cluster.exists is Known.NO or cluster.deleting:
        return ""
    if names.LABEL_SET in snapshot.head.labels:
        # A set would create this member again, without the reclaims. Sets are not watched here, so their controller
        # notes on the member when no set has listed its server for a while.
        return f"a {names.SET_KIND}" if may_be_listed(snapshot.head) else ""
    return _SUCCESSOR if _awaits_successor(snapshot) else ""


def _awaits_successor(snapshot: Snapshot) -> bool:
    """Whether the deletion may be the first half of a rename: Argo CD prunes the old name before it applies the new."""
    if snapshot.spec.server is None or snapshot.siblings.carry_our_reclaims:
        return False
    return snapshot.now < _successor_due(snapshot) and bool(_reclaims_that_bind_siblings(snapshot))


def _successor_due(snapshot: Snapshot) -> datetime:
    return (read_instant(snapshot.head.deletion_timestamp) or snapshot.now) + SUCCESSOR_WAIT


def keep_or_drop_finalizer(snapshot: Snapshot, plan: Plan) -> Plan:
    """Complete the plan of a deleted ScheduledMachine whose machine is gone."""
    if not (living := kept_for(snapshot)):
        return replace(plan, steps=(DropFinalizer(),))
    plan = replace(plan, phase=Phase.INACTIVE, reason=Reason.KEPT_FOR_RECLAIM)
    if living == _SUCCESSOR:
        due = _successor_due(snapshot)
        message = f"it stays until {rfc3339(due)}, so that {living} for its server can obey its reclaims and bookings"
        return replace(plan, message=message, wake=due)
    head = snapshot.head
    first = unexpired_reclaims(head.annotations, snapshot.now)[0]
    end = f"--end={first.name}" if first.name else "--end"
    message = (
        f"it stays until its reclaims and bookings end, because {living} would lend the server without them; to end "
        f"the first now: fivespot reclaim {head.namespace}/{head.name} {end} --force; it is {first}"
    )
    # A sibling that has moved to another server only writes its status, which triggers no run here.
    return replace(plan, message=message, recheck=True)


def blocks_only_itself(snapshot: Snapshot, want: Want) -> bool:
    """B15.4: whether siblings ignore this reclaim or kill switch, which status reports without blocksServer."""
    cause = CAUSES[want]
    return cause.blocks_server and snapshot.spec.server is not None and not snapshot.stored.blocks_server(cause)


def protection_warnings(snapshot: Snapshot, plan: Plan) -> Iterator[EventNote]:
    """Warn of reclaims that end with their object, and of a reclaim or kill switch that siblings ignore."""
    siblings = snapshot.siblings
    if DropFinalizer in map(type, plan.steps) and not siblings.carry_our_reclaims:
        for reclaim in unexpired_reclaims(snapshot.head.annotations, snapshot.now)[: MAX_RECLAIMS + 2]:
            message = f"the deletion of this object ends a reclaim, so tell its author or make it again: {reclaim}"
            yield EventNote(reason=Reason.RECLAIM_UNMET, message=message, warning=True, once=reclaim.key)
    if siblings.named_by and blocks_only_itself(snapshot, plan.want):
        control = CAUSES[plan.want].plain_name
        message = f"{siblings.named_by} may lend the server despite {control}: {ONLY_ITSELF}; set it on that object too"
        yield EventNote(reason=Reason.SERVER_NOT_BLOCKED, message=message, warning=True, once=siblings.named_by)


def _reclaims_that_bind_siblings(snapshot: Snapshot) -> list[Reclaim]:
    """Return the object's reclaims and bookings that its siblings obey."""
    reclaims = unexpired_reclaims(snapshot.head.annotations, snapshot.now)
    if blocks_only_itself(snapshot, snapshot.control_decision().want):
        return [each for each in reclaims if each.start is not None]
    return reclaims
