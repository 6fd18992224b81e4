"""The proofs that exist."""

from __future__ import annotations

import os
import subprocess
import sys
import tempfile
import time
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import FIRST_COMPLETED, Future, ProcessPoolExecutor, wait
from itertools import count, islice, takewhile
from multiprocessing import get_context
from random import Random
from typing import TypeVar

import pytest
from structlog.testing import capture_logs

from simulation.answers import Case, cases, play
from simulation.disaster_day import DisasterDay
from simulation.handback_day import HandbackDay
from simulation.life_day import LifeDay
from simulation.life_host_day import HostDay
from simulation.mutants import MUTANTS
from simulation.random_day import RandomDay
from simulation.runner import TooLongError, cpu_limit, kind_of, run_day, start_worker

from .case_log import CaseLog
from .comparison.proof import comparison
from .controller_runtime import controller_runtime
from .freezes import freezes
from .fuzz.proof import fuzz
from .hosts import hosts
from .install import DEPLOYED, IMAGE, INSTALL, PACKAGE, UPGRADE
from .load_balancer import load_balancer
from .proof import REPORTS, REPOSITORY, Budget, Proof, Result, current_commit
from .soak.proof import soak

__all__ = ["PROOFS"]

C = TypeVar("C")
T = TypeVar("T")

_CPU_LIMIT = 30.0
"""Seconds of CPU time for one random day or one answer."""


def simulation(budget: Budget) -> Result:
    """Run random days from the seed on."""
    log = _run_cases("simulation", budget, count(budget.seed), _day)
    seeds = list(takewhile(lambda seed: str(seed) in log, count(budget.seed)))
    facts = [
        ("Days", f"{len(seeds)}, seeds {budget.seed} to {budget.seed + len(seeds) - 1}"),
        ("Days with restores and clock steps", str(sum(kind_of(seed) is DisasterDay for seed in seeds))),
    ]
    return log.result(facts)


def handback(budget: Budget) -> Result:
    """Run days of hand-backs from the seed on."""
    return _days("handback", budget, _handback_day)


def life(budget: Budget) -> Result:
    """Run days in the life of lent servers from the seed on, each also with servers that fail."""
    return _days("life", budget, _life_day)


def _days(name: str, budget: Budget, day: Callable[[int], tuple[int, str]]) -> Result:
    log = _run_cases(name, budget, count(budget.seed), day)
    days = sum(1 for _ in takewhile(lambda seed: str(seed) in log, count(budget.seed)))
    return log.result([("Days", f"{days}, seeds {budget.seed} to {budget.seed + days - 1}")])


def answers(budget: Budget) -> Result:
    """Run plans with one request that gets a bad answer, in random order, until every case was run."""
    with capture_logs():
        begun = list(cases(Random(budget.seed)))
    log = _run_cases("answers", budget, iter(begun), _answer)
    ran = [case for case in begun if str(case) in log]
    facts = [
        ("Cases", f"{len(ran)} of {len(begun)}"),
        ("Plans", str(len({case.plan for case in ran}))),
        ("Call sites of plans", str(len({(case.plan, case.site) for case in ran}))),
        ("Answers", str(len({case.answer for case in ran}))),
    ]
    return log.result(facts)


def mutants(budget: Budget) -> Result:
    """Run every mutant on random days; a mutant that no day detects is a failure."""
    seeds = count(budget.seed)
    pairs = ((seed, number) for seed in seeds for number in range(len(MUTANTS)))
    tried: Counter[str] = Counter()
    detected: Counter[str] = Counter()
    for name, found in _parallel(budget, pairs, _mutant):
        tried[name] += 1
        detected[name] += found
    facts = [
        (f"`{mutant.__name__}`", f"{detected[mutant.__name__]} of {tried[mutant.__name__]} days detect it")
        for mutant, _, _ in MUTANTS
    ]
    return Result(facts, [f"`{name}` was never detected" for name in tried if not detected[name]])


