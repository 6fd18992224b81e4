"""The requests by which owners change reclaims, on the embedded server in virtual time."""

import asyncio
import json
from contextlib import nullcontext
from datetime import timedelta
from unittest.mock import Mock

import pytest
from aiohttp import StreamReader
from aiohttp.test_utils import make_mocked_request

from fivespot.api import scheduledmachine
from fivespot.contract.reclaim import ANNOTATION_RECLAIM, read_reclaims
from fivespot.lending.bookings import new_reclaim
from fivespot.lending.kinds import SCHEDULED_MACHINES
from fivespot.runtime import Key
from fivespot.testing.faults import Fail, Rule
from fivespot.ui import TokenViewers
from fivespot.ui.actions import Actions
from fivespot.ui.viewers import Denied
from support.ui_fleet import MANUAL, edit, machine

pytestmark = pytest.mark.contract("B13.7")

ANA = TokenViewers("test", "ana")
HEADERS = {"authorization": f"Bearer {ANA.token}", "content-type": "application/json", "host": "lend.example"}
DAY = 86_400


class Desk:
    """Ana's requests about the server ``hers``."""

    def __init__(self, cluster):
        self.cluster, self.client = cluster, cluster.client
        self.actions = Actions(ANA, lambda *_: nullcontext(cluster.connect("page").client), lambda *_: False, 1)
        self.now = int(cluster.clock.now().timestamp())

    def day(self, number):
        return {"start": self.now + number * DAY, "until": self.now + number * DAY + 3600}

    async def post(self, headers=None, raw=None, *, whole=True, **action):
        payload = StreamReader(Mock(), 2**16)
        payload.feed_data(raw or json.dumps({"namespace": "default", "name": "hers"} | action).encode())
        if whole:
            payload.feed_eof()
        try:
            await self.actions.carry_out(
                make_mocked_request("POST", "/reclaims", HEADERS | (headers or {}), payload=payload)
            )
        except Denied as denied:
            return denied.status
        return 204

    async def stored(self, name="hers"):
        return read_reclaims((await self.client.get(SCHEDULED_MACHINES, Key("default", name))).head.annotations)

    async def annotate(self, annotations):
        await edit(self.client, SCHEDULED_MACHINES, "default/hers", {"metadata": {"annotations": annotations}})


@pytest.fixture
async def desk(fivespot_cluster):
    await fivespot_cluster.install(scheduledmachine.definition())
    for name, owner in (("hers", "ana"), ("his", "ben")):
        server = machine(f"default/{name}", MANUAL, "switch", owners={"users": [owner]})
        await fivespot_cluster.client.create(SCHEDULED_MACHINES, server)
    return Desk(fivespot_cluster)


async def test_an_owner_books_takes_back_and_undoes_and_a_repeated_request_changes_nothing(desk):
    for _ in range(2):
        assert await desk.post(add=[desk.day(2), {}], reason="a|b\u202e") == 204
    taken, booked = await desk.stored()
    assert (taken.by, taken.now, taken.start, taken.until) == ("ana", True, None, None)
    assert (booked.start.timestamp(), booked.now, booked.reason.strip()) == (desk.now + 2 * DAY, False, "a|b")
    assert [await desk.post(end=[taken.name]) for _ in range(2)] == [204, 409]
    assert await desk.stored() == [booked]


async def test_days_that_touch_are_one_booking_and_a_take_back_stays_apart(desk):
    def days(first, last):
        return {"start": desk.now + first * DAY, "until": desk.now + (last + 1) * DAY}

    for span, reason in ((days(1, 1), "disk"), (days(3, 3), "demo"), (days(2, 2), ""), (days(3, 3), "demo")):
        assert await desk.post(add=[span], reason=reason) == 204
    assert await desk.post(add=[{"until": desk.now + 2 * DAY}]) == 204
    taken, booked = await desk.stored()
    assert (taken.start, taken.until.timestamp()) == (None, desk.now + 2 * DAY)
    assert {"start": booked.start.timestamp(), "until": booked.until.timestamp()} == days(1, 3)
    assert sorted(booked.reason.split("; ")) == ["demo", "disk"]


async def test_a_new_end_can_be_sent_again_after_a_lost_answer(desk):
    await desk.post(add=[desk.day(2)])
    [booked], end = await desk.stored(), desk.now + 3 * DAY
    assert [await desk.post(until={booked.name: each}) for each in (end, end, end + 60)] == [204, 204, 409]
    assert [(each.start, each.until.timestamp()) for each in await desk.stored()] == [(booked.start, end)]


async def test_the_parts_of_a_booking_keep_its_reason_and_lend_only_with_consent(desk):
    await desk.post(add=[{"until": desk.now + 9 * DAY}], reason="disk")
    [whole], parts = await desk.stored(), [desk.day(2), desk.day(4)]
    desk.actions = Actions(ANA, lambda *_: nullcontext(desk.client), lambda *_: True, 1)
    assert (await desk.post(keep={whole.name: parts}), await desk.stored()) == (428, [whole])
    assert [await desk.post(keep={whole.name: parts}, lend=True) for _ in range(2)] == [204, 409]
    stored = [(each.start.timestamp(), each.until.timestamp(), each.reason, each.now) for each in await desk.stored()]
    assert stored == [(each["start"], each["until"], "disk", False) for each in parts]


