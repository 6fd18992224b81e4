"""What arrives during a night of the whole system. Times are minutes after midnight."""

from __future__ import annotations

import asyncio
from dataclasses import dataclass, replace

import pytest

from fivespot.controllers.messages.notification_log import read_report
from fivespot.lending.owner_words import owner_words
from fivespot.lending.problems import Code
from fivespot.runtime import ElectionSettings, ManagerSettings
from fivespot.testing.faults import Fail, Rule
from harness import SYSTEM_NAMESPACE
from support.messages import CLOSE, NEXT_OPENING, lend, night

pytestmark = pytest.mark.virtual_time

ANA = "ana@example.com"
BEN = "ben@example.com"
HOLD = "cluster.x-k8s.io/paused"


@pytest.fixture
async def lab(fivespot_cluster, tmp_path):
    async with night(fivespot_cluster, tmp_path) as rig_and_post:
        yield rig_and_post


@pytest.fixture
async def lab_near_close(fivespot_cluster, tmp_path):
    await asyncio.sleep((CLOSE - 15) * 60)
    async with night(fivespot_cluster, tmp_path) as rig_and_post:
        yield rig_and_post


def let_go(server):
    server.of(server.infrastructure).edit(delete="Succeed")


def force_delete(server):
    server.delete()
    if server.find():
        server.patch(metadata={"finalizers": None})


def state(rig):
    return rig.of(("v1", "ConfigMap"), "5spot-messages", SYSTEM_NAMESPACE)


@pytest.mark.contract("G1")
async def test_an_ordinary_night_sends_nothing_and_neither_does_a_late_start(lab):
    rig, post = lab
    post.book(lend(rig, 1, ANA), ANA, 20, 30)
    never_up = lend(rig, 2, BEN, create="Never")
    await post.until(40)
    assert never_up.state("Late") == ("True", "NotReadyInTime")
    assert post.counts() == {}
    never_up.of(never_up.infrastructure).edit(create="Succeed")
    await post.until(NEXT_OPENING + 5)
    assert post.counts() == {}


@pytest.mark.contract("G1", "G2", "G3")
async def test_late_servers_give_one_message_to_the_operators_and_to_each_owner_and_one_when_they_are_back(
    lab_near_close,
):
    rig, post = lab_near_close
    late = [lend(rig, 1, ANA, "oidc:Ana@Example.com", delete="Never"), lend(rig, 2, BEN, "oidc:cy", delete="Never")]
    lend(rig, 3, "dee@example.com")
    await post.until(CLOSE + 10)
    assert post.counts() == {"chat": 1, ANA: 1, BEN: 1}
    [operators] = post.inboxes["chat"]
    [ana] = post.inboxes[ANA]
    assert CLOSE < operators.minute < CLOSE + 1
    assert all(part in operators.body for part in ("lab-1", "192.0.2.1", ANA, "lab-2", "oidc:cy", "desk 12"))
    assert all(part in ana.body for part in (*owner_words(Code.LATE, "10:20 on Monday 5 January"), "desk 12"))
    assert "lab-2" not in ana.body
    assert "lab-3" not in operators.body
    let_go(late[0])
    await post.until(CLOSE + 10.5)
    let_go(late[1])
    await post.until(NEXT_OPENING + 5)
    assert post.titles("chat") == ["2 servers are late", "2 servers are back"]
    assert post.titles(BEN) == ["Your server lab-2 is late", "Your server lab-2 is back"]


@pytest.mark.contract("G3")
async def test_an_owner_hears_of_a_risk_only_in_the_last_hour(lab):
    rig, post = lab
    kept = lend(rig, 1, ANA)
    released = lend(rig, 2, BEN)
    await post.until(10)
    for server in (kept, released):
        server.annotate({HOLD: "true"})
    await post.until(15)
    released.annotate({HOLD: None})
    await post.until(CLOSE + 5)
    assert [int(each.minute) for each in post.inboxes[ANA]] == [CLOSE - 60, CLOSE]
    assert BEN not in post.inboxes
    assert post.titles("chat") == [
        "2 servers are at risk of being late",
        "Server default/lab-2 is no longer at risk",
        "Server default/lab-1 is late",
    ]


