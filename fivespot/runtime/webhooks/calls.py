"""Calls of a user's function on an object in a review, and what its errors mean to the caller."""

from __future__ import annotations

import asyncio
import inspect
from collections.abc import Callable
from typing import Any, Final, TypeVar

import structlog

from fivespot.runtime._explain import explain, leaf_errors
from fivespot.runtime._redaction import SecretsRead, secrets_read
from fivespot.runtime.errors import ApiError, ProtocolError, TerminalError
from fivespot.runtime.objects import Head, Object
from fivespot.runtime.objects.object import read_view
from fivespot.runtime.overrun import OverrunWatch
from fivespot.runtime.telemetry.logs import traceback_text

T = TypeVar("T")

REFUSALS: Final = (ValueError, TerminalError, ProtocolError)
"""The errors by which a function or its model says no; any other is a failure of the webhook."""

_log = structlog.get_logger(__name__)


def read(raw: bytes, model: type[T], name: str) -> T:
    """Read an object that may not be stored yet, and so have no uid.

    :raises ProtocolError: it does not fit the model.
    """
    return read_view(Object(raw, Head("", name, "", 0)), model)


async def call(function: Callable[..., Any], *arguments: object, seconds: float | None = None) -> Any:
    """Call a function, or a coroutine function with a time limit."""
    secrets_read.set(SecretsRead())
    result = function(*arguments)
    if result is None or not inspect.isawaitable(result):
        return result
    async with asyncio.timeout(seconds) as limit:
        with OverrunWatch(limit, function=f"webhook {getattr(function, '__name__', '')}"):
            return await result


def refusal(error: BaseException, path: str) -> dict[str, Any]:
    """Build the Status for an error. One that is not meant as a refusal is logged, and named by its type only."""
    if isinstance(error, REFUSALS):
        return {"status": "Failure", "code": 403, "reason": "Forbidden", "message": explain(error, ValueError)}
    _log.error("a webhook failed", path=path, exception=traceback_text(error))
    cause = leaf_errors(error)[0]
    if isinstance(cause, TimeoutError):
        message = "the webhook did not finish in time"
    elif isinstance(cause, ApiError):
        # The text of a failed request names objects that the author of this one may not be allowed to see.
        message = f"a request of the webhook got {cause.status}"
    else:
        message = explain(cause, ValueError)
    return {"status": "Failure", "code": 500, "reason": "InternalError", "message": message}
