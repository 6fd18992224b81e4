"""Sweeps of which ``./dev test`` runs the first cases, and a longer command the others."""

from __future__ import annotations

from collections.abc import Iterable

import pytest


def first(count: int, cases: Iterable[object], *, others: pytest.MarkDecorator) -> list[object]:
    """Return values for ``parametrize``, marked from the given number on.

    :param others: ``costly`` leaves them to ``./dev test-real``, and ``long`` to ``./dev prove``.
    """
    return [pytest.param(case, marks=() if number < count else others) for number, case in enumerate(cases)]