@pytest.mark.contract("G1", "G2")
async def test_a_return_that_is_not_confirmed_ends_when_the_server_has_joined_again(lab_near_close):
    rig, post = lab_near_close
    server = lend(rig, 1, ANA)
    await post.until(CLOSE - 10)
    server.of(server.infrastructure).edit(node={"ready": False})
    await post.until(NEXT_OPENING + 5)
    assert post.titles(ANA) == ["Your server lab-1 is not confirmed as back", "Your server lab-1 is lent again"]
    assert post.inboxes["chat"][1].minute > NEXT_OPENING


@pytest.mark.contract("G2")
async def test_a_late_server_whose_object_is_deleted_is_not_said_to_be_back(lab_near_close):
    rig, post = lab_near_close
    server = lend(rig, 1, ANA, delete="Never")
    await post.until(CLOSE + 5)
    force_delete(server)
    await post.until(CLOSE + 15)
    assert post.titles(ANA)[1:] == ["Your server lab-1 is deleted from the schedule"]
    assert ANA in post.inboxes["chat"][1].body


@pytest.mark.long
@pytest.mark.contract("G1", "G2")
@pytest.mark.parametrize("node_ready", [True, False])
async def test_a_deadline_that_passes_under_a_dead_controller_is_told_and_the_next_window_ends_nothing(
    lab_near_close, node_ready
):
    rig, post = lab_near_close
    server = lend(rig, 1, ANA)
    await post.until(CLOSE - 12)
    server.of(server.infrastructure).edit(node={"ready": node_ready})
    await post.until(CLOSE - 10)
    await rig.running.kill()
    await post.until(NEXT_OPENING + 5)
    assert post.counts() == {"chat": 1, ANA: 1}
    assert CLOSE < post.inboxes[ANA][0].minute < CLOSE + 2


@pytest.mark.long
@pytest.mark.contract("G2")
async def test_a_booking_that_a_dead_controller_has_missed_does_not_end_by_expiring(lab):
    rig, post = lab
    server = lend(rig, 1, ANA)
    await post.until(10)
    await rig.running.kill()
    post.book(server, ANA, 20, 30)
    await post.until(35)
    [late] = post.inboxes[ANA]
    assert "09:20" in late.body


@pytest.mark.long
@pytest.mark.contract("G2")
async def test_a_removal_that_is_stuck_into_the_next_window_ends_only_when_the_server_is_lent_again(lab_near_close):
    rig, post = lab_near_close
    server = lend(rig, 1, ANA, delete="Never")
    await post.until(NEXT_OPENING + 5)
    assert post.counts() == {"chat": 1, ANA: 1}
    let_go(server)
    await post.until(NEXT_OPENING + 12)
    assert post.titles(ANA)[1:] == ["Your server lab-1 is lent again"]


@pytest.mark.contract("G6")
async def test_of_two_replicas_one_sends_and_the_other_goes_on_where_it_died(lab_near_close):
    rig, post = lab_near_close
    server = lend(rig, 1, ANA, delete="Never")
    await post.running.kill()
    await post.until(CLOSE - 1)
    replicas = []
    for pod in ("a", "b"):
        election = ElectionSettings(SYSTEM_NAMESPACE, "5spot-messages-leader", pod, "members", create_by_name=True)
        await post.start(settings=ManagerSettings(election=election))
        replicas.append(post.running)
    await post.until(CLOSE + 1)
    [leader] = (replica for replica in replicas if replica.manager.leading)
    await leader.kill()
    await post.until(CLOSE + 3)
    let_go(server)
    await post.until(CLOSE + 6)
    assert post.titles(ANA) == ["Your server lab-1 is late", "Your server lab-1 is back"]


@pytest.mark.long
async def test_a_return_that_is_not_confirmed_names_the_address_that_was_lent(lab_near_close):
    rig, post = lab_near_close
    server = lend(rig, 1, ANA)
    await post.until(CLOSE - 10)
    server.of(server.infrastructure).edit(node={"ready": False})
    server.edit(infrastructureSpec={"spec": {"address": "192.0.2.99"}})
    await post.until(CLOSE + 2)
    [mail] = post.inboxes[ANA]
    assert "(192.0.2.1)" in mail.body


@dataclass
class Blindness:
    """Fails the reads of the messages while it is on. Their watches are short, so that an open one ends too."""

    on: bool = False

    async def apply(self, request, handler):
        if "messages" not in request.headers.get("user-agent", ""):
            return await handler(request)
        if self.on:
            return await Fail(503).apply(request, handler)
        query = tuple((name, "30" if name == "timeoutSeconds" else value) for name, value in request.query)
        return await handler(replace(request, query=query))


