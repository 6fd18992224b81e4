"""What the views say while a controller does not run, and of causes that lie behind lateness."""

import asyncio
import itertools
from datetime import timedelta

import pytest

from fivespot.api import scheduledcapacity, scheduledmachineset
from fivespot.cli.setup.demo.pool import POOLS, build_pools, pool_definition
from fivespot.controllers.scheduledcapacity import build as build_capacities
from fivespot.controllers.scheduledmachineset import build as build_sets
from fivespot.lending.bookings import new_reclaim
from fivespot.lending.kinds import CAPACITIES, MACHINES, SETS
from fivespot.runtime import Key
from fivespot.views.summaries import summarize_schedule
from support.rows import lending_row
from support.ui_fleet import HOURS, machine

SPEC = machine("", HOURS, "shift", {"createAfterSeconds": 5, "deleteAfterSeconds": 5})["spec"]
SPEC |= {"gracefulShutdownTimeout": "0s", "readyTimeout": "2m"}
_numbers = itertools.count()


class Running:
    """A manager that runs until it is stopped."""

    def __init__(self, rig, manager):
        self._rig, self._stop = rig, asyncio.Event()
        self._task = rig.runner.get_loop().create_task(self._run(manager))

    async def _run(self, manager):
        async with manager:
            await self._stop.wait()

    def stop(self):
        self._stop.set()
        self._rig.runner.get_loop().run_until_complete(self._task)


class Site:
    """A machine, a set and a capacity, lent in a window that closes in ten minutes."""

    def __init__(self, rig):
        self.rig, self.namespace = rig, rig.do(rig.cluster.namespace(f"site-{next(_numbers)}"))
        rig.do(rig.system.add_cluster(self.namespace))
        now = self.now()
        window = {"days": ["mon-sun"], "start": f"{now:%H:%M}", "end": f"{now + timedelta(minutes=10):%H:%M}"}
        self.add(HOURS, "shift", {"timezone": "UTC", "windows": [window]})
        self.add(MACHINES.resource, "desk", SPEC)
        self.add_set("rack", SPEC)
        self.add(POOLS, "batch", {"replicas": 0})
        self.add_capacity("batch")
        self.machines = Running(rig, rig.system.manager())
        self.fleet = Running(rig, rig.cluster.manager(build_capacities, build_sets, build_pools, name="fleet"))
        rig.wait(90)

    def now(self):
        async def read():
            return self.rig.cluster.clock.now()

        return self.rig.do(read())

    def add(self, resource, name, spec):
        self.rig.of(resource, name, self.namespace).add(spec)

    def add_set(self, name, spec):
        self.add(SETS.resource, name, {"template": {"spec": spec}, "hosts": [{"name": f"{name}-{n}"} for n in (1, 2)]})

    def add_capacity(self, name):
        target = {"apiVersion": POOLS.api_version, "kind": POOLS.kind, "name": name}
        spec = {"schedule": SPEC["schedule"], "scaleTargetRef": target, "capacity": {"activeValue": 2}}
        self.add(CAPACITIES.resource, name, spec | {"readyTimeout": "3m"})

    def why(self, name):
        return self.rig.json(f"why {self.namespace}/{name}")

    def problems(self, kind, name):
        """Return the codes on which why, tree and the page agree."""
        why, [root] = self.why(kind.label(name)), self.rig.json(f"tree {self.namespace}/{kind.label(name)}")
        codes = [each["code"] for each in why["health"]["problems"]]
        assert root["children"][0]["health"] == why["health"]
        assert not codes or (why["verdict"], root["children"][0]["ok"]) == ("NotAsWanted", False)
        if kind is not SETS:
            assert self.row_problems(kind, name) == codes
        return codes

    def row_problems(self, kind, name):
        obj = self.rig.do(self.rig.client.get(kind.resource, Key(self.namespace, name)))
        schedule = self.rig.do(self.rig.client.get(HOURS, Key(self.namespace, "shift")))
        row = lending_row(obj, kind, self.now(), summarize_schedule(HOURS.kind, schedule))
        return [each.code for each in row.problems]

    def all_problems(self):
        return [self.problems(*each) for each in ((MACHINES, "desk"), (SETS, "rack"), (CAPACITIES, "batch"))]

    def errors(self):
        checks = self.rig.json(f"doctor -n {self.namespace} --check providers --check machines")["checks"]
        return sorted(each["code"] for check in checks for each in check["findings"] if each["severity"] == "error")


@pytest.fixture(scope="module")
def installed(rig):
    rig.do(rig.cluster.install(scheduledmachineset.definition(), scheduledcapacity.definition(), pool_definition()))
    return rig


@pytest.fixture
def site(installed):
    found = Site(installed)
    yield found
    found.machines.stop()
    found.fleet.stop()


