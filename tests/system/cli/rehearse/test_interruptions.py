"""A rehearsal gives way to openings, owners and Ctrl-C, and ends by itself if its command is killed."""

import asyncio
import errno
import shlex
import signal
import sys

import pytest

from fivespot.api import names
from fivespot.cli.setup.demo.sample import HOURS
from fivespot.lending.kinds import SCHEDULED_MACHINES
from fivespot.providers.manual.provider import MANUAL_SCHEDULES
from fivespot.runtime import Selector
from fivespot.runtime.objects import In
from fivespot.runtime.resources import PODS

SLOW_POD = {"phase": "Pending"}
OPEN = {"overrides": [{"name": "now", "active": True, "until": "forever"}]}


@pytest.fixture(autouse=True)
def as_in_a_terminal():
    """The tests may have been started with nohup."""
    before = signal.signal(signal.SIGHUP, signal.SIG_DFL)
    yield
    signal.signal(signal.SIGHUP, before)


@pytest.fixture
def lent(theatre):
    """Two servers, which stay in their first network check."""
    theatre.lend({}, {})
    theatre.recorder.pod_status = {"lab-": SLOW_POD}
    return theatre


def once_lent(theatre, action, servers=1):
    """Do something when the servers run their Pods. Return the list that gets the time of that."""
    times = []

    async def wait_and_act():
        await theatre.until(lambda: len(theatre.created(PODS)) > servers)
        times.append(theatre.rig.cluster.elapsed)
        await action()

    theatre.meanwhile(wait_and_act())
    return times


@pytest.mark.contract("H3")
def test_a_schedule_that_opens_meanwhile_gets_its_server_at_once(lent, tmp_path):
    post = lent.rig.do(lent.lab.turn_messages_on(tmp_path))
    times = once_lent(lent, lambda: lent.patch(HOURS, "nights", spec=OPEN))
    code, outcomes = lent.rehearse("lab-1")
    assert (code, outcomes["lab-1"]["result"], outcomes["lab-1"]["reason"]) == (3, "interrupted", "ScheduleActive")
    assert (lent.seconds - times[0] < 60, lent.left()) == (True, [])
    lent.rig.wait(120)
    assert (lent.lent(), lent.rig.run("why sms/lab").exit_code, post.inboxes) == ([1, 2], 0, {})


@pytest.mark.contract("H3")
def test_a_new_scheduled_machine_that_wants_the_server_gets_it(lent):
    lent.rig.of(MANUAL_SCHEDULES, "always").add({"enabled": True})
    spec = lent.rig.of(SCHEDULED_MACHINES, "lab-1").get()["spec"]
    spec["schedule"] |= {"kind": MANUAL_SCHEDULES.kind, "name": "always"}
    body = {"metadata": {"name": "new", "namespace": "default"}, "spec": spec}
    once_lent(lent, lambda: lent.client.create(SCHEDULED_MACHINES, body))
    assert lent.rehearse("lab-1")[1]["lab-1"]["reason"] == "ScheduleActive"


@pytest.mark.long(in_ci=[0])
@pytest.mark.contract("H3")
@pytest.mark.parametrize(
    ("change", "reason"),
    [
        ({"metadata": {"annotations": {"5spot.finos.org/reclaim": "{}"}}}, "Reclaimed"),
        ({"spec": {"killSwitch": True}}, "KillSwitchActivated"),
        ({"spec": {"enabled": False}}, "ScheduleDisabled"),
    ],
)
def test_a_server_that_is_claimed_meanwhile_goes_back_and_the_other_goes_on(lent, change, reason):
    async def claim():
        await lent.patch(SCHEDULED_MACHINES, "lab-1", **change)
        await asyncio.sleep(60)
        assert (lent.host(1).running, lent.host(2).running) == (False, True)

    once_lent(lent, claim, servers=2)
    _, outcomes = lent.rehearse("sms/lab")
    assert (outcomes["lab-1"]["result"], outcomes["lab-1"]["reason"]) == ("interrupted", reason)
    assert (outcomes["lab-2"]["reason"], lent.left()) == ("PodNotStarted", [])


