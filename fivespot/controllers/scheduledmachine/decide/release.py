"""Decisions that let an infrastructure provider release its object (contract B9.1, B9.2). Pure.

Some providers, such as k0smotron's, add their finalizer at once, and remove it only while a Machine owns the object and
names bootstrap data. The finalizer is never removed for them: it stands for a clean-up of the host. They get what they
wait for instead.
"""

from __future__ import annotations

from datetime import timedelta

from fivespot.api import Reason
from fivespot.runtime.objects import replace

from ..observe.cluster_api import Known, MachineView
from ..observe.instants import read_instant
from ..observe.provider_kinds import BACK_OFF
from ..observe.snapshot import Child, Slot, Snapshot
from .common_plans import child_in, known_refusal, unprepared, waking
from .plan import CreateReleasingMachine, DeleteMachine, PatchMachine, Plan


def name_bootstrap_data(s: Snapshot, machine: MachineView) -> tuple[PatchMachine, ...]:
    """Return the patch for a Machine that goes before it has bootstrap data, if a provider holds its infrastructure.

    It waits for the deletion of that object, because a provider such as Metal3 would take it as the signal to claim a
    host. Only k0smotron gets it earlier: that deletion may be the last time it looks for a quarter of an hour.
    """
    infrastructure = child_in(s, Slot.INFRASTRUCTURE)
    if machine.bootstrap_data or infrastructure is None or not infrastructure.head.finalizers or unprepared(s):
        return ()
    if not infrastructure.deleting and infrastructure.group_kind.kind not in BACK_OFF:
        return ()
    return (PatchMachine(machine, no_bootstrap_data=True, optional=True),)


def with_release(s: Snapshot, plan: Plan) -> Plan:
    """Add a Machine to a plan that only waits for leftovers, once an infrastructure object is not released."""
    held, wait = _held(s), timedelta(seconds=s.timings.release_wait)
    if plan.steps:
        # Our own deletion causes no run.
        return waking(plan, s.now + wait)
    if held is None or s.world.machine is not None or s.paused or s.stopped:
        return plan
    if s.world.cluster.exists is not Known.YES or s.spec.problems:
        return plan
    due = (read_instant(held.head.deletion_timestamp) or s.now) + wait
    if s.now < due:
        return waking(plan, due)
    if s.others.has_machine:
        # B15.2: the provider's clean-up would reset the node of the other Machine.
        return replace(plan, reason=Reason.WAITING_FOR_SERVER, message=s.others.in_use, recheck=True)
    if s.creation_hold is not None:
        return replace(waking(plan, s.creation_hold.until), recheck=True)
    # Cluster API never finishes with a Machine that refers to an unknown kind, and would delete a foreign object.
    with_bootstrap = s.world.templates.usable is Known.YES and all(child.ours for child in s.world.children)
    return waking(replace(plan, steps=(CreateReleasingMachine(held, with_bootstrap),)), s.now + wait)


def releasing(s: Snapshot, plan: Plan, machine: MachineView) -> Plan:
    """Return the plan while a releasing Machine exists. It is deleted as soon as Cluster API holds it, and Cluster API
    then adopts the object and waits for its release.
    """
    plan = replace(plan, message=f"Machine {machine.head.name} exists only so that a provider releases its object")
    if machine.deleting or (_held(s) is not None and not machine.head.finalizers):
        return plan
    return known_refusal(s, plan.verdict, plan.want) or replace(plan, steps=(DeleteMachine(machine),))


def _held(s: Snapshot) -> Child | None:
    return next((child for child in s.ours if child.slot is Slot.INFRASTRUCTURE and child.deleting), None)
