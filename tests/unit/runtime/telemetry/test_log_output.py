"""Whatever standard error does, the process goes on: real descriptors."""

from __future__ import annotations

import json
import logging
import os
import socket
import subprocess
import sys
from collections.abc import Iterator

import pytest
import structlog

from fivespot.runtime.telemetry.logs import LogFormat, configure_logging

PADDING = "x" * 10_000
"""Longer than a pipe takes in one piece."""


@pytest.fixture(autouse=True)
def _put_back() -> Iterator[None]:
    handlers, level = list(logging.getLogger().handlers), logging.getLogger().level
    yield
    structlog.reset_defaults()
    logging.getLogger().handlers[:] = handlers
    logging.getLogger().setLevel(level)
    logging.captureWarnings(False)


def ends_of(kind: str) -> tuple[int, int]:
    if kind == "socket":
        one, other = socket.socketpair()
        return one.detach(), other.detach()
    reading, writing = os.pipe()
    os.set_blocking(writing, kind == "pipe")
    return reading, writing


@pytest.mark.parametrize("kind", ["pipe", "non-blocking pipe", "socket"])
def test_a_reader_that_stops_holds_nothing_up_and_later_learns_what_it_missed(kind: str) -> None:
    reading, writing = ends_of(kind)
    with os.fdopen(reading, "rb") as reader, os.fdopen(writing, "wb") as stream:
        configure_logging("json", stream=stream)
        log = structlog.get_logger()
        for number in range(300):
            log.info("line", number=number, padding=PADDING)
        numbers: list[int] = []
        while "number" in (record := json.loads(reader.readline())):
            numbers.append(record["number"])
        assert numbers == list(range(len(numbers))), "whole and in order"
        assert 100 < len(numbers) < 200, "a megabyte waits, beside what the kernel holds"
        assert record["lines"] == 300 - len(numbers)
        log.info("afterwards")
        assert json.loads(reader.readline())["msg"] == "afterwards"


def test_a_pipe_whose_reader_has_left_raises_nothing() -> None:
    reading, writing = os.pipe()
    os.close(reading)
    with os.fdopen(writing, "wb") as stream:
        configure_logging("json", stream=stream)
        structlog.get_logger().info("nobody reads this")


def test_a_process_without_standard_error_logs_nothing_and_goes_on(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sys, "stderr", None)
    configure_logging()
    structlog.get_logger().info("nobody reads this")


def test_lines_that_wait_are_written_before_the_process_ends() -> None:
    code = """
import structlog
from fivespot.runtime.telemetry.logs import configure_logging
configure_logging()
for _ in range(50):
    structlog.get_logger().info("x" * 10_000)
print("logged", flush=True)
"""
    with subprocess.Popen([sys.executable, "-c", code], stdout=subprocess.PIPE, stderr=subprocess.PIPE) as process:
        assert process.stdout is not None
        assert process.stdout.readline() == b"logged\n"
        assert len(process.communicate()[1].splitlines()) == 50


class Unprintable:
    def __str__(self) -> str:
        raise AttributeError("a field that was never set")


@pytest.mark.parametrize("format", ["json", "text"])
def test_a_value_that_cannot_be_printed_is_logged_by_its_type(
    format: LogFormat, capsys: pytest.CaptureFixture[str]
) -> None:
    configure_logging(format)
    structlog.get_logger().info("a line", value=Unprintable())
    assert "<Unprintable>" in capsys.readouterr().err
