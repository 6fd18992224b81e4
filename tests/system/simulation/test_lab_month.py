"""Over a month, people hear of each lasting fault and of little else, and the report is true.

``pytest --long -s`` on this file prints the messages.
"""

from __future__ import annotations

import asyncio
import math
import sys
from contextlib import AsyncExitStack
from dataclasses import replace
from datetime import timedelta

import pytest
from structlog.testing import capture_logs

from fivespot.cli.shared.cluster import flags
from fivespot.runtime.objects import rfc3339
from fivespot.testing.virtual_time import VirtualTimeLoop
from support.rare_timers import slow_down_timers
from support.rig import in_memory

from .lab_month import ZONE, EventfulMonth, LabMonth, june
from .recipients import OPERATORS

pytestmark = pytest.mark.long

NO_LOGIN, NO_ROUTE, BROKEN_JOIN = "refuses the SSH key", "off or unreachable", "with status 1"
FAULTS = {
    "gpu-3": (NO_LOGIN, june(4, "19:00"), june(9, "19:00")),
    "gpu-4": (NO_ROUTE, june(15, "19:00"), june(19, "19:00")),
    "gpu-5": (NO_ROUTE, june(25, "19:00"), None),
}
"""The cause of each lasting fault, the opening of the window in which it is told, and the first after its repair."""
FURTHER_FAULTS = {
    "gpu-6": ("unreachable since", june(3, "19:00"), june(15, "19:00")),
    "gpu-7": (BROKEN_JOIN, june(15, "19:00"), june(22, "19:00")),
    "gpu-8": (NO_ROUTE, june(24, "19:00"), june(29, "22:00")),
}
MINUTE = timedelta(minutes=1)
HOUR = timedelta(hours=1)
NIGHT = 12 * HOUR
READY_TIMEOUT = 30 * MINUTE


def play(month, monkeypatch):
    """Play the month, and return what ``fivespot report`` then says."""
    slow_down_timers(monkeypatch)

    async def connect(**_):
        return replace(month.cluster.connect("cli"), namespace="default")

    with capture_logs(), asyncio.Runner(loop_factory=VirtualTimeLoop) as runner:
        monkeypatch.setattr(flags, "connect", connect)
        monkeypatch.setattr(
            flags.ClusterFlags, "run", lambda self, work, limit=flags.LIMIT: runner.run(self._connected(work, limit))
        )
        stack = AsyncExitStack()
        runner.run(stack.enter_async_context(month.played()))
        for each in month.messages:
            sys.stdout.write(
                f"\n--- {time_of(each):%a %d %B %H:%M}, to {each.recipient}\n{each.title}\n\n{each.body}\n"
            )
        try:
            return in_memory(month.cluster, runner=runner).json(f"report --month all --timezone {ZONE.key}")
        finally:
            runner.run(stack.aclose())


def time_of(message):
    return june(1, "00:00") + timedelta(seconds=message.at)


def hours(duration, *, within=timedelta(minutes=1)):
    return pytest.approx(duration / HOUR, abs=within / HOUR)


def share(part, whole):
    return pytest.approx(part / whole, abs=0.001)


def time_ready(night):
    return (night.silent_since or night.freed) - night.joined


def lead_time(nights):
    """Return the whole minutes, in seconds, that were enough for all punctual starts but the slowest."""
    starts = sorted(night.joined - night.opening for night in nights if night.joined)
    enough = [start for start in starts if start <= READY_TIMEOUT][-2]
    # Status has whole seconds.
    return math.ceil(int(enough.total_seconds()) / 60) * 60


