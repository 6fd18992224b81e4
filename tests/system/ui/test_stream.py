"""The stream of the web UI, on the embedded server in virtual time."""

from __future__ import annotations

import asyncio
import json
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager
from functools import partial
from urllib.parse import urlencode

import pytest
from aiohttp.test_utils import make_mocked_request

from fivespot.api import names
from fivespot.apiserver import ApiRequest, ApiResponse, Handler
from fivespot.apiserver.protocol.messages import json_response
from fivespot.contract.reclaim import ANNOTATION_RECLAIM
from fivespot.lending.kinds import SCHEDULED_MACHINES
from fivespot.providers.grants import GRANTS, grant_definition
from fivespot.providers.registry import shipped_provider, shipped_resource
from fivespot.providers.sdk import build_controller
from fivespot.runtime import CRDS, Key, Resource, merge_patch
from fivespot.testing.cluster import EmbeddedCluster
from fivespot.testing.faults import Rule
from fivespot.testing.system import EmbeddedSystem
from fivespot.ui import TokenViewers, WebUi
from fivespot.ui.assets import Assets
from fivespot.ui.server import STREAMS_PER_VIEWER
from fivespot.ui.viewers import Denied
from fivespot.views.explanation.document import to_json
from fivespot.views.explanation.explain import explain
from fivespot.views.explanation.judge import judge
from fivespot.views.summaries import summarize_schedule
from support.ui_fleet import (
    HOURS,
    MANUAL,
    MARKET,
    SECRET,
    TIDE_DEFINITION,
    TIDES,
    Json,
    Rights,
    body,
    edit,
    machine,
    served,
    weekdays,
)
from system.simulation.disaster_day import Backup

OWNER = TokenViewers("test")
HEADERS = {"authorization": f"Bearer {OWNER.token}"}
MACHINES = SCHEDULED_MACHINES.plural


class Reader:
    """Applies frames as the page does."""

    def __init__(self) -> None:
        self.text = ""
        self.rows: dict[str, Json] = {}
        self.head: Json = {}
        self.detail: Json = {}
        self.task: asyncio.Future[None]
        self._pending: list[Json] = []

    async def receive(self, line: bytes) -> None:
        self.text += line.decode()
        frame = json.loads(line)
        if "rows" in frame:
            self._pending += frame["rows"]
            return
        self.rows = ({} if frame["reset"] else self.rows) | {row["id"]: row for row in self._pending}
        self.head, self.detail, self._pending = frame, frame["detail"] or self.detail, []


async def status(page: WebUi, headers: dict[str, str] = HEADERS) -> int:
    try:
        await page.open_stream(make_mocked_request("GET", "/stream", headers))
    except Denied as denied:
        return denied.status
    return 200


@asynccontextmanager
async def reading(page: WebUi, **query: str) -> AsyncIterator[Reader]:
    await asyncio.sleep(1)
    stream = await page.open_stream(make_mocked_request("GET", f"/stream?{urlencode(query)}", HEADERS))
    reader = Reader()
    reader.task = asyncio.ensure_future(stream(reader.receive))
    try:
        await asyncio.sleep(3)
        yield reader
    finally:
        if not reader.task.cancel():
            reader.task.result()
        await asyncio.wait([reader.task])


class Passed:
    async def apply(self, request: ApiRequest, handler: Handler) -> ApiResponse:
        return await handler(request)


class Unavailable:
    async def apply(self, request: ApiRequest, handler: Handler) -> ApiResponse:
        return json_response(503, b"{}")


async def delete(cluster: EmbeddedCluster, resource: Resource, key: Key) -> None:
    await cluster.client.delete(resource, key, uid=(await cluster.client.get(resource, key)).head.uid)


@pytest.fixture
async def cluster(fivespot_cluster: EmbeddedCluster) -> AsyncIterator[EmbeddedCluster]:
    """Two tenants, each with a machine that is wanted for the first eight hours."""
    async with EmbeddedSystem(fivespot_cluster) as system, system.manager():
        for name in ("ours", "theirs"):
            await system.add_cluster(await fivespot_cluster.namespace(name))
            await system.cluster.client.create(HOURS, body(HOURS, f"{name}/night", weekdays("UTC", "00:00", "08:00")))
            await system.cluster.client.create(SCHEDULED_MACHINES, machine(f"{name}/m", HOURS, "night"))
        await asyncio.sleep(10)
        yield fivespot_cluster


