"""A schedule that was moved or restored has lost its status, in which the end of each override was recorded."""

import asyncio

import pytest

from fivespot.providers.registry import shipped_provider, shipped_resource
from fivespot.testing.system import EmbeddedSystem
from support.schedule_kinds import composite, daily, key_of, switch

pytestmark = pytest.mark.contract("C7")

NIGHTS, NO_WORK = daily("nights", "19:00", "07:00"), switch("work", False)
LAST_MONTH, THIS_MORNING = "2025-12-01T12:00:00Z", "2026-01-05T08:00:00Z"


async def is_active_after_a_restore(cluster, members, override, members_after):
    """Restore a composite at 09:00, and its members some seconds later."""
    restored = composite("restored", all=members, overrides=[{"name": "earlier", **override}])

    async def create(each):
        await cluster.client.create(shipped_resource(each["kind"]), each, namespace="default")

    async def is_active():
        stored = await cluster.client.get(shipped_resource(restored["kind"]), key_of(restored))
        return stored.decode()["status"]["active"]

    await asyncio.sleep(9 * 3600)
    async with EmbeddedSystem(cluster, providers=[shipped_provider("CompositeSchedule")]) as system, system.manager():
        await create(restored)
        await asyncio.sleep(members_after)
        assert not members_after or not await is_active()
        for each in members:
            await create(each)
        await asyncio.sleep(300)
        return await is_active()


@pytest.mark.parametrize("members_after", [0, 300])
@pytest.mark.parametrize(
    ("members", "start", "active"),
    [
        ([NIGHTS], LAST_MONTH, False),
        ([NIGHTS, NO_WORK], LAST_MONTH, False),
        ([NIGHTS], THIS_MORNING, True),
    ],
    ids=["over by the calendar", "of unknown end", "in force by the calendar"],
)
async def test_an_earlier_override_lends_only_if_it_is_known_to_last(
    fivespot_cluster, members, start, members_after, active
):
    override = {"active": True, "from": start}
    assert await is_active_after_a_restore(fivespot_cluster, members, override, members_after) is active


async def test_an_earlier_override_of_unknown_end_still_keeps_machines_away(fivespot_cluster):
    override = {"active": False, "from": THIS_MORNING}
    assert not await is_active_after_a_restore(fivespot_cluster, [switch("work", True)], override, 0)
