"""Random statuses of every lendable kind: what the controllers write, in combinations that they may never produce."""

from __future__ import annotations

from fivespot.api import Phase
from fivespot.api.names import CapacityPhase
from fivespot.lending.kinds import Children

SINCE = "2020-01-06T19:00:00Z"
LATER = "2120-01-06T19:00:00Z"
_NO_VERDICT = ("False/ProviderNotFound", "False/ProviderNotReady", "Unknown/ProviderUnreadable")
_SHARED = {
    "Stalled": ("True/DeletionStalled",),
    "Reconciling": ("True/MachineCreated",),
    "SpotScheduleResolved": ("True/Resolved", *_NO_VERDICT),
    "Late": ("True/HandbackOverdue", "True/NotReadyInTime", "True/HeldPastClose", "False/HandbackAtRisk"),
}
_OCCASIONAL = {
    Children.MACHINE: {
        **_SHARED,
        "MachineReady": ("True/MachineReady", "False/NoMachine", "Unknown/MachineUnreadable"),
        "Launchable": ("True/DryRunPassed", "False/KindUnusable", "False/UnknownFields", "Unknown/NotChecked"),
        "HostVacated": ("True/Receipt", "Unknown/NoReceipt"),
        "StartMissed": ("True/MissedOnce",),
        "Paused": ("True/Paused", "True/Stopped"),
        "ChildClusterReachable": ("True/Reachable", "False/Unreachable"),
        "ReclaimArmed": ("True/Watching", "False/AgentStopped", "Unknown/AwaitingAgent"),
        "NodeTainted": ("True/Applied", "False/PatchFailed", "Unknown/NoNodeYet"),
        "KataConfigured": ("True/Copied", "False/SourceNotFound"),
    },
    Children.TARGET: {
        **_SHARED,
        "HandbackComplete": ("True/Drained", "False/WaitingForDrain"),
        "TargetResolved": ("True/Resolved", "False/TargetNotFound"),
        "PeaksResolved": ("True/Resolved", "False/PeakOverdue"),
    },
    Children.MEMBERS: {type_: _SHARED[type_] for type_ in ("Stalled", "Reconciling")},
}
_READY = {
    Children.MACHINE: ("False/GracePeriodActive", "False/NodeDraining", "False/WaitingForTurn", *_NO_VERDICT),
    Children.TARGET: ("False/Stopped", "False/WaitingForDrain", "False/TargetUnreachable", *_NO_VERDICT),
    Children.MEMBERS: (
        *("True/HostsPaused", "False/HostsPaused", "False/HostsInTrouble", "False/HostsChanging"),
        *("False/GracePeriodActive", "False/ProviderNotReady"),
    ),
}


def random_status(rng, kind, generation=1):
    """Return a status in which no two messages are the same."""

    def message():
        return f"message {rng.getrandbits(48):x}"

    def condition(type_, choices):
        status, reason = rng.choice(choices).split("/")
        return {"type": type_, "status": status, "reason": reason, "message": message(), "lastTransitionTime": SINCE}

    children = kind.children
    conditions = [condition("Ready", _READY[children] if rng.random() < 0.6 else ["True/Settled"])]
    conditions += [condition(*each) for each in _OCCASIONAL[children].items() if rng.random() < 0.15]
    status = {
        "phase": rng.choice(list(CapacityPhase if children is Children.TARGET else Phase)).value,
        "message": message(),
        "observedGeneration": generation - (rng.random() < 0.1),
        "conditions": conditions,
    }
    if children is Children.MEMBERS:
        wanted, reasons = rng.randint(0, 2), ("MemberEdited", "ProviderNotFound", "HandbackAtRisk", "NodeLost")
        notes = [{"name": "a", "reason": rng.choice(reasons), "message": message()}][: rng.randint(0, 1)]
        counts = {"hosts": 2, "wanted": wanted, "ready": rng.randint(0, wanted), "late": rng.randint(0, 1)}
        return {**status, **counts, "trouble": notes}
    conditions.append(condition("Scheduled", ("True/ScheduleActive", "False/ScheduleInactive", "False/Reclaimed")))
    if children is Children.TARGET:
        optional = {"targetRef": {"kind": "Pool", "name": "pool", "uid": "1"}, "startRequestedTime": SINCE}
    else:
        optional = {"machineRef": {"kind": "Machine", "name": "it", "uid": "1"}, "nextCleanup": LATER}
    return {**status, "ready": rng.random() < 0.5, **{k: v for k, v in optional.items() if rng.random() < 0.5}}