@pytest.mark.parametrize("discover", [False, True])
async def test_a_machine_is_explained_as_by_why_without_its_specs_and_without_polling(
    cluster: EmbeddedCluster, discover: bool
) -> None:
    async with served(cluster, OWNER, discover=discover) as (page, _), reading(page, machine="ours/m") as reader:
        why = to_json(explain(await judge(cluster.client, cluster.clock, Key("ours", "m"))))
        assert reader.detail["why"] | {"at": why["at"]} == why
        assert reader.detail["tree"]["children"][0]["kind"] == "Machine"
        assert "MachineCreated" in [event["reason"] for event in reader.detail["events"]]
        cluster.faults.add(Rule(Passed()))
        await asyncio.sleep(70)
        assert {each.seen.resource for each in cluster.faults.happened} == {"/version"}
        assert SECRET not in reader.text


async def test_a_cursor_resumes_with_what_has_changed_and_any_other_starts_over(cluster: EmbeddedCluster) -> None:
    async with served(cluster, OWNER) as (page, _):
        async with reading(page) as first:
            cursor = first.head["cursor"]
        await edit(cluster.client, SCHEDULED_MACHINES, "ours/m", {"spec": {"enabled": False}})
        async with reading(page, cursor=cursor) as second:
            assert [(row["id"], row["state"]) for row in second.rows.values() if "/forecast/" not in row["id"]] == [
                ("ours/m", "grace")
            ]
    async with served(cluster, OWNER) as (restarted, _):
        for stale in (cursor, "a." + "9" * 5000):
            async with reading(restarted, cursor=stale) as third:
                assert third.rows.keys() == first.rows.keys()
                assert third.rows["ours/m"]["past"] == second.rows["ours/m"]["past"]
                assert len(third.rows["ours/m"]["past"]["periods"]) == 1


async def test_a_paused_machine_is_neither_draining_nor_starting(cluster: EmbeddedCluster) -> None:
    paused = {"annotations": {names.ANNOTATION_PAUSED: ""}}
    new = machine("ours/new", HOURS, "night")
    await cluster.client.create(SCHEDULED_MACHINES, new | {"metadata": new["metadata"] | paused})
    await asyncio.sleep(700)
    off = {"enabled": False, "gracefulShutdownTimeout": "0s"}
    await edit(cluster.client, SCHEDULED_MACHINES, "ours/m", {"metadata": paused, "spec": off})
    async with served(cluster, OWNER) as (page, _), reading(page) as reader:
        rows = [reader.rows[name] for name in ("ours/m", "ours/new")]
        assert [(row["state"], row["held"]) for row in rows] == [("up", True), ("down", True)]


async def test_equal_machines_share_a_forecast_that_follows_siblings_and_edits(cluster: EmbeddedCluster) -> None:
    client = cluster.client
    await client.create(SCHEDULED_MACHINES, machine("ours/desk", HOURS, "night", hostID="sn"))
    await client.create(SCHEDULED_MACHINES, machine("ours/twin", HOURS, "night", hostID="sn", enabled=False))
    async with served(cluster, OWNER) as (page, _), reading(page) as reader:

        def lendings(name: str) -> list[list[int]]:
            return reader.rows[reader.rows[name]["forecast"]]["lendings"]

        assert reader.rows["ours/desk"]["forecast"] == reader.rows["ours/m"]["forecast"]
        usual = lendings("ours/m")
        for day, nights_lost in ((7, 1), (8, 2)):
            reclaim = {ANNOTATION_RECLAIM: json.dumps({"until": f"2026-01-0{day}T00:00:00Z"})}
            await edit(client, SCHEDULED_MACHINES, "ours/twin", {"metadata": {"annotations": reclaim}})
            await asyncio.sleep(3)
            assert lendings("ours/desk")[1:] == usual[1 + nights_lost :]

        await edit(client, HOURS, "ours/night", {"spec": weekdays("UTC", "00:00", "09:00")})
        await asyncio.sleep(3)
        assert lendings("ours/m")[0][1] == usual[0][1] + 3600
        in_use = {row["forecast"] for row in reader.rows.values() if row["type"] == "machine"}
        assert {row["id"] for row in reader.rows.values() if row["type"] == "forecast"} == in_use


