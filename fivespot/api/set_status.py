"""The status of a ScheduledMachineSet. Docstrings of fields are the texts that `kubectl explain` shows."""

from __future__ import annotations

from typing import Annotated, Any

from fivespot.api.parts import REQUIRED, Part, Text
from fivespot.api.status import KindStatus, StatedCondition


class HostNote(Part, frozen=True, omit_defaults=False):
    """A host that needs attention."""

    name: Annotated[Text, REQUIRED] = ""
    """Name of the host."""
    reason: Annotated[Text, REQUIRED] = ""
    """The cause, in one word."""
    message: Text = ""
    """Details for people."""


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
    former_hosts: Any = None
    """The hours and lateness of ScheduledMachines that were deleted."""
