"""A callback of the library's user harms itself only, whatever it raises or returns: a whole manager, embedded."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterable
from decimal import Decimal
from typing import Any, NoReturn, cast

import pytest
import structlog
from structlog.testing import capture_logs

from fivespot.runtime import (
    DONE,
    Change,
    Controller,
    Informer,
    Key,
    Manager,
    ManagerContext,
    ManagerSettings,
    ObjectRef,
    Projection,
    Resource,
    Result,
)
from fivespot.runtime.manager import ElectionSettings
from fivespot.runtime.telemetry.events import EVENTS
from fivespot.testing.cluster import EmbeddedCluster

MAPS = Resource("", "v1", "configmaps", "ConfigMap")
ELECTED = ManagerSettings(election=ElectionSettings("default", "lease", "pod-1", "example.com/members"))


class UnprintableError(Exception):
    def __str__(self) -> str:
        raise AttributeError("a field that was never set")


# A function that reads the result of a cancelled task raises CancelledError, although nobody has cancelled its caller.
ERRORS = pytest.mark.parametrize("error", [KeyError, StopIteration, UnprintableError, asyncio.CancelledError])


class Program:
    """A controller of ConfigMaps, one of whose callbacks raises for the object named "bad"."""

    def __init__(self, where: str = "", error: type[BaseException] = KeyError) -> None:
        self.where, self.error = where, error
        self.runs: list[str] = []
        self.informer: Informer

    def fail(self, where: str, name: str) -> None:
        if (where, name) == (self.where, "bad"):
            raise self.error

    def build(self, context: ManagerContext) -> Controller:
        self.informer = context.cache.informer(MAPS, projection=Projection("own", self.keep))
        self.informer.add_index("own", self.index)
        controller = context.controller("maps", self, priority=self.priority)
        controller.watches(self.informer, self.mapper, predicate=self.predicate)
        return controller

    def keep(self, raw: Any) -> bytes:
        self.fail("projection", "bad" if b'"bad"' in bytes(raw) else "")
        return bytes(raw)

    def index(self, change: Change) -> Iterable[str]:
        self.fail("index", change.key.name)
        return [change.key.name]

    def predicate(self, change: Change) -> bool:
        self.fail("predicate", change.key.name)
        return True

    def mapper(self, change: Change) -> Iterable[Key]:
        self.fail("mapper", change.key.name)
        return [change.key]

    def priority(self, key: Key) -> int:
        self.fail("priority", key.name)
        return 0

    async def reconcile(self, key: Key) -> Result:
        self.runs.append(key.name)
        self.fail("reconciler", key.name)
        return DONE


def raising(error: type[BaseException]) -> Callable[..., NoReturn]:
    def callback(*_: object) -> NoReturn:
        raise error

    return callback


async def create(cluster: EmbeddedCluster, *names: str) -> None:
    for name in names:
        await cluster.client.create(MAPS, {"metadata": {"name": name, "namespace": "default"}})
        await asyncio.sleep(1)


@ERRORS
@pytest.mark.parametrize("where", ["projection", "index", "predicate", "mapper", "priority", "reconciler"])
async def test_a_callback_that_fails_for_one_object_names_it_and_the_others_are_reconciled(
    fivespot_cluster: EmbeddedCluster, where: str, error: type[BaseException], monkeypatch: pytest.MonkeyPatch
) -> None:
    for module in ("cache.shared_informer", "reconcile.controller", "reconcile.runner"):
        # A logger that was used keeps the configuration that it had then.
        monkeypatch.setattr(f"fivespot.runtime.{module}._log", structlog.get_logger())
    program = Program(where, error)
    with capture_logs() as logged:
        async with fivespot_cluster.manager(program.build):
            await create(fivespot_cluster, "first", "bad", "last")
    assert {"first", "last"} <= set(program.runs)
    errors = [line for line in logged if line["log_level"] == "error"]
    assert errors
    assert all(line.get("object") == "default/bad" or line.get("name") == "bad" for line in errors)


@ERRORS
async def test_a_check_that_raises_anything_fails_and_the_manager_goes_on(
    fivespot_cluster: EmbeddedCluster, error: type[BaseException]
) -> None:
    program = Program()
    async with fivespot_cluster.manager(program.build) as running:
        running.manager.health.add_readiness("own", raising(error))
        await asyncio.sleep(20)
        await create(fivespot_cluster, "a")
        assert error.__name__ in running.manager.health.ready().problems["own"]
    assert program.runs == ["a"]


@ERRORS
async def test_an_observer_of_the_lease_that_raises_costs_no_term_and_no_other_observer(
    fivespot_cluster: EmbeddedCluster, error: type[BaseException]
) -> None:
    program, seen = Program(), list[object]()

    def setup(manager: Manager) -> None:
        manager.observe_lease(raising(error))
        manager.observe_lease(seen.append)

    async with fivespot_cluster.manager(program.build, settings=ELECTED, setup=setup):
        await create(fivespot_cluster, "a")
        await asyncio.sleep(30)
    assert program.runs == ["a"]
    assert len(seen) > 10


@pytest.mark.parametrize("registry", [False, True], ids=["own renderer", "prometheus_client"])
@pytest.mark.parametrize(
    "read",
    [raising(KeyError), raising(asyncio.CancelledError), lambda: None, lambda: [(("a",), None)], lambda: [((7,), 1)]],
    ids=["raises", "cancelled", "no samples", "no value", "label is a number"],
)
async def test_a_metric_that_cannot_be_read_hides_no_other(
    fivespot_cluster: EmbeddedCluster, read: Any, registry: bool
) -> None:
    async with fivespot_cluster.manager() as running:
        metrics = running.manager.context.metrics
        metrics.reading("broken", "Broken.", ("label",), read)
        metrics.reading("sound", "Sound.", (), lambda: [((), 1)])
        if registry:
            assert list(metrics.registry.collect())
        assert {b"fivespot_is_leader 1.0", b"sound 1.0"} <= set(metrics.render().splitlines())


@pytest.mark.parametrize(
    "wrong", [{"message": KeyError("not text")}, {"reason": None}, {"controller": "\ud800"}], ids="".join
)
async def test_an_event_that_cannot_be_encoded_is_dropped_and_later_ones_are_written(
    fivespot_cluster: EmbeddedCluster, wrong: dict[str, Any]
) -> None:
    regarding = ObjectRef("v1", "ConfigMap", "default", "a", "uid")
    sound: dict[str, Any] = {"type": "Normal", "reason": "Done", "message": "sound"}
    async with fivespot_cluster.manager(name="example.com/own") as running:
        for fields in (sound | wrong, sound):
            running.manager.context.events.event(regarding, **fields)
            await asyncio.sleep(1)
        assert b'fivespot_events_dropped_total{reason="failed"} 1.0' in running.manager.context.metrics.render()
    assert [event.decode()["note"] for event in await fivespot_cluster.client.list(EVENTS)] == ["sound"]


async def test_an_index_function_that_returns_one_string_is_not_indexed_by_its_letters(
    fivespot_cluster: EmbeddedCluster,
) -> None:
    program = Program()
    async with fivespot_cluster.manager(program.build):
        await create(fivespot_cluster, "web")
        program.informer.add_index("name", lambda change: change.key.name)
        assert program.informer.keys_by_index("name", "web") == [Key("default", "web")]
        assert not program.informer.keys_by_index("name", "w")


async def test_a_delay_that_is_no_float_fails_the_run_with_a_growing_back_off(
    fivespot_cluster: EmbeddedCluster,
) -> None:
    class Exact(Program):
        async def reconcile(self, key: Key) -> Result:
            await super().reconcile(key)
            return Result(cast("float", Decimal(60)))

    program = Exact()
    async with fivespot_cluster.manager(program.build):
        await create(fivespot_cluster, "a")
    assert len(program.runs) < 10


@pytest.mark.parametrize("priority", ["high", float("nan")])
async def test_a_priority_that_is_no_number_is_refused_and_the_queue_goes_on(
    fivespot_cluster: EmbeddedCluster, priority: object
) -> None:
    program = Program()
    async with fivespot_cluster.manager(program.build) as running:
        await asyncio.sleep(1)
        with pytest.raises(ValueError, match=r"(?i)high|nan"):
            running.manager.controllers[0].enqueue(Key("default", "odd"), priority=cast("int", priority))
        await create(fivespot_cluster, "a")
    assert program.runs == ["a"]
