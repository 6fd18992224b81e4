"""A small bank's fleet with every state that the web UI shows, and the page's server on an embedded cluster."""

from __future__ import annotations

import json
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from datetime import UTC, datetime
from typing import Any

from fivespot.apiserver import ApiRequest, ApiResponse, Handler
from fivespot.apiserver.protocol.messages import json_response
from fivespot.lending.kinds import SCHEDULED_MACHINES
from fivespot.providers.registry import shipped_provider, shipped_resource
from fivespot.providers.sdk.decider import Decider
from fivespot.runtime import Client, ConflictError, Key, Resource, merge_patch
from fivespot.testing.cluster import EmbeddedCluster
from fivespot.testing.clusterapi import SIMULATED
from fivespot.testing.faults import Rule
from fivespot.testing.system import EmbeddedSystem
from fivespot.ui import ReviewedViewers, UiSettings, WebUi
from fivespot.ui.viewers import Viewers

Json = dict[str, Any]

HOURS = shipped_resource("TimeBasedSpotSchedule")
MARKET = shipped_resource("CapitalMarketsSchedule")
MANUAL = shipped_resource("ManualSchedule")
TIDES = Resource(HOURS.group, "v1", "tideschedules", "TideSchedule")
"""The kind of a third party: no provider for it is loaded, and its schema admits anything."""
TIDE_DEFINITION: Json = {
    "apiVersion": "apiextensions.k8s.io/v1",
    "kind": "CustomResourceDefinition",
    "metadata": {"name": TIDES.qualified},
    "spec": {
        "group": TIDES.group,
        "scope": "Namespaced",
        "names": {"kind": TIDES.kind, "plural": TIDES.plural},
        "versions": [
            {
                "name": "v1",
                "served": True,
                "storage": True,
                "schema": {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}},
            }
        ],
    },
}
SECRET = "hunter2-in-an-embedded-spec"


def november(day: int, hour: int, minute: int = 0) -> datetime:
    """Return an instant of November 2026, in UTC. The 26th is Thanksgiving."""
    return datetime(2026, 11, day, hour, minute, tzinfo=UTC)


START, NOW = november(24, 13), november(25, 15, 20)


def horizon_of(exchange: str) -> datetime:
    almanac = Decider(shipped_provider(MARKET.kind)).prepare("", 1, {"exchange": exchange}).almanac
    assert almanac is not None
    assert almanac.horizon is not None
    return almanac.horizon


def body(resource: Resource, name: str, spec: Json, **more: Any) -> Json:
    namespace, _, name = name.partition("/")
    metadata = {"namespace": namespace, "name": name}
    return {"apiVersion": resource.api_version, "kind": resource.kind, "metadata": metadata, "spec": spec, **more}


def machine(name: str, kind: Resource, schedule: str, script: Json | None = None, **spec: Any) -> Json:
    def embedded(resource: Resource, inner: Json) -> Json:
        return {"apiVersion": resource.api_version, "kind": resource.kind, "spec": {"failure": SECRET, **inner}}

    usual = {
        "schedule": {"apiVersion": kind.api_version, "kind": kind.kind, "name": schedule},
        "clusterName": "prod",
        "gracefulShutdownTimeout": "30m",
        "nodeDrainTimeout": "20m",
        "bootstrapSpec": embedded(SIMULATED.bootstrap, {}),
        "infrastructureSpec": embedded(
            SIMULATED.machine, {"createAfterSeconds": 600, "deleteAfterSeconds": 600, **(script or {})}
        ),
    }
    return body(SCHEDULED_MACHINES, name, usual | spec)


def weekdays(zone: str, start: str, end: str, **more: Any) -> Json:
    return {"timezone": zone, "windows": [{"days": ["mon-fri"], "start": start, "end": end}], **more}


async def edit(client: Client, resource: Resource, name: str, change: Json) -> None:
    key = Key(*name.split("/"))
    # A controller may write the status between the two requests.
    while True:
        with suppress(ConflictError):
            await client.patch(resource, key, merge_patch(change, (await client.get(resource, key)).head))
            return


