"""The marks around a person's words, by which views know which instants to leave as they are."""

import re

import pytest

from fivespot.contract.quoting import INSTANT, QUOTATION, as_typed

TIME = "2027-01-07T17:00:00Z"


@pytest.mark.parametrize("text", ["", "rendering", "until 2027-01-07", "until 2027-01-07T17:00:00+01:00"])
def test_words_without_an_instant_in_utc_get_no_marks(text):
    assert as_typed(text) == text


@pytest.mark.parametrize(
    ("words", "marks"), [("until", "“”"), ("“until", "“”"), ("“until”", "«»"), ("«until»", "“”"), ("”»", "「」")]
)
def test_words_with_an_instant_get_the_first_marks_that_they_do_not_close_themselves(words, marks):
    quoted = as_typed(f"{words} {TIME}")
    assert quoted == f"{marks[0]}{words} {TIME}{marks[1]}"
    assert re.findall(f"{QUOTATION}|{INSTANT}", f"reclaimed: {quoted}, since {TIME}") == [quoted, TIME]


def test_words_that_use_all_marks_get_the_usual_ones():
    assert as_typed(f"”»」 {TIME}") == f"“”»」 {TIME}”"


def test_a_quotation_that_was_cut_ends_with_its_line():
    assert re.findall(QUOTATION, f"reclaimed: “until {TIME}\nsince {TIME}") == [f"“until {TIME}"]
