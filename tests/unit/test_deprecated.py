"""Names and calls of earlier releases do what they did, and warn at the line that uses them."""

from __future__ import annotations

import dataclasses
import random
import warnings
from collections.abc import Iterator
from contextlib import contextmanager
from datetime import datetime
from functools import partial
from importlib import import_module

import pytest

from fivespot._deprecated import MOVED
from fivespot.controllers.scheduledmachine import MachineSettings, build
from fivespot.providers import sdk
from fivespot.runtime import (
    DONE,
    ElectionSettings,
    KindUnknown,
    ManagerSettings,
    Resource,
    Result,
    Selector,
    ServingSettings,
    connect,
)
from fivespot.runtime.client import REQUEST_LIMITS, Request
from fivespot.runtime.clock import LoopClock
from fivespot.runtime.manager import ControllerSettings
from fivespot.runtime.objects import Exists, In
from fivespot.runtime.telemetry import CounterFamily
from fivespot.runtime.workqueue import Backoff
from fivespot.testing.cluster import EmbeddedCluster
from fivespot.testing.conformance import Samples
from fivespot.testing.system import EmbeddedSystem

CONFIG_MAPS = Resource("", "v1", "configmaps", "ConfigMap")
PAGE = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "page", "namespace": "default"}}


@contextmanager
def warns(successor: str) -> Iterator[None]:
    with pytest.warns(DeprecationWarning, match=f"; use .*{successor}") as caught:
        yield
    assert {each.filename for each in caught} == {__file__}


@pytest.mark.parametrize("module", MOVED)
def test_each_old_name_warns_with_a_successor_that_exists(module: str) -> None:
    for home, entries in MOVED[module].items():
        for old, _, new in (entry.partition("=") for entry in entries.split()):
            with warns(f"fivespot.{home}.{new or old}"):
                found = getattr(import_module(f"fivespot.{module}"), old)
            successor = getattr(import_module(f"fivespot.{home}"), new or old)
            assert found is successor or old in {"NotSyncedError", "Note", "not_own"}
    assert not hasattr(import_module(f"fivespot.{module}"), "Unheard")


def test_a_keyword_may_have_either_name_but_not_both() -> None:
    with warns("rng="):
        delay = Backoff().delay(3, chance=random.Random(1))
    assert delay == Backoff().delay(3, rng=random.Random(1)) == Backoff().delay(3, random.Random(1))
    with pytest.raises(TypeError, match="both rng and its old name chance"):
        Backoff().delay(3, chance=random.Random(), rng=random.Random())
    with pytest.raises(TypeError, match="rng"):
        Backoff().delay(3)


async def test_a_coroutine_takes_an_old_keyword(tmp_path) -> None:
    config = tmp_path / "kubeconfig"
    config.write_text(
        "{current-context: a, contexts: [{name: a, context: {cluster: a}}],"
        ' clusters: [{name: a, cluster: {server: "http://127.0.0.1:1"}}]}'
    )
    with warns("rng="):
        connection = await connect(kubeconfig=str(config), chance=random.Random())
    await connection.client.close()


async def test_old_attributes_and_methods_are_the_new_ones(fivespot_cluster: EmbeddedCluster) -> None:
    rng = random.Random()
    with warns("rng"):
        fivespot_cluster.chance = rng
    async with fivespot_cluster.manager() as running:
        context = running.manager.context
        with warns("rng"):
            assert context.chance is context.rng is rng
        controller = context.controller("idle", lambda key: None)
        with warns("stale_reason"):
            assert controller.stale(60) == controller.stale_reason(60)


def test_a_request_takes_and_gives_its_description_as_what() -> None:
    with warns("description"):
        assert Request("GET", "/", REQUEST_LIMITS, what="probe").what == "probe"


def test_a_note_is_positional_and_a_warning_by_default() -> None:
    with warns("EventNote"):
        note = sdk.Note("Odd", "text", "key")
    assert (note.reason, note.message, note.once, note.warning) == ("Odd", "text", "key", True)


