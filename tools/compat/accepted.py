"""The differences from the records that ``tests/releases/accepted.yaml`` accepts."""

from __future__ import annotations

import re
from dataclasses import dataclass
from pathlib import Path

import yaml

from . import RECORDS


@dataclass(frozen=True)
class Accepted:
    """Differences, grouped by why they are accepted.

    :param harmless: a reason -> differences that no program and no stored object can notice.
    :param breaks: the first words of an upgrade step -> the differences that the step deals with.
    """

    harmless: dict[str, list[str]]
    breaks: dict[str, list[str]]

    def listed(self) -> set[str]:
        return {difference for group in (*self.harmless.values(), *self.breaks.values()) for difference in group}

    def justified(self, changelog: str) -> set[str]:
        """Return the harmless differences, and the breaks whose step the changelog has under "Before you upgrade"."""
        sections = re.findall(r"^### Before you upgrade\n(.*?)(?=^#{1,3} |\Z)", changelog, re.MULTILINE | re.DOTALL)
        steps = " ".join("\n".join(sections).split())
        explained = (group for step, group in self.breaks.items() if f"- **{step}" in steps)
        return {difference for group in (*self.harmless.values(), *explained) for difference in group}


def read_accepted(file: Path = RECORDS / "accepted.yaml") -> Accepted:
    """Read the file. A section is empty after a release, which YAML reads as null."""
    return Accepted(**{name: groups or {} for name, groups in yaml.safe_load(file.read_text()).items()})
