"""ScheduledCapacities in the commands that read a cluster, and ``doctor`` on several managers."""

from __future__ import annotations

import asyncio
from datetime import timedelta

import pytest

from fivespot.api import scheduledcapacity, scheduledmachineset
from fivespot.api.scheduledcapacity import SCHEDULED_CAPACITIES
from fivespot.cli.setup.demo.pool import POOLS, build_pools, pool_definition
from fivespot.cli.setup.doctor.coverage import check_namespaces
from fivespot.cli.setup.doctor.installation import DeployedManager, Installation
from fivespot.cli.shared.board.informers import BoardInformers
from fivespot.cli.shared.board.model import Board
from fivespot.cli.shared.cluster.session import Session
from fivespot.controllers.scheduledcapacity import build
from fivespot.lending.kinds import CAPACITIES
from fivespot.runtime import Cache, Key
from fivespot.testing.system import EmbeddedSystem
from fivespot.views.checks.findings import CheckResult
from support.capacities import scaling
from support.fleet import SWITCHES, add_machine

HOURS = {"apiVersion": SWITCHES.api_version, "kind": SWITCHES.kind, "name": "hours"}


@pytest.fixture(scope="module")
def fleet(running):
    runner, system = running
    stop = asyncio.Event()

    async def host():
        async with system.cluster.manager(build, build_pools, name="fleet"):
            await stop.wait()

    runner.run(
        system.cluster.install(scheduledcapacity.definition(), scheduledmachineset.definition(), pool_definition())
    )
    task = runner.get_loop().create_task(host())
    yield
    stop.set()
    runner.get_loop().run_until_complete(task)


@pytest.fixture
def lent(fleet, rig):
    """A capacity ``web`` that is up, beside the machine of that name, and a second one for its target."""
    rig.of(POOLS, "pool").add({"replicas": 0})
    for name in ("web", "rival"):
        rig.of(SCHEDULED_CAPACITIES, name).add(scaling("pool", of=POOLS, schedule=HOURS)["spec"])
        rig.wait(200)
    return rig


def test_why_explains_a_capacity_and_its_exit_code_says_whether_it_is_as_wanted(lent):
    assert lent.run("why scap/web").exit_code == 0
    assert lent.json("why scap/web")["phase"] == "Active"
    answer = lent.run("why scheduledcapacity/rival")
    assert answer.exit_code == 1
    assert "older ScheduledCapacity web" in " ".join(answer.stdout.partition("\nSchedule")[0].split())


def test_why_gives_the_size_of_a_pool_its_blocker_and_its_next_change(lent):
    lent.run("override set ms/hours --off --from 2030-01-01T00:00:00Z --for 1h")
    lent.wait(10)
    healthy, blocked = lent.json("why scap/web"), lent.json("why scap/rival")
    assert "has 5 in use and 5 ready" in healthy["headline"]
    assert "cannot scale its target" in blocked["headline"]
    for answer, is_scaled in ((healthy, True), (blocked, False)):
        [change] = answer["next"]
        assert (change["at"], "to 0" in change["what"]) == ("2030-01-01T00:00:00Z", is_scaled)
    assert "2030-01-01" in lent.run("why scap/web").stdout
    assert "joining" not in lent.run(f"doctor -n {lent.namespace} --check machines").stdout


def test_why_says_how_to_correct_the_name_of_a_pool_and_that_helps(fleet, rig):
    rig.of(POOLS, "pool").add({"replicas": 0})
    capacity = rig.of(SCHEDULED_CAPACITIES, "web")
    capacity.add(scaling("polo", of=POOLS, schedule=HOURS)["spec"])
    rig.wait(10)
    assert "delete this ScheduledCapacity and create it again" in rig.json("why scap/web")["headline"]
    capacity.delete()
    rig.wait(10)
    capacity.add(scaling("pool", of=POOLS, schedule=HOURS)["spec"])
    rig.wait(200)
    assert rig.json("why scap/web")["phase"] == "Active"


def test_why_asks_for_nothing_while_a_pool_grows_and_sends_the_user_to_a_target_with_a_problem(fleet, rig):
    rig.of(POOLS, "pool").add({"replicas": 0})
    for name in ("web", "rival"):
        rig.of(SCHEDULED_CAPACITIES, name).add(scaling("pool", of=POOLS, schedule=HOURS)["spec"])
        rig.wait(1)
    growing, blocked = rig.json("why scap/web"), rig.json("why scap/rival")
    assert ("0 ready" in growing["headline"], growing["remedies"]) == (True, [])
    assert [remedy["code"] for remedy in blocked["remedies"]] == ["DescribeTarget"]


def test_why_of_a_schedule_names_the_capacities_that_use_it(lent):
    users = {each["name"]: each["asWanted"] for each in lent.json("why ms/hours")["usedBy"]}
    assert users == {"scap/web": True, "scap/rival": False}
    assert "scap/rival" in lent.run("why ms/hours").stdout


