"""Warns if an override would lend servers during a market's trading hours.

A CompositeSchedule excludes those hours by listing the market's schedule under ``not``. An override can bypass that.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from datetime import datetime
from typing import Any

from fivespot.cli.cluster.session import Session
from fivespot.forecast.schedules import Schedule, find, find_schedules, lending_verdicts
from fivespot.forecast.stored import stored_rule
from fivespot.providers.capitalmarkets.spec import KIND as MARKET
from fivespot.providers.sdk import Override
from fivespot.runtime import ApiError, ConfigError
from fivespot.views.reader import list_schedules
from fivespot.views.wording import listed

from .schedule import LiveSchedule, verdict_at


async def trading_warning(session: Session, found: LiveSchedule, override: Override, now: datetime) -> str:
    """Return a warning that names the markets whose trading hours the override bypasses; "" if there are none."""
    namespace = found.key.namespace
    try:
        # Schedules that the user may not list are left out.
        neighbours = [
            each.decode(truncate=True) for each in (await list_schedules(session, namespace)).objects.values()
        ]
        bodies = _without_repeats([{**found.body, "kind": found.resource.kind}, *found.sources, *neighbours])
        schedules = find_schedules(bodies)
        own = find(schedules, namespace, found.resource.kind, found.key.name)
        bypassed = set(_bypassed_markets(own, schedules, active=override.active)) if own else set()
        trading = [each for each in bypassed if _may_trade(each, bodies, now, override)]
    except (ApiError, ConfigError):
        return ""
    if not trading:
        return ""
    return (
        f"this lends machines during any session of {listed(sorted(each.name for each in trading))} that it covers. "
        f"To undo it, run: fivespot override clear {found.id} --name {override.name}"
    )


def _without_repeats(bodies: Sequence[Mapping[str, Any]]) -> list[Mapping[str, Any]]:
    return list({each["metadata"].get("uid") or id(each): each for each in reversed(bodies)}.values())


def _bypassed_markets(overridden: Schedule, schedules: Sequence[Schedule], *, active: bool) -> Iterator[Schedule]:
    """Yield the markets that the overridden schedule is or depends on, and that must be closed for lending."""
    dependencies = {overridden, *(each for each, _ in lending_verdicts(overridden, schedules))}
    markets = [each for each in dependencies if each.kind == MARKET]
    for top in schedules if markets else ():
        lends = {(top, True), *lending_verdicts(top, schedules)}
        if (overridden, active) in lends:
            yield from (each for each in markets if (each, False) in lends and (each, True) not in lends)


def _may_trade(market: Schedule, bodies: Sequence[Mapping[str, Any]], now: datetime, override: Override) -> bool:
    verdict = verdict_at(stored_rule(market, bodies, now), override.begin or now)
    if verdict is None or verdict.active or not isinstance(override.until, datetime):
        return True
    return verdict.until is not None and verdict.until < override.until
