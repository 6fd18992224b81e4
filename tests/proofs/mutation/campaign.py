"""A pytest plugin that replaces the run of the collected tests by runs with one mutant each."""

from __future__ import annotations

import gc
import importlib
import inspect
import linecache
import sys
import time
import zlib
from collections import Counter, defaultdict
from collections.abc import Generator, Mapping, Sequence
from dataclasses import dataclass
from functools import cache
from itertools import groupby
from pathlib import Path
from typing import Final

import pytest
from hypothesis import Phase, settings

from .forks import Forks, Trial
from .journal import Journal
from .mutants import Mutant
from .switchboard import Switchboard

__all__ = ["Fate", "run_campaign"]

_OWN_FILE, _OWN_FOLDER, _UNITS, _ALL = range(4)
"""How far a file of tests is from a module."""
_ROUNDS: Final = (
    (_OWN_FILE, 0.3),
    (_OWN_FOLDER, 0.5),
    (_UNITS, 0.5),
    (_UNITS, 3.0),
    (_ALL, 4.0),
    (_ALL, 12.0),
    (_ALL, 40.0),
    (_ALL, float("inf")),
)
"""Which tests take part, and for how many seconds with each mutant. Most mutants are killed at once by a test nearby,
so a run that is cut short has spent its time where it counts."""
_BASELINE_LIMITS: Final = (3.0, 3.0)
"""Seconds of CPU time and of sleep; a test that needs more is left out."""
_ALONE: Final = "alone"
"""The journal's name for runs without a mutant in which a test has a process to itself."""


@dataclass(frozen=True)
class Fate:
    """The result for one mutant.

    :param killer: a test that fails or hangs with it and passes without; None if there is none so far.
    :param reaching: the number of tests that execute the site of a survivor.
    :param finished: False if the time ran out before all of those ran with it.
    """

    killer: str | None
    hung: bool = False
    reaching: int = 0
    finished: bool = True


def run_campaign(
    mutants: Mapping[Mutant, str | None], arguments: Sequence[str], journal: Path, seconds: float
) -> dict[str, Fate]:
    """Try mutants until each is killed or the time is over. Needs a process that has not imported their modules.

    :param mutants: each with the id of a test to try first. Other tests are searched only if that does not kill it.
    :param arguments: for pytest; they select the tests.
    """
    assert not {mutant.site.module for mutant in mutants} & sys.modules.keys()
    switchboard = Switchboard(list(mutants))
    sys.meta_path.insert(0, switchboard)
    forks = Forks(switchboard)
    campaign = _Campaign(mutants, forks, Journal(journal), time.monotonic() + seconds)
    code = pytest.main(
        [*arguments, "-qq", "--assert=plain", "--timeout=0", "-p", "no:randomly"], plugins=[forks, campaign]
    )
    if code:
        raise RuntimeError(f"pytest ended with code {code}")
    return {mutant.id: campaign.fate(mutant.id) for mutant in mutants}