def blindness_of(post):
    blindness = Blindness()
    post.cluster.faults.add(Rule(blindness, resource="scheduledmachines"))
    return blindness


@pytest.mark.long
@pytest.mark.contract("G2")
async def test_a_cache_that_cannot_be_filled_ends_nothing(lab_near_close):
    rig, post = lab_near_close
    post.book(lend(rig, 1, ANA, delete="Never"), ANA, 900, 960)
    await post.until(CLOSE + 5)
    await post.running.kill()
    blindness = blindness_of(post)
    blindness.on = True
    await post.start()
    await post.until(CLOSE + 20)
    assert read_report(state(rig).get()).unreadable
    blindness.on = False
    await post.until(CLOSE + 30)
    assert post.counts() == {"chat": 1, ANA: 1}
    assert not read_report(state(rig).get()).unreadable


async def test_a_broken_watch_does_not_make_a_punctual_server_late(lab_near_close):
    rig, post = lab_near_close
    blindness = blindness_of(post)
    lend(rig, 1, ANA)
    await post.until(CLOSE - 9)
    blindness.on = True
    await post.until(CLOSE + 10)
    assert post.counts() == {}


@pytest.mark.contract("G5")
async def test_a_destination_that_hangs_or_fails_delays_no_other_and_is_retried(lab_near_close):
    rig, post = lab_near_close
    lend(rig, 1, ANA, BEN, delete="Never")
    (post.secret / "archive").write_text("hangs")
    post.refusing = {ANA}
    await post.until(CLOSE + 1)
    assert post.counts() == {"chat": 1, BEN: 1}
    await post.until(CLOSE + 5)
    metrics = post.running.manager.context.metrics
    for name, failing in (("archive", 1), ("owners", 1), ("chat", 0)):
        assert f'fivespot_message_destination_failing{{destination="{name}"}} {failing}' in metrics.render().decode()
    post.refusing = set()
    (post.secret / "archive").write_text("works")
    await post.until(CLOSE + 6.1)
    assert post.counts() == {"chat": 1, BEN: 1, ANA: 1, "archive": 1}
    assert not any(read_report(state(rig).get()).destinations.values())


@pytest.mark.long
@pytest.mark.contract("G5")
async def test_a_retry_does_not_tell_of_a_problem_that_is_over(lab_near_close):
    rig, post = lab_near_close
    lend(rig, 1, ANA, deleteAfterSeconds=600)
    post.refusing = {ANA}
    await post.until(CLOSE + 15)
    post.refusing = set()
    await post.until(CLOSE + 20)
    assert post.counts() == {"chat": 2}


@pytest.mark.long(in_ci=[0])
@pytest.mark.contract("G6")
@pytest.mark.parametrize("second", [-5, 12, 27, 31, 35, 90])
async def test_a_crash_loses_no_message_and_repeats_at_most_one_at_each_destination(lab_near_close, second):
    rig, post = lab_near_close
    owners = [ANA, BEN, "cy@example.com"]
    server = lend(rig, 1, *owners, delete="Never")
    post.seconds_to_answer = 4
    await post.until(CLOSE + second / 60)
    await post.running.kill()
    await post.until(CLOSE + 3)
    await post.start()
    await post.until(CLOSE + 6)
    before = post.counts()
    assert before["chat"] <= 2
    assert sum(before[owner] for owner in owners) <= len(owners) + 1
    await post.running.kill()
    let_go(server)
    await post.until(CLOSE + 8)
    await post.start()
    await post.until(CLOSE + 15)
    assert post.counts() == {recipient: count + 1 for recipient, count in before.items()}


@pytest.mark.long
@pytest.mark.contract("G6")
@pytest.mark.parametrize("mishap", ["deleted", "damaged", "forbidden"])
async def test_messages_go_out_once_whatever_happens_to_the_config_map(lab_near_close, mishap):
    rig, post = lab_near_close
    lend(rig, 1, ANA, delete="Never")
    await post.until(CLOSE - 5)
    await post.running.kill()
    if mishap == "deleted":
        state(rig).delete()
    elif mishap == "damaged":
        state(rig).patch(binaryData=dict.fromkeys(state(rig).get()["binaryData"], "AAAA"))
    else:
        post.cluster.faults.add(Rule(Fail(403), resource="configmaps"))
    await post.until(CLOSE)
    await post.start()
    await post.until(CLOSE + 20)
    assert post.counts() == {"chat": 1, ANA: 1}


