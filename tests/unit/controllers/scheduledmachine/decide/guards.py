"""Snapshots of a machine whose server has a guard: the script that stops the Pods, and sends a receipt for that."""

from __future__ import annotations

from fivespot.api import names
from fivespot.contract.guard import Receipt, StopCause
from fivespot.controllers.scheduledmachine.decide.decision import decide
from fivespot.controllers.scheduledmachine.decide.guard import guard_orders
from fivespot.lending.cluster_api import NodeProblem
from fivespot.lending.guard_marks import GuardMark
from fivespot.lending.servers import Server
from fivespot.runtime.objects import replace
from unit.controllers.scheduledmachine.build import ready_machine
from unit.controllers.scheduledmachine.decide.deadlines import lent, minute, shown

HOOK, STOP_AT = names.ANNOTATION_RECEIPT_HOOK, names.LABEL_STOP_AT
LENDING = "0123456789abcdef"
SERVER = Server(endpoint="192.0.2.9:22")

# Fields of a Machine.
DRAINED = {"deleting_reason": "WaitingForPreTerminateHook"}
NOT_JOINED = {"ready": False, "node": "", "provider_id": ""}
UNREACHABLE = {"ready": False, "node_problem": NodeProblem(minute(-30), "no status", "NodeReadyUnknown")}


def receipt(count, *, lending=LENDING, reason="NodeNotReady"):
    """The fields of a Machine whose Node shows a receipt of that minute."""
    text = Receipt(minute(count), StopCause.DRAINED, lending).encode()
    return {"ready": False, "node_problem": NodeProblem(minute(count), text, reason)}


def stored_receipt(count, uid="m-1"):
    """``status.host`` with a receipt of that minute."""
    return {"machineUID": uid, "guarded": True, "vacatedTime": shown(count), "vacatedCause": "drained"}


def stop_label(stop):
    """The value of the label stop-at for a minute, or for "now" or "never"."""
    return stop if isinstance(stop, str) else f"{minute(stop).timestamp():.0f}"


def guarded_machine(stop="never", *, deleted=None, hook=None, **view):
    """A ready Machine that has had the same stop time since its creation.

    :param deleted: the minute of its deletion.
    :param hook: the value of our deletion hook.
    """
    machine = ready_machine(**view)
    mark = GuardMark(
        lending=LENDING, window_start=minute(-60), stop_time=None if isinstance(stop, str) else minute(stop)
    )
    notes = machine.head.annotations | {names.ANNOTATION_GUARD: mark.encode()} | ({} if hook is None else {HOOK: hook})
    head = replace(
        machine.head,
        annotations=notes,
        labels=machine.head.labels | {STOP_AT: stop_label(stop)},
        deletion_timestamp=None if deleted is None else shown(deleted),
    )
    return replace(machine, head=head)


def guarded(resolution, deadline=0, *, terms=None, **changes):
    """As ``lent``, with ``enforceOnHost``. So ``closing(12)`` makes the deletion due now.

    :param terms: further changes of the spec.
    """
    s = lent(resolution, deadline, **({"machine": guarded_machine()} | changes))
    return replace(s, spec=replace(s.spec, **({"guarded": True, "server": SERVER} | (terms or {}))))


def orders(s, **plan):
    """The patch of the guard's label and hook that follows the decision, in which ``plan`` changes fields."""
    return guard_orders(s, replace(decide(s), **plan), s.machine)
