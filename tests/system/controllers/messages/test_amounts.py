"""Many servers, many mails and large states."""

from __future__ import annotations

import base64
import json
import random
from datetime import UTC, datetime, timedelta

import pytest

from fivespot.api import scheduledmachine
from fivespot.controllers.messages.notification_log import (
    AlertState,
    NotificationKind,
    NotificationLog,
    Report,
    config_map_content,
    read_notification_log,
)
from fivespot.controllers.messages.pending import PendingNotification, after_delivery, pending_for_owners
from fivespot.controllers.messages.wording import Wording
from fivespot.runtime.manager import ControllerSettings
from fivespot.runtime.objects import rfc3339
from fivespot.schedule import load_zone
from fivespot.testing.faults import Fail, Rule
from support.machines import infrastructure
from support.messages import post_office
from support.rig import in_memory

NOW = datetime(2027, 3, 2, 7, tzinfo=UTC)


@pytest.fixture
async def post(fivespot_cluster, tmp_path):
    """The messages alone. The tests write statuses themselves, under a definition that checks nothing."""
    definition = json.loads(json.dumps(scheduledmachine.definition()))
    for version in definition["spec"]["versions"]:
        version["schema"] = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
        version.pop("subresources", None)
        version.pop("selectableFields", None)
    await fivespot_cluster.install(definition)
    async with post_office(fivespot_cluster, tmp_path) as post:
        yield post


def add_late(post, name, namespace="default", **spec):
    rig = in_memory(post.cluster, name, namespace)
    due = rfc3339(post.at(0))
    late = {"type": "Late", "status": "True", "reason": "HandbackOverdue"}
    late |= {"message": f"the machine was to be gone by {due}", "lastTransitionTime": due}
    rig.api.create(rig.body(**spec) | {"status": {"phase": "ShuttingDown", "conditions": [late]}})
    return rig


@pytest.mark.virtual_time
@pytest.mark.contract("G11")
async def test_a_start_in_a_window_that_never_closes_is_told_after_three_days(post):
    late = {"type": "Late", "status": "True", "reason": "NotReadyInTime"}
    late["lastTransitionTime"] = rfc3339(post.at(5) - timedelta(days=3))
    rig = in_memory(post.cluster, "desk", "default")
    rig.api.create(rig.body() | {"status": {"phase": "Active", "message": "no route", "conditions": [late]}})
    await post.start()
    await post.until(4)
    assert post.counts() == {}
    await post.until(9)
    [message] = post.inboxes["chat"]
    assert "no route" in message.body


@pytest.mark.long
@pytest.mark.virtual_time
@pytest.mark.contract("G1")
async def test_two_thousand_servers_that_become_late_within_a_minute_give_one_readable_message(post):
    await post.start()
    for number in range(2000):
        await post.until(number // 100 / 20)
        host = infrastructure(spec={"address": f"10.0.{number // 250}.{number % 250}"})
        owners = {"users": [f"owner-{number % 10}@example.com"]}
        add_late(post, f"lab-{number:04}", infrastructureSpec=host, owners=owners)
    await post.until(2)
    assert set(post.counts().values()) == {1}
    assert len(post.counts()) == 11
    [message] = post.inboxes["chat"]
    assert "2,000" in message.title
    assert all(part in message.body for part in ("lab-0003 (10.0.0.3)", "owner-3@example.com", "1,960 more"))
    assert len(message.body.splitlines()) < 50
    assert max(map(len, message.body.splitlines())) < 100
    await post.running.kill()
    await post.start()
    await post.until(3)
    assert set(post.counts().values()) == {1}


@pytest.mark.virtual_time
async def test_a_namespace_that_cannot_be_read_silences_no_other(post):
    add_late(post, "lab-1")
    post.cluster.faults.add(Rule(Fail(403), namespace="closed"))
    await post.start(controllers=ControllerSettings(namespaces=("closed", "default")))
    await post.until(2)
    assert post.counts() == {"chat": 1}


@pytest.mark.virtual_time
@pytest.mark.contract("G2")
async def test_an_object_that_cannot_be_decoded_is_not_taken_for_deleted(post):
    server = add_late(post, "lab-1")
    await post.start()
    await post.until(2)
    await post.running.kill()
    server.edit(infrastructureSpec="text")
    await post.start()
    await post.until(10)
    assert post.counts() == {"chat": 1}


@pytest.mark.contract("G7")
def test_a_tenant_who_makes_a_new_late_server_every_minute_cannot_flood_a_mailbox():
    log = NotificationLog()
    mails = 0
    for minute in range(24 * 60):
        now = NOW + timedelta(minutes=minute)
        state = AlertState(
            "a", f"lab-{minute}", "", NotificationKind.LATE, now - timedelta(minutes=1), mailboxes=("ana@example.com",)
        )
        restarted = read_notification_log(config_map_content(NotificationLog((state,), log.rested_at), Report(now)))
        for mail in pending_for_owners(restarted, now):
            log = after_delivery(restarted, mail, now)
            mails += 1
    assert 12 < mails <= 18


def many_states(count, name_bytes):
    rng = random.Random(7)
    for number in range(count):
        owner = f"{rng.randbytes(name_bytes).hex()}@example.com"
        told = dict.fromkeys((owner, "chat", "mail"), NotificationKind.LATE)
        uid = rng.randbytes(16).hex()
        address = f"10.0.{number // 250}.{number % 250}"
        checksum = rng.getrandbits(32)
        yield AlertState(
            "big",
            f"lab-{number}",
            uid,
            NotificationKind.LATE,
            NOW,
            address,
            owner,
            (owner,),
            status_checksum=checksum,
            told=told,
        )


@pytest.mark.contract("G6")
def test_five_thousand_late_servers_with_an_owner_each_are_stored_whole():
    states = tuple(many_states(5000, name_bytes=6))
    log = NotificationLog(states, {state.owners: NOW for state in states})
    assert read_notification_log(config_map_content(log, Report(NOW))) == log


def test_one_namespace_crowds_another_neither_out_of_the_config_map_nor_out_of_a_message():
    other = AlertState("small", "desk", "", NotificationKind.LATE, NOW)
    states = (*many_states(8000, name_bytes=100), other)
    content = config_map_content(NotificationLog(states, {state.owners: NOW for state in states}), Report(NOW))
    assert sum(len(base64.b64decode(each)) for each in content["binaryData"].values()) < 2**20
    assert other in read_notification_log(content).states
    assert "small/desk" in Wording(load_zone("UTC")).message(PendingNotification("chat", states)).body(1000)
