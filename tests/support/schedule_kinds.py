"""Schedules of the shipped kinds, and their controllers on an embedded cluster."""

from __future__ import annotations

import asyncio
from collections.abc import Iterable
from contextlib import AbstractAsyncContextManager, suppress
from functools import cache, partial
from typing import Any

from controlplane import Api
from fivespot.api.names import GRANT_KIND, PROVIDER_API_VERSION
from fivespot.apiserver import ApiRequest, ApiResponse, Handler
from fivespot.providers.grants import grant_definition
from fivespot.providers.registry import shipped_controller, shipped_provider, shipped_resource
from fivespot.providers.sdk import Provider, build_controller
from fivespot.runtime import ConflictError, Key, find_condition, merge_patch
from fivespot.testing.cluster import EmbeddedCluster, RunningManager
from fivespot.testing.faults import Rule
from harness.wait import eventually

Json = dict[str, Any]

HOURS, MANUAL = "TimeBasedSpotSchedule", "ManualSchedule"
COMPOSITE, MIRROR, PROMETHEUS = "CompositeSchedule", "MirroredSchedule", "PrometheusSchedule"
HOUR = 3600.0


def body(kind: str, name: str, spec: Json) -> Json:
    """Return an object named ``NAME`` or ``NAMESPACE/NAME``."""
    namespace, _, name = name.rpartition("/")
    metadata = {"namespace": namespace or "default", "name": name}
    return {"apiVersion": PROVIDER_API_VERSION, "kind": kind, "metadata": metadata, "spec": spec}


def key_of(obj: Json) -> Key:
    return Key(obj["metadata"]["namespace"], obj["metadata"]["name"])


def ref(obj: Json) -> Json:
    return {"kind": obj["kind"], "name": obj["metadata"]["name"]}


def daily(name: str, start: str, end: str, **more: Any) -> Json:
    return body(HOURS, name, {"windows": [{"days": ["mon-sun"], "start": start, "end": end}], **more})


def switch(name: str, on: bool) -> Json:
    return body(MANUAL, name, {"enabled": on})


def composite(name: str, **spec: Any) -> Json:
    """Return a CompositeSchedule; its lists of members are given as objects, and ``not`` as ``none``."""
    lists = {"all": "all", "any": "any", "none": "not", "of": "of"}
    members = {field: [ref(each) for each in spec.pop(given)] for given, field in lists.items() if given in spec}
    return body(COMPOSITE, name, members | spec)


def mirror(name: str, source: Json, **more: Any) -> Json:
    return body(MIRROR, name, {"source": {**ref(source), "namespace": key_of(source).namespace}, **more})


def grant(source: Json, *namespaces: str, name: str = "grant", to: Json | None = None) -> Json:
    spec = {"from": [{"namespace": each} for each in namespaces], "to": [to or ref(source)]}
    return body(GRANT_KIND, f"{key_of(source).namespace}/{name}", spec)


def summary(status: Json) -> tuple[bool | None, str | None, str | None]:
    """Return ``active``, and status and reason of condition Ready."""
    ready = find_condition(status.get("conditions"), "Ready") or {}
    return status.get("active"), ready.get("status"), ready.get("reason")


@cache
def definition(kind: str) -> Json:
    return grant_definition() if kind == GRANT_KIND else shipped_provider(kind).definition()


class Schedules:
    """Creates and edits schedules, installing their kinds and namespaces on the way, and records status writes.

    :ivar writes: the names of the objects whose status a manager wrote, in order.
    :ivar delays: seconds by which the status writes of a name are held up.
    """

    def __init__(self, cluster: EmbeddedCluster) -> None:
        self.cluster = cluster
        self.writes: list[str] = []
        self.delays: dict[str, float] = {}
        self._installed: set[str] = set()
        self._namespaces = {"default"}
        cluster.faults.add(Rule(self, verb="patch"))

    async def apply(self, request: ApiRequest, handler: Handler) -> ApiResponse:
        if request.path.endswith("/status"):
            self.writes.append(name := request.path.split("/")[-2])
            await asyncio.sleep(self.delays.get(name, 0))
        return await handler(request)

    def manager(self, *kinds: str | Provider[Any], **options: Any) -> AbstractAsyncContextManager[RunningManager]:
        """Run the controllers of these kinds; by default of those that have objects."""
        chosen: Iterable[str | Provider[Any]] = kinds or sorted(self._installed - {GRANT_KIND})
        factories = [shipped_controller(k) if isinstance(k, str) else partial(build_controller, k) for k in chosen]
        return self.cluster.manager(*factories, **options)

    async def create(self, *objects: Json) -> None:
        for obj in objects:
            if obj["kind"] not in self._installed:
                self._installed.add(obj["kind"])
                with suppress(ConflictError):
                    await self.cluster.install(definition(obj["kind"]))
            if key_of(obj).namespace not in self._namespaces:
                self._namespaces.add(key_of(obj).namespace)
                with suppress(ConflictError):
                    await self.cluster.namespace(key_of(obj).namespace)
            await self.cluster.client.create(shipped_resource(obj["kind"]), obj)

    async def edit(self, obj: Json, **spec: Any) -> None:
        await self.cluster.client.patch(shipped_resource(obj["kind"]), key_of(obj), merge_patch({"spec": spec}))

    async def delete(self, obj: Json) -> None:
        resource, key = shipped_resource(obj["kind"]), key_of(obj)
        await self.cluster.client.delete(resource, key, uid=(await self.cluster.client.get(resource, key)).head.uid)

    async def status(self, obj: Json, after: float = 1.0) -> Json:
        """Return the status after some seconds of the cluster's time."""
        await asyncio.sleep(after)
        found = await self.cluster.client.get(shipped_resource(obj["kind"]), key_of(obj))
        return dict(found.decode().get("status", {}))

    async def state(self, obj: Json, after: float = 1.0) -> tuple[bool | None, str | None, str | None]:
        return summary(await self.status(obj, after))

    async def message(self, obj: Json) -> str:
        return str((await self.status(obj))["conditions"][0]["message"])

    async def sleep_until(self, hours: float) -> None:
        await asyncio.sleep(hours * HOUR - self.cluster.elapsed)


def wait_state(api: Api, obj: Json, *state: object, words: str = "") -> None:
    """Wait until an object on a control plane has this :func:`summary`, and these words in its message."""

    def reached() -> bool:
        status = api.get(obj["apiVersion"], obj["kind"], key_of(obj).name, key_of(obj).namespace).get("status", {})
        assert summary(status) == state, status
        assert words in status["conditions"][0]["message"], status
        return True

    eventually(reached, 60, what=f"{obj['spec']} gives {state}")