async def test_a_revoked_right_takes_the_rows_back_within_a_minute(cluster: EmbeddedCluster) -> None:
    rights = Rights(("ours", MACHINES), ("", HOURS.plural))
    async with served(cluster, rights.viewers(cluster)) as (page, _), reading(page, machine="theirs/m") as reader:
        assert {row["type"] for row in reader.rows.values()} == {"machine", "schedule", "outlook", "forecast"}
        await delete(cluster, HOURS, Key("theirs", "night"))
        rights.granted.remove(("", HOURS.plural))
        await cluster.until(lambda: list(reader.rows) == ["ours/m"], within=60)
        rights.granted.clear()
        await cluster.until(reader.task.done, within=61)
        assert "theirs" not in reader.text
        assert await status(page) == 403


async def test_a_stream_ends_when_rights_cannot_be_checked(cluster: EmbeddedCluster) -> None:
    viewers = Rights(("", MACHINES)).viewers(cluster)
    async with served(cluster, viewers) as (page, _), reading(page, machine="ours/m") as reader:
        assert (reader.detail["events"], "may not list events" in reader.detail["eventsNote"]) == ([], True)
        cluster.faults.replace([Rule(Unavailable(), resource="subjectaccessreviews")])
        await cluster.until(reader.task.done, within=90)
        assert await status(page) == 503


async def test_the_kind_of_a_third_party_shows_while_it_is_installed(cluster: EmbeddedCluster) -> None:
    status = {"active": True, "nextTransitionTime": "2030-01-01T00:00:00Z"}
    async with served(cluster, OWNER) as (page, _), reading(page) as reader:
        await cluster.install(TIDE_DEFINITION)
        await cluster.client.create(TIDES, body(TIDES, "ours/tide", {"key": SECRET}, status=status))
        row = await cluster.until(lambda: reader.rows["ours/TideSchedule/tide"])
        assert (row["state"], row["next"]) == ("active", 1893456000)
        await delete(cluster, CRDS, Key("", TIDES.qualified))
        await asyncio.sleep(10)
        assert (reader.rows[row["id"]]["type"], reader.head["notices"]) == ("removed", [])
        assert SECRET not in reader.text


async def test_the_row_of_a_schedule_says_what_why_says_of_an_opening_that_is_cancelled(
    cluster: EmbeddedCluster,
) -> None:
    cancelled, following = "2030-01-01T15:30:00Z", "2030-01-02T15:30:00Z"
    status = {
        "active": False,
        "nextTransitionTime": following,
        "conditions": [{"type": "Ready", "status": "True", "reason": "Closed", "message": f"opens {cancelled}"}],
        "overrides": [{"name": "off", "active": False, "state": "Pending", "startedAt": "2030-01-01T15:00:00Z"}],
    }
    async with served(cluster, OWNER) as (page, _), reading(page) as reader:
        await cluster.install(TIDE_DEFINITION)
        tide = await cluster.client.create(TIDES, body(TIDES, "ours/tide", {}, status=status))
        row = await cluster.until(lambda: reader.rows["ours/TideSchedule/tide"])
        assert row["message"] == summarize_schedule(TIDES.kind, tide).outlook
        assert row["message"].index(following) < row["message"].index(cancelled)


async def test_an_outlook_follows_edits_of_the_schedule_that_it_is_based_on(cluster: EmbeddedCluster) -> None:
    base = {"apiVersion": HOURS.api_version, "kind": HOURS.kind, "name": "night"}
    await cluster.client.create(MANUAL, body(MANUAL, "ours/based", {"base": base}))
    async with served(cluster, OWNER) as (page, _), reading(page) as reader:

        def hours() -> object:
            start, end = reader.rows["ours/ManualSchedule/based/outlook"]["windows"][1]
            return (end - start) / 3600

        assert hours() == 8
        await edit(cluster.client, HOURS, "ours/night", {"spec": weekdays("UTC", "00:00", "05:00")})
        await cluster.until(lambda: hours() == 5)


