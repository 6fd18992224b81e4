"""A week with an override and a clock change, as text and as JSON."""

from __future__ import annotations

import json
import re

from click.testing import CliRunner

from fivespot.cli.main import cli

COMMAND = "timeline -f - --from 2027-03-25 --to +6d"
SCHEDULE = """\
apiVersion: spotschedules.5spot.finos.org/v1alpha1
kind: TimeBasedSpotSchedule
metadata:
  name: nights
spec:
  timezone: Europe/Berlin
  windows:
    - days: [mon-fri]
      start: "22:00"
      end: "06:00"
  overrides:
    - name: release
      active: true
      from: "2027-03-28T10:00:00Z"
      until: "2027-03-28T16:30:00Z"
"""
PRINTED = """\
TimeBasedSpotSchedule nights
Thu 2027-03-25 00:00 to Wed 2027-03-31 00:00, Europe/Berlin

                0     6     12    18
Thu 2027-03-25  ██████················██  00:00-06:00, 22:00-24:00  8 h
Fri 2027-03-26  ██████················██  00:00-06:00, 22:00-24:00  8 h
Sat 2027-03-27  ██████··················  00:00-06:00               6 h
Sun 2027-03-28  ·· ·········▲▲▲▲▲▲▲·····  12:00-18:30               6 h 30 min
                clock forward 02:00 -> 03:00 (UTC+1 -> UTC+2); 23 h on this date
Mon 2027-03-29  ······················██  22:00-24:00               2 h
Tue 2027-03-30  ██████················██  00:00-06:00, 22:00-24:00  8 h

Active 38 h 30 min of 143 h (27 %), 6 times.
Overrides add 6 h 30 min (▲).
At the start: active (closes Thu 2027-03-25 06:00).
After the period: not active from Wed 2027-03-31 06:00.

Notes
- OverrideStarted: override release holds from Sun 2027-03-28 12:00: active until Sun 2027-03-28 18:30
- OverrideExpired: override release (active) ended at Sun 2027-03-28 18:30
"""


def timeline(flags: str = "", schedule: str = SCHEDULE) -> str:
    return CliRunner().invoke(cli, f"{COMMAND} {flags}", input=schedule, catch_exceptions=False).output


def test_the_text_marks_the_override_and_the_skipped_hour() -> None:
    assert timeline() == PRINTED


def test_the_text_marks_a_lead_time() -> None:
    assert "░██  00:00-06:00, 21:45-24:00 (00:00-06:00, 22:00-24:00)" in timeline("", f"{SCHEDULE}  leadTime: 15m\n")


def test_the_json_has_the_override_under_keys_that_the_help_names() -> None:
    document = json.loads(timeline("-o json"))
    start, end = "2027-03-28T10:00:00Z", "2027-03-28T16:30:00Z"
    assert document["overridden"] == [{"start": start, "end": end, "active": True}]
    sunday = [each for each in document["transitions"] if each["at"].startswith("2027-03-28")]
    assert sunday == [{"at": start, "active": True}, {"at": end, "active": False}]
    keys = {*document, *document["transitions"][0], *document["overridden"][0]}
    assert keys <= set(re.findall(r"\w+", timeline("--help").partition("JSON has")[2].partition("Exit codes")[0]))
