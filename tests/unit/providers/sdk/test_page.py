"""The example on the page about the SDK is a working provider."""

from __future__ import annotations

import re
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

from prometheus_client import REGISTRY

from fivespot.providers.sdk import (
    Context,
    Verdict,
)

NOON = datetime(2026, 12, 1, 12, tzinfo=UTC)
HOUR, MINUTE, SECOND = timedelta(hours=1), timedelta(minutes=1), timedelta(seconds=1)


PAGE = Path(__file__).parents[4] / "docs" / "develop" / "provider-sdk.md"


def examples() -> list[str]:
    return re.findall(r"^```python\n(.*?)^```$", PAGE.read_text(), re.MULTILINE | re.DOTALL)


async def test_the_example_stays_active_for_half_an_hour() -> None:
    [busy] = examples()
    queue, spaces = _run(busy, "BUSY")
    assert (queue.asynchronous, queue.poll, queue.takes_context) == (True, 30, True)
    assert queue.definition()["spec"]["names"]["kind"] == "BusyQueue"
    length = 150.0

    async def length_of(name: str, context: Context) -> float:
        return length

    spaces["length_of"] = length_of
    spec = spaces["BusySpec"](queue="builds")
    context = Context("ns", "q")
    assert await queue.decide(spec, NOON, context) == Verdict(True, reason="Busy")
    length = 0.0
    context = Context("ns", "q", active=True, since=NOON)
    held = await queue.decide(spec, NOON + 10 * MINUTE, context)
    assert held == Verdict(True, reason="Busy", again=NOON + 30 * MINUTE)
    assert await queue.decide(spec, NOON + 30 * MINUTE, context) == Verdict(False, reason="Idle")


def _run(text: str, name: str) -> tuple[Any, dict[str, Any]]:
    spaces: dict[str, Any] = {"__name__": "example"}
    # Not the path: pydantic would tokenize the page as Python in search of docstrings.
    exec(compile(text, f"<{PAGE.name}>", "exec"), spaces)
    REGISTRY.unregister(spaces["READS"])
    return spaces[name], spaces
