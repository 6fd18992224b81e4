"""Cost of exchange calendars and of hostile iCalendar feeds, without a server. Times are CPU times."""

from __future__ import annotations

import gc
import time
import tracemalloc
from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from itertools import pairwise
from typing import Any

from fivespot.providers.capitalmarkets.provider import PROVIDER, decide
from fivespot.providers.sdk.decider import Decider
from fivespot.schedule import load_zone
from fivespot.schedule.freeze.events import FeedError
from fivespot.schedule.freeze.feed import read_feed
from fivespot.schedule.freeze.sweep import Margins, sweep
from fivespot.schedule.market.catalog import Catalog
from fivespot.schedule.work import Steps, Work
from harness.feeds import HOSTILE

from ._report import Row, parser, report, resident

AT = datetime(2026, 6, 1, tzinfo=UTC)


def exchanges(schedules: int) -> list[Row]:
    codes, decider = Catalog().codes()[:50], Decider(PROVIDER)
    rows: list[Row] = []
    markets: list[Any] = []

    def measure(step: str, action: Callable[[], int]) -> None:
        memory, started = resident(), time.process_time()
        count = action()
        spent = time.process_time() - started
        rows.append({"step": step, "count": count, "ms": spent * 1e3, "MiB more": resident() - memory})

    def prepare() -> int:
        specs = ({"exchange": codes[number % 50], "leadTime": f"{number}s"} for number in range(schedules))
        markets.extend(decider.prepare("", 1, spec).rule for spec in specs)
        return schedules

    def week() -> int:
        decisions = 0
        for market in markets:
            at: datetime | None = AT
            while at is not None and at < AT + timedelta(weeks=1):
                at, decisions = decide(market, at).until, decisions + 1
        return decisions

    measure("load exchanges and their zones", lambda: len([Catalog().get(code) for code in codes]))
    measure("prepare schedules", prepare)
    measure("decide for a week", week)
    return rows


def evaluate(text: str, work: Work) -> Steps[None]:
    at = int(AT.timestamp())
    events = (yield from read_feed(text, load_zone("UTC"), work)).events
    sources = [event.series.source("", at, work) for event in events if event.series]
    yield from sweep([each for event in events for each in event.freezes], sources, at, Margins(), work)


def timed(text: str) -> Row:
    work, result = Work(), "verdict"
    marks = [time.process_time()]
    try:
        marks.extend(time.process_time() for _ in evaluate(text, work))
    except FeedError:
        result = "refused"
    marks.append(time.process_time())
    steps = [(later - earlier) * 1e3 for earlier, later in pairwise(marks)]
    return {"result": result, "instants": work.instants, "ms": sum(steps), "longest step, ms": max(steps)}


def feeds() -> list[Row]:

    gc.freeze()  # as the manager does
    rows: list[Row] = []
    for name, make in HOSTILE.items():
        text = make()
        row = timed(text)
        tracemalloc.start()
        timed(text)
        rows.append({"feed": name, **row, "peak MiB": tracemalloc.get_traced_memory()[1] / 2**20})
        tracemalloc.stop()
    return rows


def main() -> None:
    options = parser("calendars", __doc__)
    options.add_argument("part", choices=["exchanges", "feeds"], nargs="?", default="exchanges")
    options.add_argument("--schedules", type=int, default=1000, metavar="N")
    given = options.parse_args()
    if given.part == "feeds":
        report(given, "reading a feed and finding its next change", feeds())
    else:
        report(given, f"{given.schedules} different schedules on 50 exchanges", exchanges(given.schedules))


if __name__ == "__main__":
    main()