class _Campaign:
    def __init__(self, mutants: Mapping[Mutant, str | None], forks: Forks, journal: Journal, end: float) -> None:
        self._mutants = mutants
        self._forks = forks
        self._journal = journal
        self._baseline = journal.trials[""]
        self._end = end
        self._items: dict[str, pytest.Item] = {}
        self._reaching: defaultdict[str, dict[str, None]] = defaultdict(dict)

    @pytest.hookimpl(tryfirst=True)
    def pytest_collection(self) -> None:
        phases = [Phase.explicit, Phase.generate]
        settings.register_profile("mutation", settings(), derandomize=True, database=None, phases=phases)
        settings.load_profile("mutation")

    @pytest.hookimpl(wrapper=True)
    def pytest_collection_modifyitems(self, items: list[pytest.Item]) -> Generator[None]:
        """Put the unit tests first and those on a server last, and the tests of a file together."""
        yield
        items.sort(key=lambda item: ("unit" not in item.path.parts, "server" in item.path.parts, item.path))

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtestloop(self, session: pytest.Session) -> bool:
        if session.testsfailed:
            raise session.Failed("the tests cannot be collected")
        self._items = {_key(item): item for item in session.items}
        for mutant in self._mutants:
            importlib.import_module(mutant.site.module)
        # Otherwise the first collection in each fork copies every page of the process.
        gc.freeze()
        self._try_known_killers()
        for distance, effort in _ROUNDS:
            self._play_round(distance, effort)
            caught = len(self._mutants) - len(self._living())
            sys.stderr.write(f"{caught} of {len(self._mutants)} caught with {effort:g} s of tests for each\n")
        return True

    def fate(self, mutant: str) -> Fate:
        reaching, tried = self._reaching[mutant], self._journal.trials[mutant]
        if killer := self._killer(mutant):
            return Fate(self._items[killer].nodeid, hung=tried[killer].outcome == "hung")
        finished = self._items.keys() <= self._baseline.keys() and tried.keys() >= set(reaching)
        return Fate(None, reaching=len(reaching), finished=finished)

    def _killer(self, mutant: str) -> str | None:
        return self._journal.killer(mutant, self._items)

    def _play_round(self, distance: int, effort: float) -> None:
        """Go folder by folder, and leave out the files that are near no living mutant."""
        files = {path: list(tests) for path, tests in groupby(self._items, lambda test: self._items[test].path)}
        for _, paths in groupby(files, lambda path: path.parent):
            living, concerned = self._living(), dict[Mutant, None]()
            for path in paths:
                if near := [mutant for mutant in living if _distance(mutant, path) <= distance]:
                    self._run_baseline(files[path])
                    concerned |= dict.fromkeys(near)
            for mutant in concerned:
                self._attack(mutant, self._likely(mutant, distance, effort))

    def _living(self) -> list[Mutant]:
        return [mutant for mutant in self._mutants if not self._killer(mutant.id)]

    def _try_known_killers(self) -> None:
        """Run each mutant's test alone, first without the mutant and then with it."""
        tests = {item.nodeid: test for test, item in self._items.items()}
        plain = self._journal.trials[_ALONE]
        for mutant, name in self._mutants.items():
            test = tests.get(name or "")
            if test is None or self._killer(mutant.id) or time.monotonic() >= self._end:
                continue
            if test not in plain or plain[test].outcome != "passed":
                self._journal.add(_ALONE, test, self._run_alone(self._items[test], "", None))
            if plain[test].outcome == "passed":
                trial = self._run_alone(self._items[test], mutant.id, plain[test])
                if mutant.id in (*trial.reached, *plain[test].reached):
                    self._journal.add(mutant.id, test, Trial(trial.outcome, trial.cpu))

    def _run_alone(self, item: pytest.Item, mutant: str, usual: Trial | None) -> Trial:
        return self._forks.run([item], mutant, lambda _: _limits(usual))[0]

    def _run_baseline(self, tests: Sequence[str]) -> None:
        """Learn what the tests of one file cost and reach; file by file, so that caches of the product hide little."""
        while (left := [test for test in tests if test not in self._baseline]) and time.monotonic() < self._end:
            for test, trial in self._run(left, ""):
                self._journal.add("", test, trial)
        for test in tests:
            if test in self._baseline and self._baseline[test].outcome == "passed":
                for mutant in self._baseline[test].reached:
                    self._reaching[mutant][test] = None

    def _attack(self, mutant: Mutant, chosen: Sequence[str]) -> None:
        while time.monotonic() < self._end and not self._killer(mutant.id):
            tests = [test for test in chosen if test not in self._journal.trials[mutant.id]]
            if not tests:
                return
            for test, trial in self._run(tests, mutant.id):
                if trial.outcome != "passed":
                    trial = self._confirm(test, mutant.id)
                self._journal.add(mutant.id, test, Trial(trial.outcome, trial.cpu))

    def _confirm(self, test: str, mutant: str) -> Trial:
        """Repeat a failure alone, so that neither chance nor an earlier test kills a mutant."""
        [(_, trial)] = self._run([test], mutant)
        [(_, plain)] = self._run([test], "")
        return trial if plain.outcome == "passed" and mutant in plain.reached else Trial("passed")

    def _likely(self, mutant: Mutant, distance: int, effort: float) -> list[str]:
        """Choose tests for so many seconds: cheap ones, those near the module, and few cases of each first."""
        cases: Counter[str] = Counter()
        ranks = {}
        for test in self._reaching[mutant.id]:
            item = self._items[test]
            if (far := _distance(mutant, item.path)) <= distance:
                function = item.nodeid.partition("[")[0]
                cases[function] += 1
                ranks[test] = self._cost(test) * cases[function] ** 0.5 * 3 ** min(far, _UNITS)
        chosen = []
        for test in sorted(ranks, key=ranks.__getitem__):
            chosen.append(test)
            effort -= self._cost(test)
            if effort < 0:
                break
        return chosen

    def _cost(self, test: str) -> float:
        return self._baseline[test].cpu + self._baseline[test].asleep

    def _run(self, tests: Sequence[str], mutant: str) -> list[tuple[str, Trial]]:
        items = [self._items[test] for test in tests]
        trials = self._forks.run(items, mutant, lambda item: _limits(self._baseline.get(_key(item))))
        return list(zip(tests, trials, strict=False))


@cache
def _distance(mutant: Mutant, file: Path) -> int:
    """The folder of a module's unit tests has the name of its package in its own: ``changefreeze`` for ``freeze``."""
    if "unit" not in file.parts:
        return _ALL
    package, _, name = mutant.site.module.rpartition(".")
    if package.rpartition(".")[2] not in file.parent.name:
        return _UNITS
    return _OWN_FILE if file.stem == f"test_{name}" else _OWN_FOLDER


def _limits(usual: Trial | None) -> tuple[float, float]:
    return (2 + 3 * usual.cpu, 6 + 3 * usual.asleep) if usual else _BASELINE_LIMITS


def _key(item: pytest.Item) -> str:
    """Name a test by its id and its source, so that the journal forgets a test that was edited."""
    assert isinstance(item, pytest.Function)
    code = inspect.unwrap(item.function).__code__
    last = max(line or 0 for _, _, line in code.co_lines())
    source = "".join(linecache.getlines(code.co_filename)[code.co_firstlineno - 1 : last])
    return f"{item.nodeid[:200]} {zlib.crc32((item.nodeid + source).encode()):08x}"
