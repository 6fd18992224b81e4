"""Run a target on variants of its corpus, and collect one input for each way in which it fails."""

from __future__ import annotations

import asyncio
import gc
import re
import signal
import time
import traceback
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from itertools import cycle
from pathlib import Path
from random import Random
from typing import Final

import hypothesis.strategies
from structlog.testing import capture_logs

from proofs.proof import Budget, Result, table

from .targets import CORPUS, TARGETS, Reader
from .variants import Pump, pump, variant

__all__ = ["Fuzzer", "fuzz"]

_HANG_SECONDS: Final = 5.0
_SIZES: Final = (2_000, 16_000, 128_000, 1_000_000)
_MEASURABLE_SECONDS: Final = 0.004
_WORST_GROWTH: Final = {(1, 4): 10, (1, 16): 128, (8, 16): 3}
"""Of the time, between two multiples of a length. Linear work grows 4, 16 and 2 times, quadratic work 16, 256 and 4."""


class _Hang(BaseException):
    """Raised into a target that has used up its CPU time; no handler of the product catches it."""


class Fuzzer:
    """The inputs and findings of one target. All times are CPU time of this thread, so a target must use no other.

    :ivar findings: the shortest input for each failure.
    """

    def __init__(self, reader: Reader, runner: asyncio.Runner) -> None:
        self._reader = reader
        self._runner = runner
        self.inputs: dict[int, bool] = {}
        self._extra = cycle(range(0, 16, 2))  # even, or a run of backslashes is valid only every other time
        self.pumps = 0
        self.findings: dict[str, str] = {}

    def feed(self, data: bytes, shown: str = "") -> bool:
        """Run the target on one input; whether it was accepted."""
        accepted = False
        try:
            with capture_logs(), _cpu_limit():
                result = self._reader(data)
                accepted = result if isinstance(result, bool) else self._runner.get_loop().run_until_complete(result)
        except (Exception, _Hang) as error:
            self._note(_signature(error), shown or re.sub(r"(.{1,5}?)\1{20,}", r"\1\1\1...", repr(data)))
        self.inputs[hash(data)] = accepted
        return accepted

    def measure(self, repeated: Pump) -> None:
        """Lengthen an input until its time can be measured, and compare that with greater lengths."""
        self.pumps += 1
        size = next((size for size in _SIZES if self._time(repeated, size) > _MEASURABLE_SECONDS), None)
        # Only long inputs pay for newly mapped pages, so the growth has to hold between two long ones too.
        spans = _WORST_GROWTH.items()
        if size and all(self._outgrows(repeated, short * size, long * size, worst) for (short, long), worst in spans):
            self._note("more than linear time", str(repeated))

    def _outgrows(self, repeated: Pump, short: int, long: int, worst: int) -> bool:
        # A slow run may be chance; three in a row are not.
        return all(self._time(repeated, long) > worst * self._time(repeated, short) for _ in range(3))

    def _time(self, repeated: Pump, size: int) -> float:
        # Never the same input twice in a row, which a reader may have cached.
        data = repeated.to(size + next(self._extra) * len(repeated.repeated))
        gc.disable()
        try:
            began = time.thread_time()
            self.feed(data, str(repeated))
            return time.thread_time() - began
        finally:
            gc.enable()

    def _note(self, failure: str, shown: str) -> None:
        self.findings[failure] = min(shown, self.findings.get(failure, shown), key=len)


def fuzz(budget: Budget) -> Result:
    """Give every target the same CPU time."""
    rows, failures = [], []
    with asyncio.Runner() as runner:
        for name, reader in TARGETS.items():
            fuzzer = Fuzzer(reader, runner)
            _explore(fuzzer, CORPUS[name], budget.seed, budget.seconds / len(TARGETS))
            rows.append((name, len(fuzzer.inputs), sum(fuzzer.inputs.values()), fuzzer.pumps))
            failures += [f"{name}: {failure}: `{shown}`" for failure, shown in fuzzer.findings.items()]
    inputs = sum(row[1] for row in rows)
    facts = [
        ("Distinct inputs", str(inputs)),
        ("Growth checks", str(sum(row[3] for row in rows))),
    ]
    sections = {"Targets": table(("Target", "Distinct inputs", "Accepted", "Growth checks"), rows)}
    return Result(facts, failures, sections)


def _explore(fuzzer: Fuzzer, corpus: Sequence[bytes], seed: int, seconds: float) -> None:
    """Try arbitrary text in every place (Hypothesis), then edits from the dictionary, then long inputs."""
    rng, strategies = Random(seed), hypothesis.strategies

    @hypothesis.seed(seed)
    @hypothesis.settings(
        max_examples=1 + int(30 * seconds),
        database=None,
        deadline=None,
        suppress_health_check=list(hypothesis.HealthCheck),
    )
    @hypothesis.given(strategies.binary() | strategies.text().map(str.encode))
    def insert(text: bytes) -> None:
        valid = rng.choice(corpus)
        at = rng.randrange(len(valid))
        fuzzer.feed(text)
        fuzzer.feed(valid[:at] + text + valid[at:])

    insert()
    # Each stage has a time of its own, so that a slow one cannot crowd out the next.
    end = time.thread_time() + 0.4 * seconds
    while time.thread_time() < end:
        fuzzer.feed(variant(rng.choice(corpus), rng))
    end = time.thread_time() + 0.4 * seconds
    while time.thread_time() < end:
        fuzzer.measure(pump(rng.choice(corpus), rng))


@contextmanager
def _cpu_limit() -> Iterator[None]:
    def interrupt(*_: object) -> None:
        raise _Hang(f"no end within {_HANG_SECONDS:g} s")

    before = signal.signal(signal.SIGVTALRM, interrupt)
    signal.setitimer(signal.ITIMER_VIRTUAL, _HANG_SECONDS)
    try:
        yield
    finally:
        signal.setitimer(signal.ITIMER_VIRTUAL, 0)
        signal.signal(signal.SIGVTALRM, before)


def _signature(error: BaseException) -> str:
    """Name a failure by its type and the innermost function of the product."""
    if isinstance(error, AssertionError) and error.args:
        return str(error)[:80]
    frames = [frame for frame, _ in traceback.walk_tb(error.__traceback__)]
    ours = [frame for frame in frames if frame.f_globals["__name__"].startswith("fivespot.")]
    code = (ours or frames)[-1].f_code
    return f"{type(error).__name__} in {Path(code.co_filename).name}, {code.co_name}"