def order(budget: Budget) -> Result:
    """Run the tests without a server in random orders."""
    rng, end = Random(budget.seed), time.monotonic() + budget.seconds
    seeds: list[int] = []
    failures = []
    while not seeds or time.monotonic() < end:
        seeds.append(rng.randrange(10**6))
        arguments = ["tests/unit", "tests/simulation", f"--order-seed={seeds[-1]}", "-n", str(budget.jobs)]
        failures += [f"{failed} (`--order-seed {seeds[-1]}`)" for failed in _pytest(arguments)]
    return Result([("Orders", f"{len(seeds)}, seeds {', '.join(map(str, seeds))}")], failures)


def server(budget: Budget) -> Result:
    """Run all tests of the real servers, those included that ./dev test-real leaves out as long."""
    folders = ["tests/e2e", "tests/server", "tests/apiserver"]
    arguments = [*folders, "--server=real", "--long", "-m", "not alone", "-n", str(budget.jobs + 1), "--dist=loadfile"]
    began = time.monotonic()
    failures = _pytest([*arguments, "--no-loadscope-reorder"])
    return Result([("Seconds", f"{time.monotonic() - began:.0f}")], failures)


def ui(_: Budget) -> Result:
    """Run all tests of the web UI in Chromium, collect their measurements, and renew the pictures of its page."""
    with tempfile.NamedTemporaryFile("r") as measured:
        images = str(REPOSITORY / "docs" / "images")
        arguments = ["tests/browser", "--server=real", "--long"]
        failures = _pytest(arguments, FIVESPOT_UI_FACTS=measured.name, FIVESPOT_UI_IMAGES=images)
        facts = [line.rstrip().partition("\t")[::2] for line in measured]
    return Result(facts, failures if facts or failures else ["nothing was measured"])


PROOFS = (
    Proof("ui", "The web UI shows every state, passes axe, and keeps up with 5,000 machines, in Chromium.", ui, 300.0),
    Proof(
        "simulation",
        "No random day (bad answers, killed and frozen managers, hostile objects, user edits) violates an invariant "
        "of the contract. After restores of etcd and steps of the clock, managers converge and touch nothing foreign.",
        simulation,
        600.0,
    ),
    Proof(
        "handback",
        "A deadline is missed only for a cause that the contract names, Late says so within a minute, nothing goes "
        "early without a cause, and the totals of status.history agree with an independent count.",
        handback,
        600.0,
    ),
    Proof(
        "life",
        "The four guarantees hold through renames, typos, stops, outages, restores, moves and servers that fail.",
        life,
        600.0,
    ),
    Proof(
        "answers",
        "Whatever the API server answers to any request of any plan, the status shows it within a minute, nothing is "
        "done against the schedule, and the machine converges once the errors end.",
        answers,
        1800.0,
    ),
    Proof("mutants", "The simulation's checker detects deliberate mistakes in the product.", mutants, 1200.0),
    Proof("fuzz", "No input from outside crashes a reader, hangs it, or takes more than linear time.", fuzz, 600.0),
    Proof("order", "No test depends on the order in which tests run.", order, 300.0),
    Proof("server", "Every test of the contract passes on the real API server.", server, 1500.0),
    Proof(
        "freezes",
        "A leader that was frozen changes nothing that another leader has decided meanwhile, on the real API server.",
        freezes,
        900.0,
    ),
    Proof(
        "haproxy",
        "Behind haproxy with the 35 s timeouts of kubeadm's guide to high availability, the manager lists nothing "
        "again, logs no warning and misses no change.",
        load_balancer,
        600.0,
    ),
    Proof("comparison", "The embedded API server answers random operations as the real one does.", comparison, 1200.0),
    Proof(
        "envtest",
        "controller-runtime's own integration suites pass on the embedded API server.",
        controller_runtime,
        900.0,
    ),
    Proof(
        "soak",
        "While leaders, kube-apiserver and etcd are killed and frozen, no wanted machine is deleted, none is orphaned, "
        "one manager writes at a time, and nothing grows.",
        soak,
        3600.0,
    ),
    Proof(
        "hosts",
        "Judged by `ps`, a guarded host is free by its deadline whatever is down, its owner's containers live, no view "
        "says more than is known, and it joins again the night after.",
        hosts,
        1200.0,
    ),
    IMAGE,
    INSTALL,
    UPGRADE,
    DEPLOYED,
    PACKAGE,
)


