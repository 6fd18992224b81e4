"""The ScheduledMachine controller: ``observe``, ``decide``, ``act`` and ``report``, within ``limits``.

Start reading at :mod:`.reconciler`. Other packages import from this module alone: the manager builds the controller,
and ``why``, ``doctor`` and the UI observe and decide with its code. None of it is public API.
"""

from .controller import build
from .decide.down import deletion_limit, grace_period
from .decide.plan import Plan
from .limits.policy_check import PolicyCheck
from .limits.restrictions import Restrictions
from .observe.booking import reported_booking
from .observe.others import reported_others
from .observe.protocols import Inputs, NamedKind, ObjectReader
from .observe.servers import server_named
from .observe.snapshot import Answers, Snapshot
from .observe.sources import CHILDREN, kinds_of
from .observe.spec import SpecView, read_duration, read_handback, read_spec
from .observe.stored_status import read_shortest_grace, read_stored_status
from .replay import replay_decision
from .report.steps import describe_step
from .settings import ActivationLimits, MachineSettings
from .timings import Timings

__all__ = [
    "CHILDREN",
    "ActivationLimits",
    "Answers",
    "Inputs",
    "MachineSettings",
    "NamedKind",
    "ObjectReader",
    "Plan",
    "PolicyCheck",
    "Restrictions",
    "Snapshot",
    "SpecView",
    "Timings",
    "build",
    "deletion_limit",
    "describe_step",
    "grace_period",
    "kinds_of",
    "read_duration",
    "read_handback",
    "read_shortest_grace",
    "read_spec",
    "read_stored_status",
    "replay_decision",
    "reported_booking",
    "reported_others",
    "server_named",
]
