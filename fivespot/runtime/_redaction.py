"""Removes credentials from the texts that reach a status, an event, a log or a trace.

Caches and the client note each Secret that they hand out. Nothing is decoded until there is a text to redact.
"""

from __future__ import annotations

import base64
import json
import re
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from functools import lru_cache
from itertools import islice
from typing import Final
from urllib.parse import quote, quote_plus, unquote

import msgspec

from fivespot.runtime.objects import Object

HIDDEN: Final = "(hidden)"

_SHORTEST: Final = 4
"""Values with fewer characters are not searched for, because they occur in any text."""
_SHORTEST_LINE: Final = 16
"""The same for one line of a file, whose short lines are syntax."""
_LONGEST_IN_URL: Final = 2048
_FEW_SECRETS: Final = 32
"""The number of Secrets that are decoded for a text that reports no failure. A run may have listed thousands."""
_MOST_SECRETS: Final = 10_000
_MOST_SPELLINGS: Final = 100_000
"""These two bound the memory of a task that reads Secrets for months."""
_GO_JSON_ESCAPES: Final = str.maketrans({"&": r"\u0026", "<": r"\u003c", ">": r"\u003e"})

# A password may hold a slash that nobody escaped, but digits between a colon and a slash are a port.
_USER_PART: Final = re.compile(r'://(?:[^\s"/?:\[]*:(?!\d+[/?])([^\s"]{0,2048})|[^\s"/?]+)@')
# Some libraries quote a URL without its scheme and host, so a parameter is found by its own form.
_PARAMETER: Final = re.compile(r'([?&][\w.%$~\[\]-]+=)([^\s"&]+)')
_QUERY_WITHOUT_NAME: Final = re.compile(r"""(://[^\s"?]{1,2048}\?)([\w.%~+/-]++=*+)(?=[\s"'&#),:>]|$)""")
_CREDENTIAL_NAME: Final = re.compile(r"key|token|secret|pass|pwd|auth|sig|credential|session|code|jwt", re.IGNORECASE)
_AUTHORIZATION: Final = re.compile(r"\b(Bearer|Basic) (?![a-z]+[.,]?(?:\s|$))[\w.~+/=-]{8,}")
# pydantic cuts the middle out of a long input, so that a search for the whole value does not find it.
_PYDANTIC_INPUT: Final = re.compile(r"(?<=input_value=).{1,200}?(?=, input_type=)")


class SecretsRead(msgspec.Struct):
    """The Secrets that one run, task or lifespan has read. Both dictionaries are sets that keep their order."""

    undecoded: dict[bytes, None] = {}
    spellings: dict[str, None] = {}

    def decode(self) -> None:
        """Replace the JSON of each Secret with the ways in which a text may spell its values."""
        for raw in list(self.undecoded):
            self.spellings.update(dict.fromkeys(_spellings_in(raw)))
            self.undecoded.pop(raw, None)
        excess = max(len(self.spellings) - _MOST_SPELLINGS, 0)
        for oldest in list(islice(self.spellings, excess)):
            self.spellings.pop(oldest, None)


secrets_read: ContextVar[SecretsRead | None] = ContextVar("secrets_read", default=None)
"""Set anew by whatever calls a user's function. The tasks and threads that the function starts share the value."""
lifespan_secrets: ContextVar[SecretsRead | None] = ContextVar("lifespan_secrets", default=None)
"""Those of the controller's lifespan, which may have put a token into a session that every run uses."""


def note_secrets(secrets: Iterable[Object]) -> None:
    """Remember that the current run has read these Secrets."""
    read = secrets_read.get()
    if read is None:
        return
    if len(read.undecoded) > _MOST_SECRETS:
        read.decode()
    for secret in secrets:
        read.undecoded[secret.raw] = None


