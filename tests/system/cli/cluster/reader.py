"""A reader who pastes advice into a shell: the real kubectl, on the system in virtual time."""

from __future__ import annotations

import asyncio
import os
import signal
import subprocess
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from controlplane import build, kubernetes_version
from fivespot.api.scheduledcapacity import SCHEDULED_CAPACITIES
from fivespot.apiserver import kubeconfig, write_kubeconfig
from fivespot.controllers.scheduledmachineset import SETS
from fivespot.runtime import Key
from fivespot.testing.clusterapi import SIMULATED, SIMULATED_REMOTE
from fivespot.testing.clusterapi.core import CLUSTERS, MACHINES
from support.fleet import SCHEDULED_MACHINES, SWITCHES
from support.rig import Rig
from support.transcript import shell_environment

_WATCHED = (
    SCHEDULED_MACHINES,
    SETS,
    SCHEDULED_CAPACITIES,
    SWITCHES,
    CLUSTERS,
    MACHINES,
    SIMULATED.bootstrap,
    SIMULATED.machine,
    SIMULATED_REMOTE.machine,
)
_REAL_SECONDS = 100


@dataclass
class Reader:
    """:param url: at which the terminal's server listens."""

    rig: Rig
    url: str
    home: Path

    def why(self, name: str, having: str) -> str:
        """Return the one command of ``fivespot why`` that has this text."""
        commands = [each["command"] for each in self.rig.json(f"why {name}")["remedies"]]
        assert sum(having in command for command in commands) == 1, commands
        return next(command for command in commands if having in command)

    def doctor(self, check: str, code: str) -> list[str]:
        """Return the commands of the findings and notes with this code."""
        [found] = self.rig.json(f"doctor -n {self.rig.namespace} --check {check}")["checks"]
        return [each["command"] for each in (*found["findings"], *found.get("notes", ())) if each["code"] == code]

    def follow(self, command: str, *concerned: str, wait: float = 120) -> None:
        """Run a command and wait. Whatever has none of the concerned names must be as it was."""
        before = self._others(concerned)
        if command.startswith("fivespot ") and "|" not in command:
            done = self.rig.run(command.removeprefix("fivespot "))
            assert done.exit_code == 0, done.output
        else:
            code, output = self.shell(command)
            assert code == 0, output
        self.rig.wait(wait)
        assert self._others(concerned) == before

    def shell(self, script: str) -> tuple[int, str]:
        """Return the exit code and the output of a script."""
        return self.rig.do(self._serve(script))

    def uid(self, resource, name: str) -> str | None:
        listed = self.rig.do(self.rig.client.list(resource, self.rig.namespace))
        return next((obj.head.uid for obj in listed if obj.head.name == name), None)

    def get(self, resource, name: str) -> dict:
        key = Key(self.rig.namespace if resource.namespaced else "", name)
        return self.rig.do(self.rig.client.get(resource, key)).decode()

    def _others(self, concerned: tuple[str, ...]) -> dict:
        client = self.rig.client
        return {
            (resource.kind, head.name): (head.uid, head.deleting, head.labels, head.annotations, obj.decode()["spec"])
            for resource in _WATCHED
            for obj in self.rig.do(client.list(resource, self.rig.namespace))
            if (head := obj.head).name not in concerned
        }

    async def _serve(self, script: str) -> tuple[int, str]:
        """Virtual time stands still, except while kubectl waits for a deletion, so the machine's speed has no say."""
        config, log = self.home / "kubeconfig", self.home / "output"
        write_kubeconfig(config, kubeconfig(self.url))
        with _started(script, shell_environment(self.home, build(kubernetes_version()).kubectl, config), log) as run:
            for _ in _slowly(_REAL_SECONDS):
                if run.poll() is not None:
                    break
                await asyncio.sleep(0.01 if " delete " in script else 0)
        return run.returncode, log.read_text()


@contextmanager
def _started(script: str, environment: dict[str, str], log: Path) -> Iterator[subprocess.Popen]:
    command = ["bash", "--noprofile", "--norc", "-o", "pipefail", "-ec", script]
    with log.open("w") as output:
        streams = {"stdin": subprocess.DEVNULL, "stdout": output, "stderr": output}
        with subprocess.Popen(command, env=environment, cwd=log.parent, process_group=0, **streams) as process:
            try:
                yield process
            finally:
                if process.poll() is None:
                    os.killpg(process.pid, signal.SIGKILL)


def _slowly(seconds: float) -> Iterator[None]:
    ends = time.monotonic() + seconds
    while time.monotonic() < ends:
        time.sleep(0.002)
        yield
