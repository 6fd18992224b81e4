"""A short seeded part of ``./dev prove fuzz``, and inputs that once broke a reader."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterator
from random import Random

import pytest

from proofs.fuzz import proof
from proofs.fuzz.proof import Fuzzer
from proofs.fuzz.targets import CORPUS, TARGETS
from proofs.fuzz.variants import Pump, variant

_SLOW_TARGETS = {"kubeconfig", "yaml-files"}


@pytest.fixture
def runner() -> Iterator[asyncio.Runner]:
    with asyncio.Runner(loop_factory=asyncio.new_event_loop) as runner:
        yield runner


@pytest.mark.parametrize("target", TARGETS)
def test_the_corpus_is_accepted_and_its_variants_are_read_or_refused(target: str, runner: asyncio.Runner) -> None:
    fuzzer, rng = Fuzzer(TARGETS[target], runner), Random(1)
    assert all(fuzzer.feed(valid) for valid in CORPUS[target])
    for _ in range(10 if target in _SLOW_TARGETS else 100):
        fuzzer.feed(variant(rng.choice(CORPUS[target]), rng))
    assert not fuzzer.findings


# The long ones take milliseconds in linear time, and more than the limit of a hang in quadratic time.
REGRESSIONS = {
    "reason of two lines": ("status", b'"Invalid"', rb'"a\nb"'),
    "field of two lines": ("status", b"spec.size", rb"a\nb"),
    "many causes": ("status", b'"causes":[', b'"causes":[' + b'{"field":"spec.size"},' * 1000),
    "infinite wait": ("headers", b"120", b"9" * 400),
    "offset beyond an integer": ("headers", b"+0100", b"+" + b"9" * 20),
    "warning without end": ("headers", b'deprecated"', rb"\"" * 50_000),
    "two responses": ("http-responses", b"100 Continue", b"204 No Content"),
    "blank condition": ("provider-status", b'"True"', b'" "'),
    "largest count": ("leases", b'Transitions":3', b'Transitions":2147483647'),
    "duration beyond a float": ("leases", b"15", b"9" * 400),
    "null annotations": ("leases", b'{"members":"a,b"}', b"null"),
    "name of another type": ("override-records", b'"a"', b"{}"),
    "leading zeros": ("durations", b"0s", b"0" * 100_000),
    "end of the calendar": ("grammars", b"2027-03-28", b"9999-12-31T23:59:59"),
    "number without digits": ("yaml-files", b"0x1", b"0x_"),
    "wrong tag": ("yaml-files", b"0x1", b"!!bool maybe"),
    "wrong tag in a kubeconfig": ("kubeconfig", b"YQ==", b"!!timestamp a"),
    "cycle in a kubeconfig": ("kubeconfig", b"tokenFile: token", b"as: *user"),
    "context of two lines": ("kubeconfig", b'context":"a"', rb'context":"a\nb"'),
}


@pytest.mark.parametrize("case", REGRESSIONS)
def test_a_known_hostile_input_is_read_or_refused(case: str, runner: asyncio.Runner) -> None:
    target, old, new = REGRESSIONS[case]
    fuzzer = Fuzzer(TARGETS[target], runner)
    fuzzer.feed(next(valid for valid in CORPUS[target] if old in valid).replace(old, new, 1), case)
    assert not fuzzer.findings


def test_a_crash_and_a_hang_are_findings(runner: asyncio.Runner, monkeypatch: pytest.MonkeyPatch) -> None:
    def read(data: bytes) -> bool:
        while int(data):
            pass
        return True

    fuzzer = Fuzzer(read, runner)
    fuzzer.feed(b"0")
    fuzzer.feed(b"x")
    monkeypatch.setattr(proof, "_HANG_SECONDS", 0.05)
    fuzzer.feed(b"1")
    assert list(fuzzer.findings.values()) == ["b'x'", "b'1'"]


@pytest.mark.parametrize(
    ("cost", "found"),
    [(lambda size: size**2, True), (lambda size: size * (20 if size > 2000 else 1), False)],
    ids=["quadratic", "linear with a step"],
)
def test_only_growth_that_goes_on_is_a_finding(
    runner: asyncio.Runner, monkeypatch: pytest.MonkeyPatch, cost: Callable[[int], float], found: bool
) -> None:
    fuzzer = Fuzzer(bool, runner)
    monkeypatch.setattr(fuzzer, "_time", lambda _, size: cost(size))
    fuzzer.measure(Pump(b"", b"a", b""))
    assert bool(fuzzer.findings) is found
