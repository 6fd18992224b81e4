"""Hosts whose entry names another server while the old one is taken back or booked."""

import asyncio
from datetime import timedelta

import pytest

from fivespot.lending.bookings import new_reclaim

from .fleet import add_switch
from .lab import at, change, lent, members, running_lab, trouble, warnings


@pytest.fixture
async def rig(fivespot_cluster):
    async with running_lab(fivespot_cluster) as running:
        yield running


def book(rig, name):
    booking = new_reclaim("ana", rig.cluster.clock.now(), start=rig.cluster.clock.now() + timedelta(days=3))
    change(rig, name, annotations={booking.key: booking.encode()})
    return booking


@pytest.mark.contract("D9")
async def test_a_stop_stays_with_its_server_when_the_names_are_swapped(rig):
    rig.create(hosts=[at("a", 1), at("b", 2)])
    await asyncio.sleep(120)
    change(rig, "a", killSwitch=True)
    rig.active(False)
    await asyncio.sleep(300)
    rig.edit(hosts=[at("a", 2), at("b", 1)])
    await asyncio.sleep(10)
    rig.active(True)
    await asyncio.sleep(300)
    assert (lent(rig), trouble(rig)) == ({}, {"a": "MemberKept", "b": "ServerTakenBack"})
    change(rig, "a", killSwitch=False)
    await asyncio.sleep(120)
    assert (lent(rig), trouble(rig)) == ({"a": 2, "b": 1}, {})


@pytest.mark.contract("D9.1")
async def test_a_booked_host_with_a_new_address_follows_the_set_in_all_but_its_server(rig):
    rig.create(hosts=[at("a", 1) | {"owners": {"users": ["ana"]}}])
    await asyncio.sleep(120)
    booking = book(rig, "a")
    rig.edit(hosts=[at("a", 2) | {"owners": {"users": ["bo"]}}])
    await asyncio.sleep(10)
    await add_switch(rig.system, "closed", enabled=False)
    opened = members(rig)["a"]["spec"]["schedule"]
    rig.edit(template={"spec": {"schedule": {"name": "closed"}}})
    await asyncio.sleep(300)
    assert lent(rig) == {}

    for stopped in (True, False):
        rig.edit(template={"spec": {"killSwitch": stopped, "enabled": not stopped, "schedule": opened}})
        await asyncio.sleep(60)
        spec = members(rig)["a"]["spec"]
        assert (spec["killSwitch"], spec["enabled"], spec["owners"]) == (stopped, not stopped, {"users": ["ana"]})
    assert (lent(rig), trouble(rig)) == ({}, {"a": "MemberKept"})

    change(rig, "a", annotations={booking.key: None})
    await asyncio.sleep(120)
    assert (lent(rig), trouble(rig), members(rig)["a"]["spec"]["owners"]) == ({"a": 2}, {}, {"users": ["bo"]})
    assert not warnings(rig, "EditsReplaced")


@pytest.mark.contract("D5.1", "D9.1")
@pytest.mark.parametrize("adopted", [False, True])
async def test_a_booked_host_that_waits_to_move_keeps_its_server_and_holds_no_turn(rig, adopted):
    rig.create(hosts=[at("a", 1), at("b", 3)], maxStarting=1, whenRemoved="Keep", adopt=True)
    rig.active(False)
    await asyncio.sleep(200)
    book(rig, "a")
    if adopted:
        rig.edit(hosts=[at("b", 3)])
        await asyncio.sleep(10)
    rig.edit(hosts=[at("a", 2), at("b", 3)])
    await asyncio.sleep(10)
    rig.active(True)
    await asyncio.sleep(200)
    assert (lent(rig), trouble(rig)) == ({"b": 3}, {"a": "MemberKept"})
