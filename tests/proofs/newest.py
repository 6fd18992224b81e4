"""The tests whose outcome can depend on a release, on the newest releases of Kubernetes and containerd."""

from __future__ import annotations

from controlplane import FLUX_SYNC, build, build_go_program
from controlplane.versions import NEWEST_KUBERNETES
from testhosts.containerd import NEWEST_CONTAINERD

from .proof import Budget, Proof, Result
from .pytest_run import run_pytest

__all__ = ["NEWEST"]

_SERVER_TESTS = ("tests/apiserver", "tests/server", "tests/e2e/test_flux.py")
"""All tests that are marked ``newest`` are among these."""
_HOST_TESTS = ("tests/e2e/test_real_guide.py", "tests/e2e/test_real_node.py")


def newest(budget: Budget) -> Result:
    """Build the programs unless they are cached, and run the tests."""
    build(NEWEST_KUBERNETES)
    build_go_program()
    build_go_program(FLUX_SYNC)
    common = ["-q", "--server=real", "--no-skips", "--dist=loadfile"]
    # The proof "long" has the long tests of these folders.
    server = run_pytest(
        [*_SERVER_TESTS, *common, "-m", "(server or newest) and not alone", "-n", str(2 * budget.jobs)],
        FIVESPOT_KUBERNETES_VERSION=NEWEST_KUBERNETES,
    )
    hosts = run_pytest(
        [*_HOST_TESTS, *common, "--long"],
        FIVESPOT_KUBERNETES_VERSION=NEWEST_KUBERNETES,
        FIVESPOT_CONTAINERD_VERSION=NEWEST_CONTAINERD,
    )
    facts = [
        ("Kubernetes", NEWEST_KUBERNETES),
        ("containerd", NEWEST_CONTAINERD),
        *((f"{name} on the API server", value) for name, value in server.facts),
        *((f"{name} on test hosts", value) for name, value in hosts.facts),
    ]
    summary = (
        f"On Kubernetes {NEWEST_KUBERNETES}, {server.summary.removesuffix('.')}; "
        f"on hosts with containerd {NEWEST_CONTAINERD}, another {hosts.summary}"
    )
    return Result(facts, [*server.failures, *hosts.failures], summary=summary)


NEWEST = Proof(
    "newest",
    "The server tests, the comparisons with the embedded server and the tests of Flux pass on the newest Kubernetes. "
    "The guide works on hosts with containerd 2.",
    newest,
    2400.0,
)
