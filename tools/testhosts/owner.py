"""The owner of a lent test host, who sits down and starts a program."""

from __future__ import annotations

import time
from functools import partial
from typing import Any

from controlplane import select
from fivespot.api import names
from fivespot.runtime import find_condition
from fivespot.runtime.objects import parse_rfc3339
from harness import MANAGER_USER
from harness.wait import eventually

from .cluster import NAMESPACE, HostCluster

PROGRAM = "trading-application"
"""Longer than the kernel keeps of a name."""

_until = partial(eventually, timeout=120, poll=0.25)
_RUN = "date +%s.%N >/tmp/started; exec"


class Owner:
    """Of one host, by default the first, whose ScheduledMachine has the host's name."""

    def __init__(self, cluster: HostCluster, host: int = 0) -> None:
        self._plane, self._host = cluster.plane, cluster.hosts[host]
        self._host.run(f"cp /bin/sleep /tmp/{PROGRAM}; mkfifo /tmp/go")

    @property
    def status(self) -> dict[str, Any]:
        """That of the ScheduledMachine."""
        found = self._plane.api.get(names.API_VERSION, names.KIND, self._host.name, NAMESPACE)
        return dict(found.get("status", {}))

    def await_agent(self) -> None:
        """Wait until the host has joined and its agent has confirmed the list."""

        def armed() -> bool:
            return (find_condition(self.status.get("conditions"), "ReclaimArmed") or {}).get("status") == "True"

        _until(armed, what="the agent confirms")

    def sit_down(self, *, by_exec: bool, after: float = 0.0, command: str = "") -> float:
        """Start the program; return the seconds until the API server received the deletion of the Machine.

        :param by_exec: a shell that the agent has already seen turns into the program.
        :param after: seconds to wait first.
        :param command: another program of the host, with its arguments.
        """
        self._host.run("rm -f /tmp/started")
        run = f"{_RUN} {command}" if command else f"{_RUN} /tmp/{PROGRAM} 600"
        if by_exec:
            self._start(f"read line </tmp/go; {run}")
            time.sleep(2)
        time.sleep(after)
        mark = self._plane.audit_log.mark()
        if by_exec:
            self._host.run("echo >/tmp/go")
        else:
            self._start(run)

        def deletions() -> list[dict[str, Any]]:
            return select(
                self._plane.audit(since=mark), user=MANAGER_USER, verbs="delete", resource="machines", code=200
            )

        [first, *_] = _until(deletions, what="the Machine is deleted")
        return parse_rfc3339(first["requestReceivedTimestamp"]).timestamp() - float(self._host.run("cat /tmp/started"))

    def leave(self) -> None:
        """Wait until the machine is gone, and end the program."""
        _until(lambda: self.status["phase"] == "Inactive", what="the machine is gone")
        self._host.run("kill $(cat /tmp/pid)")

    def _start(self, script: str) -> None:
        self._host.run(f"sh -c '{script}' </dev/null >/dev/null 2>&1 & echo $! >/tmp/pid")
