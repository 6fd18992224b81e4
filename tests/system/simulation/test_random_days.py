"""Random days of the whole system: no invariant is violated, and each day ends in the required state.

``./dev simulate`` runs more of them; ``FIVESPOT_SIMULATION_SEED=17`` runs one hostile day under a debugger.
"""

from __future__ import annotations

import pytest

from .random_day import RandomDay
from .runner import TEST_SEEDS, chosen_seeds, kind_of


@pytest.mark.long(in_ci=[0])
@pytest.mark.parametrize("seed", TEST_SEEDS)
def test_a_random_day_violates_no_invariant_and_settles(seed: int) -> None:
    RandomDay(seed).play()


@pytest.mark.long(in_ci=[0])
@pytest.mark.parametrize("seed", chosen_seeds())
def test_a_day_with_hostile_input_violates_no_invariant_and_settles(seed: int) -> None:
    kind_of(seed)(seed).play()


@pytest.mark.long
@pytest.mark.contract("B1.24")
@pytest.mark.parametrize("seed", [510016, 510046, 510047])
def test_a_wanted_machine_that_lost_its_infrastructure_may_be_deleted_after_its_timeout(seed: int) -> None:
    kind_of(seed)(seed).play()


@pytest.mark.long
@pytest.mark.contract("B9.6")
def test_nothing_stays_that_was_created_for_a_scheduled_machine_which_a_restore_removed() -> None:
    kind_of(610090)(610090).play()


@pytest.mark.long
@pytest.mark.contract("B2.10")
def test_a_wanted_machine_that_has_stalled_may_be_deleted_after_an_edit() -> None:
    kind_of(610138)(610138).play()


@pytest.mark.long
def test_a_machine_becomes_ready_after_a_restore_to_before_its_objects_were_adopted() -> None:
    kind_of(610185)(610185).play()


@pytest.mark.long
def test_a_machine_whose_node_a_restore_has_cost_settles_once_it_is_remediated() -> None:
    kind_of(710095)(710095).play()


@pytest.mark.long
@pytest.mark.contract("B5.5")
def test_a_machine_that_is_deleted_just_after_a_cancelled_shutdown_may_be_replaced_at_once() -> None:
    kind_of(7800021)(7800021).play()


@pytest.mark.long
@pytest.mark.contract("B7.1")
def test_a_replacement_whose_delay_has_passed_during_a_pause_is_not_delayed_again() -> None:
    kind_of(7800133)(7800133).play()


@pytest.mark.long
@pytest.mark.contract("B3.1")
def test_a_pause_that_ends_during_a_run_creates_nothing_before_the_finalizer() -> None:
    kind_of(45406216)(45406216).play()


@pytest.mark.long
@pytest.mark.contract("B1.24")
def test_a_machine_that_was_ready_while_no_manager_ran_gets_its_whole_timeout() -> None:
    kind_of(8000016)(8000016).play()


@pytest.mark.long
@pytest.mark.contract("B12.10")
def test_a_machine_without_a_close_settles_once_its_count_of_missed_windows_has_ended() -> None:
    kind_of(9000047)(9000047).play()
