"""An outage of the management cluster, which all hosts of a night go through together."""

from __future__ import annotations

import time
from collections.abc import Iterator
from contextlib import contextmanager
from enum import StrEnum
from threading import Barrier

from controlplane import ControlPlane
from harness import ManagerProcess

from .lending import Lending

_STALE_CACHES = 120
"""After an outage, client-go backs off for up to a minute before it watches, and once more before it lists."""


class Down(StrEnum):
    """The program that is killed."""

    MANAGER = "manager"
    API_SERVER = "API server"


class Outage:
    """It begins when every host is ready for it, and ends when the last one has passed its deadline."""

    def __init__(self, down: Down, hosts: int, plane: ControlPlane, manager: ManagerProcess) -> None:
        self._down = down
        self._ended_at = 0.0
        self._joined = Barrier(hosts)
        self._begin = Barrier(hosts, manager.kill if down is Down.MANAGER else plane.kill_apiserver)
        self._end = Barrier(hosts, manager.start if down is Down.MANAGER else plane.restart_apiserver)

    def await_other_hosts(self) -> None:
        self._joined.wait()

    @contextmanager
    def lasting(self, lending: Lending) -> Iterator[None]:
        self._begin.wait()
        lending.api_is_up = self._down is not Down.API_SERVER
        yield
        self._end.wait()
        self._ended_at = time.monotonic()
        lending.api_is_up = True

    def await_fresh_caches(self, lending: Lending) -> None:
        """Wait until the bootstrap provider can tell the next Machine from the last (see the manual's known limits)."""
        if self._down is Down.API_SERVER:
            lending.watch_for(self._ended_at + _STALE_CACHES - time.monotonic())

    def abort(self) -> None:
        """Fail the cases that would wait for one that has failed."""
        for barrier in (self._joined, self._begin, self._end):
            barrier.abort()
