"""A provider whose spec has a field of each supported type."""

from __future__ import annotations

from datetime import UTC, date, datetime, time
from enum import StrEnum
from typing import Annotated, Any, Literal

from pydantic import Field

from fivespot.providers.sdk import ApiModel, Instant, Provider, Verdict


class Colour(StrEnum):
    """An enumeration."""

    RED = "red"
    GREEN = "green"


class TypesSpec(ApiModel):
    """A field of each type."""

    instant: Instant | None = None
    moment: datetime | None = None
    day: date | None = None
    clock: time | None = None
    colour: Colour = Colour.RED
    level: Literal["low", "high"] = "low"
    pair: tuple[int, int] = (1, 2)
    names: Annotated[set[str], Field(max_length=4)] = Field(default=set())
    ratio: float = 1.0


def decide(spec: TypesSpec, at: datetime) -> Verdict:
    return Verdict(True, message=repr(spec))


PROVIDER = Provider("TypesSchedule", spec=TypesSpec, decide=decide)
FIELDS: dict[str, tuple[Any, Any]] = {
    "instant": ("2027-01-31T06:00:00+01:00", datetime(2027, 1, 31, 5, tzinfo=UTC)),
    "moment": ("2027-01-31T06:00:00Z", datetime(2027, 1, 31, 6, tzinfo=UTC)),
    "day": ("2027-01-31", date(2027, 1, 31)),
    "clock": ("08:30", time(8, 30)),
    "colour": ("green", Colour.GREEN),
    "level": ("high", "high"),
    "pair": ([3, 4], (3, 4)),
    "names": (["b", "a"], {"a", "b"}),
    "ratio": (2, 2.0),
}
