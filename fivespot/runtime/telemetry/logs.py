"""Structured logs: one line a record, as JSON or as text, with credentials redacted."""

from __future__ import annotations

import json
import logging
import re
import sys
import traceback
import warnings
from collections import OrderedDict
from collections.abc import Callable, Hashable, Mapping, MutableMapping
from datetime import datetime
from functools import lru_cache, partial
from typing import Any, BinaryIO, Literal

import msgspec
import structlog

from fivespot.runtime._redaction import redact
from fivespot.runtime._url_redaction import HIDDEN
from fivespot.runtime.clock import SystemClock
from fivespot.runtime.objects import rfc3339_micro

from .log_output import line_writer
from .own_code import OWN_INFO, is_shown

LogFormat = Literal["json", "text"]

_SECRET_KEY = re.compile(r"token|passw|secret|authorization|credential|private_?key|client_?key|cookie", re.IGNORECASE)
_SECRET_VALUE = re.compile(r"(?i)\b(bearer|basic)\s+[A-Za-z0-9._~+/=-]{6,}")
_OBJECT_BODY = frozenset(
    {"spec", "bootstrapSpec", "infrastructureSpec", "bootstrap_spec", "infrastructure_spec", "body"}
)
_IDENTITY = frozenset({"time", "level", "logger", "controller", "kind", "namespace", "name", "object", "reconcile_id"})
"""Fields by which lines are found. They stay when a Secret has the same value, as a token's has its namespace."""
_DEPTH = 4
"""Depth to which nested values are searched for credentials."""

_LEVELS = (logging.CRITICAL, logging.ERROR, logging.WARNING, logging.INFO)
_PLAIN = re.compile(r"[^\s\"=\x00-\x1f\x7f]+")
_encoder = msgspec.json.Encoder(enc_hook=str)


def configure_logging(
    format: LogFormat = "json",
    verbosity: int = 0,
    *,
    stream: BinaryIO | None = None,
    now: Callable[[], datetime] | None = None,
) -> None:
    """Configure structlog for the process, and route the standard library's log records to it.

    Fields of every line: ``time`` (RFC 3339, UTC, microseconds), ``level``, ``logger``, ``msg``; then the fields of
    the record. Exceptions become one ``exception`` field. Of the standard library's records, the program's own are
    shown from info up, and those of other packages from warning up, unless their logger has a level.

    Logging never fails because of the stream, and never waits for its reader: up to 1 MiB of lines wait for one that is
    behind, and further ones are dropped and counted in a line of their own.

    :param verbosity: 0 logs info and above, 1 and more debug as well.
    :param stream: binary stream to write to; standard error when None.
    :param now: the wall clock.
    """
    level = logging.DEBUG if verbosity > 0 else logging.INFO
    stamp, render = _Stamp(now or SystemClock().now), render_json if format == "json" else render_text

    def dropped(lines: int) -> bytes:
        record = {"level": "warning", "event": "log lines were dropped because nobody read them", "lines": lines}
        return render(None, "warning", stamp(None, "warning", record)) + b"\n"

    # There is no standard error in a process that was started with it closed.
    stream = stream or getattr(sys.stderr, "buffer", None)
    write = line_writer(stream, dropped) if stream is not None else lambda line: None
    structlog.configure(
        processors=[
            structlog.contextvars.merge_contextvars,
            structlog.processors.add_log_level,
            stamp,
            _exception_text,
            hide_credentials,
            render,
        ],
        wrapper_class=structlog.make_filtering_bound_logger(level),
        logger_factory=partial(_Lines, write),
        cache_logger_on_first_use=True,
    )
    root = logging.getLogger()
    for handler in [handler for handler in root.handlers if isinstance(handler, _Bridge)]:
        root.removeHandler(handler)
    root.addHandler(_Bridge())
    root.setLevel(OWN_INFO)
    _filter_root_handlers()
    if not sys.warnoptions:
        warnings.simplefilter("default")
    logging.captureWarnings(True)


class ClientLogger:
    """Logs through structlog once that is configured, and until then through the standard library.

    structlog's default prints every level to standard output; the standard library's, warnings to standard error.
    """

    def __init__(self, name: str) -> None:
        self._configured = structlog.get_logger(name)
        self._name = name

    def __getattr__(self, level: str) -> Any:
        if structlog.is_configured():
            return getattr(self._configured, level)
        render = structlog.processors.KeyValueRenderer(key_order=["event"])
        return getattr(structlog.wrap_logger(logging.getLogger(self._name), processors=[render]), level)


def traceback_text(error: BaseException) -> str:
    """The traceback as text without credentials, for the ``exception`` field of a record.

    Records of the runtime carry this instead of ``exc_info``: structlog's default renderer prints local variables where
    ``rich`` is installed, and credentials are among them.
    """
    return redact("".join(traceback.format_exception(error)).rstrip())


def error_text(error: BaseException) -> str:
    """The message of an error of user code, without credentials. Its ``__str__`` may fail too."""
    try:
        return redact(str(error))
    except Exception:
        return "(str() of the error failed)"


class LogLimiter:
    """Allows one record per key and ``interval``, and counts the suppressed ones.

    :param interval: seconds between two records of one key.
    :param size: keys remembered; the least recently seen are dropped first.
    """

    def __init__(self, interval: float, *, size: int = 1024) -> None:
        self._interval = interval
        self._size = size
        self._keys: OrderedDict[object, tuple[float, int]] = OrderedDict()

    def allow(self, key: object, at: float) -> int | None:
        """Number of records of the key suppressed since the last one, or None when this one has to be suppressed.

        :param at: now, in seconds of a monotonic clock.
        """
        last = self._keys.pop(key, None)
        if last is not None and at - last[0] < self._interval:
            self._keys[key] = (last[0], last[1] + 1)
            return None
        self._keys[key] = (at, 0)
        while len(self._keys) > self._size:
            self._keys.popitem(last=False)
        return last[1] if last is not None else 0


