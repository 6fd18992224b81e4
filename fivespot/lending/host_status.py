"""What status keeps about a lent server itself: ``status.host`` and ``status.unconfirmedHandbacks``. Pure.

``fivespot.api.machine_status`` describes the fields, and :mod:`.host` says how they change.
"""

from __future__ import annotations

from collections.abc import Mapping
from datetime import datetime, timedelta
from enum import StrEnum
from typing import Annotated, Any, Final, TypeAlias, TypeVar

import msgspec

from fivespot.api import Reason, names

_Instant: TypeAlias = Annotated[datetime, msgspec.Meta(tz=True)]
_Word: TypeAlias = Annotated[str, msgspec.Meta(pattern=r"\A[A-Za-z0-9-]{0,64}\Z")]
_YEARS: Final = range(1970, 9000)
"""Other years leave no room for arithmetic."""


class Join(StrEnum):
    """What the provider has last reported of a join that Cluster API does not show as finished."""

    NONE = ""
    UNDER_WAY = "UnderWay"
    """The provider may be running it, or has just finished it."""
    TAKEN_BACK = "TakenBack"
    """The server has refused it, because its owner has taken it back there."""


class LentServer(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True, rename="camel"):
    """The server of one Machine. That of a pool has no name in the spec, and is known by its providerID."""

    machine_uid: _Word = msgspec.field(name="machineUID")
    server: str = ""
    provider_id: str = msgspec.field(default="", name="providerID")
    stop_time: _Instant | None = None
    """When the guard, a script on the server, stops the Pods."""
    stop_time_changed: _Instant | None = None
    """When ``stop_time`` replaced ``former_stop_time``. Both stay while the guard may not have heard of that."""
    former_stop_time: _Instant | None = None
    silent_since: _Instant | None = None
    """Since when the server is unreachable."""
    join_broke_off: bool = False

    def __post_init__(self) -> None:
        if any(isinstance(value, datetime) and value.year not in _YEARS for value in msgspec.structs.astuple(self)):
            raise ValueError("a time is out of range")


class HostStatus(LentServer, frozen=True, kw_only=True):
    """``status.host``: what was observed of the server of the present or last Machine."""

    guarded: bool = False
    unconfirmed_reason: _Word = msgspec.field(default="", name="doubt")
    """Why the hand-back would be unconfirmed if the Machine were gone now; "" if it would not be."""
    join: _Word = ""
    """A value of :class:`Join`."""
    stop_time_advanced: _Instant | None = None
    """When ``stop_time`` was last moved earlier. The guard needs time to learn of that."""
    vacated_time: _Instant | None = None
    vacated_cause: _Word = ""
    window_start: _Instant | None = None
    window_close: _Instant | None = None
    kept_by_owner: bool = False
    """The lending was stopped on the server itself, so it is not lent again in this window."""

    @property
    def silent(self) -> bool:
        """Whether the host is unreachable, and its guard is relied on to stop the Pods."""
        return self.unconfirmed_reason == Reason.HOST_SILENT


class UnconfirmedHandback(LentServer, frozen=True, kw_only=True):
    """A Machine that is gone, and whose server is not known to be free."""

    reason: _Word
    since: _Instant

    @property
    def silent(self) -> bool:
        """Whether the host was unreachable, and its guard is relied on. Otherwise jobs may still run."""
        return self.reason == Reason.HOST_SILENT


_Entry = TypeVar("_Entry", bound=LentServer)


def read_host(status: Mapping[str, Any]) -> HostStatus | None:
    """Read ``status.host``; None if it is absent or damaged."""
    host = _read(status["host"], HostStatus) if "host" in status else None
    if host is None or host.stop_time_advanced is None or host.stop_time_changed is not None:
        return host
    # This form lacks the former stop time. The change is dated before any silence, so the guard may have either time.
    changed = host.stop_time_advanced
    if host.silent_since is not None:
        changed = min(changed, host.silent_since - timedelta(seconds=1))
    return msgspec.structs.replace(host, stop_time_changed=changed)


def read_unconfirmed(status: Mapping[str, Any]) -> tuple[UnconfirmedHandback, ...]:
    """Read ``status.unconfirmedHandbacks``, oldest first, without damaged entries."""
    stored = status.get("unconfirmedHandbacks")
    if not isinstance(stored, list):
        return ()
    return tuple(filter(None, (_read(entry, UnconfirmedHandback) for entry in stored)))


def confirmed_uids(annotations: Mapping[str, str]) -> frozenset[str]:
    """Return the Machines whose hand-back a person has confirmed."""
    return frozenset(uid.strip() for uid in annotations.get(names.ANNOTATION_CONFIRMED, "").split(","))


def _read(stored: object, type_: type[_Entry]) -> _Entry | None:
    try:
        return msgspec.convert(stored, type_)
    except msgspec.ValidationError:
        return None
