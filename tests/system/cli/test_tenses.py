"""No view foretells an instant that has passed."""

import re
from datetime import datetime

from fivespot.contract.quoting import INSTANT
from system.cli.lab import march

FORETOLD = re.compile(rf"\b(?:ends|frees|kills|closes|opens|begins|will)\b[^;\"]*?({INSTANT})")


def foretold_too_late(lab, now):
    answers = (lab.run(f"{command} -o json") for command in ("why lab-1", "why sms/lab", "tree lab-1"))
    return [found[0] for text in answers for found in FORETOLD.finditer(text) if datetime.fromisoformat(found[1]) < now]


def test_the_stop_time_of_a_silent_server_passes_without_a_new_message(lab):
    lab.lend({})
    lab.until(1, "20:30")
    lab.set_fault(1, "off")
    lab.until(2, "06:55")
    before = lab.rig.named("lab-1").condition("HostVacated")
    assert before["reason"] == "HostSilent"
    lab.until(2, "08:00")
    assert lab.rig.named("lab-1").condition("HostVacated") == before
    assert foretold_too_late(lab, march(2, "08:00")) == []


def test_what_status_says_of_a_guard_stays_true_if_no_manager_writes_it_again(lab):
    lab.lend({})
    lab.until(1, "20:30")
    condition = lab.rig.named("lab-1").condition("HostVacated")
    assert condition["reason"] == "Guarded"
    assert re.search(INSTANT, condition["message"])
    assert not FORETOLD.search(condition["message"])
