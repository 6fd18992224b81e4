"""A simulated server that outlasts its Machines, with an imitation of the guard. No I/O.

The guard is a script on the server that stops the kubelet and the Pods at the deadline. Its receipt reports that.
API objects say what the cluster believes. :attr:`SimulatedHost.running` says what ``ps`` on the server would show.
"""

from __future__ import annotations

from collections.abc import Callable
from datetime import datetime, timedelta
from typing import Final, Literal

from fivespot.contract.guard import STOP_NEVER, STOP_NOW, Receipt, StopCause, read_time_label
from fivespot.guard import NOT_CLEANED_UP, TAKEN_BACK
from fivespot.lending.guard_marks import GuardMark

HostFault = Literal["sshd down", "cut off", "off"]
"""Under each the provider can neither join nor clean up. Under the last two the cluster hears nothing of the host."""

_KILL_DELAY: Final = timedelta(seconds=10)
"""The time between the guard's SIGTERM and its SIGKILL."""


class SimulatedHost:
    """One server. Its guard goes by the clock alone, so it acts while every controller and the API server are down.

    :ivar node: the Node of the last join, until a clean-up reaches the server.
    :ivar silent_since: since when the cluster has not heard of it.
    """

    def __init__(self, now: Callable[[], datetime], changed: Callable[[], None]) -> None:
        self._now = now
        self._changed = changed
        self.node = ""
        self.fault: HostFault | None = None
        self.silent_since: datetime | None = None
        self._guard: GuardMark | None = None
        self._scheduled_stop: Receipt | None = None
        self._refused_window: datetime | None = None
        self._refused_node = ""

    # What a test does and sees

    @property
    def running(self) -> bool:
        """Whether the kubelet and the cluster's containers run."""
        return bool(self.node) and self.fault != "off" and self.receipt is None

    @property
    def guarded(self) -> bool:
        return self._guard is not None

    @property
    def free_at(self) -> datetime | None:
        """When the guard has stopped all Pods, or is scheduled to have done so."""
        return None if self._scheduled_stop is None else self._scheduled_stop.at

    @property
    def receipt(self) -> Receipt | None:
        return (
            self._scheduled_stop
            if self._scheduled_stop is not None and self._scheduled_stop.at <= self._now()
            else None
        )

    def fail(self, fault: HostFault) -> None:
        """Begin a fault, in place of any other."""
        self.fault = fault
        self.silent_since = None if fault == "sshd down" else self.silent_since or self._now()
        self._changed()

    def recover(self) -> None:
        """End the fault. A server that was off boots, and runs the cluster's jobs again unless its guard forbids it."""
        self.fault = None
        self.silent_since = None
        self._changed()

    def take_back(self) -> None:
        """Stop the Pods now, and refuse to join again in this window, as ``fivespot-host take-back`` does.

        It does nothing on a server that is off, free or without a guard.
        """
        if self._guard is not None and self.running:
            self._refused_window = self._guard.window_start
            self._stop_at(self._now(), StopCause.TAKE_BACK)
            self._changed()

    # What the provider and the cluster do

    def check_clean(self, node: str) -> str:
        """Begin a join that expects a clean server; return why it is refused, or "".

        The node of an earlier join is cleaned up, and every further try of this join is refused too.
        """
        if self.fault is not None:
            return ""
        if self.node not in ("", node):
            self.clean_up()
            self._refused_node = node
        return _refusal(NOT_CLEANED_UP) if node == self._refused_node else ""

    def join(self, node: str, guard: GuardMark | None) -> str:
        """Run bootstrap data, in place of whatever is left of an earlier join; return why that failed, or ""."""
        if node == self.node:
            return ""
        if self.fault is not None:
            return "the host cannot be reached over SSH"
        if guard is not None and guard.window_start == self._refused_window:
            return _refusal(TAKEN_BACK)
        if guard is not None and self.guarded and self.running:
            return "another lending still runs on this host"
        self.node = node
        self._guard = guard
        self._scheduled_stop = None
        if guard is not None and guard.stop_time is not None:
            self._stop_at(guard.stop_time + _KILL_DELAY, StopCause.DEADLINE)
        self._changed()
        return ""

    def clean_up(self) -> None:
        """Reset the server if the provider can reach it. As with k0smotron, nobody is told if it cannot."""
        if self.fault is None:
            self.node = ""
            self._guard = None
            self._scheduled_stop = None

    def hear(self, label: str | None) -> None:
        """Apply the Node's label ``stop-at``. An absent one is ignored, and a stop that has begun goes on."""
        now = self._now()
        if self.silent_since is not None or (
            self._scheduled_stop is not None and self._scheduled_stop.at - _KILL_DELAY <= now
        ):
            return
        if label == STOP_NEVER:
            self._scheduled_stop = None
        elif label == STOP_NOW:
            self._stop_at(now + _KILL_DELAY, StopCause.DRAINED)
        elif (time := read_time_label(label)) is not None:
            self._stop_at(max(time, now) + _KILL_DELAY, StopCause.DEADLINE)

    def _stop_at(self, free: datetime, cause: StopCause) -> None:
        if self._guard is not None:
            self._scheduled_stop = Receipt(at=free.replace(microsecond=0), cause=cause, lending=self._guard.lending)


def _refusal(status: int) -> str:
    return f"failed to run command: Process exited with status {status}"
