"""The controller of MirroredSchedules and their grants, in virtual time."""

from __future__ import annotations

import asyncio

import pytest

from fivespot.providers.registry import shipped_provider
from fivespot.runtime.manager import ControllerSettings
from fivespot.testing.cluster import EmbeddedCluster
from fivespot.testing.faults import Fail, Rule
from fivespot.testing.system import EmbeddedSystem
from support.fleet import add_machine, counts
from support.schedule_kinds import HOURS, MANUAL, MIRROR, Schedules, composite, daily, grant, mirror, switch

pytestmark = pytest.mark.contract("C11")

SOURCE = switch("calendars/source", True)
IT, GRANT = mirror("it", SOURCE), grant(SOURCE, "default")
ACTIVE, INACTIVE = (True, "True", "SourceActive"), (False, "True", "SourceInactive")


async def test_machines_stay_as_they_are_while_the_grant_is_withdrawn(fivespot_cluster: EmbeddedCluster) -> None:
    schedules = Schedules(fivespot_cluster)
    async with EmbeddedSystem(fivespot_cluster, providers=[shipped_provider(MIRROR)]) as system, system.manager():
        await system.add_cluster("default")
        await schedules.create(SOURCE, IT)
        await add_machine(system, "web", "it", kind=MIRROR, gracefulShutdownTimeout="0s")
        assert (await schedules.state(IT, 60), await counts(system)) == ((False, "False", "NotGranted"), 0)
        await schedules.create(GRANT)
        assert (await schedules.state(IT, 5), await counts(system)) == (ACTIVE, 1)
        await schedules.delete(GRANT)
        await asyncio.sleep(1)
        await schedules.edit(SOURCE, enabled=False)
        assert (await schedules.state(IT, 60), await counts(system)) == ((True, "False", "NotGranted"), 1)
        await schedules.create(GRANT)
        assert (await schedules.state(IT, 5), await counts(system)) == (INACTIVE, 0)


async def test_only_a_grant_of_the_owner_for_this_schedule_and_namespace_counts(schedules: Schedules) -> None:
    await schedules.create(
        IT,
        grant(SOURCE, "other", name="another-namespace"),
        grant(SOURCE, "default", name="another-kind", to={"kind": HOURS}),
        grant(SOURCE, "*", name="another-name", to={"kind": MANUAL, "name": "source2"}),
        grant(switch("source", True), "default", "calendars", name="by-the-tenant"),
    )
    async with schedules.manager(MIRROR, MANUAL):
        assert await schedules.state(IT) == (False, "False", "NotGranted")
        before = await schedules.status(IT)
        await schedules.create(SOURCE)
        assert await schedules.status(IT, 600) == before, "it must not show whether the source exists"


async def test_a_grant_ends_with_an_edit_and_with_a_deletion_that_a_finalizer_holds_up(schedules: Schedules) -> None:
    await schedules.create(SOURCE, IT, GRANT | {"metadata": {**GRANT["metadata"], "finalizers": ["example.com/x"]}})
    async with schedules.manager():
        assert await schedules.state(IT) == ACTIVE
        await schedules.edit(GRANT, **grant(SOURCE, "other")["spec"])
        assert await schedules.state(IT) == (True, "False", "NotGranted")
        await schedules.edit(GRANT, **GRANT["spec"])
        assert await schedules.state(IT) == ACTIVE
        await schedules.delete(GRANT)
        assert await schedules.state(IT) == (True, "False", "NotGranted")


async def test_grants_that_cannot_be_read_neither_allow_nor_deny(schedules: Schedules) -> None:
    await schedules.create(SOURCE, IT, GRANT)
    schedules.cluster.faults.add(Rule(Fail(403), resource="schedulegrants"))
    async with schedules.manager():
        assert await schedules.state(IT, 40) == (False, "Unknown", "Unreadable")


async def test_a_source_that_is_not_ready_passes_that_on_without_its_texts(schedules: Schedules) -> None:
    await schedules.create(SOURCE, IT, GRANT)
    async with schedules.manager():
        assert await schedules.state(IT) == ACTIVE
        await schedules.edit(SOURCE, enabled=None, base={"kind": MANUAL, "name": "secret"})
        assert "secret" in await schedules.message(SOURCE)
        assert await schedules.state(IT) == (True, "False", "SourceUnresolved")
        assert "secret" not in str(await schedules.status(IT))


async def test_a_cycle_between_namespaces_is_refused_without_naming_foreign_schedules(schedules: Schedules) -> None:
    ours = mirror("it", composite("calendars/theirs"))
    back = mirror("calendars/secret", ours)
    theirs = composite("calendars/theirs", all=[back])
    await schedules.create(ours, back, theirs, grant(theirs, "default"), grant(ours, "calendars"))
    async with schedules.manager():
        assert await schedules.state(ours) == (False, "False", "MirrorCycle")
        assert "secret" not in await schedules.message(ours)


async def test_hops_are_counted_up_to_eight_and_a_boundary_costs_one_write_each(schedules: Schedules) -> None:
    chain = [daily("day", "01:00", "02:00")]
    for number in range(9):
        chain.append(mirror(f"m{number}", chain[-1]))
    await schedules.create(*chain)
    async with schedules.manager():
        assert [(await schedules.status(each)).get("hops") for each in chain[1:]] == [*range(1, 9), None]
        assert await schedules.state(chain[9]) == (False, "False", "MirrorCycle")
        schedules.writes.clear()
        await schedules.sleep_until(1)
        assert await schedules.state(chain[8]) == ACTIVE
        assert len(schedules.writes) == 9


async def test_a_manager_of_one_namespace_says_that_it_cannot_see_the_source(schedules: Schedules) -> None:
    await schedules.create(SOURCE, IT, GRANT)
    async with schedules.manager(controllers=ControllerSettings(namespaces=("default",))):
        assert await schedules.state(IT) == (False, "False", "NamespaceNotWatched")
    async with schedules.manager(controllers=ControllerSettings(namespaces=("default", "calendars"))):
        assert await schedules.state(IT) == ACTIVE
