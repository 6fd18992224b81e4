"""Commands that take the name of a machine also take the address of its server."""

from __future__ import annotations

import pytest

from fivespot.api import names


@pytest.fixture
def servers(lab):
    gateway = "198.51.100.9"
    addresses = ("198.51.100.7", "Desk.Example.com", "2001:db8::7", "lab-1")
    lab.lend(*({"address": each} for each in addresses), {"address": gateway}, {"address": gateway, "port": 2202})
    lab.rig.wait(10)
    return lab.rig


def test_a_server_is_found_in_any_spelling_of_its_address(servers):
    for address, name in (
        ("198.51.100.7", "lab-1"),
        ("default/sm/desk.example.com", "lab-2"),
        ("2001:DB8:0::7", "lab-3"),
        ("198.51.100.9:2202", "lab-6"),
        ("desk.example.com:22", "lab-2"),
        ("lab-1", "lab-1"),
    ):
        assert servers.run(f"why {address}").output == servers.run(f"why {name}").output
        assert [each["machine"] for each in servers.json(f"hold {address} --for 1h --dry-run")] == [f"default/{name}"]
        assert [row["name"] for row in servers.json(f"report {address}")["rows"]] == [name]


def test_an_address_of_no_machine_or_of_several_chooses_none(servers):
    assert "the address of lab-5, lab-6; name the machine" in servers.refusal("reclaim 198.51.100.9 --for 1h")
    assert servers.refusal("why 198.51.100.70").endswith("has the address 198.51.100.70")
    assert servers.refusal("why 198.51.100.7 -n other").endswith("it is that of default/lab-1")


def test_no_address_chooses_a_machine_that_is_still_on_its_earlier_server(lab):
    lab.until(2, "06:00")
    lab.lend({"address": "198.51.100.7"})
    lab.until(2, "06:10")
    lab.rig.named("lab-1").edit(infrastructureSpec={"spec": {"address": "198.51.100.77"}})
    lab.rig.wait(30)
    for address in ("198.51.100.7", "198.51.100.77"):
        assert "lab-1" in lab.rig.refusal(f"reclaim {address} --for 1h")
    lab.until(2, "07:30")
    assert lab.rig.json("why 198.51.100.77")["machine"] == "default/lab-1"


def test_no_address_chooses_a_machine_whose_earlier_server_is_not_confirmed_as_back(lab):
    earlier, later = "192.0.2.101", "198.51.100.77"
    lab.until(2, "06:40")
    lab.lend({"address": earlier})
    lab.until(2, "06:43")
    lab.set_fault(1, "off")
    lab.until(2, "07:05")
    machine = lab.rig.named("lab-1")
    machine.edit(infrastructureSpec={"spec": {"address": later}})
    lab.rig.wait(10)
    assert machine.present() == []
    for each in (earlier, later):
        assert "lab-1" in lab.rig.refusal(f"reclaim {each} --for 1h")
    [handback] = machine.status["unconfirmedHandbacks"]
    machine.annotate({names.ANNOTATION_CONFIRMED: handback["machineUID"]})
    lab.rig.wait(10)
    assert "lab-1" not in lab.rig.refusal(f"why {earlier}")
    assert lab.rig.json(f"why {later}")["machine"] == "default/lab-1"
