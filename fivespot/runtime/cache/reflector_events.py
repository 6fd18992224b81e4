"""The events that the state machine of :mod:`.reflector_state` takes, and the effects that it asks for."""

from __future__ import annotations

from typing import TypeAlias

import msgspec

from fivespot.runtime.client import WatchEnd


class Begin(msgspec.Struct, frozen=True):
    """The reflector was started."""


class PageRead(msgspec.Struct, frozen=True):
    """A page was taken in; ``token`` is "" for the last."""

    version: int
    token: str


class ListFailed(msgspec.Struct, frozen=True):
    """A page could not be fetched or decoded."""

    error: Exception


class InitialEnd(msgspec.Struct, frozen=True):
    """The bookmark arrived that ends a streaming list."""

    version: int


class StreamStalled(msgspec.Struct, frozen=True):
    """A streaming list did not end within its limits."""


class WatchOver(msgspec.Struct, frozen=True):
    """A watch ended or could not be opened.

    :param received: events and bookmarks that it brought.
    :param lasted: seconds since it was open; 0 if it never was.
    :param version: the version reached.
    :param silent: seconds for which it had brought nothing at its end.
    """

    end: WatchEnd
    error: Exception | None
    received: int
    lasted: float
    version: int
    opened: bool = True
    silent: float = 0.0


class VersionRead(msgspec.Struct, frozen=True):
    """The server has told its newest version."""

    version: int


class TimerFired(msgspec.Struct, frozen=True):
    """The wait has ended."""


class KindChanged(msgspec.Struct, frozen=True):
    """The definition of the resource changed: it may be served now."""


class HistoryRewound(msgspec.Struct, frozen=True):
    """The answer to a write proves that the version reached belongs to a history that the server no longer has."""


class StopAsked(msgspec.Struct, frozen=True):
    """The reflector is no longer wanted."""


Event: TypeAlias = (
    Begin
    | PageRead
    | ListFailed
    | InitialEnd
    | StreamStalled
    | WatchOver
    | VersionRead
    | TimerFired
    | KindChanged
    | HistoryRewound
    | StopAsked
)


class FetchPage(msgspec.Struct, frozen=True):
    """Fetch a page; with an empty token what was read of the list before is void."""

    token: str


class Commit(msgspec.Struct, frozen=True):
    """Swap in the list, which is complete."""

    version: int


class OpenWatch(msgspec.Struct, frozen=True):
    """Open a watch at a version; None asks for a streaming list first.

    :param seconds: after which the server is to end it; None for the usual time.
    """

    version: int | None
    seconds: float | None = None


class ReadVersion(msgspec.Struct, frozen=True):
    """Ask the server for its newest version, with a list of one object."""


class Follow(msgspec.Struct, frozen=True):
    """Go on with the watch that is open."""


class Rest(msgspec.Struct, frozen=True):
    """Wait. A wait for a resource that is not served ends early when a change of its definition is seen."""

    seconds: float
    until_served: bool = False


Effect: TypeAlias = FetchPage | Commit | OpenWatch | ReadVersion | Follow | Rest
