"""``why`` begins with where the server is, then gives the cause and one thing to do."""

import json
import re

import pytest

from fivespot.views.wording import sentence
from support.page import page_rows

HEALTHY = {}
CLEAN_UP_HANGS = {"delete": "Never"}


def test_an_ordinary_night_takes_at_most_six_lines_and_all_views_use_one_word(lab):
    lab.until(1, "18:50")
    lab.lend({"deleteAfterSeconds": 120})
    for day, time, place in (
        (1, "18:55", "is back with its owner until Mon 2027-03-01 19:00"),
        (1, "19:00:20", "has been joining the cluster since Mon 2027-03-01 19:00"),
        (1, "19:10", "is lent until Tue 2027-03-02 07:00"),
    ):
        lab.until(day, time)
        answer = lab.run("why lab-1")
        assert answer.startswith(f"default/lab-1 {place}"), answer
        assert len(answer.splitlines()) <= 6
        assert not re.search(r"[A-Z][a-z]+[A-Z]|spec\.", answer), "no reason's code, and no control that does not apply"
        word = re.search("back|joining|lent", place)[0]
        assert word in lab.rig.json("tree lab-1")[0]["children"][0]["detail"]
        assert f"1 {word}" in lab.run("why sms/lab")
    assert "spec.killSwitch: off" in lab.run("why lab-1 --details")


@pytest.mark.long
def test_an_unreachable_server_is_named_before_the_clean_up_that_hangs(lab):
    lab.until(2, "06:00")
    lab.lend(HEALTHY, CLEAN_UP_HANGS)
    lab.until(2, "06:20")
    lab.set_fault(2, "off")
    lasts, began = "has been unreachable since", "was last heard from at"
    for time, silence in (("06:30", lasts), ("07:15", began), ("08:30", began)):
        lab.until(2, time)
        answer = " ".join(lab.run("why lab-2").split())
        assert re.match(rf"default/lab-2 {silence} \w+ 2027-03-02 06:20\S*, [^.]*\. Its guard", answer)
        assert (answer.count("$ "), answer.count(silence), "power and network" in answer) == (1, 1, True)
        assert re.search(r"Contact .*server \S+", answer)
        assert "power and network" in "".join(lab.run("why lab-2").splitlines()[:3])
        remedies = json.loads(lab.run("why lab-2 -o json"))["remedies"]
        assert not [each for each in remedies if " edit " in each["command"]]
        assert re.search(f"{lasts}|{began}", lab.rig.json("tree lab-2")[0]["children"][0]["detail"].partition(";")[0])


def test_the_server_to_check_is_that_of_the_machine_after_an_edit_of_the_address(lab):
    lab.until(2, "06:00")
    lab.lend(HEALTHY)
    lab.until(2, "06:10")
    lab.set_fault(1, "off")
    lab.until(2, "06:15")
    [before] = re.findall(r"Contact .*", lab.run("why lab-1"))
    lab.rig.named("lab-1").edit(hostID="spare", infrastructureSpec={"spec": {"address": "198.51.100.77"}})
    for time in ("06:16", "07:40"):
        lab.until(2, time)
        assert before in lab.run("why lab-1")
        assert "198.51.100.77" not in lab.run("tree lab-1")
        assert lab.rig.do(page_rows(lab.rig.client, "default"))["default/lab-1"]["address"] == "192.0.2.101"


def test_a_lent_machine_with_a_booking_takes_six_lines(lab):
    lab.until(1, "18:59")
    lab.lend(HEALTHY)
    lab.until(1, "19:05")
    lab.run("reclaim lab-1 --from 2027-03-04 --for 2d")
    assert len(lab.run("why lab-1").splitlines()) == 6


def test_every_booking_is_listed_once(lab):
    lab.lend(HEALTHY)
    lab.rig.wait(30)
    days = ("2027-03-20", "2027-03-04", "2027-03-11")
    for day in days:
        lab.run(f"reclaim lab-1 --from {day} --for 2d")
    assert re.findall(r"(\S+) 00:00 \(in", lab.run("why lab-1")) == sorted(days)


def test_the_booking_that_ends_a_lending_is_listed(lab):
    lab.until(1, "18:59")
    lab.lend(HEALTHY)
    lab.until(1, "19:05")
    lab.run("reclaim lab-1 --from 23:00 --for 2h --reason backup")
    lab.rig.wait(5)
    assert lab.run("why lab-1").count("backup") == 1


@pytest.mark.parametrize("control", ["reclaim", "enabled"])
def test_a_lending_that_is_ended_early_lasts_until_its_drain_and_not_until_the_deadline(lab, control):
    lab.until(1, "18:59")
    lab.lend(HEALTHY)
    lab.until(1, "19:05")
    lab.rig.named("lab-1").edit(gracefulShutdownTimeout="10m", enabled=control != "enabled")
    if control == "reclaim":
        lab.run("reclaim lab-1 --for 2h")
    lab.rig.wait(5)
    assert re.findall(r" (\d\d:\d\d)", lab.run("why lab-1").splitlines()[0]) == ["19:15"]


def test_a_hold_that_ends_within_the_grace_period_does_not_delay_the_drain(lab):
    lab.until(1, "18:59")
    lab.lend(HEALTHY)
    lab.until(1, "19:05")
    lab.rig.named("lab-1").edit(gracefulShutdownTimeout="10m", enabled=False)
    lab.rig.wait(5)
    lab.run("hold lab-1 --for 5m")
    lab.rig.wait(5)
    assert "19:15" in lab.run("why lab-1").splitlines()[0]


def test_a_reclaim_that_ends_within_the_grace_period_does_not_end_the_lending(lab):
    lab.until(1, "18:59")
    lab.lend(HEALTHY)
    lab.until(1, "19:05")
    lab.rig.named("lab-1").edit(gracefulShutdownTimeout="10m")
    lab.run("reclaim lab-1 --for 5m")
    assert "is lent until Tue 2027-03-02 07:00" in lab.run("why lab-1")


def test_a_namespace_without_machines_is_named_and_not_called_fine(lab):
    lab.lend(HEALTHY)
    done = lab.rig.run("why --all -n nowhere")
    assert (done.exit_code, done.stdout, "nowhere" in done.stderr) == (0, "", True)
    assert json.loads(lab.rig.run("why --all -n nowhere -o json").stdout) == []


@pytest.mark.parametrize("name", ["spec.enabled", "lab-1", "kubeadm", "gracefulShutdownTimeout"])
def test_a_sentence_leaves_the_name_that_it_begins_with_as_it_is(name):
    assert (sentence(f"{name} fails"), sentence(f"it has {name}")) == (f"{name} fails.", f"It has {name}.")