async def test_a_restored_booking_is_as_it_was_beside_one_that_it_touches(desk):
    await desk.post(add=[desk.day(2)])
    longer = desk.day(2) | {"until": desk.now + 3 * DAY}
    assert [await desk.post(restore=longer | {"reason": "x" * 256}) for _ in range(2)] == [204, 204]
    stored = {each.until.timestamp(): each.reason for each in await desk.stored()}
    assert stored == {desk.day(2)["until"]: "", longer["until"]: "x" * 256}


async def test_no_number_of_bookings_keeps_an_owner_from_taking_the_server_back(desk):
    now = desk.cluster.clock.now()
    bens = [new_reclaim("ben", now, start=now + timedelta(days=number)) for number in range(1, 17)]
    await desk.annotate({each.key: each.encode() for each in bens})
    assert await desk.post(add=[desk.day(number) for number in range(1, 17)]) == 204
    assert (await desk.post(add=[{}]), len(await desk.stored())) == (204, 33)


async def test_a_reason_is_never_cut_silently(desk):
    assert (await desk.post(add=[desk.day(1)], reason="実" * 86), await desk.stored()) == (422, [])
    for reason in ("実" * 50, "験" * 85):
        assert await desk.post(add=[desk.day(1)], reason=reason) == 204
    [joined] = await desk.stored()
    assert joined.reason == f"{'実' * 50}; {'験' * 33}…"


async def test_nothing_is_written_unless_actions_are_on(desk):
    desk.actions = Actions(ANA, None, lambda *_: False, 1)
    assert (await desk.post(add=[{}]), await desk.stored()) == (403, [])


@pytest.mark.parametrize(
    ("headers", "status"),
    [
        ({"sec-fetch-site": "same-origin", "origin": "https://behind-a-proxy.example"}, 204),
        ({"origin": "https://lend.example"}, 204),
        ({"sec-fetch-site": "cross-site"}, 403),
        ({"sec-fetch-site": "same-site", "origin": "https://lend.example"}, 403),
        ({"origin": "https://lend.example:8443"}, 403),
        ({"origin": "null"}, 403),
        ({"origin": "https://["}, 403),
        ({"content-type": "text/plain; application/json"}, 415),
        ({"content-type": "application/x-www-form-urlencoded"}, 415),
        ({"authorization": "Bearer guessed"}, 401),
    ],
)
async def test_only_the_page_itself_can_ask(desk, headers, status):
    assert (await desk.post(headers, add=[{}]), len(await desk.stored())) == (status, status == 204)


async def test_the_servers_and_reclaims_of_others_are_left_alone_whatever_the_viewer_may_do(desk):
    bens = new_reclaim("ben", desk.cluster.clock.now())
    await desk.annotate({bens.key: bens.encode(), ANNOTATION_RECLAIM: '{"by":"ana"}'})
    before = await desk.stored()
    assert await desk.post(name="his", add=[{}]) == 403
    assert await desk.post(end=[bens.name], add=[desk.day(1)]) == 403
    await desk.post(end=[""])
    assert (await desk.stored(), await desk.stored("his")) == (before, [])


async def test_a_request_beyond_the_limit_stores_nothing_and_expired_reclaims_make_room(desk):
    assert await desk.post(add=[desk.day(number) for number in range(1, 16)]) == 204
    assert await desk.post(add=[desk.day(20), desk.day(21)]) == 422
    assert len(await desk.stored()) == 15
    await asyncio.sleep(timedelta(days=1, hours=2).total_seconds())
    assert await desk.post(add=[desk.day(20), desk.day(21)]) == 204
    assert len(await desk.stored()) == 16


async def test_bad_requests_are_refused(desk):
    unreadable = [
        {"raw": b"[" * 50_000},
        {"raw": b'{"name":"\xff"}'},
        {"name": "../his"},
        {"name": "hers\n"},
        {"spec": {"killSwitch": True}},
        {"add": [{"until": 10**30}]},
        {"add": [{}], "reason": "x" * 201},
    ]
    assert [await desk.post(**each) for each in unreadable] == [400] * len(unreadable)
    assert await desk.post(add=[{"until": desk.now - 1}]) == 422
    assert await desk.post(name="gone", add=[{}]) == 404
    assert await desk.post(add=[{}], whole=False) == 503
    assert await desk.stored() == []


@pytest.mark.parametrize(("answer", "times", "status"), [(409, 2, 204), (409, 9, 409), (403, 1, 403), (500, 99, 503)])
async def test_a_conflict_is_retried_and_other_refusals_are_passed_on(desk, answer, times, status):
    desk.cluster.faults.add(Rule(Fail(answer), verb="patch", times=times))
    assert (await desk.post(add=[{}]), len(await desk.stored())) == (status, status == 204)