@pytest.mark.long
@pytest.mark.contract("G7")
async def test_a_server_that_flaps_is_capped_and_leaves_room_for_one_that_is_late(lab):
    rig, post = lab
    flapping = lend(rig, 1, ANA)
    lend(rig, 2, ANA, delete="Never")
    for minute in range(5, 70, 4):
        await post.until(minute)
        flapping.annotate({HOLD: "true"})
        await post.until(minute + 1)
        flapping.annotate({HOLD: None})
    await post.until(CLOSE + 1)
    assert post.counts()["chat"] <= 6 + CLOSE / 15
    assert post.counts()[ANA] <= 6
    assert all("lab-2" in inbox[-1].body for inbox in post.inboxes.values())


@pytest.mark.long(in_ci=[0])
@pytest.mark.contract("G4")
@pytest.mark.parametrize("away", [False, True])
async def test_the_author_alone_is_told_once_of_a_booking_that_went_with_its_object(lab, away):
    rig, post = lab
    server = lend(rig, 1, ANA, BEN)
    post.book(server, ANA, 1440, 1500)
    await post.until(5)
    if away:
        await post.running.kill()
    server.delete()
    await post.until(15)
    lend(rig, 1, ANA, BEN)
    if away:
        await post.start()
    await post.until(32)
    assert post.counts() == {ANA: 1}
    assert "09:00 on Tuesday 6 January" in post.inboxes[ANA][0].body


@pytest.mark.contract("G4")
@pytest.mark.parametrize("event", ["undone", "undone and deleted", "restored", "renamed", "moved", "new address"])
async def test_a_booking_that_was_undone_or_lives_on_is_not_lost(lab, event):
    rig, post = lab
    await rig.running.kill()
    server = lend(rig, 1, ANA)
    annotation = post.book(server, ANA, 1440, 1500)
    await post.until(1)
    if event.startswith("undone"):
        server.annotate({annotation: None})
    elif event == "moved":
        server.annotate({"clusterctl.cluster.x-k8s.io/delete-for-move": ""})
    elif event == "new address":
        server.edit(infrastructureSpec={"spec": {"address": "192.0.2.99"}})
    if event not in ("undone", "new address"):
        force_delete(server)
    await post.until(1.5)
    if event in ("restored", "renamed"):
        post.book(lend(rig, 1, ANA, name="desk-1" if event == "renamed" else ""), ANA, 1440, 1500)
    await post.until(20)
    assert post.counts() == {}


@pytest.mark.contract("G4")
@pytest.mark.parametrize(("start", "mails"), [(1440, {}), (45, {ANA: 1})], ids=["tomorrow", "within the hour"])
async def test_a_slow_restore_is_awaited_unless_the_booking_is_near(lab, start, mails):
    rig, post = lab
    await rig.running.kill()
    server = lend(rig, 1, ANA)
    post.book(server, ANA, start, 1500)
    await post.until(1)
    force_delete(server)
    await post.until(14)
    post.book(lend(rig, 1, ANA), ANA, start, 1500)
    await post.until(20)
    assert post.counts() == mails


@pytest.mark.contract("G5")
@pytest.mark.parametrize(("accepted_at", "retried"), [(3, ["late"]), (9, ["back"])])
async def test_a_deferred_address_alone_is_retried_with_what_is_still_true(lab_near_close, accepted_at, retried):
    rig, post = lab_near_close
    server = lend(rig, 1, delete="Never")
    post.deferring = {"oncall@example.org"}
    for minute in range(12):
        await post.until(CLOSE + minute)
        if minute == accepted_at:
            post.deferring = set()
        if minute == 5:
            let_go(server)
    assert [title.split()[-1] for title in post.titles("chat")] == ["late", "back"]
    assert [title.split()[-1] for title in post.titles("oncall@example.org")] == retried


@pytest.mark.contract("G5")
async def test_a_refused_login_is_not_tried_for_each_owner(lab_near_close):
    rig, post = lab_near_close
    owners = [f"user{number}@example.com" for number in range(5)]
    for number, owner in enumerate(owners):
        lend(rig, number, owner, delete="Never")
    (post.secret / "owners").write_text("expired")
    await post.until(CLOSE + 2)
    assert 0 < post.refused_logins <= 120 / 15
    (post.secret / "owners").write_text("works")
    await post.until(CLOSE + 3)
    assert [len(post.titles(owner)) for owner in owners] == [1] * 5
