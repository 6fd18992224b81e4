"""The status of a ScheduledMachineSet. Docstrings of fields are the texts that `kubectl explain` shows."""

from __future__ import annotations

from collections.abc import Mapping
from datetime import datetime
from typing import Annotated, Any, Final

from msgspec import Meta, Struct

from fivespot.api.parts import REQUIRED, Part, Text
from fivespot.api.status import KindStatus, StatedCondition

_MONTH: Final = r"[0-9]{4}-[0-9]{2}(?: [0-9]{1,18})+\n"


class HostNote(Part, frozen=True, omit_defaults=False):
    """A host that needs attention."""

    name: Annotated[Text, REQUIRED] = ""
    """Name of the host."""
    reason: Annotated[Text, REQUIRED] = ""
    """The cause, in one word."""
    message: Text = ""
    """Details for people."""


class HostTotals(Struct, frozen=True, omit_defaults=True):
    """Monthly totals of one or more ScheduledMachines."""

    since: Annotated[datetime, Meta(tz=True)]
    """Time from which they count."""
    months: Annotated[str, Meta(pattern=rf"\A(?:{_MONTH})*\Z")]
    """Up to 13 months, in the format of a ScheduledMachine's status.history.months, followed by the
    numbers of status.history.detail.months, the seconds that were enough for a start and for a teardown, and the
    numbers of pending starts, missed starts, interrupted stays, and returns that were not seen, not confirmed, and
    unreachable."""
    name: str = ""
    """Name of the ScheduledMachine, if they are of one."""


class FormerHostsStatus(Struct, frozen=True, omit_defaults=True):
    """The hours and lateness of ScheduledMachines that were deleted."""

    total: HostTotals | None = None
    """The sum of those that are gone."""
    leaving: Mapping[str, HostTotals] = {}
    """Those that are not in the sum yet, by uid. An entry counts once no ScheduledMachine has its uid."""


class ScheduledMachineSetStatus(KindStatus, frozen=True, kw_only=True):
    """The hosts in numbers, and those that need attention."""

    phase: Text = ""
    """Active while a host is desired, else Inactive; ShuttingDown during deletion; Error while it is stalled."""
    message: Text = ""
    """The numbers in a sentence."""
    conditions: tuple[StatedCondition, ...] = ()
    """Ready: every host is in the desired state, and launchable. Stalled: a ScheduledMachine cannot be written."""
    observed_generation: int | None = None
    """The metadata.generation that this status was computed for."""
    hosts: int | None = None
    """Hosts on the list."""
    own_schedules: int = 0
    """Hosts that name another schedule than the template. Absent if there are none."""
    wanted: int | None = None
    """Hosts whose machine should exist now."""
    ready: int | None = None
    """Desired hosts whose node is ready."""
    waiting: int | None = None
    """Desired hosts that maxStarting holds back."""
    blocked: int | None = None
    """Hosts whose server another ScheduledMachine still has, or has taken back."""
    late: int | None = None
    """Hosts with condition Late, also those that are being removed."""
    not_confirmed: int = 0
    """Hosts with a hand-back that is not confirmed. Absent if there is none."""
    outdated: int | None = None
    """Hosts whose ScheduledMachine or running Machine differs from what the set says."""
    not_launchable: int | None = None
    """Hosts whose next activation would fail, or that have no ScheduledMachine because it was refused."""
    removing: int | None = None
    """ScheduledMachines of hosts that are no longer on the list."""
    trouble: tuple[HostNote, ...] = ()
    """Hosts that need attention, the most urgent first; at most 20."""
    former_hosts: Annotated[Any, FormerHostsStatus] = None
    """The hours and lateness of ScheduledMachines that were deleted."""