async def test_an_outlook_follows_a_spec_whose_generation_comes_again_after_a_restore(
    fivespot_cluster: EmbeddedCluster,
) -> None:
    cluster = fivespot_cluster
    await cluster.install(shipped_provider(HOURS.kind).definition())
    obj = await cluster.client.create(HOURS, body(HOURS, "default/night", weekdays("UTC", "00:00", "08:00")))
    await cluster.client.patch(HOURS, obj.key, merge_patch({"status": {"active": True}}), subresource="status")
    backup = Backup(cluster.server.cluster.store)
    await edit(cluster.client, HOURS, "default/night", {"spec": {"timezone": "Asia/Tokyo"}})
    async with served(cluster, OWNER) as (page, _), reading(page) as reader:
        name = f"default/{HOURS.kind}/night/outlook"
        assert reader.rows[name]["zone"] == "Asia/Tokyo"
        cluster.faults.replace([Rule(Unavailable(), verb=verb) for verb in ("list", "watch")])
        backup.restore()
        await edit(cluster.client, HOURS, "default/night", {"spec": {"timezone": "Europe/Paris"}})
        cluster.faults.clear()
        await cluster.until(lambda: reader.rows[name]["zone"] == "Europe/Paris", within=120)


async def test_a_mirror_is_forecast_only_while_it_is_granted(cluster: EmbeddedCluster) -> None:
    mirrors = shipped_provider("MirroredSchedule")
    await cluster.install(mirrors.definition(), grant_definition())
    source = {"namespace": "theirs", "kind": HOURS.kind, "name": "night"}
    await cluster.client.create(mirrors.resource, body(mirrors.resource, "ours/copy", {"source": source}))
    async with (
        cluster.manager(partial(build_controller, mirrors)),
        served(cluster, OWNER) as (page, _),
        reading(page) as reader,
    ):
        name = "ours/MirroredSchedule/copy/outlook"
        assert not reader.rows[name]["windows"]
        granted = {"from": [{"namespace": "ours"}], "to": [{"kind": HOURS.kind}]}
        await cluster.client.create(GRANTS, body(GRANTS, "theirs/shared", granted))
        await cluster.until(lambda: len(reader.rows[name]["windows"]) > 20)
        await delete(cluster, GRANTS, Key("theirs", "shared"))
        await cluster.until(lambda: not reader.rows[name]["windows"])
        assert "theirs/ScheduleGrant" not in reader.text


@pytest.mark.long
async def test_an_outage_of_the_api_server_is_announced_and_remembered(cluster: EmbeddedCluster) -> None:
    async with served(cluster, OWNER) as (page, _), reading(page) as reader:
        cluster.faults.add(Rule(Unavailable(), resource=MACHINES))
        await cluster.until(lambda: "out of date" in reader.head["notices"][0], within=700)
        cluster.faults.clear()
        await cluster.until(lambda: not reader.head["notices"], within=120)
        ((start, end),) = reader.head["gaps"]
        assert start <= end


async def test_strangers_paths_and_too_many_pages_are_refused(fivespot_cluster: EmbeddedCluster) -> None:
    async with served(fivespot_cluster, OWNER) as (page, _):
        assert [await status(page, headers) for headers in ({}, {"authorization": "Bearer \xff"})] == [401, 401]
        requests = [make_mocked_request("GET", path) for path in ("/", "/../server.py", "//etc/passwd")]
        assert [(await Assets().respond(request)).status for request in requests] == [200, 404, 404]
        async with AsyncExitStack() as stack:
            readers = [await stack.enter_async_context(reading(page)) for _ in range(STREAMS_PER_VIEWER)]
            assert await status(page) == 429
        assert await status(page) == 200
        assert "definition is not installed" in readers[0].head["notices"][0]


