"""What ``doctor``, ``top`` and ``timeline`` say while the manager, Cluster API or a server does not act."""

import asyncio
import io

import pytest
from rich.console import Console

from fivespot.cli.daily.top import monitor
from fivespot.cli.setup.demo.sample import HOURS, ZONE
from fivespot.cli.shared.board.feed import ActivityFeed
from fivespot.cli.shared.board.informers import BoardInformers
from fivespot.cli.shared.board.model import Board
from fivespot.cli.shared.board.view import BoardView, Frame
from fivespot.cli.shared.cluster.session import Session
from fivespot.controllers.scheduledmachineset import SETS
from fivespot.runtime import Cache, merge_patch
from fivespot.runtime.objects import rfc3339_micro
from fivespot.runtime.resources import LEASES
from fivespot.views.leaders import CLUSTER_API_LEASE, MANAGER_LEASE
from system.cli.lab import address

DOCTOR = "doctor --check machines"


def lend(lab, hosts=2):
    lab.until(1, "18:59")
    lab.lend(*[{}] * hosts)
    lab.until(1, "19:05")


def leave_lease(lab, key):
    """Write a Lease that nobody renews."""

    async def write():
        await lab.rig.cluster.namespace(key.namespace)
        spec = {"holderIdentity": "gone", "renewTime": rfc3339_micro(lab.rig.cluster.clock.now())}
        await lab.rig.client.create(LEASES, {"metadata": key._asdict(), "spec": spec})

    lab.rig.do(write())


def findings(lab):
    return lab.rig.json(DOCTOR)["checks"][0]["findings"]


def board_of(lab):
    """Return the rows and the picture of a board that watches the lab."""
    feed, screen, cluster = ActivityFeed(str), io.StringIO(), lab.rig.cluster
    board = Board(feed.saw, str)

    async def watch():
        session = Session(cluster.connect())
        async with Cache(session.client, clock=cluster.clock, rng=cluster.rng) as cache:
            await BoardInformers(board, cache, "default").discover(session)
            await asyncio.sleep(1)
        return cluster.clock.now()

    now, console = lab.rig.do(watch()), Console(file=screen, width=120, height=24)
    console.print(BoardView(board, feed, console).picture(Frame(now, "", "")))
    return {row.name: row for row in board.rows_at(now)}, screen.getvalue()


def counts_of_why(lab):
    return lab.rig.run("why sms/lab").output.splitlines()[0].partition(": ")[2].partition(".")[0]


def test_an_ordinary_hand_back_passes_a_strict_run_beside_leases_that_were_left_behind(lab):
    lend(lab)
    for key in (CLUSTER_API_LEASE, MANAGER_LEASE):
        leave_lease(lab, key)
    # Only this host shows that Cluster API works without its Lease.
    lab_set, added = lab.rig.of(SETS, "lab"), {"name": "lab-3", "infrastructure": {"address": address(3)}}
    lab_set.edit(hosts=[*lab_set.get()["spec"]["hosts"], added])
    for time in ("06:40", "06:49", "06:52", "07:05"):
        lab.until(2, time)
        assert lab.rig.run(f"{DOCTOR} --strict").exit_code == 0, findings(lab)


def test_an_idle_cluster_api_is_one_finding_whose_advice_names_it(lab):
    lend(lab)
    lab.rig.do(lab.rig.system.cluster_api.kill())
    leave_lease(lab, CLUSTER_API_LEASE)
    expected = ((1, "19:10", "MachineIgnored"), (2, "06:55", "MachineIgnored"), (2, "07:20", "HandbackLate"))
    for day, time, code in expected:
        lab.until(day, time)
        [found] = findings(lab)
        assert (found["code"], found["severity"], found["also"]) == (code, "error", ["default/lab-2"])
        assert CLUSTER_API_LEASE.namespace in found["command"]
        assert "manager" not in found["advice"]


def test_a_stopped_manager_is_one_finding_whatever_it_has_left_undone(lab):
    lend(lab)
    lab.rig.do(lab.manager.kill())
    lab.run("reclaim lab-1 --for 3h")
    lab.run("hold lab-2 --for 3h")
    lab.rig.wait(70)
    [found] = findings(lab)
    assert (found["code"], found["also"]) == ("MachineIgnored", ["default/lab-2"])
    [problem] = lab.rig.json("why lab-1")["health"]["problems"]
    assert problem["message"] in lab.rig.json("timeline lab-1")["machines"][0]["note"]


