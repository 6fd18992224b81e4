"""Records what each release stores and what the last one documents, and compares today's code with that."""

from __future__ import annotations

import json
import subprocess
from pathlib import Path
from typing import Any, Final

Json = dict[str, Any]

REPOSITORY: Final = Path(__file__).resolve().parents[2]
RECORDS: Final = REPOSITORY / "tests" / "releases"
RELEASES: Final = sorted(
    (folder.name for folder in RECORDS.glob("[0-9]*")), key=lambda release: [*map(int, release.split("."))]
)
"""The recorded releases, oldest first. As text, 0.10.0 would come before 0.2.0."""
LAST_RELEASE: Final = RELEASES[-1]
"""The release whose documented interface has to keep working."""


def read_record(release: str, name: str) -> Json:
    """Return one record of a release, such as ``python`` or ``stored``."""
    record: Json = json.loads((RECORDS / release / f"{name}.json").read_text())
    return record


def packed_preparation() -> str:
    """Return this checkout's ``prepare-server`` as the one file that a server gets."""
    return subprocess.check_output(["sh", REPOSITORY / "servers/pack"], text=True)


def read_manual(checkout: Path) -> str:
    """Return the text of all pages."""
    return "\n".join(page.read_text() for page in sorted(checkout.glob("docs/**/*.md")))
