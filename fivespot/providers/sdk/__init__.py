"""The kit for writing a schedule provider: write a spec and a pure decision, the kit does the rest::

    from fivespot.providers.sdk import ApiModel, Provider, Verdict

    class ToggleSpec(ApiModel):
        up: bool

    TOGGLE = Provider("Toggle", spec=ToggleSpec, decide=lambda spec, at: Verdict(spec.up))

A provider reads its own objects and those it declares, and writes the ``status`` of its own; it never sees a machine.
``fivespot manager --provider my_package:TOGGLE`` runs it, ``fivespot crds --provider my_package:TOGGLE`` writes its
CRD, and :func:`run` makes it a program of its own.
"""

from fivespot.api import ApiModel, Duration, duration_seconds
from fivespot.api.types import ScheduleStatus
from fivespot.contract import UNREADABLE_PATIENCE, CalendarEnd, Resolution, Resolved, Unreadable, Unresolved
from fivespot.runtime import Client, Condition, Key, ManagerContext, Resource, Selector
from fivespot.runtime.crd import Cel, Column
from fivespot.runtime.resources import CONFIG_MAPS, SECRETS
from fivespot.runtime.telemetry import EventNote
from fivespot.verdicts.overrides import OVERRIDDEN, Override, OverrideOutcome, OverrideRecord, apply_overrides
from fivespot.verdicts.verdict import NoVerdict, SpecError, Verdict

from .almanac import Almanac
from .context import OWN_NAMESPACE, SCHEDULES, Context, Index, Poller, Selection
from .controller import build_controller
from .definition import Provider
from .entrypoint import run
from .hysteresis import Dwell, dwell, hysteresis
from .rbac import rbac_manifests, rbac_rules
from .spec_types import Instant
from .status import DECISION_FAILED, INVALID_SPEC, broken_status

__all__ = [
    "CONFIG_MAPS",
    "DECISION_FAILED",
    "INVALID_SPEC",
    "OVERRIDDEN",
    "OWN_NAMESPACE",
    "SCHEDULES",
    "SECRETS",
    "UNREADABLE_PATIENCE",
    "Almanac",
    "ApiModel",
    "CalendarEnd",
    "Cel",
    "Client",
    "Column",
    "Condition",
    "Context",
    "Duration",
    "Dwell",
    "EventNote",
    "Index",
    "Instant",
    "Key",
    "ManagerContext",
    "NoVerdict",
    "Override",
    "OverrideOutcome",
    "OverrideRecord",
    "Poller",
    "Provider",
    "Resolution",
    "Resolved",
    "Resource",
    "ScheduleStatus",
    "Selection",
    "Selector",
    "SpecError",
    "Unreadable",
    "Unresolved",
    "Verdict",
    "apply_overrides",
    "broken_status",
    "build_controller",
    "duration_seconds",
    "dwell",
    "hysteresis",
    "rbac_manifests",
    "rbac_rules",
    "run",
]
