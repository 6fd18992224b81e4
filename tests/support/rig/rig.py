"""The rig: an object that lends, its schedule, its Machine and the system that runs them."""

from __future__ import annotations

import asyncio
import json
import shlex
from collections.abc import Callable, Coroutine, Iterable
from contextlib import suppress
from dataclasses import KW_ONLY, dataclass, field
from datetime import datetime
from typing import Any, TypeVar

from click.testing import CliRunner, Result

from controlplane import ApiError
from fivespot.cli.main import cli
from fivespot.runtime import Client, ConfigError
from fivespot.testing.cluster import EmbeddedCluster, RunningManager
from fivespot.testing.clusterapi import KindFamily
from fivespot.testing.faults import Fault, Rule
from fivespot.testing.system import EmbeddedSystem
from harness.providers import ProviderKind
from support.cluster import unique_name
from support.environment import POLL, Environment
from support.machines import MACHINE, SCHEDULE, machine, reference

from .faults import AGENT, Before, OfManager, Passing
from .handle import Handle, Json, Kind, condition_in, is_deleting, uid, version_and_kind

T = TypeVar("T")

MACHINES = ("cluster.x-k8s.io/v1beta2", "Machine")
BOOTSTRAP = ("bootstrap.cluster.x-k8s.io/v1beta1", "StandInBootstrap")
INFRASTRUCTURE = ("infrastructure.cluster.x-k8s.io/v1beta1", "StandInMachine")
CHILDREN = (MACHINES, BOOTSTRAP, INFRASTRUCTURE)

RUNNING_SECONDS = 60.0
"""The limit until a Machine runs, which takes a second on an idle host. Cluster API tries a connection to a workload
cluster that broke only every 30 seconds."""

_SWITCHES = (SCHEDULE[0], "ManualSchedule")
_NODES = ("v1", "Node")


