"""An explanation as text for a terminal."""

from __future__ import annotations

import textwrap
from collections import Counter
from collections.abc import Iterator, Sequence
from datetime import datetime, timedelta
from itertools import groupby
from typing import Any, Final, NamedTuple

import click

from fivespot.cli.console import WIDEST
from fivespot.cli.zones import in_zone, stamp
from fivespot.runtime.objects import rfc3339
from fivespot.schedule import Zone, load_zone
from fivespot.views.explanation.coming import Next
from fivespot.views.explanation.document import to_json
from fivespot.views.explanation.explain import Explanation, ScheduleFacts, Statement
from fivespot.views.explanation.remedies import right_to_read
from fivespot.views.explanation.reported import ReportedExplanation
from fivespot.views.explanation.schedule import ScheduleExplanation
from fivespot.views.explanation.verdict import Settled
from fivespot.views.wording import count, listed, verdict_word

from .ask import Answer

_LABEL: Final = 11
_OWNERS: Final = 10
"""Hosts of a set whose owners are listed."""
_NARROWEST: Final = 40
_COLOURS: Final = {Settled.AS_WANTED: "green", Settled.NOT_AS_WANTED: "yellow", Settled.CANNOT_TELL: "red"}


class _Page(NamedTuple):
    width: int
    zone: Zone


def as_json(answer: Answer) -> dict[str, Any]:
    """Convert an answer to plain values."""
    return to_json(answer) if isinstance(answer, Explanation) else answer.to_json()


def render(answer: Answer, *, width: int = WIDEST, zone: Zone | None = None) -> str:
    """Render an answer, with styles for a terminal. The first line is never wrapped, so that scripts can take it."""
    page = _Page(width, zone or load_zone("UTC"))
    lines = [click.style(in_zone(page.zone, answer.headline), bold=True, fg=_COLOURS[answer.settled]), ""]
    if isinstance(answer, ReportedExplanation):
        lines += _of_reported(answer, page)
    else:
        lines += _of_machine(answer, page) if isinstance(answer, Explanation) else _of_schedule(answer, page)
    return "\n".join(line.rstrip() for line in lines) + "\n"


def render_all(answers: Sequence[Answer], zone: Zone) -> str:
    """Render a line for each answer, those that need attention last, and a total."""
    fine = [answer for answer in answers if answer.settled is Settled.AS_WANTED]
    others = [answer for answer in answers if answer.settled is not Settled.AS_WANTED]
    lines = [*map(_headline, fine + others), f"{len(fine)} of {count(len(answers), 'machine')} as wanted"]
    return in_zone(zone, "\n".join(lines) + "\n")


def render_change(answer: Answer, *, width: int, zone: Zone, brief: bool) -> str:
    """Render an answer of a watch, with its time."""
    at = click.style(stamp(zone, answer.at), dim=True)
    return f"{at}  {in_zone(zone, _headline(answer))}" if brief else f"{at}\n{render(answer, width=width, zone=zone)}"


def _headline(answer: Answer) -> str:
    return click.style(answer.headline, fg=_COLOURS[answer.settled])


def _of_schedule(e: ScheduleExplanation, page: _Page) -> Iterator[str]:
    schedule = e.schedule
    if schedule.active is None:
        yield from _wrapped(
            page, "Verdict", "none: its machines keep the last one, and are down if there never was one"
        )
    else:
        reason = f" ({schedule.reason})" if schedule.reason else ""
        since = f" since {_instant(schedule.since, e.at)}" if schedule.since else ""
        yield from _wrapped(page, "Verdict", f"{schedule.state}{reason}{since}")
        following = Next(schedule.next, "inactive" if schedule.active else "active")
        yield from _wrapped(page, "Next", _next(following, e.at) if schedule.next else "no change is announced")
    yield from _list(page, "Overrides", e.overrides)
    yield from _list(page, "Refers to", [f"{source}: {state}" for source, state in e.sources.items()])
    yield from _list(page, "Warnings", [schedule.warnings] if schedule.warnings else [])
    phases = Counter(machine.status.phase or "without status" for machine in e.machines or ())
    machines = ", ".join(f"{number} {phase}" for phase, number in phases.most_common()) or "none refers to it"
    yield from _wrapped(page, "Machines", machines if e.machines is not None else "cannot be listed")
    yield from _list(page, "Used by", [f"{each.name}: {each.status.phase or 'without status'}" for each in e.others])
    yield from _remedies(page, e)


def _of_reported(e: ReportedExplanation, page: _Page) -> Iterator[str]:
    owners = [f"{name}: {whose}" for name, whose in e.whose.items()]
    if len(owners) > _OWNERS:
        owners[_OWNERS:] = [f"and {len(owners) - _OWNERS} more"]
    yield from _list(page, "To tell", owners)
    yield from _wrapped(page, "Schedule", f"{e.subject.schedule.label}: {e.schedule_state}")
    yield from _list(page, "Own hours", [f"{listed(hosts)}: {name}" for name, hosts in e.other_schedules.items()])
    elsewhere = "\n".join([e.headline, *(cause.message for cause in e.causes)])
    said = [
        f"{each.type}={each.status} ({each.reason})" + (f": {each.message}" if each.message not in elsewhere else "")
        for each in e.subject.status.conditions
    ]
    yield from _list(page, "Reported", said)
    yield from _list(page, "Hosts", [f"{listed(each.hosts)} ({each.reason}): {each.message}" for each in e.causes])
    yield from _remedies(page, e)


