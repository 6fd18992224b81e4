"""Tests in real time do not count the time in which other programs have the processor."""

import asyncio
import os
import time

import pytest

import harness.wait
from support.busy_machine import PatientLoop


async def test_a_time_out_does_not_count_the_wait_for_a_processor_but_expires_afterwards(monkeypatch):
    assert isinstance(asyncio.get_running_loop(), PatientLoop)
    read = os.pread

    def after_a_wait(*arguments):
        ran, waited, _ = read(*arguments).split()
        return b"%s %d 0" % (ran, int(waited) + (time.monotonic() - began) * 1e9)

    async with asyncio.timeout(0.05):
        began = time.monotonic()
        monkeypatch.setattr(os, "pread", after_a_wait)
        await asyncio.to_thread(time.sleep, 0.1)
    monkeypatch.undo()
    with pytest.raises(TimeoutError):
        await asyncio.wait_for(asyncio.Event().wait(), 0.01)


def test_a_wait_is_stretched_by_the_load(monkeypatch):
    answers = [True, False, False]
    monkeypatch.setattr(harness.wait, "slowdown", lambda: 1e9)
    assert harness.wait.eventually(answers.pop, 0.001, poll=0.002)
    monkeypatch.setattr(harness.wait, "slowdown", lambda: 1.0)
    with pytest.raises(AssertionError, match="not within"):
        harness.wait.eventually(bool, 0.001, poll=0.002)
