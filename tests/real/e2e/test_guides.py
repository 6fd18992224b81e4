"""The guides work as they are written, each in a namespace of its own on the real Cluster API."""

from __future__ import annotations

import json
import re
import shlex
import tempfile
from pathlib import Path

import pytest

from fivespot.testing.clusterapi import SIMULATED
from harness.manager import REPOSITORY
from monitoring.table import all_metrics
from support.doc_pages import blocks_run_by, manifests_of, read_page
from support.environment import Environment
from support.measurements import total
from support.sandbox import shell_in, start_machine

DOCS = REPOSITORY / "docs"

pytestmark = pytest.mark.together


def sandbox(environment: Environment) -> str:
    """Return a new namespace in the state in which ``./dev sandbox`` starts."""
    if environment.family is not SIMULATED:
        pytest.skip("the guides use kinds of Cluster API's contract v1beta2")
    namespace = environment.namespace("guide")
    start_machine(environment.plane, namespace)
    return namespace


def follow(page: str, environment: Environment, namespace: str) -> None:
    guide = read_page(DOCS / page)
    assert guide.steps
    with tempfile.TemporaryDirectory() as folder:
        guide.run(Path(folder), shell_in(Path(folder), environment.plane, namespace), 200)
    environment.delete_namespace(namespace)


@pytest.mark.long
def test_a_machine_goes_and_comes_back_and_both_are_timed(environment: Environment) -> None:
    before = environment.manager.metrics()
    follow("develop/test-rigs.md", environment, sandbox(environment))
    after = environment.manager.metrics()
    for name in ("fivespot_machine_lead_time_seconds_sum", "fivespot_machine_drain_time_seconds_count"):
        assert total(after, name) - total(before, name) >= 1, name


def test_the_manager_exports_the_labels_that_the_table_of_metrics_states(environment: Environment) -> None:
    stated = {metric.name: set(metric.labels) for metric in all_metrics()}
    namespace = sandbox(environment)
    exported = set()
    for series in environment.manager.metrics():
        name = re.sub("_(bucket|count|sum)$", "", series.partition("{")[0])
        if not name.startswith("process_"):
            assert set(re.findall(r'(\w+)="', series)) - {"le"} == stated[name], series
            exported.add(name)
    assert {"fivespot_machines_active", "controller_runtime_reconcile_total", "workqueue_depth"} <= exported
    environment.delete_namespace(namespace)


@pytest.mark.parametrize("way", range(3), ids=["for maintenance", "in an emergency", "for good"])
def test_a_running_machine_is_taken_back_by_hand(environment: Environment, way: int) -> None:
    namespace = sandbox(environment)
    block = blocks_run_by(DOCS / "guides/handback.md", "tests/real/e2e/test_guides.py")[way]
    with tempfile.TemporaryDirectory() as folder:
        block.run(Path(folder), shell_in(Path(folder), environment.plane, namespace), 200)
    assert environment.plane.kubectl("get", "machines", "-n", namespace, "-o", "name") == ""
    environment.delete_namespace(namespace)


@pytest.mark.parametrize("page", ["guides/migrating-from-other-tools.md", "operate/monitoring.md"])
def test_a_page_works_in_an_empty_namespace(environment: Environment, page: str) -> None:
    follow(page, environment, environment.namespace("page", cluster=None))


@pytest.mark.parametrize("page", ["schedules/combining.md", "schedules/overrides.md"])
def test_a_page_works_on_its_first_example(environment: Environment, page: str) -> None:
    namespace = environment.namespace("page", cluster=None)
    example = json.dumps(manifests_of(DOCS / page)[0])
    environment.plane.kubectl("apply", "--server-side", "-n", namespace, "-f", "-", stdin=example)
    follow(page, environment, namespace)


def test_the_server_accepts_the_kubectl_commands_in_the_prose_of_the_runbooks(environment: Environment) -> None:
    namespace = sandbox(environment)
    pages = (
        "operate/runbooks.md",
        "operate/troubleshooting.md",
        "reference/scheduledmachine.md",
        "reference/cluster-api.md",
    )
    commands = {command for page in pages for command in re.findall("`kubectl ([^`]+)`", (DOCS / page).read_text())}
    assert len(commands) > 20
    for command in sorted(commands):
        words = shlex.split(command.replace("NAMESPACE", namespace).replace("NAME", "worker-1"))
        if {"annotate", "patch", "delete"} & set(words):
            words.append("--dry-run=server")
        # The guides run the waits, on machines that get there.
        if "wait" not in words:
            environment.plane.kubectl("-n", namespace, *words)
    environment.delete_namespace(namespace)
