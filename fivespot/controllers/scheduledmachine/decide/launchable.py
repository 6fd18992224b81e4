"""Decides whether the next opening would give a machine, and when that is checked again (contract B10). Pure.

What the caches show is judged in every run. The rest takes dry runs, whose result stays in status with a hash of their
inputs, so that a manager which starts has nothing to repeat.
"""

from __future__ import annotations

import hashlib
import re
from datetime import datetime, timedelta
from typing import Final

from fivespot.api import ConditionType, Phase, Reason
from fivespot.contract import Resolved
from fivespot.lending.controls import Want
from fivespot.runtime import Condition

from ..observe.cluster_api import Known
from ..observe.provider_kinds import NEED_VERSION
from ..observe.snapshot import Snapshot
from ..observe.stored_status import LaunchCheck
from .plan import Plan
from .step_errors import name_taken

_SEMANTIC_VERSION: Final = re.compile(r"v?\d+\.\d+\.\d+([-+][0-9A-Za-z.+-]+)?", re.ASCII)
_REFUSED_CREATION: Final = (Reason.MACHINE_CREATION_FAILED, Reason.NODE_TAINTS_UNSUPPORTED)
_NOT_CHECKED: Final = Condition(ConditionType.LAUNCHABLE, "Unknown", Reason.NOT_CHECKED, "the dry runs are pending")
_TOO_LATE: Final = timedelta(minutes=1)
"""The time before an opening in which no check for it begins: the creations would have to share the server."""


def spec_problems(s: Snapshot) -> str:
    """B1.17: return why no machine can be created from the spec; "" for a valid one."""
    if s.spec.bootstrap is not None and s.spec.infrastructure is not None and not s.spec.problems:
        return ""
    return "; ".join(s.spec.problems[:3]) or "bootstrapSpec or infrastructureSpec names no kind"


def cluster_missing(s: Snapshot) -> str:
    return f"Cluster {s.head.namespace}/{s.spec.cluster} does not exist"


def kata_missing(s: Snapshot) -> str:
    return f"there is no copy of spec.kata yet: {s.spec.kata_pending or 'its source is being read'}"


def foreign_objects(s: Snapshot) -> str:
    """Return the message for objects that occupy the names of the children; "" if there are none."""
    if s.world.machine is not None and s.machine is None and s.releasing_machine is None:
        return name_taken(f"Machine {s.head.namespace}/{s.head.name}")
    kinds = {template.group_kind for template in s.spec.templates}
    foreign = [str(child) for child in s.world.children if not child.ours and child.group_kind in kinds]
    return name_taken(", ".join(foreign)) if foreign else ""


def version_problem(s: Snapshot) -> str:
    """B2.4: return why a Machine would be refused, or never start, for its Kubernetes version; "" otherwise."""
    if s.spec.version and not _SEMANTIC_VERSION.fullmatch(s.spec.version):
        return "spec.machineTemplate.version must be a whole version with three numbers, such as v1.34.4"
    if s.spec.needs_version and not s.kubernetes_version:
        kind = next(t.group_kind.kind for t in s.spec.templates if t.group_kind.kind in NEED_VERSION)
        return (
            f"{kind} needs the Machine's Kubernetes version, and Cluster {s.spec.cluster} states none: set "
            "spec.machineTemplate.version to that of the control plane, such as v1.34.4"
        )
    return ""


def launchable(s: Snapshot, plan: Plan) -> Condition | None:
    """Return condition Launchable; None while the caches cannot tell, so that the last one stays."""
    if not _is_known(s):
        return None
    if (obstacle := _obstacle(s)) is not None:
        return Condition(ConditionType.LAUNCHABLE, "False", *obstacle)
    if _was_refused(plan):
        return Condition(ConditionType.LAUNCHABLE, "False", plan.reason, plan.message)
    check = launch_check(s)
    return check.condition if check is not None else _NOT_CHECKED


def launch_check(s: Snapshot) -> LaunchCheck | None:
    """Return the result of the last dry runs, unless their inputs have changed."""
    check = s.launch_check or s.stored.launch_check
    return check if check is not None and check.inputs == launch_inputs(s) else None


def launch_inputs(s: Snapshot) -> str:
    """Return a hash of all that is watched and can change the result of the dry runs."""
    parts = (s.spec.template_hash, s.kubernetes_version, s.world.capi.version, *s.world.templates.definitions)
    return hashlib.blake2s(" ".join(parts).encode(), digest_size=8).hexdigest()


def status_inputs(s: Snapshot, plan: Plan) -> str | None:
    """Return ``status.launchCheckHash``: the inputs of the dry runs whose result the condition shows."""
    if not _is_known(s):
        return s.stored.launch_check.inputs if s.stored.launch_check is not None else None
    check = launch_check(s) if _obstacle(s) is None and not _was_refused(plan) else None
    return check.inputs if check is not None else None


def check_due(s: Snapshot, plan: Plan, last: datetime) -> datetime | None:
    """Return the time of the next dry runs; None where none are needed.

    :param last: the time of the last ones, or since when this process leads if it has made none.
    """
    if s.head.deleting or s.paused or s.stopped or not _is_known(s) or _obstacle(s) is not None or _was_refused(plan):
        return None
    check = launch_check(s)
    if check is None:
        return s.now
    due = []
    if check.condition.status != "True":
        # Rights, quotas, policies and webhooks are not watched.
        due.append(last + timedelta(seconds=s.timings.launch_retry))
    resolution = s.world.resolution
    if plan.want is Want.INACTIVE and isinstance(resolution, Resolved) and resolution.until is not None:
        lead = timedelta(seconds=s.timings.launch_lead)
        if resolution.until - last > lead and resolution.until - s.now > _TOO_LATE:
            due.append(resolution.until - lead)
    return min(due, default=None)


def _is_known(s: Snapshot) -> bool:
    world = s.world
    if spec_problems(s) or world.capi.installed is Known.NO:
        return True
    if s.restored_machine is not None:
        return False
    facts = (world.capi.installed, world.cluster.exists, world.templates.usable, world.machine_known)
    return Known.UNKNOWN not in facts and (world.children_known is not Known.UNKNOWN or world.children_error)


def _obstacle(s: Snapshot) -> tuple[Reason, str] | None:
    """Return reason and message of the first obstacle that the caches show."""
    world = s.world
    if problems := spec_problems(s):
        return Reason.REFERENCES_INVALID, problems
    if not world.capi.version:
        return Reason.KIND_UNUSABLE, world.capi.why
    if world.cluster.exists is Known.NO:
        return Reason.CLUSTER_NOT_FOUND, f"{cluster_missing(s)}: create it, or a ScheduledMachine with its clusterName"
    if world.templates.usable is Known.NO:
        return Reason.KIND_UNUSABLE, world.templates.why
    if world.children_error:
        return Reason.KIND_UNUSABLE, world.children_why
    if problem := version_problem(s):
        return Reason.VERSION_INVALID, problem
    if foreign := foreign_objects(s):
        return Reason.NAME_TAKEN, foreign
    if s.others.running and (machine := s.machine) is not None and not machine.deleting:
        return Reason.SERVER_SHARED, s.others.running
    if s.spec.kata_pending:
        return Reason.KATA_PENDING, kata_missing(s)
    return None


def _was_refused(plan: Plan) -> bool:
    """Whether the creation itself was refused, which says more than a dry run."""
    return plan.want is Want.ACTIVE and plan.phase is Phase.ERROR and plan.reason in _REFUSED_CREATION
