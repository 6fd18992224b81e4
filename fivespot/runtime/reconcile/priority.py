"""The priorities with which a controller enqueues keys."""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

import structlog

from fivespot.runtime.cancellation import CALLBACK_ERRORS
from fivespot.runtime.objects import Key
from fivespot.runtime.telemetry.logs import traceback_text

_log = structlog.get_logger(__name__)

INITIAL_PRIORITY: Final = -100
"""Priority of keys that are wanted because of objects that existed before the start, as in controller-runtime: a new
object does not wait behind thousands of old ones. A priority from the controller's own function takes its place."""


def safe_priority(controller: str, priority: Callable[[Key], int] | None) -> Callable[[Key], int]:
    """Return a user's priority function as one that never fails: a wrong priority is better than a lost change."""

    def priority_of(key: Key) -> int:
        if priority is None:
            return 0
        try:
            return int(priority(key))
        except CALLBACK_ERRORS as error:
            _log.error(
                "the priority function failed",
                controller=controller,
                namespace=key.namespace,
                name=key.name,
                exception=traceback_text(error),
            )
            return 0

    return priority_of
