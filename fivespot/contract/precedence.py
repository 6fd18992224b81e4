"""Who decides whether something is lent (A6). The values are the reasons of condition ``Scheduled``."""

from __future__ import annotations

from enum import StrEnum

__all__ = ["Want", "want_of"]


class Want(StrEnum):
    """The source of a decision, in order of precedence; ``down`` is the decision itself."""

    KILLED = "KillSwitchActivated"
    CLUSTER_DELETING = "ClusterDeleting"
    DISABLED = "ScheduleDisabled"
    INACTIVE = "ScheduleInactive"
    ACTIVE = "ScheduleActive"

    @property
    def down(self) -> bool:
        return self is not Want.ACTIVE


def want_of(*, kill_switch: bool, enabled: bool, active: bool, cluster_deleting: bool = False) -> Want:
    """Return the first source that decides."""
    if kill_switch:
        return Want.KILLED
    if cluster_deleting:
        return Want.CLUSTER_DELETING
    if not enabled:
        return Want.DISABLED
    return Want.ACTIVE if active else Want.INACTIVE
