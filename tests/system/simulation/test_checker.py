"""The checker detects mutants of the product, as the invariant that they violate.

``test_random_days.py`` shows that it reports nothing for the same seeds without a mutant. Here is one mutant for each
invariant; ``./dev prove mutants`` runs all.
"""

from __future__ import annotations

import asyncio
import re

import pytest

from fivespot.api import names
from fivespot.runtime import Key, merge_patch
from fivespot.testing.cluster import EmbeddedCluster
from fivespot.testing.clusterapi.core import MACHINES
from fivespot.testing.system import EmbeddedSystem
from support.fleet import SCHEDULED_MACHINES, add_machine, add_switch

from .checker import Checker
from .histories import LAG
from .invariants import Invariant
from .mutants import MUTANTS, a_counted_machine_is_replaced_at_once
from .random_day import RandomDay
from .runner import TEST_SEEDS

FIRST = {row[0].__name__: row for row in {row[1]: row for row in reversed(MUTANTS)}.values()}
"""The first mutant of each invariant, by name."""


@pytest.mark.long
@pytest.mark.parametrize("name", FIRST)
def test_a_mutant_is_detected(name: str, monkeypatch: pytest.MonkeyPatch) -> None:
    mutant, invariant, seed = FIRST[name]
    mutant(monkeypatch)
    with pytest.raises(AssertionError, match=re.escape(f": {invariant.value}: ")):
        RandomDay(seed).play()


def test_every_invariant_has_a_mutant_and_every_seed_is_one_of_the_tests() -> None:
    assert {invariant for _, invariant, _ in MUTANTS} == set(Invariant)
    assert {seed for _, _, seed in MUTANTS} <= set(TEST_SEEDS)


async def lose_a_counted_machine(cluster: EmbeddedCluster, *, after: float) -> list[str]:
    """Delete a Machine some seconds after it was counted during a pause, end the pause, and return the violations."""
    client, key = cluster.client, Key("default", "web")

    async def set_pause(value: str | None) -> None:
        change = {"metadata": {"annotations": {names.ANNOTATION_PAUSED: value}}}
        await client.patch(SCHEDULED_MACHINES, key, merge_patch(change))

    async with EmbeddedSystem(cluster) as system:
        checker = Checker(system)
        await system.add_cluster("default")
        await add_switch(system, "web", enabled=True)
        # Without Cluster API the Machine never starts, and no finalizer delays its deletion.
        await system.cluster_api.kill()
        async with system.manager():
            await add_machine(system, "web", "web", kind="ManualSchedule")
            await asyncio.sleep(2 * LAG)
            await set_pause("true")
            await asyncio.sleep(1)
            machine, bootstrap = await client.get(MACHINES, key), await client.get(system.family.bootstrap, key)
            await client.delete(system.family.bootstrap, key, uid=bootstrap.head.uid)
            await asyncio.sleep(after)
            assert checker.objects(SCHEDULED_MACHINES)[0]["status"]["replacements"]["uid"] == machine.head.uid
            await client.delete(MACHINES, key, uid=machine.head.uid)
            await set_pause(None)
            await asyncio.sleep(max(0, 10 - after) + 2)
            assert (await client.get(MACHINES, key)).head.uid != machine.head.uid
        return checker.violations


@pytest.mark.contract("B7.1")
@pytest.mark.parametrize("after", [3, 60])
async def test_the_delay_of_a_replacement_runs_from_its_count(fivespot_cluster: EmbeddedCluster, after: int) -> None:
    assert await lose_a_counted_machine(fivespot_cluster, after=after) == []


async def test_a_replacement_too_soon_after_its_count_is_detected(
    fivespot_cluster: EmbeddedCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    a_counted_machine_is_replaced_at_once(monkeypatch)
    violations = await lose_a_counted_machine(fivespot_cluster, after=3)
    assert any(Invariant.BRAKE.value in violation for violation in violations)
