"""Sweeps of which ``./dev test`` runs the first cases, and a longer command the others."""

from __future__ import annotations

from collections.abc import Iterable

import pytest


def first(count: int, cases: Iterable[object]) -> list[object]:
    """Return values for ``parametrize``, of which those from the given number on are left to ``./dev test-real``."""
    return [pytest.param(case, marks=() if n < count else pytest.mark.costly) for n, case in enumerate(cases)]
