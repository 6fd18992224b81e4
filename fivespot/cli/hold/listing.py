"""``fivespot reclaim --list``: the reclaims that are in force or still to come."""

from __future__ import annotations

from datetime import datetime
from typing import Any

import click

from fivespot.cli.cluster.other_names import claims_of_other_names
from fivespot.cli.cluster.selection import Selection
from fivespot.cli.cluster.session import Session
from fivespot.cli.cluster.zones import zone_for_output
from fivespot.cli.zones import in_zone, zone_note
from fivespot.contract.reclaim import Emergency, Reclaim, with_emergency
from fivespot.runtime import Key
from fivespot.runtime.objects import rfc3339
from fivespot.schedule import Zone
from fivespot.views.summaries import summarize_machine

Json = dict[str, Any]


async def read_listing(session: Session, selection: Selection) -> tuple[list[Json], Zone]:
    """Return an entry for each reclaim of the chosen servers, under any name, and the zone in which to show them."""
    chosen, now = [obj for obj, _ in await selection.machines(session)], await session.now()
    reclaims = [(obj, with_emergency(obj.head.annotations)) for obj in chosen]
    reclaims += await claims_of_other_names(session, chosen, now)
    found = [(obj, each) for obj, of_name in reclaims for each in of_name if not each.expired(now)]
    zone = await zone_for_output(session, (summarize_machine(obj).schedule for obj, _ in found))
    return [_entry(obj.key, each, now) for obj, each in found], zone


def print_listing(entries: list[Json], zone: Zone) -> None:
    if not entries:
        click.echo("no reclaims or bookings")
        return
    rows = [("MACHINE", "NAME", "STATE", "FROM", "UNTIL", "BY", "REASON"), *(_row(each, zone) for each in entries)]
    widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
    for row in rows:
        click.echo("  ".join(cell.ljust(width) for cell, width in zip(row, widths, strict=True)).rstrip())
    click.echo(zone_note(zone, " ".join(map(" ".join, rows))), nl=False)


def _entry(machine: Key, reclaim: Reclaim, now: datetime) -> Json:
    return {
        "machine": str(machine),
        "name": reclaim.name or None,
        "inForce": reclaim.in_force(now),
        "emergency": isinstance(reclaim, Emergency),
        "from": reclaim.start and rfc3339(reclaim.start),
        "until": reclaim.until and rfc3339(reclaim.until),
        "by": reclaim.by,
        "reason": reclaim.reason,
        "problem": reclaim.problem or None,
    }


def _row(entry: Json, zone: Zone) -> tuple[str, ...]:
    state = "emergency" if entry["emergency"] else "in force" if entry["inForce"] else "booked"
    remarks = "; ".join(filter(None, (entry["reason"], entry["problem"] and f"its value {entry['problem']}")))
    cells = entry["machine"], entry["name"], state, entry["from"], entry["until"], entry["by"]
    return (*(in_zone(zone, cell or "-") for cell in cells), remarks)