def test_a_take_back_on_the_server_is_no_failure(lent):
    async def take_back():
        lent.host(1).take_back()

    once_lent(lent, take_back)
    code, outcomes = lent.rehearse("lab-1")
    assert (code, outcomes["lab-1"]["reason"], lent.lent(), lent.left()) == (3, "StoppedOnHost", [], [])


async def press_ctrl_c():
    signal.raise_signal(signal.SIGINT)


@pytest.mark.contract("H6")
def test_ctrl_c_hands_all_servers_back_and_leaves_nothing(lent, tmp_path):
    post = lent.rig.do(lent.lab.turn_messages_on(tmp_path))
    times = once_lent(lent, press_ctrl_c, servers=2)
    code, outcomes = lent.rehearse("sms/lab")
    assert (code, [each["result"] for each in outcomes.values()]) == (130, ["interrupted"] * 2)
    assert (lent.seconds - times[0] < 60, lent.lent(), lent.left()) == (True, [], [])
    lent.rig.wait(600)
    assert post.inboxes == {}


@pytest.mark.long(in_ci=[0])
@pytest.mark.contract("H6")
@pytest.mark.parametrize("ending", [signal.SIGHUP, signal.SIGTERM])
def test_a_signal_that_takes_the_terminal_along_leaves_nothing_either(lent, monkeypatch, ending):
    def hung_up(_):
        raise OSError(errno.EIO, "Input/output error")

    async def close_terminal():
        for stream in (sys.stdout, sys.stderr):
            monkeypatch.setattr(stream, "write", hung_up)
        for _ in range(2):
            assert signal.getsignal(ending) is not signal.SIG_DFL, "it would end the tests"
            signal.raise_signal(ending)
            await asyncio.sleep(1)

    times = once_lent(lent, close_terminal, servers=2)
    assert lent.rig.run("rehearse sms/lab --yes").exit_code == 128 + ending
    assert (lent.seconds - times[0] < 60, lent.lent(), lent.left()) == (True, [], [])


@pytest.mark.long
def test_under_nohup_a_rehearsal_outlasts_its_terminal(theatre):
    async def close_terminal():
        signal.raise_signal(signal.SIGHUP)

    theatre.lend({})
    once_lent(theatre, close_terminal)
    signal.signal(signal.SIGHUP, signal.SIG_IGN)
    assert theatre.rehearse("lab-1")[0] == 0


@pytest.mark.contract("H6")
def test_ctrl_c_during_a_join_alarms_no_owner_unless_that_join_hangs(theatre, tmp_path):
    async def interrupt():
        await asyncio.sleep(30)
        await press_ctrl_c()

    theatre.lend({}, {"create": "Never"})
    post = theatre.rig.do(theatre.lab.turn_messages_on(tmp_path))
    theatre.meanwhile(interrupt())
    begun = theatre.seconds
    code, outcomes = theatre.rehearse("sms/lab")
    assert (code, theatre.seconds - begun < 240, theatre.lent(), theatre.left()) == (130, True, [], [])
    assert [[each["code"] for each in outcome["remedies"]] for outcome in outcomes.values()] == [
        [],
        ["ConfirmHandback"],
    ]
    theatre.rig.wait(300)
    assert post.inboxes.keys() == {"chat", "ben@example.com"}


@pytest.mark.contract("H6")
def test_ctrl_c_before_the_peer_runs_lends_nothing(lent):
    lent.recorder.pod_status = {"rehearsal-": SLOW_POD}
    once_lent(lent, press_ctrl_c, servers=0)
    assert (lent.rehearse("sms/lab")[0], lent.created(SCHEDULED_MACHINES), lent.left()) == (130, [], [])