@pytest.mark.long
@pytest.mark.contract("B4.11")
def test_a_capacity_and_a_set_whose_controller_missed_the_close_are_out_of_date(site):
    assert site.all_problems() == [[], [], []]
    site.fleet.stop()
    site.rig.wait(660)
    assert site.all_problems() == [[], ["OutOfDate"], ["OutOfDate"]]
    assert site.errors() == ["FleetObjectIgnored"] * 2
    assert site.why("scap/batch")["remedies"][0]["code"] == "CheckManager"


@pytest.mark.long
@pytest.mark.contract("B4.11")
def test_nothing_is_as_wanted_behind_a_schedule_that_missed_its_close_and_doctor_says_so_once(site):
    foretold = site.why("desk")["schedule"]["message"]
    site.machines.stop()
    site.rig.wait(660)
    assert site.all_problems() == [["OutOfDate"]] * 3
    assert site.errors() == ["ProviderSilent"]
    missed = site.why("desk")["schedule"]
    assert missed["message"] != foretold
    assert missed["nextTransition"] in missed["message"]
    assert site.why("scap/batch")["remedies"][0]["code"] == "ExplainSchedule"
    site.machines = Running(site.rig, site.rig.system.manager())
    site.rig.wait(120)
    assert (site.all_problems(), site.errors()) == ([[], [], []], [])


@pytest.mark.long(in_ci=[0])
@pytest.mark.contract("B4.11")
@pytest.mark.parametrize("booking_seen", [True, False])
def test_a_server_that_outlasts_its_deadline_while_no_manager_runs_is_late_and_so_is_its_set(site, booking_seen):
    site.rig.of(MACHINES.resource, "rack-2", site.namespace).edit(nodeDrainTimeout="30s")
    site.rig.wait(5)
    if not booking_seen:
        site.machines.stop()
    booking = new_reclaim("ana", site.now(), start=site.now() + timedelta(minutes=4))
    site.rig.of(MACHINES.resource, "rack-2", site.namespace).annotate({booking.key: booking.encode()})
    site.rig.wait(5)
    site.machines.stop()
    assert site.errors() == []
    site.rig.wait(330)
    assert site.errors() == ["HandbackLate"]
    assert site.problems(SETS, "rack") == ["Late"]
    assert site.problems(MACHINES, "rack-1") == []
    assert site.row_problems(MACHINES, "rack-2") == ["Late"]


@pytest.mark.long
@pytest.mark.contract("B4.10")
def test_what_causes_a_late_start_is_shown_beside_it_and_stays_after_the_close(site):
    site.add_capacity("mistyped")
    site.add_set("tpu", SPEC | {"infrastructureSpec": SPEC["infrastructureSpec"] | {"kind": "TpuMachine"}})
    site.rig.wait(240)
    assert site.problems(CAPACITIES, "mistyped") == ["Late", "NotLaunchable", "Pending"]
    [cause] = site.why("sms/tpu")["causes"]
    assert (cause["hosts"], cause["reason"]) == (["tpu-1", "tpu-2"], "NotReadyInTime")
    assert "TpuMachine" in cause["message"]
    site.rig.wait(480)
    assert site.problems(CAPACITIES, "mistyped") == ["NotLaunchable", "Pending"]


def test_refusals_of_a_set_say_what_to_name_instead(site):
    site.add(SETS.resource, "bare", {"template": {"spec": SPEC}, "hosts": []})
    assert "has no members" in site.rig.refusal(f"hold {site.namespace}/sms/bare --for 1h")
    assert "TimeBasedSpotSchedule/shift" in site.rig.refusal(f"override list {site.namespace}/sms/rack")


@pytest.mark.long(in_ci=[0])
@pytest.mark.contract("B14.11")
@pytest.mark.parametrize(("outage", "unseen"), [(60, 0), (3600, 1)])
def test_a_close_that_no_manager_saw_gives_no_hand_back_on_time(site, outage, unseen):
    site.machines.stop()
    site.rig.wait(outage)
    site.machines = Running(site.rig, site.rig.system.manager())
    site.rig.wait(660)
    total = site.rig.json(f"report {site.namespace}/desk")["total"]
    assert (total["handbacks"], total["unseenHandbacks"], total["backOnTime"]) == (1, unseen, 1 - unseen)


@pytest.mark.long
@pytest.mark.contract("B14.11")
def test_a_reclaim_that_waited_for_a_manager_gives_no_hand_back_on_time(site):
    site.machines.stop()
    site.rig.run(f"reclaim {site.namespace}/desk --for 5h")
    site.rig.wait(240)
    site.machines = Running(site.rig, site.rig.system.manager())
    site.rig.wait(90)
    total = site.rig.json(f"report {site.namespace}/desk")["total"]
    assert (total["handbacks"], total["unseenHandbacks"]) == (1, 1)
