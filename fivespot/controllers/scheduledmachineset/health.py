"""The health of a member, by the rule of the checks in manifests/gitops. A set has that of its worst member. Pure."""

from __future__ import annotations

from collections.abc import Mapping
from enum import IntEnum
from typing import Any

from fivespot.api import ConditionType, Phase, Reason
from fivespot.contract import PROVIDER_NOT_READY, PROVIDER_UNREADABLE


class Health(IntEnum):
    """From best to worst."""

    AS_WANTED = 0
    IN_GRACE = 1
    PAUSED = 2
    CHANGING = 3
    NO_VERDICT = 4
    """Its schedule exists, and is not ready or cannot be read."""
    IN_TROUBLE = 5
    """It is late, or its next machine cannot be created."""
    STALLED = 6


def health_of(phase: object, conditions: Mapping[str, Any], *, current: bool, doomed: bool) -> Health:
    """Judge a ScheduledMachine by its status.

    :param current: the status is that of its present spec.
    """

    def is_true(type_: str) -> bool:
        return bool(conditions.get(type_, {}).get("status") == "True")

    reason = conditions.get(ConditionType.READY, {}).get("reason")
    ranked = (
        (not current, Health.CHANGING),
        (phase == Phase.ERROR or is_true(ConditionType.STALLED), Health.STALLED),
        (doomed or is_true(ConditionType.LATE), Health.IN_TROUBLE),
        (is_true(ConditionType.PAUSED), Health.PAUSED),
        (reason in (PROVIDER_NOT_READY, PROVIDER_UNREADABLE), Health.NO_VERDICT),
        (is_true(ConditionType.READY), Health.AS_WANTED),
        (reason == Reason.GRACE_PERIOD_ACTIVE, Health.IN_GRACE),
    )
    return next((health for applies, health in ranked if applies), Health.CHANGING)