def kill_a_rehearsal(theatre):
    """Run the command until both servers are lent. From then on none of its requests arrives."""

    async def kill():
        theatre.recorder.killed = True
        for _ in range(2):
            for task in asyncio.all_tasks():
                if task.get_coro().__name__ == "_connected":
                    task.cancel()
            await asyncio.sleep(1)

    begun = theatre.seconds
    once_lent(theatre, kill, servers=2)
    with pytest.raises(asyncio.CancelledError):
        theatre.rig.run("rehearse sms/lab --yes --for 20m")
    theatre.recorder.killed, theatre.recorder.pod_status = False, {}
    assert theatre.lent() == [1, 2]
    return begun + 20 * 60


def follow(theatre, command):
    """Do what ``kubectl delete KINDS -l LABEL=VALUE`` does."""
    *_, kinds, _, label = shlex.split(command)

    async def delete():
        for resource in (SCHEDULED_MACHINES, MANUAL_SCHEDULES, PODS):
            found = await theatre.client.list(resource, "default", selector=Selector(In(*label.split("="))))
            for obj in found if resource.plural in kinds.split(",") else ():
                await theatre.client.delete(resource, obj.key, uid=obj.head.uid)

    theatre.rig.do(delete())


def rehearsals_in_doctor(theatre):
    [check] = theatre.rig.json("doctor --check orphans")["checks"]
    return [*check["findings"], *check.get("notes", ())]


@pytest.mark.long
@pytest.mark.contract("H6", "H7")
def test_after_a_kill_the_servers_are_back_in_time_and_doctor_finds_the_rest(lent, tmp_path):
    post = lent.rig.do(lent.lab.turn_messages_on(tmp_path))
    rows = lent.rig.json("report")["rows"]
    end = kill_a_rehearsal(lent)
    assert [each["code"] for each in rehearsals_in_doctor(lent)] == ["RehearsalUnderWay"]

    lent.rig.wait(end - lent.seconds)
    assert (lent.lent(), lent.rig.json("report")["rows"]) == ([], rows)
    lent.rig.wait(5)
    [finding] = rehearsals_in_doctor(lent)
    assert (finding["code"], finding["severity"]) == ("RehearsalLeft", "warning")
    lent.lab.until(1, "19:05")
    assert (lent.lent(), post.inboxes) == ([1, 2], {})

    follow(lent, finding["command"])
    lent.rig.wait(120)
    assert (lent.left(), rehearsals_in_doctor(lent), lent.lent(), post.inboxes) == ([], [], [1, 2], {})


@pytest.mark.contract("H6")
def test_after_a_kill_a_guarded_server_is_back_in_time_even_without_a_manager(lent):
    end = kill_a_rehearsal(lent)
    lent.rig.do(lent.lab.manager.stop())
    lent.rig.wait(end - lent.seconds)
    assert lent.lent() == []


@pytest.mark.contract("H6")
def test_the_next_run_takes_the_servers_of_a_killed_one_over(lent):
    kill_a_rehearsal(lent)
    code, _ = lent.rehearse("sms/lab")
    assert (code, "lab-1-rehearsal" in lent.result.stderr, lent.left(), lent.lent()) == (0, True, [], [])


@pytest.mark.long
@pytest.mark.contract("H6")
def test_the_next_run_removes_the_twin_of_another_server_only_when_that_is_over(lent):
    end = kill_a_rehearsal(lent)
    assert (lent.rehearse("lab-1")[0], lent.lent()) == (0, [2])
    assert f"-l {names.LABEL_REHEARSAL}=" in lent.result.stderr
    lent.rig.wait(end + 5 - lent.seconds)
    assert (lent.rehearse("lab-1")[0], lent.left()) == (0, [])


@pytest.mark.contract("H6")
def test_doctors_command_gives_the_servers_of_a_killed_run_back_at_once(lent, tmp_path):
    post = lent.rig.do(lent.lab.turn_messages_on(tmp_path))
    kill_a_rehearsal(lent)
    follow(lent, rehearsals_in_doctor(lent)[0]["command"])
    lent.rig.wait(60)
    assert (lent.lent(), lent.left()) == ([], [])
    lent.rig.wait(300)
    assert post.inboxes == {}
