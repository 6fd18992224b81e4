"""What a composite reads from the specs of markets and change freezes. The daily commands read the same. Pure."""

from __future__ import annotations

from collections.abc import Mapping
from datetime import timedelta
from typing import Any, Final

from fivespot.providers.targets import section

MARKET: Final = "CapitalMarketsSchedule"
FREEZE: Final = "ChangeFreezeSchedule"

OPENING_MARGIN: Final = timedelta(minutes=15)
"""Covers a machine's default grace period, drain and clean-up."""


def has_default_margin(kind: str, body: Mapping[str, Any]) -> bool:
    """Whether a schedule is a market that leaves the margin before its openings to the composite."""
    return kind == MARKET and section(body, "spec").get("leadTime") is None


def is_active_when_frozen(body: Mapping[str, Any]) -> bool:
    """Whether a ChangeFreezeSchedule is active during its freezes, instead of outside them."""
    return section(body, "spec").get("activeDuring") is True
