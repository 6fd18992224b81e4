"""The tests whose outcome can depend on a release, on old releases of Kubernetes, Cluster API and Helm."""

from __future__ import annotations

from collections.abc import Sequence

from controlplane.versions import DEFAULT_CLUSTER_API
from release.programs import ReleaseError, helm

from .proof import Budget, Proof, Result
from .pytest_run import run_pytest

__all__ = ["OLDEST"]

_KUBERNETES = "1.31.4"
_CLUSTER_API = "1.10.7"
_HELM = "3.19.0"

# These tests play Cluster API themselves, at v1beta2. So they need the definitions of the default release.
_SERVER_TESTS = (
    # These ask the running programs for their releases, so the proof cannot pass on newer ones.
    "test_control_plane.py::test_kubectl_and_the_server_report_the_release_that_was_asked_for",
    "test_chart.py::test_helm_reports_the_release_that_was_asked_for",
    # Schemas and their CEL rules. test_ratcheting.py is left out for a known limit: Kubernetes 1.31 refuses to write
    # the status of an object whose stored spec breaks a CEL rule.
    "test_admission.py",
    "test_set_admission.py",
    "test_stored_objects.py",
    # Admission policies and RBAC.
    "test_agent_policy.py",
    "test_capacity_policies.py",
    "test_controller_policy.py",
    "test_owner_role.py",
    "test_policy.py",
    "test_rights.py",
    "test_workload_access.py",
    # Installs and upgrades.
    "test_chart.py",
    "test_chart_releases.py",
    "test_manifests.py",
    # Lists and watches.
    "test_cache.py",
    "test_client.py",
)
_CLUSTER_API_TESTS = (
    "e2e/test_environment.py::test_cluster_api_reports_the_release_that_was_asked_for",
    "e2e/test_drain.py",
    "e2e/test_handback.py",
    "e2e/test_kill_switch.py",
    "e2e/test_lifecycle.py",
    "e2e/test_release.py",
)


def oldest(budget: Budget) -> Result:
    """Install the old Helm unless it is cached, and run the tests. Those provide the other programs themselves."""
    try:
        helm(_HELM).find()
    except ReleaseError as error:
        return Result([], [str(error)])
    server = _run(_SERVER_TESTS, cluster_api=DEFAULT_CLUSTER_API, jobs=budget.jobs)
    lending = _run(_CLUSTER_API_TESTS, cluster_api=_CLUSTER_API, jobs=1)
    facts = [
        ("Kubernetes", _KUBERNETES),
        ("Cluster API", _CLUSTER_API),
        ("Helm", _HELM),
        *((f"{name} of schemas, policies, installs and watches", value) for name, value in server.facts),
        *((f"{name} under Cluster API", value) for name, value in lending.facts),
    ]
    return Result(facts, [*server.failures, *lending.failures])


def _run(tests: Sequence[str], *, cluster_api: str, jobs: int) -> Result:
    paths = [f"tests/real/{test}" for test in tests]
    return run_pytest(
        [*paths, "-q", "--long", "-n", str(jobs), "--dist=loadfile"],
        FIVESPOT_KUBERNETES_VERSION=_KUBERNETES,
        FIVESPOT_CLUSTER_API_VERSION=cluster_api,
        FIVESPOT_HELM_VERSION=_HELM,
    )


OLDEST = Proof(
    "oldest",
    "fivespot installs, enforces its admission policies, and lends and hands back servers with Kubernetes 1.31, "
    "Cluster API 1.10 and Helm 3.",
    oldest,
)
