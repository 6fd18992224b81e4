"""The sentences say what their facts say, so that the simulation of the views need only test the facts."""

import re
from datetime import UTC, datetime

import pytest

from fivespot.views.facts import Claim, Fact, joined
from system.simulation.truth_claims import CLAIMS

AT, STAMP = datetime(2027, 3, 2, 6, tzinfo=UTC), "2027-03-02T06:00:00Z"
OF_OTHER_SITUATIONS = {Claim.UNSEEN, Claim.RATE_LIMIT_ALLOWS, Claim.EMERGENCY_ENDS}
"""The simulation has no unreadable Machines, rate limits or emergencies."""


def test_the_simulation_can_judge_every_claim_of_its_situations():
    assert set(Claim) - set(CLAIMS) == OF_OTHER_SITUATIONS


@pytest.mark.parametrize("claim", Claim)
def test_a_sentence_has_no_time_but_that_of_its_fact_and_keeps_words_as_they_are(claim):
    words = "{at} {0} %s"
    with_time, without = Fact(claim, AT, words).what, Fact(claim, None, words).what
    assert set(re.findall(r"\d{4}-\S+Z", with_time)) <= {STAMP}
    assert "since " not in without
    assert "has been " not in without or "{since}" not in claim.wording
    assert "{" not in with_time.replace(words, "")


@pytest.mark.parametrize(
    ("claims", "meaning"),
    [
        ([each for each in Claim if re.search("UNTIL|AT_LEAST|DUE_BY|DUE_ABOUT|^LATE|GUARD_.*STOP", each.name)], STAMP),
        ([Claim.LENT_AT_LEAST, Claim.BACK_AT_LEAST], "at least"),
        ([Claim.DUE_ABOUT], "about"),
        ([Claim.AT_RISK, Claim.MAY_NOT_BE_BACK, Claim.GUARD_UNSURE], "may not"),
        ([Claim.OPENS_IF_IT_ANSWERS, Claim.OPENS_IF_IT_IS_FREE], " if "),
        ([Claim.LAST_REPORTED, Claim.OVERDUE_UNREPORTED, Claim.GUARD_WAS_TO_STOP, Claim.CLOSE_MOVED], "was "),
    ],
)
def test_a_sentence_is_as_certain_as_its_fact(claims, meaning):
    assert [claim for claim in claims if meaning not in Fact(claim, AT).what] == []


@pytest.mark.parametrize(("word", "opposite"), [("LENT", "is back"), ("BACK", "is lent")])
def test_a_sentence_on_where_a_server_is_does_not_name_the_other_place(word, opposite):
    said = [Fact(claim, AT).what for claim in Claim if claim.name.startswith(word) and claim is not Claim.LENT_AGAIN]
    assert all(word.lower() in each and opposite not in each for each in said)


def test_facts_make_one_sentence_and_name_the_sibling_that_they_are_about():
    assert joined([Fact(Claim.RETURNING), Fact(Claim.DUE_BY, AT)]).endswith(STAMP)
    assert Fact(Claim.DRAIN_BEGINS, about="desk-2").what.startswith("desk-2: ")
