"""Warn about settings that let machines run during trading although a composite excludes the market. Pure.

A CompositeSchedule lists a market's schedule under ``spec.not`` to run machines only outside trading hours. Anything
that makes that schedule inactive during a session, such as an override or validUntil, defeats this.

The specs are read as they are stored, so any field may be invalid. Each schedule reports its own invalid fields.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping
from datetime import datetime, timedelta
from typing import Any, Final, NamedTuple

from fivespot.providers.graph import ReferenceGraph
from fivespot.providers.references import LONGEST_CHAIN, Target, negated_by, section
from fivespot.providers.sdk.override_spec import read_records
from fivespot.providers.sdk.status import stored_instant
from fivespot.providers.sdk.verdict import NEVER
from fivespot.runtime.objects import rfc3339
from fivespot.schedule.durations import whole_seconds

from .composition import Composition

_MARKET: Final = "CapitalMarketsSchedule"


class _Path(NamedTuple):
    """The path from a composite to a schedule that it depends on, with the margins (lead and lag time) along it.

    :param field: the entry of the composite's spec that leads to it.
    :param lead: the seconds by which all margins on the way make the composite active earlier.
    :param lag: the seconds by which composites on the way keep it active longer.
    """

    field: str
    lead: int
    lag: int

    def through(self, spec: Mapping[str, Any], *, negated: bool) -> _Path:
        """Add the margins of a schedule. When a negated schedule becomes inactive, the composite becomes active."""
        lead, lag = (whole_seconds(str(spec.get(name))) or 0 for name in ("leadTime", "lagTime"))
        if negated:
            # Its lead time does not offset a lag: the owner needs the servers then, as for pre-market trading.
            return self._replace(lead=self.lead - lag)
        return _Path(self.field, self.lead + lead, self.lag + lag)

    def widest(self, other: _Path) -> _Path:
        return _Path(self.field, max(self.lead, other.lead), max(self.lag, other.lag))


class _Calendar(NamedTuple):
    """The settings that can keep a market's schedule inactive during trading.

    :param exchange: None for a custom calendar.
    :param overridden: an override turns it off, now or later.
    """

    exchange: object
    timezone: object
    has_sessions: bool
    enabled: bool
    overridden: bool
    start: datetime | None
    end: datetime | None

    @classmethod
    def read(cls, body: Mapping[str, Any], at: datetime) -> _Calendar:
        spec = section(body, "spec")
        return cls(
            exchange=spec.get("exchange"),
            timezone=spec.get("timezone") or "UTC",
            has_sessions=any(map(spec.get, ("exchange", "sessions", "specialSessions"))),
            enabled=spec.get("enabled") is not False,
            overridden=_is_overridden(body, at, active=False),
            start=stored_instant(spec, "validFrom"),
            end=stored_instant(spec, "validUntil"),
        )

    def is_valid(self, at: datetime) -> bool:
        return (self.start or at) <= at < (self.end or NEVER)

    def is_same_market(self, other: _Calendar) -> bool:
        """Whether both name the same exchange or, for a custom calendar, one may take over from the other."""
        if self.exchange and other.exchange:
            return self.exchange == other.exchange
        handovers = ((self.end, other.start), (other.end, self.start))
        return any(end and start and (end == start or self.timezone == other.timezone) for end, start in handovers)


def market_warnings(rule: Composition, graph: ReferenceGraph, namespace: str, at: datetime) -> Iterator[str]:
    """Yield a warning for each setting that lets machines run while a market under ``not`` trades."""
    markets = [target for target in graph.objects if target.kind == _MARKET]
    uses = _reference_paths(rule, graph, namespace) if markets else {}
    # A composite that also names a market outside of `not` is meant to be active during its sessions.
    negated = [target for target in markets if (target, True) in uses and (target, False) not in uses]
    calendars = {target: _Calendar.read(graph.objects[target], at) for target in negated}
    for target, calendar in calendars.items():
        use, local = uses[target, True], target.namespace == namespace
        # Names and dates in other namespaces are not the tenant's to see.
        name = str(target) if local else "a mirrored market"
        for problem in _problems(calendar, calendars.values(), use, at, with_dates=local):
            yield f"{use.field}: {name} {problem}"
    for (target, under_not), use in uses.items():
        lends = target.kind != _MARKET and _is_overridden(graph.objects.get(target, {}), at, active=not under_not)
        if lends and graph.leads_to(target, negated):
            name = str(target) if target.namespace == namespace else "a mirrored schedule"
            yield (
                f"{use.field}: {name} has an override that turns it {'off' if under_not else 'on'}, so machines run "
                "during any session that it covers; clear it"
            )


def _is_overridden(body: Mapping[str, Any], at: datetime, *, active: bool) -> bool:
    """Whether an override gives a schedule this verdict, now or later."""
    records = read_records(section(body, "status").get("overrides")).values()
    return any(each.active is active and at < (each.end or NEVER) for each in records)


def _reference_paths(rule: Composition, graph: ReferenceGraph, namespace: str) -> dict[tuple[Target, bool], _Path]:
    """Return the path to each schedule below a composite, keyed by the schedule and whether the path negates it."""
    lead, lag = (margin // timedelta(seconds=1) for margin in (rule.lead, rule.lag))
    uses: dict[tuple[Target, bool], _Path] = {}
    level = {
        (Target(namespace, member.kind, member.name), not clause.active): _Path(f"spec.{clause.field}[{n}]", lead, lag)
        for clause in rule.clauses
        for n, member in enumerate(clause.members)
    }
    # The limit also ends a cycle among the members.
    for _ in range(LONGEST_CHAIN):
        below: dict[tuple[Target, bool], _Path] = {}
        for (target, negated), above in level.items():
            body = graph.objects.get(target, {})
            use = above.through(section(body, "spec"), negated=negated)
            if _merge_path(uses, (target, negated), use):
                under_not = negated_by(target, body)
                for member in graph.edges.get(target, ()):
                    _merge_path(below, (member, negated != (member in under_not)), use)
        level = below
    return uses


def _merge_path(uses: dict[tuple[Target, bool], _Path], key: tuple[Target, bool], use: _Path) -> bool:
    """Record the widest margins of all ways to a schedule, and return whether that has changed anything."""
    before = uses.get(key)
    uses[key] = use if before is None else before.widest(use)
    return uses[key] != before


def _problems(
    calendar: _Calendar, others: Collection[_Calendar], use: _Path, at: datetime, *, with_dates: bool
) -> Iterator[str]:
    """Yield the warnings for one market. Another calendar of that market may cover a gap in its validity."""

    def shown(field: str, instant: datetime) -> str:
        return f"its {field} ({rfc3339(instant)})" if with_dates else f"its {field}"

    def is_covered(instant: datetime) -> bool:
        return any(other.is_valid(instant) and other.is_same_market(calendar) for other in others)

    start, end = calendar.start, calendar.end
    if end is not None and not is_covered(max(end, at)):
        yield (
            f"ends at {shown('validUntil', end)}, so machines run during its sessions from then on; remove validUntil, "
            "or add a calendar under not whose validFrom is the same instant"
        )
    if end is not None and end <= at:
        return
    if not calendar.enabled:
        yield "is disabled, so machines run during its sessions; enable it, and to stop lending, disable the machines"
    if calendar.overridden:
        yield (
            "has an override that turns it off, so machines run during any session that it covers; clear it. For a "
            "closure use holidays or earlyCloses, and to stop lending, reclaim the machines"
        )
    if not calendar.has_sessions:
        yield "never opens, so machines run all day; give it an exchange, or sessions and a timezone"
    if start is not None and at < start and not is_covered(start - timedelta.resolution):
        yield (
            f"begins at {shown('validFrom', start)}, so machines run during its sessions until then; remove validFrom, "
            "or add a calendar under not whose validUntil is the same instant"
        )
    if use.lag > 0:
        yield (
            "becomes active while a composite's lagTime can still keep machines up; remove that lagTime, or move it "
            "to a composite without the market. Margins belong on the market itself"
        )
    if use.lead > 0:
        yield (
            "is still open when a composite's leadTime can start machines; remove that leadTime, or give the market a "
            "lagTime that is at least as long"
        )