async def play_bank(system: EmbeddedSystem) -> None:
    """Create the fleet at :data:`START` and run it until :data:`NOW`. No state changes in the half hour after."""
    cluster, client = system.cluster, system.cluster.client
    await cluster.install(TIDE_DEFINITION)
    for namespace in ("equities", "research", "risk"):
        await system.add_cluster(await cluster.namespace(namespace))
    market = {"exchange": "XNYS", "leadTime": "45m", "lagTime": "30m"}
    month_end = {
        "name": "month-end",
        "active": True,
        "from": "2026-11-27T06:00:00Z",
        "until": "2026-11-27T16:00:00Z",
        "reason": "extra VaR run",
    }
    for resource, name, spec in (
        (MARKET, "equities/new-york", market),
        (
            HOURS,
            "research/office-hours",
            weekdays("Europe/Berlin", "07:00", "16:00", exceptions=[{"date": "2026-11-27"}]),
        ),
        (HOURS, "risk/overnight", weekdays("Europe/London", "19:00", "06:00", overrides=[month_end])),
    ):
        await client.create(resource, body(resource, name, spec))
    await client.create(TIDES, body(TIDES, "risk/tidal-power", {"apiKey": SECRET}, status={"active": True}))
    for each in (
        machine("equities/pricing-1", MARKET, "new-york"),
        machine("equities/pricing-2", MARKET, "new-york"),
        machine("equities/pricing-3", MARKET, "new-york", {"createAfterSeconds": 9000}),
        machine("research/notebook-1", HOURS, "office-hours", gracefulShutdownTimeout="1h"),
        machine("risk/var-1", HOURS, "overnight"),
        machine("risk/var-2", HOURS, "overnight"),
        machine("risk/stress-1", TIDES, "tidal-power"),
    ):
        await client.create(SCHEDULED_MACHINES, each)

    await system.sleep_until((november(25, 12) - START).total_seconds())
    down = {"type": "Ready", "status": "False", "reason": "GaugeOffline", "message": "the tide gauge does not answer"}
    await edit(client, TIDES, "risk/tidal-power", {"status": {"conditions": [down]}})
    broken = machine("equities/pricing-gpu", MARKET, "new-york")
    broken["spec"]["infrastructureSpec"]["kind"] = "GpuMachine"
    await client.create(SCHEDULED_MACHINES, broken)
    await system.sleep_until((NOW - START).total_seconds())


@asynccontextmanager
async def served(cluster: EmbeddedCluster, viewers: Viewers, **settings: Any) -> AsyncIterator[tuple[WebUi, int]]:
    """Serve the page from a process of its own, as it were; yields the server and its port."""
    async with cluster.manager(name="ui") as running:
        context = running.manager.context
        page = WebUi(context.cache, context.client, context.offload, viewers, UiSettings(**settings))
        ports: list[int] = []
        running.manager.add_runnable("ui", lambda: page.run(ports.append))
        await cluster.until(lambda: ports)
        yield page, ports[0]


class Rights:
    """Answers SubjectAccessReviews, which the embedded server would all allow, from a set of (namespace, plural).

    Those may be listed. The objects whose names are in ``patchable`` may be patched.
    """

    def __init__(self, *granted: tuple[str, str]) -> None:
        self.patchable: set[str] = set()
        self.granted = set(granted)

    async def apply(self, request: ApiRequest, handler: Handler) -> ApiResponse:
        asked = json.loads(request.body)["spec"]["resourceAttributes"]
        allowed = (asked["namespace"], asked["resource"]) in self.granted
        if asked["verb"] == "patch":
            allowed = asked["name"] in self.patchable
        return json_response(201, json.dumps({"status": {"allowed": allowed}}).encode())

    def viewers(self, cluster: EmbeddedCluster) -> ReviewedViewers:
        cluster.faults.add(Rule(self, resource="subjectaccessreviews"))
        return ReviewedViewers(cluster.connect().client, cluster.clock)
