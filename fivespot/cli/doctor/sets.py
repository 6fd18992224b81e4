"""Checks ScheduledMachineSets. What is wrong with a member's machine is found as for any other."""

from __future__ import annotations

from collections.abc import Sequence

from fivespot.api import Reason, names
from fivespot.cli.cluster.fleet import REMARKS, FleetObject
from fivespot.controllers.scheduledmachineset import left_by_set
from fivespot.runtime import Key, Object

from .findings import Cause, CheckResult


def check_set(found: FleetObject, result: CheckResult) -> None:
    """Report the hosts that the set cannot write, or that differ from it."""
    key = found.summary.key
    for note in found.trouble:
        if note.reason in (*REMARKS, Reason.MEMBER_REFUSED, Reason.MEMBER_NAME_TAKEN):
            report = result.warning if note.reason in REMARKS else result.error
            cause = Cause((key, note.reason), Key(key.namespace, note.name))
            report(note.reason, f"{key}: {note}", "For all its hosts:", f"fivespot why {key}", cause=cause)


def check_members(machines: Sequence[Object], fleet: Sequence[FleetObject], result: CheckResult) -> None:
    """Find members whose set is gone: left for a stop, or with nothing to give them a turn or remove them."""
    sets = {each.obj.key for each in fleet if each.resource.kind == names.SET_KIND}
    for obj in machines:
        owner = Key(obj.head.namespace, obj.head.labels.get(names.LABEL_SET, ""))
        if not owner.name or owner in sets or obj.head.deleting:
            continue
        if left_by_set(obj.head):
            result.warning(
                Reason.MEMBER_KEPT,
                f"{obj.key} has outlived {names.SET_KIND} {owner.name}, to keep its server from being lent",
                "It is deleted when its reclaim or kill switch ends. To see which it has:",
                f"fivespot why {obj.key}",
                cause=Cause(owner, obj.key),
            )
        else:
            report = result.error if names.ANNOTATION_AWAIT_TURN in obj.head.annotations else result.warning
            report(
                "SetMissing",
                f"{obj.key} belongs to {names.SET_KIND} {owner.name}, which does not exist",
                "Create the set again, or let its members go on by themselves:",
                f"kubectl -n {owner.namespace} label sm -l {names.LABEL_SET}={owner.name} {names.LABEL_SET}-",
                cause=Cause(owner, obj.key),
            )
