"""In an ordinary month people hear of each lasting fault and of little else, and the report is true.

``pytest --programs -s`` on this file prints the messages.
"""

from __future__ import annotations

import asyncio
import sys
from contextlib import AsyncExitStack
from dataclasses import replace
from datetime import timedelta

import pytest
from structlog.testing import capture_logs

from fivespot.cli.cluster import flags
from fivespot.controllers.messages import controller, store
from fivespot.testing.clusterapi import providers
from fivespot.testing.virtual_time import VirtualTimeLoop
from support.rig import in_memory

from .lab_month import NO_LOGIN, NO_ROUTE, ZONE, LabMonth, june
from .recipients import OPERATORS

FAULTS = {
    "gpu-3": (NO_LOGIN, june(4, "19:00"), june(9, "19:00")),
    "gpu-4": (NO_ROUTE, june(15, "19:00"), june(19, "19:00")),
    "gpu-5": (NO_ROUTE, june(25, "19:00"), None),
}
"""The cause of each lasting fault, the third opening that it spoils, and the first after its repair."""
NIGHT = timedelta(hours=12)


def play(month, monkeypatch):
    """Play the month, and return what ``fivespot report`` then says."""
    # At their usual pace, these three timers would be most of the work.
    monkeypatch.setattr(controller, "_LOOK_SECONDS", 60.0)
    monkeypatch.setattr(store, "REPORT_INTERVAL", timedelta(hours=6))
    monkeypatch.setattr(providers, "_JOIN_AGAIN", 1000.0)

    async def connect(**_):
        return replace(month.cluster.connect("cli"), namespace="default")

    with capture_logs(), asyncio.Runner(loop_factory=VirtualTimeLoop) as runner:
        monkeypatch.setattr(flags, "connect", connect)
        monkeypatch.setattr(
            flags.ClusterFlags, "run", lambda self, work, limit=flags.LIMIT: runner.run(self._connected(work, limit))
        )
        stack = AsyncExitStack()
        runner.run(stack.enter_async_context(month.played()))
        try:
            return in_memory(month.cluster, runner=runner).json(f"report --month all --timezone {ZONE.key}")
        finally:
            runner.run(stack.aclose())


def time_of(message):
    return june(1, "00:00") + timedelta(seconds=message.at)


def handbacks_in(nights):
    """B18.3: the removal of a Machine that never joined counts too, unless its server is still in doubt."""
    handbacks = 0
    in_doubt = False
    for night in nights:
        if night.joined or not in_doubt:
            handbacks += 1
        if night.joined:
            in_doubt = night.freed is None
    return handbacks


def counted(*servers):
    """Return the columns of the report, given the nights of each server."""
    nights = [night for server in servers for night in server]
    handbacks = sum(map(handbacks_in, servers))
    lent = [night for night in nights if night.joined]
    unconfirmed = sum(night.freed is None for night in lent)
    ready = sum(((night.silent_since or night.freed) - night.joined for night in lent), timedelta())
    return {
        "activations": len(nights),
        "lateStarts": len(nights) - len(lent),
        "missedStarts": 0,
        "upOnTime": pytest.approx(len(lent) / len(nights), abs=0.001),
        "interruptedStays": sum(night.silent_since is not None for night in lent),
        "lateHandbacks": sum(night.overran for night in lent),
        "minutesLate": 0,
        "unseenHandbacks": 0,
        "unconfirmedHandbacks": unconfirmed,
        "silentHandbacks": sum(night.silent_since is not None for night in lent),
        "handbacks": handbacks,
        "backOnTime": pytest.approx(1 - unconfirmed / handbacks, abs=0.001),
        # The cluster takes most of a minute to notice that a Node is silent.
        "hoursReady": pytest.approx(ready / timedelta(hours=1), abs=len(lent) / 60),
    }


@pytest.mark.costly
def test_an_ordinary_month_of_a_guarded_lab(monkeypatch):
    month = LabMonth()
    report = play(month, monkeypatch)
    for each in month.messages:
        sys.stdout.write(f"\n--- {time_of(each):%a %d %B %H:%M}, to {each.recipient}\n{each.title}\n\n{each.body}\n")
    assert not any(night.overran for nights in month.nights.values() for night in nights)

    assert {each.recipient for each in month.messages} == {OPERATORS}
    assert len(month.messages) <= 8
    about = {name: [each for each in month.messages if each.headings(name)] for name in month.nights}
    assert {name for name, messages in about.items() if messages} == FAULTS.keys()
    for name, (cause, third_opening, repaired) in FAULTS.items():
        alarm, *endings = about[name]
        assert cause in alarm.body
        assert third_opening < time_of(alarm) < third_opening + NIGHT, name
        assert len(endings) == (1 if repaired else 0), name
        assert all(repaired < time_of(each) < repaired + NIGHT for each in endings), name

    rows = {row["name"]: row for row in report["rows"]} | {"total": report["total"]}
    counts = {name: counted(nights) for name, nights in month.nights.items()}
    counts["total"] = counted(*month.nights.values())
    for name, expected in counts.items():
        assert {column: rows[name][column] for column in expected} == expected, name
