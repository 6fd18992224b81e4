"""The outcomes of resolving a schedule reference, with their reasons and messages."""

from __future__ import annotations

from dataclasses import dataclass, field
from datetime import datetime
from typing import Final

from .calendar_end import CalendarEnd

RESOLVED: Final = "Resolved"

# In the order in which they are checked: the first that holds is the one reported.
PROVIDER_CRD_NOT_INSTALLED: Final = "ProviderCRDNotInstalled"

PROVIDER_NOT_FOUND: Final = "ProviderNotFound"

STATUS_ACTIVE_MISSING: Final = "StatusActiveMissing"

PROVIDER_NOT_READY: Final = "ProviderNotReady"

UNRESOLVED_REASONS: Final = (
    PROVIDER_CRD_NOT_INSTALLED,
    PROVIDER_NOT_FOUND,
    STATUS_ACTIVE_MISSING,
    PROVIDER_NOT_READY,
)

# Not a resolution at all: nothing is known, so nothing is concluded.
PROVIDER_UNREADABLE: Final = "ProviderUnreadable"

FAILED_BELOW: Final = ("MemberUnresolved", "BaseUnresolved", "SourceUnresolved")
"""Ready reasons of a schedule that is healthy itself, but lacks the verdict of another."""


@dataclass(frozen=True, slots=True)
class Reference:
    """The identity of a provider object within a namespace: kind and name, whatever version is written."""

    kind: str
    name: str

    def __str__(self) -> str:
        return f"{self.kind}/{self.name}"


@dataclass(frozen=True, slots=True)
class Display:
    """The values of a provider beside its verdict. Texts are shortened and free of control characters."""

    reason: str = ""
    message: str = ""
    generation: int | None = None
    observed_generation: int | None = None
    last_transition_time: str = ""

    @property
    def behind(self) -> bool:
        """Whether the provider says that it has not seen its present spec."""
        seen, present = self.observed_generation, self.generation
        return seen is not None and present is not None and seen < present


@dataclass(frozen=True, slots=True)
class Resolved:
    """The provider gives a verdict: its ``status.active`` can be acted on."""

    active: bool
    display: Display = field(default_factory=Display)
    until: datetime | None = None
    """The change that it announces in ``nextTransitionTime``. See :func:`due_wait` for the time after it."""
    calendar_end: CalendarEnd | None = None
    """The end that it announces in ``calendarEnd``, which is passed on and never acted on."""


@dataclass(frozen=True, slots=True)
class Unresolved:
    """The provider was looked for and gives no verdict; the last known one is held."""

    reason: str
    message: str
    display: Display = field(default_factory=Display)
    close: datetime | None = None
    """When the schedule becomes inactive despite its failure, if it says so with condition ``CloseCertain``."""


@dataclass(frozen=True, slots=True)
class Unreadable:
    """The schedule could not be read. That is not a verdict, so it starts no creation or deletion."""

    why: str


Resolution = Resolved | Unresolved | Unreadable


def describe_not_ready(name: str, display: Display) -> str:
    """Name the schedule at fault and its cause. One that only lacks another's verdict has named both already."""
    if display.reason in FAILED_BELOW and display.message:
        return display.message
    return f"{name} is not Ready: {display.message or display.reason or 'it gives no cause'}"


def kind_missing(kind: str, *, group: str, field: str) -> Unresolved:
    """No CRD of the group accepts the kind.

    :param field: the field that holds the reference, such as ``spec.schedule``.
    """
    return Unresolved(
        PROVIDER_CRD_NOT_INSTALLED,
        f"no CustomResourceDefinition of group {group} accepts kind {kind}: "
        f"install the provider, or correct {field}.kind",
    )


def kind_unusable(definition: str, problem: str) -> Unresolved:
    """A CRD exists and serves no namespaced objects.

    :param definition: the CRD's name.
    :param problem: what it lacks.
    """
    return Unresolved(
        PROVIDER_CRD_NOT_INSTALLED, f"CustomResourceDefinition {definition}: {problem or 'it is not namespaced'}"
    )


def object_missing(reference: Reference, *, namespace: str, field: str) -> Unresolved:
    """The kind is there, the object is not."""
    return Unresolved(
        PROVIDER_NOT_FOUND,
        f"{reference} does not exist in namespace {namespace}: create it, or correct {field}.name",
    )
