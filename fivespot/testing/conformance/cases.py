"""The rules as pytest tests: one test for each rule, over one run of the kit."""

from __future__ import annotations

import asyncio
import os
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from functools import partial
from typing import Any, ClassVar, Final

import pytest

from fivespot.providers.sdk import Provider
from fivespot.runtime import SystemClock, connect
from fivespot.runtime.clock import ThreadOffload, system_random

from .harness import NOT_CHECKED
from .host import with_provider
from .report import ConformanceReport, RuleOutcome
from .rules import RULES
from .runner import Place, check_at
from .subject import Restart, Subject, Timing

_CLUSTER_VARIABLE: Final = "FIVESPOT_CONFORMANCE_KUBECONFIG"
"""Not KUBECONFIG, which many shells have set to a cluster that is in use."""
_HOW_TO_ASK: Final = f"to check it on a cluster, set {_CLUSTER_VARIABLE} to that cluster's kubeconfig"


class ProviderConformance:
    """Base class of the conformance tests of a provider. Subclass it under a name that pytest collects::

        class TestConformance(ProviderConformance):
            provider = PROVIDER
            subject = Subject(kind="OfficeHours", active={...}, inactive={...}, invalid={...})

    All rules are checked in one run before the first test, in a thread with its own event loop.

    :cvar subject: the provider under test; or override the fixture ``conformance_subject``.
    :cvar provider: a provider written with the SDK, which is installed, run and restarted for the tests. None if its
        kind is installed and its controller runs already; override the fixture ``conformance_kubeconfig`` to set up
        both.
    :cvar timing: limits of the run.
    :cvar namespace: the namespace to work in, which has to exist on a real cluster; None creates one for the run.
    :cvar skip: ids of rules to leave out.
    """

    subject: ClassVar[Subject]
    provider: ClassVar[Provider[Any] | None] = None
    timing: ClassVar[Timing] = Timing()
    namespace: ClassVar[str | None] = None
    skip: ClassVar[tuple[str, ...]] = ()

    @pytest.fixture(scope="class")
    @classmethod
    def conformance_kubeconfig(cls) -> str:
        """The cluster to run on: ``FIVESPOT_CONFORMANCE_KUBECONFIG``; "" has ``provider`` checked in memory."""
        found = os.environ.get(_CLUSTER_VARIABLE, "")
        if not found and cls.provider is None:
            pytest.skip(f"the provider runs elsewhere; {_HOW_TO_ASK}")
        return found

    @pytest.fixture(scope="class")
    @classmethod
    def conformance_subject(cls) -> Subject:
        """The provider under test."""
        return cls.subject

    @pytest.fixture(scope="class")
    @classmethod
    def conformance_report(cls, conformance_kubeconfig: str, conformance_subject: Subject) -> ConformanceReport:
        """The report of the run."""

        async def run() -> ConformanceReport:
            clock, rng = SystemClock(), system_random()
            connection = await connect(
                kubeconfig=conformance_kubeconfig,
                user_agent="fivespot-conformance",
                field_manager="fivespot-conformance",
                clock=clock,
                rng=rng,
                offload=ThreadOffload(),
            )
            place = Place.choose(cls.namespace, rng)
            check = partial(check_at, place, client=connection.client, clock=clock, timing=cls.timing, skip=cls.skip)

            async def work(restart: Restart) -> ConformanceReport:
                return await check(replace(conformance_subject, restart=restart))

            async with connection:
                if cls.provider is None:
                    return await check(conformance_subject)
                return await with_provider(
                    cls.provider,
                    connection.client,
                    work,
                    clock=clock,
                    kubeconfig=conformance_kubeconfig,
                    namespace=place.namespace,
                )

        # In a thread, because pytest plugins may keep an event loop for this one.
        with ThreadPoolExecutor(1) as thread:
            if conformance_kubeconfig or cls.provider is None:
                return thread.submit(asyncio.run, run()).result()
            # Only here is the embedded server needed.
            from .in_memory import check_in_memory  # noqa: PLC0415

            check = partial(check_in_memory, cls.provider, conformance_subject, cls.timing, cls.skip, cls.namespace)
            return thread.submit(check).result()

    @pytest.fixture(scope="class", autouse=True)
    @classmethod
    def _conformance_cluster_note(cls, pytestconfig: pytest.Config) -> None:
        """Say that KUBECONFIG is passed over, also if the tests are skipped. pytest orders such fixtures by name."""
        chooser = next(each for each in cls.__mro__ if "conformance_kubeconfig" in vars(each))
        if chooser is ProviderConformance and os.environ.get("KUBECONFIG") and not os.environ.get(_CLUSTER_VARIABLE):
            note = f"{cls.__name__} does not use KUBECONFIG for the provider; {_HOW_TO_ASK}"
            pytestconfig.pluginmanager.register(_Summary([note]))

    @pytest.fixture(scope="class", autouse=True)
    @classmethod
    def _conformance_summary(cls, pytestconfig: pytest.Config, conformance_report: ConformanceReport) -> None:
        lines = [
            f"{conformance_report.kind}, rule {result.rule.id}: {NOT_CHECKED}{unchecked}"
            for result in conformance_report.results
            if (unchecked := result.seen.partition(NOT_CHECKED)[2])
        ]
        pytestconfig.pluginmanager.register(_Summary(lines))

    @pytest.mark.parametrize("rule", [rule.id for rule in RULES])
    def test_rule(self, rule: str, conformance_report: ConformanceReport) -> None:
        """The provider does not break this rule."""
        result = conformance_report[rule]
        if result.outcome is RuleOutcome.FAILED:
            pytest.fail(result.message, pytrace=False)
        if result.outcome is RuleOutcome.SKIPPED:
            pytest.skip(result.seen)


class _Summary:
    """A pytest plugin that lists what a run could not check, since pytest shows nothing of a test that passed."""

    def __init__(self, lines: list[str]) -> None:
        self._lines = lines

    def pytest_terminal_summary(self, terminalreporter: Any) -> None:
        for line in self._lines:
            terminalreporter.write_line(line)
