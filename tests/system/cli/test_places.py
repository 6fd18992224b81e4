"""Where the views place a server whose last hand-back ended in silence."""

from __future__ import annotations

from fivespot.lending.kinds import SCHEDULED_MACHINES
from fivespot.runtime import Key
from fivespot.views.server import Word
from fivespot.views.summaries import summarize_machine


def test_an_unreachable_server_is_joining_in_the_next_window_until_the_join_is_late(lab):
    def place_at(time):
        lab.until(2, time)
        return summarize_machine(lab.rig.do(lab.rig.client.get(SCHEDULED_MACHINES, Key("default", "lab-1")))).place

    lab.until(2, "06:40")
    lab.lend({})
    assert place_at("06:43") is Word.LENT
    lab.set_fault(1, "off")
    assert place_at("18:59") is Word.UNREACHABLE
    assert place_at("19:00:20") is Word.JOINING
    assert place_at("19:31") is Word.UNREACHABLE
