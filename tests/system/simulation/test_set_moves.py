"""Hosts whose entry names another server while the old one is taken back or booked."""

import asyncio
from datetime import timedelta

import pytest

from fivespot.lending.bookings import new_reclaim
from support.fleet import SCHEDULED_MACHINES, add_switch
from support.lab import at, change, host_notes, warnings

from .witness import lent, members, running_lab, set_of


@pytest.fixture
async def rig(fivespot_cluster):
    async with running_lab(fivespot_cluster) as running:
        yield running


def book(rig, name, ahead=timedelta(days=3)):
    booking = new_reclaim("ana", rig.cluster.clock.now(), start=rig.cluster.clock.now() + ahead)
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
    assert (lent(rig), host_notes(rig)) == ({}, {"a": "MemberKept", "b": "ServerTakenBack"})
    change(rig, "a", killSwitch=False)
    await asyncio.sleep(120)
    assert (lent(rig), host_notes(rig)) == ({"a": 2, "b": 1}, {})


@pytest.mark.contract("D9.1")
async def test_a_booked_host_with_a_new_address_and_owner_follows_the_set_in_all_but_its_server(rig):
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
    assert (lent(rig), host_notes(rig)) == ({}, {"a": "WaitingForBooking"})

    change(rig, "a", annotations={booking.key: None})
    await asyncio.sleep(120)
    assert (lent(rig), host_notes(rig), members(rig)["a"]["spec"]["owners"]) == ({"a": 2}, {}, {"users": ["bo"]})
    assert not warnings(rig, "EditsReplaced")


@pytest.mark.contract("D5.1", "D9.1")
@pytest.mark.parametrize("adopted", [False, True])
async def test_a_booked_host_that_waits_to_move_keeps_its_server_and_holds_no_slot(rig, adopted):
    rig.create(hosts=[at("a", 1), at("b", 3)], maxStarting=1, whenRemoved="Keep", adopt=True)
    rig.active(False)
    await asyncio.sleep(200)
    book(rig, "a")
    if adopted:
        rig.edit(hosts=[at("b", 3)])
        await asyncio.sleep(10)
    rig.edit(hosts=[at("a", 2) | {"owners": {"groups": ["physics"]}}, at("b", 3)])
    await asyncio.sleep(10)
    rig.active(True)
    await asyncio.sleep(200)
    assert (lent(rig), host_notes(rig)) == ({"b": 3}, {"a": "WaitingForBooking"})


def idle_hosts(rig):
    lines = rig.probe.managers.metrics("fleet")
    return sum(float(line.split()[-1]) for line in lines if line.startswith("fivespot_set_hosts_waiting_for_booking"))


async def next_night(rig, after=300):
    rig.active(False)
    await asyncio.sleep(after)
    rig.active(True)
    await asyncio.sleep(200)
    return lent(rig)


@pytest.mark.contract("D9.2")
async def test_a_booked_host_is_lent_at_its_new_address_and_its_booking_covers_the_old_one_too(rig):
    rig.create(hosts=[at("a", 1), at("b", 2)])
    await asyncio.sleep(120)
    booking = book(rig, "a", timedelta(hours=1))
    for listed in ([at("a", 5), at("b", 2)], [at("a", 2), at("b", 1)]):
        rig.edit(hosts=listed)
        await asyncio.sleep(10)
    assert (await next_night(rig), host_notes(rig)) == ({"a": 2, "b": 1}, {})
    assert await next_night(rig, after=3600) == {}
    book(rig, "a", timedelta(seconds=1))
    change(rig, "a", annotations={booking.key: None})
    await asyncio.sleep(5)
    assert lent(rig) == {"b": 1}, "a booking that was made after the move is for the new server alone"


@pytest.mark.long(in_ci=[0])
@pytest.mark.contract("D9.2")
@pytest.mark.parametrize("set_deleted", [False, True])
async def test_a_booked_host_takes_its_booking_to_another_set_and_is_lent_until_then(rig, set_deleted):
    rig.create(hosts=[at("a", 1)])
    await asyncio.sleep(120)
    book(rig, "a", timedelta(hours=1))
    if set_deleted:
        rig.delete()
    else:
        rig.edit(hosts=[])
    rig = rig.named("next")
    rig.create(hosts=[at("a", 1)], maxStarting=1)
    await asyncio.sleep(300)
    assert (lent(rig), set_of(rig, "a"), rig.state("Ready")[0]) == ({"a": 1}, "next", "True")
    assert await next_night(rig, after=3600) == {}


@pytest.mark.long(in_ci=[0])
@pytest.mark.contract("D9.3")
@pytest.mark.parametrize("cause", ["another Cluster", "deleted member"])
async def test_a_host_that_a_booking_keeps_idle_is_reported_and_a_new_name_lends_it(rig, cause):
    await rig.system.add_cluster("default", "batch")
    rig.create(hosts=[at("a", 1)])
    await asyncio.sleep(120)
    book(rig, "a", timedelta(hours=1))
    if cause == "another Cluster":
        rig.edit(template={"spec": {"clusterName": "batch"}})
    else:
        rig.of(SCHEDULED_MACHINES, "a").delete()
    await asyncio.sleep(300)
    assert (host_notes(rig), idle_hosts(rig)) == ({"a": "WaitingForBooking"}, 1)
    assert rig.state("Ready") == ("False", "HostsInTrouble")
    rig.edit(hosts=[at("a2", 1)])
    await asyncio.sleep(120)
    assert (lent(rig), rig.state("Ready")[0], idle_hosts(rig)) == ({"a2": 1}, "True", 0)
    assert await next_night(rig, after=3600) == {}
