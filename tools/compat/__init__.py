"""Records what a release offers and stores, and compares the code of today with those records."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any, Final

__all__ = ["RECORDS", "RELEASES", "REPOSITORY", "Json", "read_record"]

Json = dict[str, Any]

REPOSITORY: Final = Path(__file__).resolve().parents[2]
RECORDS: Final = REPOSITORY / "tests" / "releases"
RELEASES: Final = sorted(
    (folder.name for folder in RECORDS.glob("[0-9]*")), key=lambda release: [*map(int, release.split("."))]
)
"""The recorded releases, oldest first. As text, 0.10.0 would come before 0.2.0."""


def read_record(release: str, name: str) -> Json:
    """Return one record of a release, such as ``python`` or ``stored``."""
    record: Json = json.loads((RECORDS / release / f"{name}.json").read_text())
    return record
