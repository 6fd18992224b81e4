"""Random days of a set: edits, stops, flips, lost answers and killed managers. ``FIVESPOT_SET_DAYS`` sets how many."""

import asyncio
import os
from random import Random

import pytest

from fivespot.contract.reclaim import ANNOTATION_RECLAIM
from fivespot.controllers.scheduledmachineset import SETS
from fivespot.testing.cluster import EmbeddedCluster
from fivespot.testing.faults import Fail, Latency, Reset, Rule

from .lab import hosts, running_lab

NAMES = "abcdef"
STOPS = ({"enabled": False}, {"killSwitch": True})


class OfFleet:
    def __init__(self, fault):
        self.fault = fault

    async def apply(self, request, handler):
        ours = request.header("user-agent").startswith("fleet")
        return await (self.fault.apply(request, handler) if ours else handler(request))


@pytest.mark.contract("D3", "D4", "D5")
@pytest.mark.virtual_time
@pytest.mark.parametrize("seed", range(int(os.environ.get("FIVESPOT_SET_DAYS", "4"))))
async def test_a_random_day_of_a_set_keeps_every_promise_and_settles(seed):
    random, listed, stopped, version = Random(seed), list(NAMES), {}, 0
    limit = random.choice((1, 2, 3))
    async with EmbeddedCluster(seed=seed, stride=600) as cluster, running_lab(cluster) as lab:
        await lab.create(hosts(listed), maxStarting=limit, wait=random.choice((0.1, 200)))
        for _ in range(30):
            match random.randrange(8):
                case 0 | 1:
                    listed = random.sample(NAMES, random.randint(0, len(NAMES)))
                    await lab.edit(hosts=[{"name": name, "priority": random.randrange(3)} for name in listed], wait=0)
                case 2:
                    version += 1
                    await lab.edit(template={"spec": {"bootstrapSpec": {"spec": {"failure": f"v{version}"}}}}, wait=0)
                case 3:
                    await lab.turn(on=random.random() < 0.7, wait=0)
                case 4:
                    await lab.edit(template={"spec": {"enabled": random.random() < 0.7}}, wait=0)
                case 5 if len(stopped) < 2 and (free := [n for n, m in lab.members.items() if m["spec"]["enabled"]]):
                    name = random.choice(sorted(free))
                    stopped[name] = random.choice(STOPS)
                    await lab.change(name, **stopped[name], annotations={ANNOTATION_RECLAIM: "{}"})
                case 6:
                    await lab.managers.kill("fleet")
                    await asyncio.sleep(random.choice((0, 100)))
                    await lab.managers.start("fleet")
                case _:
                    fault = random.choice((Fail(), Reset(after=True), Latency(3.0), Latency(3.0, answer=True)))
                    verb = random.choice(("create", "patch", "delete"))
                    cluster.faults.add(Rule(OfFleet(fault), verb=verb, resource="scheduledmachines", times=6))
            await asyncio.sleep(random.choice((0.01, 0.3, 2, 20, 70, 300)))
            for name, stop in stopped.items():
                assert stop.items() <= lab.members[name]["spec"].items()
                assert ANNOTATION_RECLAIM in lab.members[name]["metadata"]["annotations"]
        cluster.faults.clear()
        await lab.edit(template={"spec": {"enabled": True}})
        await lab.turn(on=True, wait=1500)

        wanted = set(listed) - stopped.keys()
        assert (set(lab.machines), set(lab.members)) == (wanted, {*listed, *stopped})
        assert (lab.status["wanted"], lab.status["ready"], lab.condition("Ready")) == (len(wanted), len(wanted), "True")
        assert all(
            lab.members[name]["spec"]["bootstrapSpec"]["spec"].get("failure", "v0") == f"v{version}" for name in listed
        )
        assert (lab.most_starting <= limit, lab.cut_short) == (True, [])
        at_rest = lab.members, lab.checker.objects(SETS)
        await asyncio.sleep(1800)
        assert (lab.members, lab.checker.objects(SETS)) == at_rest
        await lab.delete()
        await asyncio.sleep(600)
        assert (lab.members.keys(), lab.checker.objects(SETS), lab.cut_short) == (stopped.keys(), [], [])
