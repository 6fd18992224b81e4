"""An outage of the management cluster, which all hosts of a night go through together."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from enum import StrEnum
from threading import Barrier

from controlplane import ControlPlane
from harness import ManagerProcess

from .lending import Lending


class Down(StrEnum):
    """The program that is killed."""

    MANAGER = "manager"
    API_SERVER = "API server"


class Outage:
    """It begins when every host is ready for it, and ends when the last one has passed its deadline."""

    def __init__(self, down: Down, hosts: int, plane: ControlPlane, manager: ManagerProcess) -> None:
        self._down = down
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
        lending.api_is_up = True

    def abort(self) -> None:
        """Fail the cases that would wait for one that has failed."""
        for barrier in (self._joined, self._begin, self._end):
            barrier.abort()
