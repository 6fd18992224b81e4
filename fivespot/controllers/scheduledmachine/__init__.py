"""The ScheduledMachine controller: ``observe``, ``decide``, ``act`` and ``report``, within ``limits``.

Start reading at :mod:`.reconciler`. Other packages import from this module alone: the manager builds the controller,
and ``why``, ``doctor`` and the UI observe and decide with its code. None of it is public API.
"""

from .controller import build
from .decide.decision import decide as decide_machine
from .decide.down import deletion_limit, grace_period, is_limited
from .decide.launchable import launch_inputs
from .decide.plan import (
    CreateChildren,
    CreateReleasingMachine,
    DeleteChildren,
    DeleteMachine,
    DropFinalizer,
    PatchMachine,
    Plan,
    Step,
)
from .evaluation import MachineEvaluation, evaluate
from .limits.policy_check import BINDINGS, POLICIES, PolicyCheck, named_users, unbound_reason, unnamed_reason
from .limits.restrictions import Restrictions
from .observe.booking import reported_booking
from .observe.child_kinds import KATA_PATHS
from .observe.cluster_api import CLUSTER, MACHINE, Known, MachineView, read_machine
from .observe.large_objects import abridged
from .observe.live_lookup import LiveLookup
from .observe.others import reported_others
from .observe.ownership import child_is_ours, machine_is_ours
from .observe.protocols import Inputs, NamedKind, ObjectReader
from .observe.redact import conceal
from .observe.snapshot import Answers, ChildRole, CreationDelay, Question, Refusal, Snapshot
from .observe.sources import CHILDREN, kinds_of
from .observe.spec import SCHEDULED_MACHINES, SpecView, read_duration, read_handback, read_references, read_spec
from .observe.stored_status import StoredStatus, read_shortest_grace, read_stored_status
from .observe.workload import with_access
from .observe.world import CLUSTER_KIND, KNOWN_VERSIONS, MACHINE_KIND, machine_version, named_kinds, observe_machine
from .report.status import build_status
from .settings import ActivationLimits, MachineSettings
from .timings import Timings

__all__ = [
    "BINDINGS",
    "CHILDREN",
    "CLUSTER",
    "CLUSTER_KIND",
    "KATA_PATHS",
    "KNOWN_VERSIONS",
    "MACHINE",
    "MACHINE_KIND",
    "POLICIES",
    "SCHEDULED_MACHINES",
    "ActivationLimits",
    "Answers",
    "ChildRole",
    "CreateChildren",
    "CreateReleasingMachine",
    "CreationDelay",
    "DeleteChildren",
    "DeleteMachine",
    "DropFinalizer",
    "Inputs",
    "Known",
    "LiveLookup",
    "MachineEvaluation",
    "MachineSettings",
    "MachineView",
    "NamedKind",
    "ObjectReader",
    "PatchMachine",
    "Plan",
    "PolicyCheck",
    "Question",
    "Refusal",
    "Restrictions",
    "Snapshot",
    "SpecView",
    "Step",
    "StoredStatus",
    "Timings",
    "abridged",
    "build",
    "build_status",
    "child_is_ours",
    "conceal",
    "decide_machine",
    "deletion_limit",
    "evaluate",
    "grace_period",
    "is_limited",
    "kinds_of",
    "launch_inputs",
    "machine_is_ours",
    "machine_version",
    "named_kinds",
    "named_users",
    "observe_machine",
    "read_duration",
    "read_handback",
    "read_machine",
    "read_references",
    "read_shortest_grace",
    "read_spec",
    "read_stored_status",
    "reported_booking",
    "reported_others",
    "unbound_reason",
    "unnamed_reason",
    "with_access",
]