@contextmanager
def names_only() -> Iterator[None]:
    """Do not search for Secrets' values in texts that the runtime makes from the names of objects and fields.

    A Secret often holds a harmless value such as the name of a database, after which the children are named too.
    """
    run_token = secrets_read.set(None)
    lifespan_token = lifespan_secrets.set(None)
    try:
        yield
    finally:
        secrets_read.reset(run_token)
        lifespan_secrets.reset(lifespan_token)


def redact(text: str, *, failure: bool = True) -> str:
    """Hide the values of the Secrets that the run has read, and credentials in URLs. Call it before cutting a text.

    :param failure: whether the text reports one, and so loses every value of a URL's query. Another text may have a
        link for people, and loses only the parameters whose names suggest a credential.
    """
    for read in (secrets_read.get(), lifespan_secrets.get()):
        if read is not None and (read.undecoded or read.spellings):
            if failure or len(read.undecoded) <= _FEW_SECRETS:
                read.decode()
            text = _without_values(text, read)
    if "@" in text:
        text = _USER_PART.sub(f"://{HIDDEN}@", text)
    if "?" in text:
        if failure:
            text = _QUERY_WITHOUT_NAME.sub(_hide_parameter, text)
        text = _PARAMETER.sub(_hide_parameter if failure else _hide_credential_parameter, text)
    return _AUTHORIZATION.sub(rf"\1 {HIDDEN}", text) if failure else text


def _without_values(text: str, read: SecretsRead) -> str:
    # A copy is searched, because a thread of the run may log at the same time.
    found = [spelling for spelling in list(read.spellings) if spelling in text]
    # The longest goes first, since one value may be a part of another.
    for spelling in sorted(found, key=len, reverse=True):
        text = text.replace(spelling, HIDDEN)
    return _PYDANTIC_INPUT.sub(HIDDEN, text)


def _hide_parameter(parameter: re.Match[str]) -> str:
    value = parameter[2].rpartition(HIDDEN)[2]
    # The punctuation after a URL belongs to the sentence around it.
    punctuation = value[len(value.rstrip("'),.:;>]")) :]
    return parameter[1] + HIDDEN + punctuation


def _hide_credential_parameter(parameter: re.Match[str]) -> str:
    return _hide_parameter(parameter) if _CREDENTIAL_NAME.search(parameter[1]) else parameter[0]


class _Secret(msgspec.Struct):
    data: dict[str, bytes | None] | None = None


@lru_cache(maxsize=_FEW_SECRETS)
def _spellings_in(raw: bytes) -> frozenset[str]:
    try:
        data = msgspec.json.decode(raw, type=_Secret).data or {}
    except (msgspec.DecodeError, ValueError, RecursionError):
        # An informer's projection may have given the object another shape.
        return frozenset()
    return frozenset(each for value in data.values() if value for each in _spellings(value) if len(each) >= _SHORTEST)


def _spellings(value: bytes) -> Iterator[str]:
    """Yield a value as it is stored, as Python, Go, JSON and URLs escape it, and the parts that are used alone."""
    yield base64.b64encode(value).decode()
    # A value that was made from a file ends with a newline, which programs strip.
    value = value.strip()
    text = value.decode(errors="replace")
    yield from (text, " ".join(text.split()), repr(value)[2:-1], repr(text)[1:-1], json.dumps(text)[1:-1])
    # Go, and so the API server, leaves letters outside ASCII as they are.
    quoted = json.dumps(text, ensure_ascii=False)[1:-1]
    yield from (quoted, quoted.translate(_GO_JSON_ESCAPES))
    # Python escapes an apostrophe only if the text around the value has a double quote.
    yield repr(f'"{text}')[2:-1]
    if len(value) <= _LONGEST_IN_URL:
        yield from (quote(value), quote(value, safe=""), quote(value, safe="/:@!$&'()*+,;="), quote_plus(value))
    yield from (line for line in map(str.strip, text.splitlines()) if len(line) >= _SHORTEST_LINE)
    for password in _USER_PART.findall(text):
        yield from (password, unquote(password))
