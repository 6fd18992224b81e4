"""The name under which ``fivespot override`` writes, by which other commands know its overrides."""

from __future__ import annotations

from typing import Final

FIELD_MANAGER: Final = "fivespot-override"
"""Prefix of the field managers; the name of the entry follows, so that no apply removes an entry of another name."""
