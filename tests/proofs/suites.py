"""The proofs that run parts of the test suite."""

from __future__ import annotations

import tempfile
from collections.abc import Mapping
from dataclasses import replace

from controlplane.versions import NEWEST_KUBERNETES
from testhosts.containerd import NEWEST_CONTAINERD

from .proof import REPOSITORY, Budget, Result
from .pytest_run import run_pytest

_IN_MEMORY = ("tests/unit", "tests/system", "tests/tools")
_ON_THE_REAL_SERVER = ("tests/real", "tests/hosts", "tests/browser", "tests/system/contract", "tests/system/apiserver")
_NOT_ON_THE_EMBEDDED_SERVER = (
    # These need the real Cluster API, or both servers.
    "e2e",
    "test_embedded_comparison.py",
    # These pass there, but wait in real time for intervals, Leases or other programs.
    "faults/test_half_open.py",
    "faults/test_kind_churn.py",
    "faults/test_leader.py",
    "test_async_provider.py",
    "test_conformance.py",
    "test_examples.py",
    "test_idle_cost.py",
    "test_manager.py",
    "test_manager_startup.py",
    "test_prometheusschedule.py",
    "test_provider_examples.py",
    "test_provider_guide.py",
)


def all_tests(budget: Budget) -> Result:
    """Run every case of every folder, and repeat the contract and the embedded server's tests on the real server."""
    every_case = ["--long", "--no-skips", "--cpu-budgets"]
    side_by_side = [*every_case, "-n", str(2 * budget.jobs), "--dist=loadfile", "--no-loadscope-reorder"]
    return _together(
        {
            "in memory": run_pytest([*_IN_MEMORY, *side_by_side]),
            "on the real server": run_pytest([*_ON_THE_REAL_SERVER, *side_by_side, "-m", "not alone"]),
            "that run alone": run_pytest([*_ON_THE_REAL_SERVER, *every_case, "-m", "alone"]),
        }
    )


def _together(results: Mapping[str, Result]) -> Result:
    facts = [(f"{name} {which}", value) for which, result in results.items() for name, value in result.facts]
    return Result(facts, [failure for result in results.values() for failure in result.failures])


def embedded(budget: Budget) -> Result:
    """Run the tests of the real server on the embedded one."""
    ignored = [f"--ignore=tests/real/{name}" for name in _NOT_ON_THE_EMBEDDED_SERVER]
    chosen = ["tests/real", *ignored, "--server=embedded", "--long", "--no-skips"]
    return run_pytest([*chosen, "-n", str(budget.jobs), "--dist=loadfile"])


def newest(_: Budget) -> Result:
    """Follow the guide on test hosts with the newest releases of Kubernetes and containerd."""
    result = run_pytest(
        ["tests/hosts/test_guide.py", "tests/hosts/test_node.py", "-q", "--long", "--no-skips"],
        FIVESPOT_KUBERNETES_VERSION=NEWEST_KUBERNETES,
        FIVESPOT_CONTAINERD_VERSION=NEWEST_CONTAINERD,
    )
    return replace(result, facts=[("Kubernetes", NEWEST_KUBERNETES), ("containerd", NEWEST_CONTAINERD), *result.facts])


def ui(_: Budget) -> Result:
    """Run all tests of the web UI in Chromium, collect their measurements, and renew its pictures on request."""
    with tempfile.NamedTemporaryFile("r") as measured:
        images = str(REPOSITORY / "docs" / "images")
        arguments = ["tests/browser", "--long", "--no-skips"]
        result = run_pytest(arguments, FIVESPOT_UI_FACTS=measured.name, FIVESPOT_UI_IMAGES=images)
        facts = [line.rstrip().partition("\t")[::2] for line in measured]
    return replace(result, facts=facts) if facts or result.failures else Result([], ["nothing was measured"])