def hide_credentials(logger: object, method: str, event: MutableMapping[str, Any]) -> MutableMapping[str, Any]:
    """Redact values whose name or form suggests a credential, and bodies of objects (a structlog processor)."""
    failure = method not in {"debug", "info"}
    for name, value in event.items():
        if name in _IDENTITY and type(value) is str and " " not in value and "://" not in value:
            continue
        event[name] = HIDDEN if _hides(name) else _without_credentials(value, _DEPTH, failure or name == "error")
    return event


def render_json(logger: object, method: str, event: MutableMapping[str, Any]) -> bytes:
    """Render one JSON object. Never raises: values that JSON cannot hold are rendered as text."""
    ordered = _ordered(event)
    try:
        return _encoder.encode(ordered)
    except Exception:
        safe = {str(name): _text_of(value) for name, value in ordered.items()}
        return json.dumps(safe, ensure_ascii=True).encode()


def render_text(logger: object, method: str, event: MutableMapping[str, Any]) -> bytes:
    """Render ``time level msg name=value ...``; values with spaces or control characters are quoted as JSON."""
    ordered = _ordered(event)
    stamp, level, name, message = (str(ordered.pop(field, "")) for field in ("time", "level", "logger", "msg"))
    if not message.isprintable():
        message = json.dumps(message)
    words = [stamp, f"{level.upper():<7}", message]
    if name:
        ordered = {"logger": name, **ordered}
    for field, value in ordered.items():
        words.append(f"{_word(field)}={_word(value if isinstance(value, str) else _text_of(value))}")
    return " ".join(words).encode("utf-8", "backslashreplace")


def _word(text: str) -> str:
    return text if _PLAIN.fullmatch(text) and text.isprintable() else json.dumps(text)


def _ordered(event: MutableMapping[str, Any]) -> dict[str, Any]:
    first = {
        "time": event.pop("time", ""),
        "level": event.pop("level", ""),
        "logger": event.pop("logger", ""),
        "msg": event.pop("event", ""),
    }
    if not first["logger"]:
        del first["logger"]
    return first | dict(event)


def _text_of(value: object) -> str:
    try:
        return _encoder.encode(value).decode() if isinstance(value, (Mapping, list, tuple)) else str(value)
    except (TypeError, ValueError, RecursionError):
        return ascii(value)
    except Exception:
        # A ``__str__`` of user code may raise anything.
        return f"<{type(value).__name__}>"


@lru_cache(maxsize=1024)
def _hides(name: Hashable) -> bool:
    return isinstance(name, str) and (name in _OBJECT_BODY or _SECRET_KEY.search(name) is not None)


def _without_credentials(value: Any, depth: int, failure: bool) -> Any:
    if isinstance(value, str):
        value = redact(value, failure=failure)
        # Nearly every value has neither word, which is much faster to find out without the expression.
        folded = value.casefold()
        return _SECRET_VALUE.sub(rf"\1 {HIDDEN}", value) if "bearer" in folded or "basic" in folded else value
    if value is None or isinstance(value, (int, float)):
        return value
    if depth and isinstance(value, Mapping):
        return {k: HIDDEN if _hides(k) else _without_credentials(v, depth - 1, failure) for k, v in value.items()}
    if depth and isinstance(value, (list, tuple)):
        return [_without_credentials(item, depth - 1, failure) for item in value]
    # Any other object, such as an error or a URL, is rendered as text later.
    text = _text_of(value)
    redacted = redact(text, failure=failure or isinstance(value, BaseException))
    return value if redacted == text else redacted


class _Stamp:
    def __init__(self, now: Callable[[], datetime]) -> None:
        self._now = now

    def __call__(self, logger: object, method: str, event: MutableMapping[str, Any]) -> MutableMapping[str, Any]:
        event["time"] = rfc3339_micro(self._now())
        name = getattr(logger, "name", "")
        if name:
            event.setdefault("logger", name)
        return event


def _exception_text(logger: object, method: str, event: MutableMapping[str, Any]) -> MutableMapping[str, Any]:
    info = event.pop("exc_info", None)
    if info is True:
        info = sys.exc_info()[1]
    elif isinstance(info, tuple):
        info = info[1]
    if isinstance(info, BaseException):
        event["exception"] = traceback_text(info)
    return event


class _Lines:
    """A named logger that writes rendered lines."""

    def __init__(self, write: Callable[[bytes], None], name: object = "", *_: object) -> None:
        self.name = str(name)
        self._write = write

    def msg(self, line: bytes) -> None:
        self._write(line + b"\n")

    debug = info = warning = warn = error = critical = fatal = exception = log = msg


def _filter_root_handlers() -> None:
    for handler in logging.getLogger().handlers:
        handler.addFilter(is_shown)


class _Bridge(logging.Handler):
    """Forwards records of the standard library to structlog."""

    def handle(self, record: logging.LogRecord) -> bool:
        # A handler that the program has added since comes after this one, and must not get libraries' records either.
        _filter_root_handlers()
        return super().handle(record)

    def emit(self, record: logging.LogRecord) -> None:
        logger = structlog.get_logger(record.name)
        try:
            message = record.getMessage()
        except Exception:
            message = str(record.msg)
        level = next((known for known in _LEVELS if record.levelno >= known), logging.DEBUG)
        logger.log(level, message.strip(), exc_info=record.exc_info or None)