def test_a_set_has_the_problem_of_a_host_with_its_own_hours(lab):
    lend(lab)
    window = {"days": ["mon-fri"], "start": "19:00", "end": "20:00"}
    lab.rig.of(HOURS, "evenings").add({"timezone": ZONE, "windows": [window]})
    lab_set, own = lab.rig.of(SETS, "lab"), {"apiVersion": HOURS.api_version, "kind": HOURS.kind, "name": "evenings"}
    first, second = lab_set.get()["spec"]["hosts"]
    lab_set.edit(hosts=[first, {**second, "schedule": own}])
    lab.until(1, "20:30")
    lab.rig.do(lab.manager.kill())
    lab.rig.of(HOURS, "evenings").edit(windows=[{**window, "end": "23:00"}])
    lab.until(1, "20:35")
    [problem] = lab.rig.json("why lab-2")["health"]["problems"]
    answer = lab.rig.json("why sms/lab")
    assert answer["verdict"] == "NotAsWanted"
    assert [(cause["reason"], cause["hosts"]) for cause in answer["causes"]] == [(problem["reason"], ["lab-2"])]


@pytest.mark.parametrize("stopped", [True, False])
def test_a_change_of_overrides_warns_only_if_no_manager_will_follow_it(lab, stopped):
    lend(lab)
    leave_lease(lab, MANAGER_LEASE)
    if stopped:
        lab.rig.do(lab.manager.kill())
    # A manager with another Lease has reported the close by then.
    lab.until(2, "08:00")
    for line in ("override set tbss/nights --on --for 3h", "override clear tbss/nights"):
        assert ("no manager" in lab.rig.json(line).get("warning", "")) is stopped


def test_a_change_of_overrides_warns_while_cluster_api_does_not_run(lab):
    lend(lab)
    leave_lease(lab, CLUSTER_API_LEASE)
    lab.until(2, "08:00")
    for line in ("override set tbss/nights --on --for 3h", "override clear tbss/nights"):
        assert "Cluster API" in lab.rig.json(line)["warning"]


def test_without_a_lease_an_override_that_stays_unreported_shows_that_no_manager_runs(lab):
    lend(lab)
    lab.rig.do(lab.manager.kill())
    lab.run("override set tbss/nights --off --for 3h")
    lab.rig.wait(120)
    assert "does not seem to run" in lab.rig.json("override clear tbss/nights")["warning"]


def test_a_server_that_is_cut_off_is_one_finding_in_the_words_of_why(lab):
    lend(lab)
    lab.run("reclaim lab-1 --for 3h")
    lab.set_fault(1, "cut off")
    lab.rig.wait(120)
    [found] = findings(lab)
    [problem] = lab.rig.json("why lab-1")["health"]["problems"]
    rows, picture = board_of(lab)
    assert (found["code"], found["severity"]) == ("Blocked", "warning")
    assert rows["lab-1"].word in found["problem"]
    assert problem["reason"] not in found["problem"]
    assert problem["message"] in lab.rig.json("timeline lab-1")["machines"][0]["note"]
    assert f"  {counts_of_why(lab)} " in picture


@pytest.mark.long(in_ci=[0])
@pytest.mark.parametrize("enabled", [True, False])
def test_the_board_marks_a_duplicate_unless_it_is_disabled(lab, enabled):
    lend(lab, 1)
    spec = lab.rig.named("lab-1").get()["spec"]
    assert spec["infrastructureSpec"]["spec"]["address"] == address(1)
    lab.rig.named("copy").add(spec | {"enabled": enabled})
    lab.rig.wait(30)
    rows, _ = board_of(lab)
    assert [each.code for each in rows["copy"].health.needing_attention] == ["Blocked"] * enabled
    lab.until(2, "08:00")
    rows, _ = board_of(lab)
    assert [each.code for each in rows["lab-1"].health.needing_attention] == ["Blocked"] * enabled


def test_top_learns_from_the_lease_that_the_manager_has_gone_and_is_back(lab, monkeypatch):
    lend(lab)
    leave_lease(lab, MANAGER_LEASE)
    monkeypatch.setattr(monitor, "stop_on_signals", lambda _: None)
    monkeypatch.setattr(monitor.Monitor, "_show", lambda *_: asyncio.Event().wait())

    async def watch():
        cluster = lab.rig.cluster
        top = monitor.Monitor(Session(cluster.connect()), False, "screen")
        running = asyncio.create_task(top.run())

        async def words_after(seconds):
            await asyncio.sleep(seconds)
            return {row.word for row in top._board.rows_at(cluster.clock.now()) if row.set_name}

        seen = [await words_after(10), await words_after(100)]
        renewal = merge_patch({"spec": {"renewTime": rfc3339_micro(cluster.clock.now())}})
        await lab.rig.client.patch(LEASES, MANAGER_LEASE, renewal)
        seen.append(await words_after(10))
        top._stop.set()
        await running
        return seen

    assert lab.rig.do(watch()) == [{"lent"}, {"without a manager"}, {"lent"}]
