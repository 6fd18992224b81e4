"""Sets and removes the paused annotation of ScheduledMachines."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import Any, Final, Self

from fivespot.api import names
from fivespot.cli.cluster.kinds import MACHINE, SCHEDULED_MACHINE
from fivespot.cli.cluster.schedules import find_schedule
from fivespot.cli.cluster.session import Session
from fivespot.cli.cluster.summaries import ScheduleId, summarize_machine, text_at
from fivespot.cli.cluster.targets import read_target
from fivespot.cli.override.instants import read_duration, read_until
from fivespot.cli.timeline.period import read_zone
from fivespot.contract import clean
from fivespot.controllers.scheduledmachine import TEXT_BYTES, Pause, read_pause
from fivespot.runtime import ApiError, ConfigError, ConflictError, Key, Object, TransportError, merge_patch
from fivespot.runtime.client.identity import user_name
from fivespot.runtime.errors import ProtocolError
from fivespot.runtime.objects import rfc3339
from fivespot.schedule import UnknownZone, Zone, load_zone

__all__ = ["HoldResult", "HoldTerms", "set_holds"]

_FIELD_MANAGER: Final = "fivespot-hold"
_ATTEMPTS: Final = 5


@dataclass(frozen=True, slots=True)
class HoldTerms:
    """The end and the reason of a hold.

    :param end: its length, or the text of ``--until``.
    """

    end: timedelta | str
    zone: Zone | None = None
    reason: str = ""

    @classmethod
    def parse(cls, duration: str | None, until: str | None, timezone: str | None, reason: str) -> Self:
        """Check the flags. :raises ConfigError: one cannot be used."""
        if len(reason.encode(errors="replace")) > TEXT_BYTES:
            raise ConfigError(f"--reason is longer than {TEXT_BYTES} bytes")
        end = read_duration(duration) if duration is not None else until or ""
        return cls(end, read_zone(timezone, "--timezone") if timezone else None, clean(reason, TEXT_BYTES))


@dataclass(frozen=True, slots=True)
class HoldResult:
    """The outcome for one machine.

    :param pause: the hold that was set, or the one that stood in the way.
    """

    machine: Key
    message: str
    pause: Pause | None = None
    failed: bool = False

    def to_json(self) -> dict[str, Any]:
        pause = self.pause
        hold = pause and {"by": pause.by, "until": pause.until and rfc3339(pause.until), "reason": pause.reason}
        return {"machine": str(self.machine), "ok": not self.failed, "message": self.message, "hold": hold}


async def set_holds(
    session: Session,
    targets: Sequence[str],
    terms: HoldTerms | None,
    *,
    force: bool,
    dry_run: bool,
    step: Callable[[str], None],
) -> list[HoldResult]:
    """Hold machines, or release them if ``terms`` is None. Nothing is written unless all names and ends are valid.

    :param targets: machines and schedules; none for all machines of the namespace.
    :param step: receives the progress.
    :raises ConfigError: a name or an end cannot be used.
    """
    machines = await _select(session, targets)
    user, now = await _user_name(session), await session.now()
    pauses = [Pause(user, await _end(session, obj, terms, now), terms.reason) if terms else None for obj in machines]

    async def write(obj: Object, pause: Pause | None) -> HoldResult:
        before = read_pause(obj.head.annotations)
        if before is None and pause is None:
            return HoldResult(obj.key, "is not held")
        if before is not None and before.in_force(now) and before.by != user and not force:
            action = "replaces" if pause else "ends"
            return HoldResult(obj.key, f"is {before}; --force {action} a hold that is not yours", before, failed=True)
        patch = merge_patch(
            {"metadata": {"annotations": {names.ANNOTATION_PAUSED: pause and pause.encode()}}}, obj.head
        )
        await session.client.patch(
            SCHEDULED_MACHINE.resource, obj.key, patch, field_manager=_FIELD_MANAGER, dry_run=dry_run
        )
        return HoldResult(obj.key, f"{pause}{await _caveat(session, obj)}" if pause else "released", pause)

    async def write_latest(obj: Object, pause: Pause | None) -> HoldResult:
        # The version in the patch protects a hold that was set meanwhile; status writes change it too.
        for _ in range(_ATTEMPTS - 1):
            try:
                return await write(obj, pause)
            except ConflictError:
                obj = await session.client.get(SCHEDULED_MACHINE.resource, obj.key)
        return await write(obj, pause)

    results: list[HoldResult] = []
    for obj, pause in zip(machines, pauses, strict=True):
        step(f"{len(results)} of {len(machines)} machines")
        try:
            results.append(await write_latest(obj, pause))
        except ApiError as error:
            results.append(HoldResult(obj.key, f"was not changed: {error.message}", failed=True))
        except TransportError as error:
            results.append(HoldResult(obj.key, f"may or may not have been changed: {error}", failed=True))
            # Waiting for each of the others would use up the command's time limit, and lose the report.
            results += [HoldResult(other.key, "was not tried", failed=True) for other in machines[len(results) :]]
            break
    return results


async def _select(session: Session, targets: Sequence[str]) -> list[Object]:
    if not targets:
        session.snapshot.prefer_lists(session.namespace)
        if machines := await session.machines(session.namespace):
            return machines
        raise ConfigError(f"there is no ScheduledMachine in namespace {session.namespace}")
    found: dict[Key, Object] = {}
    for text in targets:
        target, obj = await read_target(session, text)
        if target.is_machine:
            found[obj.key] = obj
            continue
        schedule = ScheduleId(target.key.namespace, target.resource.kind, target.key.name)
        session.snapshot.prefer_lists(schedule.namespace)
        machines = [m for m in await session.machines(schedule.namespace) if summarize_machine(m).schedule == schedule]
        if not machines:
            raise ConfigError(f"no ScheduledMachine refers to {schedule.label}")
        found |= {machine.key: machine for machine in machines}
    return list(found.values())


async def _user_name(session: Session) -> str:
    try:
        return clean(await user_name(session.client), TEXT_BYTES)
    except (ApiError, ProtocolError):
        return "an unknown user"


async def _end(session: Session, machine: Object, terms: HoldTerms, now: datetime) -> datetime | None:
    if isinstance(terms.end, timedelta):
        return now + terms.end
    end = read_until(terms.end, now, terms.zone or await _schedule_zone(session, machine))
    if end == "nextTransition":
        raise ConfigError("--until nextTransition would hold nothing back; give a time such as 20:00, or forever")
    return end if isinstance(end, datetime) else None


async def _schedule_zone(session: Session, machine: Object) -> Zone | None:
    with suppress(ApiError, UnknownZone):
        schedule = await find_schedule(session, summarize_machine(machine).schedule)
        body = schedule.decode(truncate=True) if schedule is not None else {}
        if name := text_at(body, "status", "calendar", "timezone") or text_at(body, "spec", "timezone"):
            return load_zone(name)
    return None


async def _caveat(session: Session, obj: Object) -> str:
    """Name what the hold does not prevent."""
    if summarize_machine(obj).kill_switch:
        return "; its kill switch is on, and acts all the same"
    with suppress(ApiError, TransportError):
        machine = await session.find(MACHINE, obj.key, metadata_only=True)
        if machine is not None and machine.head.deleting:
            return "; its Machine is already being deleted, which a hold cannot undo"
    return ""
