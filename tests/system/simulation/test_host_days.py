"""The guarantees hold on servers that fail. ``./dev prove life`` runs more of these days."""

from __future__ import annotations

from datetime import timedelta

import pytest

from fivespot.controllers.messages import alerts
from fivespot.lending import guard_stop_time, host

from .life_host_day import HostDay

MUTANTS = {
    "forgets a missing receipt": ("said_back", 4, (host, "_is_gone", lambda evidence, facts: False)),
    "gives the host no time": ("free_on_time", 12, (guard_stop_time, "_stop_time", lambda *_: None)),
    "stops too early": ("stopped_early", 4, (guard_stop_time, "STOP_AHEAD", timedelta(minutes=5))),
    "reads no receipt": ("receipt_shown", 4, (host, "receipt_of", lambda machine: None)),
}
DAYS = {
    4: "a clean-up misses a guarded server",
    12: "guards act while nothing else may",
    53: "a guarded Machine is deleted right after a move",
}
RARE_DAYS = {
    1200051: "a composite opens on the status of a silent provider whose close has passed",
    1200375: "a host is listed in the instant of a restore, beside a name with the kill switch",
    1200437: "a host is taken back and moves to another set while its schedule is misspelt",
    1200475: "a guarded Machine is deleted in the instant of its join",
    7100019: "a guard stops after a restore, and the manager returns in the next window",
    862267650: "a join ends in the instant of its Machine's deletion, and the host is cut off before its clean-up",
}
DAYS_WITH_EDITS = {
    127: "the address of an unguarded server is edited before it is late",
    152: "a guarded Machine whose deadline is longer than its reserve is restored by day",
    256: "a host is lent and taken back while its schedule is missing",
    6800106: "a late name gets another address while its former server is not confirmed",
    6800124: "a server joins only after it was told as late",
    7800153: "the kill switch ends a drain at once, so that no receipt comes",
    8300046: "a late name is deleted, and the stop keeps its Machine through the next window",
}


@pytest.mark.long(in_ci=[0])
@pytest.mark.contract("B18.1", "B18.3", "B18.5", "B18.8")
@pytest.mark.parametrize("seed", DAYS)
def test_the_guarantees_hold_on_the_servers_themselves(seed):
    HostDay(seed, deletions=False, edits=False, checks=False).play()


@pytest.mark.long
@pytest.mark.parametrize("seed", RARE_DAYS, ids=RARE_DAYS.get)
def test_the_guarantees_hold_on_a_day_with_a_rare_coincidence(seed):
    HostDay(seed, edits=False, checks=False).play()


@pytest.mark.long
@pytest.mark.parametrize("seed", DAYS_WITH_EDITS, ids=DAYS_WITH_EDITS.get)
def test_the_guarantees_hold_on_a_day_with_edited_addresses(seed):
    HostDay(seed, checks=False).play()


@pytest.mark.contract("B18.5")
def test_a_host_keeps_the_time_of_a_cancelled_booking_while_its_close_is_unknown():
    day = HostDay(8000075)
    day.play()
    assert day.counts["stops by the guard: deadline"] == 1


@pytest.mark.long
@pytest.mark.parametrize("name", MUTANTS)
def test_the_rules_detect_a_mutant(name, monkeypatch):
    broken, seed, change = MUTANTS[name]
    monkeypatch.setattr(*change)
    with pytest.raises(AssertionError, match=f"host/{broken}: host-"):
        HostDay(seed, deletions=False, edits=False, checks=False).play()


@pytest.mark.long
@pytest.mark.contract("G1")
def test_the_rules_detect_an_old_unconfirmed_handback_that_hides_a_new_one(monkeypatch):
    day = HostDay(308, checks=False)
    day.play()
    assert day.counts["overruns that need a message"]

    alert = alerts._unconfirmed_alert
    monkeypatch.setattr(alerts, "_unconfirmed_alert", lambda *given: alert(*given)._replace(topic="any hand-back"))
    with pytest.raises(AssertionError, match="host/no_message: host-"):
        HostDay(308, checks=False).play()


@pytest.mark.long
@pytest.mark.contract("B18.9")
def test_the_rules_detect_a_server_that_is_never_lent_again_after_its_guard_has_stopped(monkeypatch):
    HostDay(7100015, edits=False, checks=False).play()

    monkeypatch.setattr(host, "_window_is_over", lambda evidence, facts: False)
    with pytest.raises(AssertionError, match="server/not_started: host-"):
        HostDay(7100015, edits=False, checks=False).play()


@pytest.mark.long
@pytest.mark.contract("B18.17")
@pytest.mark.parametrize("seed", [13, 31, 54])
def test_the_guarantees_hold_for_a_server_that_is_wanted_back_after_a_health_check_has_replaced_it(seed):
    day = HostDay(seed)
    day.play()
    assert day.counts["stops after a replacement"]


@pytest.mark.long
def test_the_rules_detect_a_manager_that_still_relies_on_the_guard_of_such_a_server(monkeypatch):
    monkeypatch.setattr(host, "_escalate_silent_handback", lambda handback, facts: handback)
    with pytest.raises(AssertionError, match="host/no_message: host-"):
        HostDay(13).play()


@pytest.mark.long
@pytest.mark.contract("G2")
def test_the_guarantees_hold_when_a_machine_with_an_unconfirmed_handback_swaps_its_address():
    HostDay(9000006).play()


@pytest.mark.long
def test_a_machine_that_never_started_is_replaced_when_its_address_is_spelt_anew():
    HostDay(10500143).play()
