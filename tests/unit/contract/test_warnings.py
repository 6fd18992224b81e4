"""The types of the conditions with which a schedule asks for attention."""

from fivespot.contract.warnings import INHERITED_WARNINGS, OWN_WARNINGS


def test_the_warnings_of_a_schedule_are_repeated_with_the_most_urgent_first():
    assert OWN_WARNINGS == ("MemberWarnings", "SpecWarnings", "FeedWarnings", "CalendarChanged", "CalendarProvisional")
    assert INHERITED_WARNINGS == "InheritedWarnings"