def test_a_selector_takes_equals_and_exists_by_name_and_position() -> None:
    wanted = Selector(In("tier", "web"), Exists("team"), fields="metadata.name=a")
    with warns("Exists"):
        assert Selector(equals=(("tier", "web"),), exists=("team",), fields="metadata.name=a") == wanted
    with warns("Exists"):
        assert Selector((("tier", "web"),), ("team",), "metadata.name=a") == wanted
    with warns("requirements"):
        assert (wanted.equals, wanted.exists) == ((("tier", "web"),), ("team",))
    with warnings.catch_warnings(action="ignore"), pytest.raises(TypeError, match="takes requirements"):
        Selector("tier=web")


def test_settings_take_their_arguments_in_the_order_of_either_release() -> None:
    serving = ServingSettings()
    with warns("keywords"):
        assert ManagerSettings(1, 2, 3, serving, None, True) == ManagerSettings(1, 2, 3, 10, serving, None, True)
    with warns("keywords"):
        assert ControllerSettings(None, True, False, None, None, "one") == ControllerSettings(None, True, "one")
    with warns("keywords"):
        assert Samples({}, {}, {}, (PAGE,)) == Samples({}, {}, {}, None, (PAGE,))


def test_a_family_of_metrics_collects_its_own_samples() -> None:
    family = CounterFamily("ships_total", "Ships.", ["fleet"])
    family.child("north").inc(2)
    with warns("Metrics.collect"):
        assert [(each.labels, each.value) for each in family.collect().samples] == [({"fleet": "north"}, 2)]


def test_values_that_were_dataclasses_can_be_copied_as_such() -> None:
    assert dataclasses.replace(CONFIG_MAPS, version="v2") == Resource("", "v2", "configmaps", "ConfigMap")
    assert Result(**dataclasses.asdict(DONE)) == DONE
    assert dataclasses.replace(KindUnknown("denied"), why="slow") == KindUnknown("slow")


async def test_an_observer_with_two_short_methods_sees_writes_until_it_is_removed(fivespot_cluster) -> None:
    client, seen = fivespot_cluster.client, []

    class Observer:
        def wrote(self, resource, obj) -> None:
            seen.append(("wrote", obj.key.name))

        def removed(self, resource, key, uid) -> None:
            seen.append(("removed", key.name))

    observer = Observer()
    with warns("WriteObserver"):
        client.add_observer(observer)
    page = await client.create(CONFIG_MAPS, PAGE)
    await client.delete(CONFIG_MAPS, page.key, uid=page.head.uid)
    with warns("WriteObserver"):
        client.remove_observer(observer)
    await client.create(CONFIG_MAPS, PAGE)
    assert seen == [("wrote", "page"), ("removed", "page")]


async def test_a_leader_writes_with_a_clock_that_has_no_boottime(fivespot_cluster: EmbeddedCluster) -> None:
    class Clock:
        inner = LoopClock(datetime.fromisoformat("2027-01-04T00:00Z"))
        monotonic, now = inner.monotonic, inner.now

    def setup(manager) -> None:
        manager.add_runnable(
            "write", partial(manager.context.client.create, CONFIG_MAPS, PAGE), may_end=True, leader_only=True
        )

    settings = ManagerSettings(election=ElectionSettings("default", "lease", "one", "example.com/leader"))
    async with EmbeddedCluster(clock=Clock()) as cluster, cluster.manager(settings=settings, setup=setup):

        async def written() -> bool:
            return bool(await cluster.client.list(CONFIG_MAPS, namespace="default"))

        await cluster.until(written, within=60, what="the leader writes")


async def test_settings_of_machines_among_those_of_controllers_reach_the_machine_controller(
    fivespot_cluster: EmbeddedCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    made = []
    monkeypatch.setattr(
        f"{build.__module__}.MachineSettings",
        lambda **given: made.append(MachineSettings(**given)) or made[-1],
    )
    with warns("MachineSettings"):
        settings = ControllerSettings(max_deletions_per_minute=3, force_finalizer_on_timeout=True)
    async with EmbeddedSystem(fivespot_cluster) as system, system.manager(controllers=settings):
        await fivespot_cluster.until(lambda: made, within=60, what="the controller is built")
        assert made == [MachineSettings(max_deletions_per_minute=3, force_finalizer_on_timeout=True)]