@pytest.mark.long
@pytest.mark.parametrize("command", ["hold", "reclaim"])
def test_a_hold_or_a_reclaim_says_that_it_does_not_reach_a_capacity(lent, command):
    assert "patch scap web" in lent.refusal(f"{command} scap/web --for 1h")
    assert "scap/rival" in lent.refusal(f"{command} rival --for 1h")
    answer = lent.run(f"{command} ms/hours --for 1h")
    assert (answer.exit_code, "patch scap web" in answer.stderr) == (0, True)


def test_tree_shows_capacities_with_their_targets_below_their_schedule(lent):
    [root] = lent.json("tree")
    found = {(each["kind"], each["name"]): each for each in root["children"]}
    assert {name: each["ok"] for name, each in found.items()} == {
        ("ScheduledCapacity", "rival"): False,
        ("ScheduledCapacity", "web"): True,
        ("ScheduledMachine", "web"): True,
    }
    [target] = found["ScheduledCapacity", "web"]["children"]
    assert (target["kind"], target["name"], target["detail"]) == ("MachineDeployment", "pool", "5 in use, 5 ready")
    assert [each["name"] for each in lent.json("tree scap/rival")[0]["children"]] == ["rival"]
    assert len(lent.json("tree ms/hours")[0]["children"]) == 3


def test_doctor_and_report_include_capacities(lent):
    [check] = lent.json(f"doctor -n {lent.namespace} --check machines")["checks"]
    assert [(each["code"], each["command"]) for each in check["findings"]] == [
        ("FleetObjectInTrouble", f"fivespot why {lent.namespace}/scap/rival")
    ]
    assert "ScheduledCapacity/web" in lent.run("report").stdout


def test_the_board_has_a_row_and_a_line_for_each_capacity(lent):
    lines = []
    board = Board(lambda about, text: lines.append((about, text.split()[0])), str)

    async def watch():
        cluster = lent.system.cluster
        session = Session(cluster.connect())
        async with Cache(session.client, clock=cluster.clock, rng=cluster.rng) as cache:
            await BoardInformers(board, cache, lent.namespace).discover(session)
            await asyncio.sleep(1)

    lent.do(watch())
    assert {row.name: bool(row.health.first_problem) for row in board.lendings[CAPACITIES].values()} == {
        "scap/web": False,
        "scap/rival": True,
    }
    assert ("ScheduledCapacity/web", "Active") in lines


def manager(name, *namespaces, **more):
    return DeployedManager(Key("5spot-system", name), name, namespaces=namespaces, **{"lease": name, **more})


@pytest.mark.parametrize(
    ("managers", "expected"),
    [
        ([manager("one", "a"), manager("two", "b")], []),
        ([manager("one"), manager("fleet", controllers=("scheduledcapacity",))], []),
        ([manager("one"), manager("trial", dry_run=True), manager("standby", lease="one")], []),
        ([manager("one", "a", "b"), manager("two", "b")], ["NamespaceServedTwice"]),
        ([manager("one"), manager("two", "b")], ["NamespaceServedTwice"]),
        ([manager("one", "a"), manager("two", "b", lease="one")], ["LeaseShared"]),
        ([manager("one"), manager("fleet", controllers=("scheduledcapacity",), lease="one")], ["LeaseShared"]),
        ([manager("one", "a"), manager("two", "b", controllers=("manualschedule",))], ["NamespaceUnserved"]),
    ],
)
async def test_doctor_finds_namespaces_that_two_managers_serve_or_none(
    fivespot_cluster, monkeypatch, managers, expected
):
    monkeypatch.setattr(Installation, "managers", lambda _: asyncio.sleep(0, result=managers))
    async with EmbeddedSystem(fivespot_cluster) as system:
        for namespace in "ab":
            await add_machine(system, "web", "hours", namespace=await fivespot_cluster.namespace(namespace))
        result, session = CheckResult("namespaces"), Session(fivespot_cluster.connect())
        await check_namespaces(Installation(session, await session.now(), None, timedelta(), None), result)
    assert [finding.code for finding in result.findings] == expected


def test_why_does_not_advise_describing_a_target_that_is_gone(fleet, rig):
    rig.of(POOLS, "pool").add({"replicas": 0})
    rig.of(SCHEDULED_CAPACITIES, "web").add(scaling("pool", of=POOLS, schedule=HOURS)["spec"])
    rig.wait(200)
    rig.of(POOLS, "pool").delete()
    rig.wait(600)
    [remedy] = rig.json("why scap/web")["remedies"]
    assert remedy["command"] == f"kubectl -n {rig.namespace} get {POOLS.kind.lower()}.{POOLS.group}"
    rig.of(POOLS, "pool").add({"replicas": 0})
    rig.wait(600)
    assert rig.run("why scap/web").exit_code == 0
