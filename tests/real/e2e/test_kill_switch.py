"""B2.6: the kill switch skips the drain and the wait for volumes, also a drain in progress; hooks are respected."""

from __future__ import annotations

import pytest

from real.e2e.cases import kill_switch
from support.environment import Environment

pytestmark = pytest.mark.together

HOOKS = "machine.cluster.x-k8s.io/backup"


@pytest.mark.contract("B1.14", "B1.15", "B2.6")
def test_the_kill_switch_deletes_without_drain_or_grace(environment: Environment) -> None:
    kill_switch.the_kill_switch_deletes_without_drain_or_grace(environment)


@pytest.mark.contract("B2.6")
def test_the_kill_switch_stops_a_drain_in_progress(environment: Environment) -> None:
    kill_switch.the_kill_switch_stops_a_drain_in_progress(environment)


@pytest.mark.contract("B2.6")
@pytest.mark.parametrize(
    ("hook", "reason"),
    [
        (f"pre-drain.delete.hook.{HOOKS}", "WaitingForPreDrainHook"),
        (f"pre-terminate.delete.hook.{HOOKS}", "WaitingForPreTerminateHook"),
    ],
    ids=["pre-drain", "pre-terminate"],
)
def test_lifecycle_hooks_are_respected_and_named(environment: Environment, hook: str, reason: str) -> None:
    kill_switch.lifecycle_hooks_are_respected_and_named(environment, hook, reason)