def _of_machine(e: Explanation, page: _Page) -> list[str]:
    lines = _wrapped(page, "Wanted", _wanted(e))
    for number, rung in enumerate(e.precedence):
        mark = click.style("*", fg="cyan") if rung.decides else " "
        lines.append(
            f"{_label('Decided by' if not number else '')}{mark} {rung.name}: {in_zone(page.zone, rung.state)}"
        )
    lines += _wrapped(page, "Schedule", _schedule(e.schedule, e.at))
    lines += _list(page, "Due now", e.due)
    lines += _wrapped(page, "Then" if e.due else "State", _state(e))
    lines += _list(page, "Next", [_next(entry, e.at) for entry in e.next])
    lines += _list(page, "Also", [_said(said) for said in e.also])
    if e.reported is not None:
        lines += _wrapped(page, "Reported", _reported(e.reported, e.at))
    lines += _remedies(page, e)
    lines += _list(page, "Not read", list(_unread(e)))
    return lines


def _wanted(e: Explanation) -> str:
    if e.up is None:
        return "is unknown"
    since = f", since {_instant(e.since, e.at)}" if e.since is not None else ""
    return f"{'up' if e.up else 'down'} ({e.decided_by}): {e.because}{since}"


def _schedule(schedule: ScheduleFacts, at: datetime) -> str:
    if schedule.resolved is None:
        return f"{schedule.name} cannot be read: {schedule.message}"
    if not schedule.resolved:
        return f"{schedule.name} gives no verdict ({schedule.reason}): {schedule.message}"
    said = ": ".join(part for part in (schedule.reason, schedule.message) if part)
    state = verdict_word(schedule.active, schedule.reason, "not active")
    since = f" since {_instant(schedule.since, at)}" if schedule.since is not None else ""
    return f"{schedule.name} is {state}{since}" + (f" ({said})" if said else "")


def _state(e: Explanation) -> str:
    if not e.phase:
        return f"unknown: {e.message}"
    reason = f" ({e.reason})" if e.reason else ""
    node = f"; node {e.node}" if e.node else ""
    return f"{e.phase}{reason}{node}" + (f": {e.message}" if e.message else "")


def _next(entry: Next, at: datetime) -> str:
    return entry.what if entry.at is None else f"{_instant(entry.at, at)}: {entry.what}"


def _said(said: Statement) -> str:
    return f"{said.type}={said.status} ({said.reason})" + (f": {said.message}" if said.message else "")


def _reported(said: Statement, at: datetime) -> str:
    if not said.type:
        return said.message
    ready = f"Ready={said.status} ({said.reason})" if said.status else ""
    since = f" since {_instant(said.since, at)}" if said.since is not None else ""
    head = ", ".join(part for part in (said.type, f"{ready}{since}") if part)
    return f"the controller last said: {head}" + (f": {said.message}" if said.message else "")


def _remedies(page: _Page, e: Answer) -> Iterator[str]:
    for number, remedy in enumerate(e.remedies):
        yield from _wrapped(page, "To do" if not number else "", remedy.problem)
        # On a line of its own and not wrapped, so that it can be copied.
        yield f"{_label('')}  {click.style(f'$ {remedy.command}', fg='cyan')}"


def _unread(e: Explanation) -> Iterator[str]:
    """Return a line for each kind of object that could not be read."""
    for (resource, instead, denied), group in groupby(e.unread, lambda u: (u.resource, u.instead, u.denied)):
        found = list(group)
        keys = ", ".join(str(unread.key) for unread in found if unread.key.name)
        why = "you may not" if denied else found[0].why
        remark = f"; {instead}" if instead else ""
        yield f"{found[0].verb} {resource}{f' {keys}' if keys else ''}: {why}{remark} ({right_to_read(found[0])})"


def _instant(instant: datetime, now: datetime) -> str:
    gap = instant - now
    return f"{rfc3339(instant)} ({f'in {_about(gap)}' if gap > timedelta(0) else f'{_about(-gap)} ago'})"


def _about(gap: timedelta) -> str:
    seconds = int(gap.total_seconds())
    for unit, size in (("d", 86_400), ("h", 3600), ("min", 60)):
        if seconds >= 2 * size:
            return f"{seconds // size} {unit}"
    return f"{seconds} s"


def _list(page: _Page, label: str, items: list[str] | tuple[str, ...]) -> Iterator[str]:
    for number, item in enumerate(items):
        yield from _wrapped(page, label if not number else "", item)


def _wrapped(page: _Page, label: str, text: str) -> list[str]:
    wrapped = textwrap.wrap(
        in_zone(page.zone, text), max(page.width, _NARROWEST) - _LABEL, break_long_words=False, break_on_hyphens=False
    ) or [""]
    return [f"{_label(label if not number else '')}{line}" for number, line in enumerate(wrapped)]


def _label(text: str) -> str:
    return click.style(f"{text:<{_LABEL}}", dim=True)
