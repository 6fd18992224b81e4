"""The steps of the check of a release and of its measurements, with their sizes and their order."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from typing import Final, Literal, TypeAlias


@dataclass(frozen=True)
class Step:
    """A proof or a benchmark.

    :param recipe: the recipe of ``./dev`` that runs it alone.
    :param sources: how the paths of its own code begin. What that code imports need not be listed.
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
    return Step("prove", name, arguments, tuple(f"tests/{source}" for source in sources), selects, simulated=simulated)


def _benchmark(command: str, *, on_image_python: bool = False, simulated: bool = False) -> Step:
    name, _, arguments = command.partition(" ")
    sources = (f"benchmarks/{name}",)
    return Step("bench", name, arguments, sources, on_image_python=on_image_python, simulated=simulated)


# These find the most, and a repair outdates every step that ran before it.
_QUICK: Final[Stage] = (
    (
        _proof("fuzz --for 120", "proofs/fuzz", simulated=True),
        _proof("simulation --cases 150", "proofs/simulations.py", simulated=True),
        _proof("handback --cases 150", "proofs/simulations.py", simulated=True),
    ),
    (_proof("life --cases 150", "proofs/simulations.py", simulated=True),),
    (_proof("truth --cases 500", "proofs/simulations.py", simulated=True),),
)
# Test hosts keep deadlines in real time, so the last lane yields the processor while they run.
_ON_REAL_SERVERS: Final[Stage] = (
    (
        _proof("hosts", "proofs/hosts.py"),
        _proof("soak --for 900", "proofs/soak"),
        _proof("comparison", "proofs/comparison"),
        _proof("freezes --cases 80", "proofs/freezes.py"),
    ),
    (
        _proof("oldest", "proofs/oldest.py"),
        _proof("image", "proofs/install/image.py"),
        _proof("containerfile", "proofs/install/containerfile.py"),
        _proof("install", "proofs/install/layouts.py"),
        _proof("upgrade", "proofs/install/upgrade.py"),
    ),
    (
        _proof("haproxy --for 300", "proofs/load_balancer.py"),
        _proof("answers --cases 300", "proofs/simulations.py", simulated=True),
        _proof("mutants", "proofs/simulations.py", simulated=True),
        _benchmark("night", simulated=True),
        _proof("embedded", "proofs/suites.py", "server/", "real_only.py"),
        _proof("envtest", "proofs/controller_runtime.py"),
        _proof("package", "proofs/install/package.py"),
    ),
)
# These judge times, so nothing runs beside them.
_TIMED: Final[Stage] = (
    (_proof("ui", "proofs/suites.py", "browser/"), _benchmark("starved", on_image_python=True), _benchmark("sets")),
)
# The long tests keep both cores busy, and some give thousands of machines a limited time.
_LONG_TESTS: Final[Stage] = (
    (_proof("long", "proofs/suites.py", selects=r"mark\.(long|alone)|one_then_long|ends_then_long"),),
)
# This keeps both cores busy too.
_NEWEST: Final[Stage] = ((_proof("newest", "proofs/newest.py", "apiserver/", "server/", selects=r"mark\.newest"),),)
# Emulation takes a whole core for each guest.
_ON_LENT_HOSTS: Final[Stage] = (
    (
        _proof("deployed", "proofs/install/deployed.py"),
        _proof("docker", "proofs/guest/docker.py"),
        _proof("prepare", "proofs/guest/prepare.py", "support/preparation_by_hand.sh"),
    ),
    (_proof("guest", "proofs/guest/proof.py"), _proof("desk", "proofs/guest/desk.py")),
)
# This boots a server on each core.
_ON_OWNERS_SERVERS: Final[Stage] = ((_proof("owners", "proofs/owners"),),)

HALVES: Final[dict[str, Sequence[Stage]]] = {
    "first": (_QUICK, _ON_REAL_SERVERS, _TIMED),
    "second": (_LONG_TESTS, _NEWEST, _ON_LENT_HOSTS, _ON_OWNERS_SERVERS),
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
    _benchmark("machines --flips 0 --cycles 1 --both-clients", on_image_python=True),
    _benchmark("plugin --starts 3"),
    _benchmark("growth --repeat 3"),
    _benchmark("agent", on_image_python=True),
    _benchmark("transport"),
    _benchmark("webhook --requests 3000"),
    _benchmark("peers --declared --larger 10000", on_image_python=True),
)

MEASUREMENTS: Final[Sequence[Stage]] = (_COUNTED, _ON_IDLE_HOSTS, (_ALONE,))
"""The benchmarks that only measure."""
