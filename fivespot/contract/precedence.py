"""Who decides whether something is lent (A6). The values are the reasons of condition ``Scheduled``."""

from __future__ import annotations

from enum import StrEnum
from typing import Final

__all__ = ["Want", "want_of"]


class Want(StrEnum):
    """The source of a decision, in order of precedence; ``down`` is the decision itself."""

    KILLED = "KillSwitchActivated"
    CLUSTER_DELETING = "ClusterDeleting"
    RECLAIMED = "Reclaimed"
    DISABLED = "ScheduleDisabled"
    INACTIVE = "ScheduleInactive"
    HANDING_BACK = "HandingBack"
    ACTIVE = "ScheduleActive"

    @property
    def down(self) -> bool:
        return self is not Want.ACTIVE

    @property
    def by_schedule(self) -> bool:
        """Whether the schedule decides, because nothing outranks it."""
        return self in _BY_SCHEDULE

    @property
    def graceful(self) -> bool:
        """Whether the machine goes with grace and drain, or stays."""
        return self not in _AT_ONCE


_BY_SCHEDULE: Final = frozenset({Want.ACTIVE, Want.INACTIVE, Want.HANDING_BACK})
_AT_ONCE: Final = frozenset({Want.KILLED, Want.CLUSTER_DELETING})


def want_of(
    *, kill_switch: bool, enabled: bool, active: bool, cluster_deleting: bool = False, reclaimed: bool = False
) -> Want:
    """Return the first source that decides. Whether a deadline ends ``ACTIVE`` early is left to the caller."""
    if kill_switch:
        return Want.KILLED
    if cluster_deleting:
        return Want.CLUSTER_DELETING
    if reclaimed:
        return Want.RECLAIMED
    if not enabled:
        return Want.DISABLED
    return Want.ACTIVE if active else Want.INACTIVE
