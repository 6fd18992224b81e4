"""Random days of a set: edits, stops, flips, lost answers and killed managers. ``FIVESPOT_SET_DAYS`` sets how many."""

import asyncio
import os
from random import Random

import pytest

from fivespot.contract.reclaim import ANNOTATION_RECLAIM
from fivespot.controllers.scheduledmachineset import SETS
from fivespot.testing.cluster import EmbeddedCluster
from fivespot.testing.faults import Fail, Latency, Reset, Rule
from support.lab import change, hosts

from .witness import members, running_lab

DAYS = int(os.environ.get("FIVESPOT_SET_DAYS", "0"))
NAMES = "abcdef"
STOPS = ({"enabled": False}, {"killSwitch": True})


class OfFleet:
    def __init__(self, fault):
        self.fault = fault

    async def apply(self, request, handler):
        ours = request.header("user-agent").startswith("fleet")
        return await (self.fault.apply(request, handler) if ours else handler(request))


@pytest.mark.long(in_ci=[0])
@pytest.mark.contract("D3", "D4", "D5")
@pytest.mark.virtual_time
@pytest.mark.parametrize("seed", range(DAYS) or range(4))
async def test_a_random_day_of_a_set_keeps_every_promise_and_settles(seed):
    random, listed, stopped, version = Random(seed), list(NAMES), {}, 0
    limit = random.choice((1, 2, 3))
    async with EmbeddedCluster(seed=seed, stride=600) as cluster, running_lab(cluster) as rig:
        rig.create(hosts=hosts(listed), maxStarting=limit)
        await asyncio.sleep(random.choice((0.1, 200)))
        for _ in range(30):
            match random.randrange(8):
                case 0 | 1:
                    listed = random.sample(NAMES, random.randint(0, len(NAMES)))
                    rig.edit(hosts=[{"name": name, "priority": random.randrange(3)} for name in listed])
                case 2:
                    version += 1
                    rig.edit(template={"spec": {"bootstrapSpec": {"spec": {"failure": f"v{version}"}}}})
                case 3:
                    rig.active(random.random() < 0.7)
                case 4:
                    rig.edit(template={"spec": {"enabled": random.random() < 0.7}})
                case 5 if len(stopped) < 2 and (free := [n for n, m in members(rig).items() if m["spec"]["enabled"]]):
                    name = random.choice(sorted(free))
                    stopped[name] = random.choice(STOPS)
                    change(rig, name, **stopped[name], annotations={ANNOTATION_RECLAIM: "{}"})
                case 6:
                    await rig.probe.managers.kill("fleet")
                    await asyncio.sleep(random.choice((0, 100)))
                    await rig.probe.managers.start("fleet")
                case _:
                    fault = random.choice((Fail(), Reset(after=True), Latency(3.0), Latency(3.0, answer=True)))
                    verb = random.choice(("create", "patch", "delete"))
                    cluster.faults.add(Rule(OfFleet(fault), verb=verb, resource="scheduledmachines", times=6))
            await asyncio.sleep(random.choice((0.01, 0.3, 2, 20, 70, 300)))
            for name, stop in stopped.items():
                assert stop.items() <= members(rig)[name]["spec"].items()
                assert ANNOTATION_RECLAIM in members(rig)[name]["metadata"]["annotations"]
        cluster.faults.clear()
        rig.edit(template={"spec": {"enabled": True}})
        await asyncio.sleep(10)
        rig.active(True)
        await asyncio.sleep(1500)

        wanted = set(listed) - stopped.keys()
        assert (set(rig.probe.machines), set(members(rig))) == (wanted, {*listed, *stopped})
        assert (rig.status["wanted"], rig.status["ready"], rig.condition("Ready").get("status")) == (
            len(wanted),
            len(wanted),
            "True",
        )
        assert all(
            members(rig)[name]["spec"]["bootstrapSpec"]["spec"].get("failure", "v0") == f"v{version}" for name in listed
        )
        assert (rig.probe.most_starting <= limit, rig.probe.cut_short) == (True, [])
        at_rest = members(rig), rig.probe.checker.objects(SETS)
        await asyncio.sleep(1800)
        assert (members(rig), rig.probe.checker.objects(SETS)) == at_rest
        rig.delete()
        await asyncio.sleep(600)
        assert (members(rig).keys(), rig.probe.checker.objects(SETS), rig.probe.cut_short) == (stopped.keys(), [], [])