async def test_an_owners_page_gets_only_the_rows_of_their_servers(cluster: EmbeddedCluster) -> None:
    def shown() -> set[str]:
        return {row["id"] for row in reader.rows.values() if row["type"] == "machine"}

    async def give(name: str, user: str) -> None:
        await edit(cluster.client, SCHEDULED_MACHINES, name, {"spec": {"owners": {"users": [user]}}})
        await asyncio.sleep(3)

    ana = TokenViewers("ana", "ana")
    ana.token = OWNER.token
    await give("ours/m", "ana")
    async with served(cluster, ana) as (page, _), reading(page, cards="1") as reader:
        assert shown() == {"ours/m"}
        assert "theirs" not in reader.text
        row = reader.rows["ours/m"]
        assert {row["forecast"], f"ours/{row['schedule']}", f"ours/{row['schedule']}/outlook"} <= reader.rows.keys()
        # The page tells of a login that nearly matches.
        await give("theirs/m", "oidc:Ana")
        assert shown() == {"ours/m", "theirs/m"}
        await give("ours/m", "ben")
        assert shown() == {"theirs/m"}


async def test_an_owners_page_has_the_same_rows_and_cards_as_a_new_one_after_each_change(
    cluster: EmbeddedCluster,
) -> None:
    def shown(reader: Reader) -> tuple[object, object]:
        frames = [json.loads(line) for line in reader.text.splitlines()]
        cards = next(frame["cards"] for frame in reversed(frames) if frame.get("cards") is not None)
        return {key: row for key, row in reader.rows.items() if row["type"] != "removed"}, cards

    async def assert_in_step(*owned: str) -> None:
        async with reading(page, cards="1") as new:
            assert shown(followed) == shown(new)
        assert [card["id"] for card in shown(followed)[1]] == list(owned)

    ana = TokenViewers("ana", "ana")
    ana.token = OWNER.token
    client, on_server = cluster.client, {"address": "192.0.2.9"}
    await client.create(HOURS, body(HOURS, "ours/later", weekdays("UTC", "20:00", "22:00")))
    async with served(cluster, ana) as (page, _), reading(page, cards="1") as followed:
        for name in ("ours/lab-10", "ours/lab-9"):
            own = machine(name, HOURS, "later", on_server if name.endswith("9") else {}, owners={"users": ["ana"]})
            await client.create(SCHEDULED_MACHINES, own)
        await assert_in_step("ours/lab-9", "ours/lab-10")
        await client.create(SCHEDULED_MACHINES, machine("ours/sibling", HOURS, "missing", on_server))
        await assert_in_step("ours/lab-9", "ours/lab-10")
        assert "ours/sibling" in followed.rows
        await client.create(HOURS, body(HOURS, "ours/missing", weekdays("UTC", "00:00", "03:00")))
        await assert_in_step("ours/lab-9", "ours/lab-10")
        await edit(client, HOURS, "ours/later", {"spec": weekdays("UTC", "19:00", "22:00")})
        await assert_in_step("ours/lab-9", "ours/lab-10")
        await delete(cluster, SCHEDULED_MACHINES, Key("ours", "lab-9"))
        await assert_in_step("ours/lab-10")


async def test_the_panel_warns_of_a_margin_that_the_machine_would_outlast(cluster: EmbeddedCluster) -> None:
    provider = shipped_provider("CompositeSchedule")
    composites = shipped_resource(provider.kind)
    await cluster.install(provider.definition())
    await cluster.client.create(MARKET, body(MARKET, "ours/nyse", {"exchange": "XNYS"}))
    closed = body(composites, "ours/closed", {"not": [{"kind": MARKET.kind, "name": "nyse"}]})
    await cluster.client.create(composites, closed)
    await cluster.client.create(SCHEDULED_MACHINES, machine("ours/rack", composites, "closed"))
    async with (
        cluster.manager(partial(build_controller, provider)),
        served(cluster, OWNER) as (page, _),
        reading(page, machine="ours/rack") as reader,
    ):
        assert [each["reason"] for each in reader.detail["why"]["also"]] == ["MarginTooShort"]
        await edit(cluster.client, MARKET, "ours/nyse", {"spec": {"leadTime": "2h"}})
        await asyncio.sleep(3)
        assert reader.detail["why"]["also"] == []
