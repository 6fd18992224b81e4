"""A server without a deadline or a guard, when its schedule is late or its clean-up is the user's own."""

import pytest

from fivespot.cli.setup.demo.sample import HOURS, STAND_INS, ZONE, embedded_spec, remote_machine
from fivespot.lending.reset import clean_up_field
from fivespot.testing.faults import Fail, Rule
from support.page import shown
from system.cli.lab import address
from system.controllers.scheduledmachine.join_failures import exited


def lend(lab, **remote):
    window = {"days": ["mon-fri"], "start": "19:00", "end": "07:00"}
    lab.rig.of(HOURS, "nights").add({"timezone": ZONE, "windows": [window]})
    desk = lab.rig.named("desk")
    spec = {
        "clusterName": "prod",
        "schedule": {"apiVersion": HOURS.api_version, "kind": HOURS.kind, "name": "nights"},
        "bootstrapSpec": embedded_spec(STAND_INS.bootstrap, {}),
        "infrastructureSpec": remote_machine({"address": address(1), **remote}),
    }
    desk.add(spec)
    lab.until(1, "19:05")
    return desk


@pytest.mark.contract("B14.11")
@pytest.mark.parametrize(("repaired_at", "on_time"), [("06:00", 1), ("15:00", 0)])
def test_a_hand_back_is_not_on_time_if_the_schedule_has_reported_its_close_late(lab, repaired_at, on_time):
    lend(lab)
    lab.rig.cluster.faults.add(Rule(Fail(500), verb="patch", resource=f"{HOURS.plural}/status"))
    lab.until(2, repaired_at)
    lab.rig.cluster.faults.clear()
    lab.until(2, "17:00")
    [row] = lab.rig.json("report")["rows"]
    assert (row["handbacks"], row["backOnTime"]) == (1, on_time)


@pytest.mark.contract("B2.12")
@pytest.mark.parametrize(
    ("command", "has_script"), [("sh /var/lib/fivespot-host/fivespot-host clean-up; reboot", True), ("reboot", False)]
)
def test_a_list_that_calls_the_script_gets_it_with_the_join(lab, command, has_script):
    field = clean_up_field(STAND_INS.machine.api_version)
    desk = lend(lab, **{field: [command]})
    assert bool(desk.of(STAND_INS.bootstrap).get()["spec"].get("files")) == has_script
    assert desk.of(STAND_INS.machine).get()["spec"][field] == [command]


@pytest.mark.contract("B12.11")
@pytest.mark.parametrize(("status", "title"), [(179, "Taken back"), (175, "Has not joined")])
def test_the_card_tells_a_take_back_from_a_join_that_fails(lab, status, title):
    lend(lab, create="Fail", failure=exited(status))
    lab.until(1, "19:45")
    assert lab.rig.do(shown(lab.rig.client, "default", "desk"))["standing"]["title"] == title