def _run_cases(name: str, budget: Budget, cases: Iterator[C], work: Callable[[C], tuple[C, str]]) -> CaseLog:
    """Run the cases that have not passed yet; ``work`` returns its case and the failure, if any."""
    log = CaseLog(REPORTS / f"{name}.jsonl", current_commit(), resume=budget.resume)
    left = (case for case in islice(cases, budget.cases) if str(case) not in log.passed)
    for case, failure in _parallel(budget, left, work):
        log.add(str(case), failure)
        if failure:
            sys.stderr.write(f"{case}: {failure}\n")
    return log


def _day(seed: int) -> tuple[int, str]:
    failure = run_day(seed, _CPU_LIMIT).failure
    return seed, failure and f"{failure} (`./dev simulate --replay {seed}`)"


def _handback_day(seed: int) -> tuple[int, str]:
    failure = run_day(seed, _CPU_LIMIT, HandbackDay).failure
    return seed, failure and f"{failure} (`./dev simulate --handbacks --replay {seed}`)"


def _life_day(seed: int) -> tuple[int, str]:
    failure = run_day(seed, _CPU_LIMIT, LifeDay).failure
    if failure:
        return seed, f"{failure} (`./dev simulate --life --replay {seed}`)"
    failure = run_day(seed, _CPU_LIMIT, HostDay).failure
    return seed, failure and f"{failure} (`./dev simulate --hosts --replay {seed}`)"


def _answer(case: Case) -> tuple[Case, str]:
    try:
        with cpu_limit(_CPU_LIMIT):
            return case, "; ".join(play(case))
    except TooLongError:
        return case, f"no end within {_CPU_LIMIT:g} s of CPU time"
    except Exception as error:
        # A manager that ends is a failure of the case, not of the proof.
        return case, f"{type(error).__name__}: {error}"


def _mutant(case: tuple[int, int]) -> tuple[str, bool]:
    seed, number = case
    mutant, invariant, _ = MUTANTS[number]
    with pytest.MonkeyPatch.context() as patch:
        mutant(patch)
        return mutant.__name__, invariant.value in run_day(seed, _CPU_LIMIT, RandomDay).failure


def _parallel(budget: Budget, cases: Iterator[C], work: Callable[[C], T]) -> Iterator[T]:
    """Yield the results of all cases, or of as many as the budget allows."""
    end = time.monotonic() + budget.seconds
    context, cases, finished = get_context("spawn"), islice(cases, budget.cases), 0
    with ProcessPoolExecutor(budget.jobs, mp_context=context, initializer=start_worker) as pool:
        under_way: set[Future[T]] = {pool.submit(work, case) for case in islice(cases, 2 * budget.jobs)}
        while under_way:
            done, under_way = wait(under_way, return_when=FIRST_COMPLETED)
            for future in done:
                if time.monotonic() < end:
                    under_way |= {pool.submit(work, case) for case in islice(cases, 1)}
                if (finished := finished + 1) % 100 == 0:
                    sys.stderr.write(f"{finished} cases done\n")
                yield future.result()


def _pytest(arguments: Sequence[str], **environment: str) -> list[str]:
    """Run tests and return the failed ones."""
    command = [sys.executable, "-m", "pytest", "-q", *arguments]
    done = subprocess.run(
        command, cwd=REPOSITORY, env={**os.environ, **environment}, capture_output=True, text=True, check=False
    )
    failed = [line.partition(" - ")[0] for line in done.stdout.splitlines() if line.startswith(("FAILED", "ERROR"))]
    if done.returncode and not failed:
        failed = [f"pytest ended with code {done.returncode}: {' '.join(done.stdout.split()[-20:])}"]
    return failed
