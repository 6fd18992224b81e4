"""A pytest plugin that runs the chosen tests against each mutant of some source files, and prints the survivors.

    pytest -p proofs.cores.plugin --mutate fivespot/contract/due.py tests/unit/contract

The tests are collected once. Each mutant gets a forked process, and only the tests that reach its statement.
"""

from __future__ import annotations

import gc
import json
import multiprocessing
import os
import random
import signal
import time
import warnings
from pathlib import Path
from types import CodeType, FunctionType
from typing import NamedTuple

import coverage
import pytest
from _pytest.runner import runtestprotocol
from hypothesis import Phase, settings

from .mutants import Mutant, mutants_of

_FORK = multiprocessing.get_context("fork")
_HANG_SECONDS = 60
"""A mutant is killed if one test takes so long, or if it takes five times its usual CPU time and five seconds more."""


def pytest_addoption(parser: pytest.Parser) -> None:
    group = parser.getgroup("mutants")
    group.addoption("--mutate", action="append", required=True, metavar="FILE[::FUNCTION]", help="what to change")
    group.addoption("--mutants", type=int, metavar="N", help="try a random sample of this size (all)")
    group.addoption("--mutants-seed", type=int, default=0, metavar="N", help="the seed of that sample")
    group.addoption("--mutants-report", metavar="FILE", help="write the result as JSON")


def pytest_collection() -> None:
    # A smaller failing example is of no use here.
    settings.register_profile("mutants", settings.default, phases=[Phase.explicit, Phase.generate], database=None)
    settings.load_profile("mutants")


def pytest_runtestloop(session: pytest.Session) -> bool:
    config = session.config
    if session.testsfailed:
        raise session.Interrupted("the tests cannot be collected")
    if not session.items:
        raise pytest.UsageError("no test is selected; name the tests of the mutated file, or add --long")
    config.option.tbstyle = "no"
    mutants = _chosen_mutants(config)
    trial = _Trial(session.items, {mutant.function.file for mutant in mutants})
    terminal = config.get_terminal_writer()
    survivors = []
    for mutant in mutants:
        if not trial.kills(mutant):
            function = mutant.function
            place = f"{function.file.relative_to(config.rootpath)}:{mutant.statement.start} {function.name}"
            survivors.append(f"{place}\n{mutant.change()}")
            terminal.line(survivors[-1])
            terminal.flush()
    terminal.line(f"{len(mutants) - len(survivors)} of {len(mutants)} mutants were killed")
    if report := config.getoption("--mutants-report"):
        Path(report).write_text(json.dumps({"tried": len(mutants), "survivors": survivors}))
    return True


def _chosen_mutants(config: pytest.Config) -> list[Mutant]:
    mutants = []
    for target in config.getoption("--mutate"):
        file, _, name = target.partition("::")
        if not Path(file).is_file():
            raise pytest.UsageError(f"--mutate names {file}, which is no file")
        found = [each for each in mutants_of(Path(file).resolve()) if name in ("", each.function.name)]
        if name and not found:
            raise pytest.UsageError(f"{file} has no mutants in a function {name}; name a method as CLASS.METHOD")
        mutants += found
    size = min(config.getoption("--mutants") or len(mutants), len(mutants))
    drawn = random.Random(config.getoption("--mutants-seed")).sample(range(len(mutants)), size)
    return [mutants[index] for index in sorted(drawn)]


class _Test(NamedTuple):
    """A test, with what it does on the unchanged code."""

    item: pytest.Item
    seconds: float
    lines: dict[Path, set[int]]


class _Trial:
    """Runs tests against one mutant after the other. This process itself runs none, so its state stays fresh."""

    def __init__(self, items: list[pytest.Item], files: set[Path]) -> None:
        functions = (each for each in gc.get_objects() if type(each) is FunctionType)
        self._functions = {(each.__code__.co_filename, each.__code__.co_firstlineno): each for each in functions}
        gc.freeze()
        self._tests = sorted(_surveyed(items, files), key=lambda test: test.seconds)
        self._running = _FORK.RawValue("i")

    def kills(self, mutant: Mutant) -> bool:
        """Whether a test fails or hangs with the mutant."""
        file = mutant.function.file
        tests = [test for test in self._tests if not test.lines[file].isdisjoint(mutant.statement)]
        if not tests:
            return False
        # Here, so that an error of ours does not count as a failed test.
        function = self._functions[str(file), mutant.function.line]
        original = function.__code__
        _give_code(function, mutant.code())
        process = _FORK.Process(target=self._run, args=[tests])
        process.start()
        _give_code(function, original)
        process.join()
        if process.exitcode:
            # The same test is likely to kill the next mutant too.
            killer = tests[self._running.value]
            self._tests.sort(key=lambda test: test is not killer)
        return bool(process.exitcode)

    def _run(self, tests: list[_Test]) -> None:
        for index, (test, following) in enumerate(zip(tests, [*tests[1:], None], strict=True)):
            self._running.value = index
            signal.setitimer(signal.ITIMER_PROF, 5 * test.seconds + 5)
            signal.alarm(_HANG_SECONDS)
            if _fails(test.item, following and following.item):
                os._exit(1)
        os._exit(0)


def _give_code(function: FunctionType, code: CodeType) -> None:
    # Python warns if a generator loses its only `yield`.
    with warnings.catch_warnings(action="ignore", category=DeprecationWarning):
        function.__code__ = code


def _surveyed(items: list[pytest.Item], files: set[Path]) -> list[_Test]:
    receiver, sender = _FORK.Pipe(duplex=False)
    process = _FORK.Process(target=lambda: sender.send(_survey(items, files)))
    process.start()
    sender.close()
    with receiver:
        failed, seconds, contexts = receiver.recv()
    process.join()
    if failed:
        pytest.exit(f"these tests fail without a mutant: {' '.join(failed)}", returncode=1)
    tests = [_Test(item, each, {file: set() for file in files}) for item, each in zip(items, seconds, strict=True)]
    for file, by_line in contexts.items():
        for line, indexes in by_line.items():
            for index in indexes:
                tests[int(index)].lines[file].add(line)
    return tests


def _survey(items: list[pytest.Item], files: set[Path]):
    """Run the tests. Return those that failed, their CPU times, and which of them reach each line of each file."""
    failed, seconds = [], []
    measurement = coverage.Coverage(data_file=None, config_file=False, include=[str(file) for file in files])
    measurement.set_option("run:core", "ctrace")
    with measurement.collect():
        for index, (item, following) in enumerate(zip(items, [*items[1:], None], strict=True)):
            measurement.switch_context(str(index))
            began = time.process_time()
            if _fails(item, following):
                failed.append(item.nodeid)
            seconds.append(time.process_time() - began)
    return failed, seconds, {file: measurement.get_data().contexts_by_lineno(str(file)) for file in files}


def _fails(item: pytest.Item, following: pytest.Item | None) -> bool:
    return any(report.failed for report in runtestprotocol(item, log=False, nextitem=following))