def counted(month, *servers):
    """Return every column of the report, given the nights of each server."""
    nights = [night for server in servers for night in server]
    lent = [night for night in nights if night.joined]
    late_starts = sum(night.joined - night.opening > READY_TIMEOUT for night in lent)
    brief = sum(time_ready(night) < (night.close - night.opening) / 10 for night in lent)
    silent = sum(night.silent_since is not None for night in lent)
    broken = sum(night.broke_off for night in nights)
    minutes_late = [(night.freed - night.close) / MINUTE for night in lent if night.overran]
    back_on_time = share(len(lent) - silent - len(minutes_late), len(lent) - silent + broken)
    # The cluster takes most of a minute to notice that a Node is silent.
    ready = hours(sum(map(time_ready, lent), timedelta()), within=len(lent) * MINUTE)
    return {
        "machines": len(servers),
        "withoutRecord": 0,
        "since": rfc3339(june(1, "00:00")),
        "partlyUtc": False,
        "hoursReady": ready,
        "replicaHours": ready,
        "replicaHoursSaved": 0,
        "hoursOffered": hours(sum((night.close - night.opening for night in nights), timedelta())),
        "hoursWithoutManager": hours(month.without_manager * len(servers)),
        "activations": len(nights),
        "lateStarts": late_starts,
        "missedStarts": len(nights) - len(lent),
        "briefStays": brief,
        "upOnTime": share(len(lent) - late_starts - brief, len(nights)),
        "interruptedStays": silent,
        "handbacks": len(lent) + broken,
        "lateHandbacks": len(minutes_late),
        "minutesLate": pytest.approx(sum(minutes_late), abs=0.1),
        "worstMinutesLate": pytest.approx(max(minutes_late, default=0), abs=0.1),
        "lateWithoutMinutes": 0,
        "unseenHandbacks": 0,
        "unconfirmedHandbacks": broken,
        "silentHandbacks": silent,
        "backOnTime": back_on_time,
        "onTime": back_on_time,
        "enoughLeadTimeSeconds": max(map(lead_time, servers)),
        # The guard's ten seconds, the provider's twenty and Cluster API's pause of twenty.
        "enoughReserveSeconds": 60,
    }


def assert_report_is_true(month, report):
    rows = {row.pop("name"): row for row in report["rows"]}
    assert rows.keys() == month.nights.keys()
    for name, nights in month.nights.items():
        assert rows[name] == {"namespace": "default", **counted(month, nights)}, name
    assert report["total"] == counted(month, *month.nights.values())


def assert_each_fault_is_told_once(messages, faults):
    for name, (cause, spoilt, repaired) in faults.items():
        alarm, *endings = (each for each in messages if each.headings(name))
        assert cause in alarm.body
        assert spoilt < time_of(alarm) < spoilt + NIGHT, name
        assert len(endings) == (1 if repaired else 0), name
        assert all(repaired < time_of(each) < repaired + NIGHT for each in endings), name


@pytest.mark.timeout(1800)
def test_an_ordinary_month_of_a_guarded_lab(monkeypatch):
    month = LabMonth()
    report = play(month, monkeypatch)
    assert not any(night.overran for nights in month.nights.values() for night in nights)

    assert {each.recipient for each in month.messages} == {OPERATORS}
    assert len(month.messages) <= 8
    assert {name for name in month.nights for each in month.messages if each.headings(name)} == FAULTS.keys()
    assert_each_fault_is_told_once(month.messages, FAULTS)
    assert_report_is_true(month, report)


@pytest.mark.timeout(1800)
@pytest.mark.contract("B14.9", "B14.12", "B14.13", "G10", "G11", "G13")
def test_an_eventful_month_of_a_guarded_lab(monkeypatch):
    month = EventfulMonth()
    report = play(month, monkeypatch)

    away, back = (each for each in month.messages if each.headings("gpu-1"))
    assert timedelta() < time_of(away) - june(26, "19:00") < 15 * MINUTE
    assert timedelta() < time_of(back) - june(29, "22:00") < 15 * MINUTE
    others = [each for each in month.messages if each.recipient == OPERATORS and each not in (away, back)]
    assert_each_fault_is_told_once(others, FAULTS | FURTHER_FAULTS)
    assert {time_of(each).day for each in others if each.headings("gpu-2")} == {17}, "only the hold is news"
    mails = [each for each in month.messages if each.recipient != OPERATORS and not each.headings("gpu-2")]
    assert_each_fault_is_told_once(mails, {"gpu-7": ("failed join", *FURTHER_FAULTS["gpu-7"][1:])})
    assert len(mails) == 2, "the owners hear only of servers on which jobs may run"
    assert_report_is_true(month, report)
