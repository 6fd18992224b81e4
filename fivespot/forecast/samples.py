"""Recorded values of a query, replayed in place of a Prometheus."""

from __future__ import annotations

import math
from bisect import bisect_right
from datetime import UTC, datetime
from itertools import pairwise

import msgspec

from fivespot.providers.prometheus.query import NOT_A_NUMBER, QUERY_NO_DATA, Failure, Reading, Sample


class _Series(msgspec.Struct):
    values: list[tuple[float, str]]


class _Data(msgspec.Struct):
    result: list[_Series]


class _Response(msgspec.Struct):
    data: _Data


class Recording:
    """The result of a range query. A step without a value is an empty result.

    :param text: the response of ``/api/v1/query_range``, or the output of ``promtool query range -o json``.
    :raises ValueError: it is neither, or does not hold exactly one series with at least two values.
    """

    def __init__(self, text: bytes) -> None:
        try:
            decoded = msgspec.json.decode(text, type=_Response | list[_Series])
            series = decoded if isinstance(decoded, list) else decoded.data.result
            self._values = {datetime.fromtimestamp(at, UTC): float(value) for one in series for at, value in one.values}
        except (msgspec.DecodeError, ValueError, OverflowError, OSError, RecursionError) as error:
            raise ValueError(f"is not the JSON result of a range query: {error}") from None
        if len(series) != 1 or len(self._values) < 2:
            raise ValueError(f"must hold one series with at least two values; it has {len(series)} series")
        self._instants = sorted(self._values)
        self._step = min(later - earlier for earlier, later in pairwise(self._instants))
        self.start = self._instants[0]
        try:
            self.end = self._instants[-1] + self._step
        except OverflowError:
            raise ValueError("ends after the year 9999") from None

    def read(self, at: datetime) -> tuple[Reading, datetime | None]:
        """Return the reading at an instant, and the time of the next one."""
        if not self.start <= at < self.end:
            return Failure(QUERY_NO_DATA, "the samples do not cover this time"), self.start if at < self.start else None
        position = bisect_right(self._instants, at)
        taken = self._instants[position - 1]
        if at - taken >= self._step:
            return Sample(None, at, recorded=True), min(at + self._step, self._instants[position])
        value = self._values[taken]
        return NOT_A_NUMBER if math.isnan(value) else Sample(value, taken, recorded=True), taken + self._step
