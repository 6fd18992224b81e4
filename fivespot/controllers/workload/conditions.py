"""What goes wrong with a workload cluster, and how its controllers say so in the status of a ScheduledMachine."""

from __future__ import annotations

import asyncio
from collections.abc import Collection, Sequence
from typing import Final

import msgspec

from fivespot.controllers.scheduledmachine import SCHEDULED_MACHINES
from fivespot.runtime import (
    ApiError,
    Condition,
    ConflictError,
    ForbiddenError,
    ManagerContext,
    NotFoundError,
    Object,
    ObjectRef,
    TransportError,
    find_condition,
    merge_diff,
    set_conditions,
)
from fivespot.runtime.errors import UnauthorizedError
from fivespot.runtime.telemetry import EventNote

from .view import Status

_WRITERS: Final = 8


class Problem(Exception):
    """Why the spec cannot be met, as the reason and message of a condition. It quotes nothing of a Secret."""

    def __init__(self, reason: str, message: str) -> None:
        super().__init__(message)
        self.reason = reason
        self.message = message


def describe(error: Exception | None, needed: str) -> tuple[str, str]:
    """Return a reason and a sentence for the failure of a request to a workload cluster.

    The server's own words are left out: a tenant chooses the address, and must not read what answers there.

    :param needed: what the request needs the right to do.
    """
    if isinstance(error, UnauthorizedError):
        return "Unauthorized", "the workload cluster does not accept the kubeconfig's credentials; renew them"
    if isinstance(error, ForbiddenError):
        return "Forbidden", f"the kubeconfig's user may not {needed}; grant that in the workload cluster"
    if isinstance(error, TransportError | TimeoutError):
        return "Unreachable", (
            "the workload cluster does not answer, or its certificate is not accepted; check the manager's "
            "NetworkPolicy and the kubeconfig. The manager's log has the details"
        )
    answer = f"with status {error.status}" if isinstance(error, ApiError) else "unlike an API server"
    return "Unreachable", f"the workload cluster answers {answer}; the manager's log has the details"


class Reporter:
    """Writes the conditions of one controller, and a Warning for each new reason of one that is False."""

    def __init__(self, context: ManagerContext) -> None:
        self._context = context
        self._writers = asyncio.Semaphore(_WRITERS)

    async def write(
        self, obj: Object, stored: Status, wanted: Sequence[Condition], absent: Collection[str], **fields: object
    ) -> None:
        """Write what differs from ``stored``. Conditions that are neither wanted nor absent stay as they are.

        :param fields: new values for other fields of :class:`Status`.
        """
        absent = [type_ for type_ in absent if all(type_ != each.type for each in wanted)]
        now = self._context.clock.now()
        conditions = set_conditions(stored.conditions, wanted, absent=absent, generation=obj.head.generation, now=now)
        after = msgspec.structs.replace(stored, conditions=conditions, **fields)
        change = merge_diff(msgspec.to_builtins(stored), msgspec.to_builtins(after))
        if not change or self._context.settings.dry_run:
            return
        try:
            async with self._writers:
                await self._context.client.patch_status(SCHEDULED_MACHINES, obj.head, change)
        except (ConflictError, NotFoundError):
            # That change of the object causes the next run.
            return
        for condition in wanted:
            reason = (find_condition(stored.conditions, condition.type) or {}).get("reason")
            if condition.status == "False" and reason != condition.reason:
                self.note(obj, EventNote(reason=condition.reason, message=condition.message, warning=True))

    def note(self, obj: Object, note: EventNote) -> None:
        self._context.events.note(ObjectRef.of(SCHEDULED_MACHINES, obj), note)
