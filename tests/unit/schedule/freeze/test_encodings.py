"""Feeds are decoded without a declared encoding."""

from __future__ import annotations

import pytest

from fivespot.schedule.freeze.encodings import decode_feed
from fivespot.schedule.freeze.events import FeedError

TEXT = "UID:1\nSUMMARY:Büro €\nUID:2\n"


@pytest.mark.parametrize("encoding", ["utf-8", "utf-16", "utf-16-le", "utf-16-be", "cp1252"])
def test_the_usual_encodings_are_recognised(encoding):
    assert decode_feed(TEXT.encode(encoding), "Büro") == TEXT


def test_a_filter_in_another_script_refuses_only_labels_whose_encoding_is_a_guess():
    assert decode_feed(b"SUMMARY:a\nLOCATION:\xfc", "凍結") == "SUMMARY:a\nLOCATION:ü"
    with pytest.raises(FeedError) as caught:
        decode_feed(TEXT.encode("cp1252"), "凍結")
    assert caught.value.field == "line 2"