@dataclass(eq=False)
class Rig(Handle):
    """Drives one object, by default the ScheduledMachine ``web``, and what surrounds it."""

    name: str = "web"
    _: KW_ONLY
    provider: ProviderKind | None = None
    """The kind of schedule whose controller the test plays; without one, the schedule is a ManualSchedule."""
    kind: Kind = MACHINE
    schedule: str | None = "hours"
    """The name of the schedule; None if each machine has one of its own name, which ``create`` creates."""
    defaults: Json = field(default_factory=lambda: {"gracefulShutdownTimeout": "0s"})
    """What ``create`` puts into the spec unless the test says otherwise."""
    family: KindFamily | None = None
    """The simulated kinds under a Cluster API; None for the stand-ins, with which the test plays Cluster API."""
    machines: tuple[str, str] = MACHINES
    wait_cached: Callable[[Json], None] | None = None
    """Waits until the manager's cache has this version of an object."""

    # In memory only.
    system: EmbeddedSystem | None = None
    cluster: EmbeddedCluster | None = None
    manager: Callable[..., Any] | None = None
    """Runs a manager inside ``async with``."""
    running: RunningManager | None = None
    """The manager that was started with the rig."""
    runner: asyncio.Runner | None = None
    """Runs the loop for a test that is not async."""
    probe: Any = None
    """What watches the system for one area of tests, such as a set's ``Witness``."""

    @classmethod
    def on(
        cls, environment: Environment, namespace: str, name: str = "web", *, family: KindFamily | None = None
    ) -> Rig:
        """Return a rig under the real Cluster API, by default with the simulated kinds of the newest contract."""
        return cls(
            environment.api,
            namespace,
            name,
            provider=environment.schedules,
            schedule=None,
            family=family or environment.family,
            machines=environment.machines,
            wait_timeout=RUNNING_SECONDS,
            poll=POLL,
        )

    @property
    def bootstraps(self) -> tuple[str, str]:
        return version_and_kind(self.family.bootstrap) if self.family else BOOTSTRAP

    @property
    def infrastructure(self) -> tuple[str, str]:
        return version_and_kind(self.family.machine) if self.family else INFRASTRUCTURE

    @property
    def children(self) -> tuple[tuple[str, str], ...]:
        return self.machines, self.bootstraps, self.infrastructure

    # Doing -------------------------------------------------------------------------------------------------------

    def create(self, follows: str = "", kind: str = "", /, *, active: bool | None = True, **spec: Any) -> Json:
        """Create it; the arguments are those of :meth:`body`.

        :param active: what a schedule of the machine's own says; None: there is none.
        """
        if self.schedule is None and active is not None:
            self.provider.create(self.namespace, self.name, active=active)
        return self.api.create(self.body(follows, kind, **spec))

    def body(
        self, follows: str = "", kind: str = "", /, *, script: Json | None = None, bootstrap: Json | None = None, **spec
    ) -> Json:
        """Return the object as a person would write it.

        :param follows: the name of another schedule than the rig's.
        :param kind: the kind of that schedule.
        :param script: what happens to the simulated infrastructure machine (``MachineScript`` in camelCase).
        :param bootstrap: what happens to the simulated bootstrap object.
        """
        if self.kind != MACHINE:
            return self._with(self.defaults | spec)
        name = follows or self.schedule or self.name
        played = self.provider and not kind
        given = {
            "schedule": self.provider.reference(name) if played else reference(name=name, kind=kind or _SWITCHES[1])
        }
        if self.family:
            for key, (version, named), inner in (
                ("bootstrapSpec", self.bootstraps, bootstrap),
                ("infrastructureSpec", self.infrastructure, script),
            ):
                given[key] = {"apiVersion": version, "kind": named, "spec": inner or {}}
        return machine(self.name, self.namespace, **(given | self.defaults | spec))

    def bring_up(self, **options: Any) -> Json:
        """Create it, wait until its machine is ready, and return the Machine."""
        self.create(**options)
        return self.wait_ready()

    def active(self, value: Any) -> None:
        """Set the schedule's verdict."""
        name = self.schedule or self.name
        if self.provider:
            self.provider.status(self.namespace, name, active=value)
        else:
            self.of(_SWITCHES, name).edit(enabled=value)

    def pause_cluster(self, *, on: bool) -> None:
        self.of((self.machines[0], "Cluster"), "prod").edit(paused=on)

    def hold_machine(self) -> Json:
        """Put Cluster API's finalizer on the Machine: it then stays, deleting, until :meth:`let_machine_go`.

        Until the manager has seen this change, its writes to the Machine conflict and are repeated. Only a rig with
        ``wait_cached`` waits for that.
        """
        held = self.of(self.machines).patch(metadata={"finalizers": ["machine.cluster.x-k8s.io"]})
        if self.wait_cached is not None:
            self.wait_cached(held)
        return held

    def let_machine_go(self) -> None:
        """Remove the Machine's finalizer, as Cluster API does once the machine is drained and gone."""
        self.of(self.machines).patch(metadata={"finalizers": None})

    def node_ready(self, *, ready: bool = True, node: str = "node-1") -> None:
        """Report the Node's readiness on the Machine, as Cluster API does."""
        condition = {
            "type": "Ready",
            "status": "True" if ready else "False",
            "reason": "Ready" if ready else "NodeNotReady",
            "message": "",
            "lastTransitionTime": "2026-11-01T00:00:00Z",
        }
        self.of(self.machines).patch(status={"phase": "Running", "nodeRef": {"name": node}, "conditions": [condition]})

    # Seeing ------------------------------------------------------------------------------------------------------

    def child(self, kind: Kind) -> Json | None:
        return self.of(kind).find()

    def present(self) -> list[str]:
        """Return the kinds of the children that exist."""
        return [kind[1] for kind in self.children if self.child(kind) is not None]

    def machine(self) -> Json:
        return self.of(self.machines).get()

    def find_machine(self) -> Json | None:
        return self.child(self.machines)

    @property
    def is_up(self) -> bool:
        """Whether there is a Machine that is not being deleted."""
        found = self.find_machine()
        return found is not None and not is_deleting(found)

    def begun(self, machine: Json) -> bool:
        """Whether the shutdown of this Machine has begun: it is going, or gone."""
        found = self.find_machine()
        return found is None or uid(found) != uid(machine) or is_deleting(found)

    def machine_condition(self, type_: str) -> Json:
        return machine_condition(self.machine(), type_)

    @property
    def node_name(self) -> str:
        return self.machine()["status"]["nodeRef"]["name"]

    def node(self, name: str | None = None) -> Json | None:
        """Return a Node, by default the Machine's."""
        return self.of(_NODES, name or self.node_name).find()

    def patch_node(self, **parts: Any) -> None:
        self.of(_NODES, self.node_name).patch(**parts)

    def assert_never_delayed(self) -> None:
        """Check that no creation was delayed as a replacement (B7): that would have been reported."""
        assert self.events("ReplacementDelayed") == []

    # Waiting on a server -----------------------------------------------------------------------------------------

    def wait_phase(self, phase: str, reason: str | None = None, timeout: float | None = None) -> Json:
        """Wait for a phase, and for the reason of condition Ready if one is given; return the status.

        Where the test plays Cluster API, the writes that follow a phase must not fall into what it does or counts
        next. So this also waits for the result of the dry runs, and briefly for a deletion that was announced.
        """

        def check() -> Json:
            status = self.status
            assert status.get("phase") == phase, status
            checked = all(each["reason"] != "NotChecked" for each in status.get("conditions", []))
            assert checked or self.family or self.condition("Paused") or is_deleting(self.get()), status
            assert reason in (None, condition_in(status, "Ready").get("reason")), status
            return status

        status = self.until(check, timeout, what=f"phase {phase} {reason or ''}")
        if reason == "NodeDraining" and not self.family:
            with suppress(AssertionError):
                self.until(lambda: not self.is_up, 2)
        return status

    def wait_ready(self, timeout: float | None = None, *, after: Json | None = None) -> Json:
        """Wait until the machine is reported ready and the Machine runs; return the Machine.

        :param after: the Machine before, if it is to be another one.
        """

        def running() -> Json:
            found = self.machine()
            assert after is None or uid(found) != uid(after), "still the one before"
            assert not is_deleting(found), "it is being deleted"
            assert found.get("status", {}).get("phase") == "Running", found.get("status")
            status = self.status
            assert status.get("ready") is True, status
            assert status["machineRef"]["uid"] == uid(found), status
            return found

        return self.until(_tolerant(running), timeout, what="the machine is ready")

    def wait_deleting(self, reason: str, timeout: float | None = None) -> Json:
        """Wait until the Machine says why its deletion waits."""

        def check() -> Json:
            found = self.machine_condition("Deleting")
            assert found.get("reason") == reason, found
            return found

        return self.until(_tolerant(check), timeout, what=f"the Machine waits for {reason}")

    def wait_seen(self) -> None:
        """Wait until the manager has seen the Machine as it is now: a later change of it is mirrored."""
        node = unique_name("node")
        self.of(self.machines).patch(status={"nodeRef": {"name": node}})
        self.until(lambda: self.status["nodeRef"]["name"] == node, what="a later change of the Machine is mirrored")

    def wait_gone(self, timeout: float | None = None) -> None:
        self.until(lambda: not any(map(self.child, self.children)), timeout, what="all children are gone")

    def wait_made(self, timeout: float | None = None) -> None:
        self.until(lambda: all(map(self.child, self.children)), timeout, what="all children exist")

    # In memory: the manager's requests ---------------------------------------------------------------------------

    @property
    def client(self) -> Client:
        """The product's own client, for code under test that takes one."""
        return self.cluster.client

    def fail(self, fault: Fault, verb: str, resource: str) -> OfManager:
        return self._meet(OfManager(fault), verb, resource)

    def before(self, verb: str, resource: str, act: Callable[[], Any], manager: str = AGENT) -> Before:
        return self._meet(Before(act, manager), verb, resource)

    def watch(self, verb: str, resource: str) -> Passing:
        return self._meet(Passing(), verb, resource)

    def _meet(self, fault: T, verb: str, resource: str) -> T:
        self.cluster.faults.add(Rule(fault, verb=verb, resource=resource))
        return fault

    # In memory, for a test that is not async: time and the command line ------------------------------------------

    def do(self, work: Coroutine[Any, Any, T]) -> T:
        return self.runner.run(work)

    def wait(self, seconds: float) -> None:
        self.do(asyncio.sleep(seconds))

    def run(self, line: str) -> Result:
        return CliRunner().invoke(cli, shlex.split(line), catch_exceptions=False)

    def json(self, line: str) -> Any:
        return json.loads(self.run(f"{line} -o json").stdout)

    def refusal(self, line: str) -> str:
        try:
            output = self.run(line).output
        except ConfigError as error:
            return str(error)
        raise AssertionError(f"{line} was accepted: {output}")


def machine_condition(machine: Json, type_: str) -> Json:
    """Return a v1beta2 condition of a Machine at either API version; empty if absent."""
    status = machine.get("status") or {}
    newer = (status.get("v1beta2") or {}).get("conditions")
    conditions: Iterable[Json] = (newer if newer is not None else status.get("conditions")) or ()
    return next((condition for condition in conditions if condition["type"] == type_), {})


def seconds_between(earlier: str, later: str) -> float:
    """Return the seconds between two API timestamps."""
    return (datetime.fromisoformat(later) - datetime.fromisoformat(earlier)).total_seconds()


def _tolerant(check: Callable[[], T]) -> Callable[[], T]:
    """Wrap a check so that a missing object means "not yet"."""

    def tolerant() -> T:
        try:
            return check()
        except ApiError as error:
            if error.status != 404:
                raise
            raise AssertionError(str(error)) from None

    return tolerant
