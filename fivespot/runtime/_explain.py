"""Errors of a user's function, as one line for a status or for the author of a request."""

from __future__ import annotations

from contextlib import suppress
from http import HTTPStatus
from operator import attrgetter
from typing import Any, Final

from fivespot.runtime._redaction import redact
from fivespot.runtime.errors import AlreadyExistsError, FivespotError, ProtocolError
from fivespot.runtime.objects import Condition, replace
from fivespot.runtime.telemetry.logs import error_text

_LONGEST: Final = 1000


class MisuseError(TypeError, ValueError):
    """A user's function broke a rule of the runtime. The text names the remedy, and holds nothing secret."""


class NameTakenError(AlreadyExistsError):
    """Another object has the name of a child. The text has only names, in a command that redaction would break."""


def leaf_errors(error: BaseException) -> list[BaseException]:
    """Return the errors inside nested exception groups; the error itself if it is no group.

    Of the errors of a task group, the first is the cause: it has cancelled the other tasks.
    """
    if isinstance(error, BaseExceptionGroup):
        return [leaf for inner in error.exceptions for leaf in leaf_errors(inner)]
    return [error]


def explain(error: BaseException, *expected: type[Exception]) -> str:
    """Give the text of fivespot's errors and of the expected types.

    Others may hold secrets, and show only their type and their HTTP status.
    """
    error = leaf_errors(error)[0]
    if not isinstance(error, (FivespotError, MisuseError, *expected)):
        return f"unexpected {type(error).__name__}{_http_status(error)}; see the log of the controller"
    cause: Any = error.__cause__ if isinstance(error, ProtocolError) else error
    if type(cause).__module__.startswith("pydantic_core") and hasattr(cause, "errors"):
        # Its own text has several lines, and quotes the input.
        problems = cause.errors()
        text = "; ".join(f"{'.'.join(map(str, each['loc']))}: {each['msg']}".removeprefix(": ") for each in problems)
        text = redact(text)
    elif isinstance(error, NameTakenError):
        text = str(error)
    else:
        text = error_text(error)
    return " ".join(text.split())[:_LONGEST]


def _http_status(error: BaseException) -> str:
    """Describe the HTTP status in an error of aiohttp, urllib, httpx or requests; "" for other errors."""
    for path in ("status", "response.status_code"):
        # The attribute may be a property, which can raise anything.
        with suppress(Exception):
            if (code := attrgetter(path)(error)) in range(300, 600):
                # The server's own phrase could be any text.
                phrase = next((f" {each.phrase}" for each in HTTPStatus if each == code), "")
                return f" (HTTP {code:d}{phrase})"
    return ""


def redact_condition(condition: Condition) -> Condition:
    """Return a user's condition without credentials: its message may quote an error that the function caught."""
    message = redact(condition.message, failure=condition.status != "True")
    return condition if message == condition.message else replace(condition, message=message)
