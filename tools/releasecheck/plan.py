"""The steps of the check of a release and of its measurements, with their sizes and their order."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from typing import Final, Literal, TypeAlias


@dataclass(frozen=True)
class Step:
    """A proof or a benchmark.

    :param recipe: the recipe of ``./dev`` that runs it alone.
    :param sources: Git pathspecs of its own code.
    :param selects: a regular expression. Test files that match it are its own code too.
    :param on_image_python: the measured program gets the Python and the packages of the image.
    :param simulated: it needs no built program and keeps no deadline, so it may wait for the processor.
    """

    recipe: Literal["prove", "bench"]
    name: str
    arguments: str = ""
    sources: tuple[str, ...] = ()
    selects: str = ""
    on_image_python: bool = False
    simulated: bool = False

    def __str__(self) -> str:
        return f"{self.name} {self.arguments}".rstrip()


Lane: TypeAlias = Sequence[Step]
"""Steps that run one after the other."""
Stage: TypeAlias = Sequence[Lane]
"""Lanes that run side by side."""


def steps_of(stages: Iterable[Stage]) -> list[Step]:
    """Return the steps of some stages, lane by lane."""
    return [step for stage in stages for lane in stage for step in lane]


def seed_of(version: str) -> int:
    """Return the first seed of a release, so that each release plays days that no earlier one has."""
    major, minor, patch = map(int, version.split(".")[:3])
    return ((major * 100 + minor) * 100 + patch) * 10_000


def _proof(command: str, *sources: str, selects: str = "", simulated: bool = False) -> Step:
    name, _, arguments = command.partition(" ")
    return Step("prove", name, arguments, sources, selects, simulated=simulated)


def _benchmark(command: str, *, on_image_python: bool = False, simulated: bool = False) -> Step:
    name, _, arguments = command.partition(" ")
    sources = (f"benchmarks/{name}*",)
    return Step("bench", name, arguments, sources, on_image_python=on_image_python, simulated=simulated)


_HEALTH_CHECK: Final = "tests/support/health_check.py"
_SIMULATION: Final = ("tests/simulation", ":(exclude)*/test_*", _HEALTH_CHECK)
_GUIDE: Final = ("tests/support/guide.py", "tests/e2e/newcomer.py", "tests/e2e/office.py")
_GUEST: Final = ("tests/proofs/guest", ":(exclude)*/desk.py", ":(exclude)*/docker.py", "tests/support/guide.py")
_DEPLOYED: Final = tuple(f"tests/proofs/install/{name}.py" for name in ("deployed", "flannel_upgrade", "lent_host"))
_LONG: Final = ("tests/e2e", "tests/support/trading.py", *_GUIDE, *_SIMULATION)

# These find the most, and a repair outdates every step that ran before it.
_QUICK: Final[Stage] = (
    (
        _proof("fuzz --for 120", "tests/proofs/fuzz", simulated=True),
        _proof("simulation --cases 150", *_SIMULATION, simulated=True),
        _proof("handback --cases 150", *_SIMULATION, simulated=True),
    ),
    (_proof("life --cases 150", *_SIMULATION, simulated=True),),
)
# Test hosts keep deadlines in real time, so the last lane yields the processor while they run.
_ON_REAL_SERVERS: Final[Stage] = (
    (
        _proof("hosts", "tests/proofs/hosts.py", "tests/e2e/nights", _HEALTH_CHECK),
        _proof("soak --for 600", "tests/proofs/soak"),
        _proof("comparison", "tests/proofs/comparison"),
    ),
    (
        _proof("oldest", "tests/proofs/oldest.py"),
        _proof("package", "tests/proofs/install/package.py"),
        _proof("image", "tests/proofs/install/image.py", "tools/release"),
        _proof("install", "tests/proofs/install/layouts.py"),
        _proof("upgrade", "tests/proofs/install/upgrade.py"),
        _proof("freezes --cases 60", "tests/proofs/freezes.py"),
    ),
    (
        _proof("haproxy --for 300", "tests/proofs/load_balancer.py"),
        _proof("answers --cases 300", *_SIMULATION, simulated=True),
        _proof("mutants", *_SIMULATION, simulated=True),
        _benchmark("night", simulated=True),
        _proof("embedded", "tests/server", "tests/real_only.py"),
        _proof("envtest", "tests/proofs/controller_runtime.py"),
    ),
)
# These judge times, so nothing runs beside them.
_TIMED: Final[Stage] = (
    (_proof("ui", "tests/browser"), _benchmark("starved", on_image_python=True), _benchmark("sets")),
)
# The long tests keep both cores busy, and some give thousands of machines a limited time.
_LONG_TESTS: Final[Stage] = ((_proof("long", *_LONG, selects=r"mark\.(long|alone)|one_then_long"),),)
# Emulation takes a whole core for each guest.
_ON_LENT_HOSTS: Final[Stage] = (
    (_proof("deployed", *_DEPLOYED, *_GUIDE), _proof("docker", "tests/proofs/guest/docker.py", *_GUIDE)),
    (_proof("guest", *_GUEST), _proof("desk", "tests/proofs/guest/desk.py", "tests/support/guide.py")),
)

HALVES: Final[dict[str, Sequence[Stage]]] = {
    "first": (_QUICK, _ON_REAL_SERVERS, _TIMED),
    "second": (_LONG_TESTS, _ON_LENT_HOSTS),
}
CHECKS: Final[Sequence[Stage]] = (*HALVES["first"], *HALVES["second"])
"""Every proof, and the benchmarks that fail beyond a bound."""

_COUNTED: Final[Stage] = (
    (_benchmark("jobs --hosts 10 --nights 5", simulated=True),),
    (_benchmark("reconcile --machines 20 --count", simulated=True),),
)
_ON_IDLE_HOSTS: Final[Stage] = ((_benchmark("guard --minutes 3"),), (_benchmark("emergency --cycles 3"),))
_ALONE: Final[Lane] = (
    _benchmark("footprint", on_image_python=True),
    _benchmark("fleet", on_image_python=True),
    _benchmark("machines --flips 0 --cycles 1", on_image_python=True),
    _benchmark("plugin --starts 3"),
    _benchmark("growth --repeat 3"),
    _benchmark("agent", on_image_python=True),
    _benchmark("transport"),
    _benchmark("webhook --requests 3000"),
    _benchmark("peers --declared --larger 10000", on_image_python=True),
)

MEASUREMENTS: Final[Sequence[Stage]] = (_COUNTED, _ON_IDLE_HOSTS, (_ALONE,))
"""The benchmarks that only measure."""
