"""Sweeps of which ``./dev test`` runs the first cases, and a longer command the others."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

import pytest


def first(count: int, cases: Iterable[object], others: pytest.MarkDecorator = pytest.mark.costly) -> list[object]:
    """Return values for ``parametrize``, of which those from the given number on get the marker ``others``.

    A tuple holds the values of several arguments.
    """
    rows = (case if isinstance(case, tuple) else (case,) for case in cases)
    return [pytest.param(*row, marks=() if n < count else others) for n, row in enumerate(rows)]


def one_then_long(cases: Iterable[object]) -> list[object]:
    """Return cases for ``parametrize``, of which all but the first are left to ``./dev prove long``."""
    return first(1, cases, pytest.mark.long)


def ends_then_long(releases: Sequence[str], *values: object) -> list[object]:
    """Return releases for ``parametrize``. Those between the oldest and the newest are left to ``./dev prove long``.

    :param values: further arguments of each case.
    """
    ends = releases[0], releases[-1]
    return [pytest.param(each, *values, marks=() if each in ends else pytest.mark.long) for each in releases]
