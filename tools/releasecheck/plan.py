"""The steps of the check of a release, with their sizes and their order."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final, Literal, TypeAlias


@dataclass(frozen=True)
class Step:
    """A proof or a benchmark.

    :param recipe: the recipe of ``./dev`` that runs it alone.
    :param on_image_python: the measured program gets the Python and the packages of the image.
    :param yields_cpu: it runs in virtual time, so it may wait for the processor.
    """

    recipe: Literal["prove", "bench"]
    name: str
    arguments: str = ""
    on_image_python: bool = False
    yields_cpu: bool = False

    def __str__(self) -> str:
        return f"{self.name} {self.arguments}".rstrip()


Lane: TypeAlias = Sequence[Step]
"""Steps that run one after the other."""
Stage: TypeAlias = Sequence[Lane]
"""Lanes that run side by side."""

# Proofs on real servers wait most of the time, so those in virtual time run beside them.
_PROOFS: Final[Stage] = (
    (
        Step("prove", "life", "--cases 150", yields_cpu=True),
        Step("prove", "simulation", "--cases 150", yields_cpu=True),
        Step("prove", "handback", "--cases 150", yields_cpu=True),
    ),
    (
        Step("prove", "hosts"),
        Step("prove", "oldest"),
        Step("prove", "comparison"),
        Step("prove", "soak", "--for 600"),
    ),
    (
        Step("prove", "haproxy", "--for 300"),
        Step("prove", "deployed"),
        Step("prove", "image"),
        Step("prove", "install"),
        Step("prove", "upgrade"),
        Step("prove", "package"),
        Step("prove", "freezes", "--cases 60"),
        Step("prove", "envtest"),
    ),
)
# Some of the long tests give thousands of machines a limited time, so only steps that yield run beside them.
_LONG_TESTS: Final[Stage] = (
    (Step("prove", "long"), Step("prove", "embedded")),
    (
        Step("prove", "mutants", yields_cpu=True),
        Step("prove", "answers", "--cases 300", yields_cpu=True),
        Step("prove", "fuzz", "--for 120", yields_cpu=True),
        Step("bench", "jobs", "--hosts 10 --nights 5", yields_cpu=True),
        Step("bench", "night", yields_cpu=True),
        Step("bench", "reconcile", "--machines 20 --count", yields_cpu=True),
    ),
)
# Emulation takes a whole core for each guest, and its first night has to keep a deadline in real time.
_IN_THE_GUEST: Final[Stage] = ((Step("prove", "guest"), Step("prove", "docker"), Step("prove", "desk")),)
# These measure hosts that are nearly idle.
_ON_TEST_HOSTS: Final[Stage] = (
    (Step("bench", "guard", "--minutes 3"),),
    (Step("bench", "emergency", "--cycles 3"),),
)
_ALONE: Final[Lane] = (
    Step("prove", "ui"),
    Step("bench", "sets"),
    Step("bench", "footprint", on_image_python=True),
    Step("bench", "fleet", on_image_python=True),
    Step("bench", "starved", on_image_python=True),
    Step("bench", "machines", "--flips 0 --cycles 1", on_image_python=True),
    Step("bench", "plugin", "--starts 3"),
    Step("bench", "growth", "--repeat 3"),
    Step("bench", "agent", on_image_python=True),
    Step("bench", "transport"),
    Step("bench", "webhook", "--requests 3000"),
    Step("bench", "peers", "--declared --larger 10000", on_image_python=True),
)

STAGES: Final[Sequence[Stage]] = (_PROOFS, _LONG_TESTS, _IN_THE_GUEST, _ON_TEST_HOSTS, (_ALONE,))
STEPS: Final = {step.name: step for stage in STAGES for lane in stage for step in lane}


def seed_of(version: str) -> int:
    """Return the first seed of a release, so that each release plays days that no earlier one has."""
    major, minor, patch = map(int, version.split(".")[:3])
    return ((major * 100 + minor) * 100 + patch) * 10_000
