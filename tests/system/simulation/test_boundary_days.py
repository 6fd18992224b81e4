"""Changes that are due at one instant cause no flip, and previews predict what happens.

``FIVESPOT_BOUNDARY_DAYS=200`` with ``--long`` runs that many seeds.
"""

from __future__ import annotations

import os

import pytest

from .boundary_day import BoundaryDay

DAYS = int(os.environ.get("FIVESPOT_BOUNDARY_DAYS", "0"))


@pytest.mark.long(in_ci=[0])
@pytest.mark.contract("A3", "B5.3", "C7", "C14", "C15")
@pytest.mark.parametrize("seed", range(DAYS) or (4, 5, 12, 18, 21, 30))
def test_schedules_and_machines_make_the_forecast_changes_and_no_others(seed):
    BoundaryDay(seed).play()
