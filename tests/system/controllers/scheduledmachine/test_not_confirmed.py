"""B18.1 to B18.3: what is said of a server without the guard that its clean-up may have missed."""

from __future__ import annotations

import pytest

from fivespot.api import names
from fivespot.contract.guard import CLEAN_UP_COMMAND
from fivespot.runtime import Key
from fivespot.runtime.client.responses import Propagation
from fivespot.testing.clusterapi.core import CLUSTERS
from support.nights import ADDRESS, K0SMOTRON, SCHEDULES, SSH, lent

pytestmark = pytest.mark.virtual_time

UNCONFIRMED = ("Unknown", "NodeNotReady")
OTHER = "192.0.2.18"


@pytest.mark.contract("B18.1", "B18.10")
async def test_an_ordinary_night_says_nothing_and_sends_only_the_deletion_to_the_machine():
    async with lent(guard=False) as night:
        writes = night.rig.watch("patch", "scheduledmachines/status")
        requests = night.rig.watch("", "machines")
        await night.until(21)
        assert not night.host.running
        assert night.returns == {"on time": 1}
        assert not night.warnings
        assert [each.method for each in requests.sent if each.path.endswith("/web")] == ["DELETE"]
        assert writes.sent
        assert not any(b"HostVacated" in each.body or b'"host"' in each.body for each in writes.sent)


@pytest.mark.long(in_ci=[0])
@pytest.mark.contract("B18.1", "B18.2", "B18.3")
@pytest.mark.parametrize("minute", [5, 15], ids=["while lent", "during the drain"])
async def test_a_server_that_is_cut_off_is_not_confirmed_until_it_has_joined_again(minute):
    async with lent(guard=False) as night:
        night.start_endless_job()
        await night.until(minute)
        night.host.fail("cut off")
        await night.until(21)
        assert night.host.running
        assert night.vacated == UNCONFIRMED
        assert night.status.phase == "Inactive"
        assert night.status.condition("Ready").is_true
        await night.stop_manager()
        await night.start_manager()
        await night.until(30.2)
        assert night.rig.is_up
        assert night.vacated == UNCONFIRMED
        night.host.recover()
        await night.until(33)
        assert night.vacated is None
        assert len(night.rig.events("HandbackNotConfirmed")) == 1
        await night.until(51)
        assert night.returns == {"not confirmed": 1, "on time": 1}


@pytest.mark.contract("B18.1")
async def test_a_node_that_recovers_before_its_hand_back_leaves_nothing_unconfirmed():
    async with lent(guard=False) as night:
        night.host.fail("off")
        await night.until(8)
        night.host.recover()
        await night.until(21)
        assert night.vacated is None


@pytest.mark.contract("B18.1")
async def test_a_kubelet_that_the_clean_up_stops_leaves_nothing_unconfirmed():
    async with lent(guard=False, script={"address": ADDRESS, "deleteAfterSeconds": 120, **SSH}) as night:
        await night.until(13.2)
        night.host.fail("off")
        await night.until(14.5)
        assert night.rig.machine_condition("NodeReady")["status"] == "Unknown"
        await night.until(21)
        assert night.vacated is None


@pytest.mark.contract("B18.1")
async def test_an_instance_without_an_address_is_not_concerned():
    async with lent(guard=False, script=SSH, hostID="reinstalled-each-night") as night:
        night.rig.of(night.rig.infrastructure).edit(node={"ready": False})
        await night.until(21)
        assert night.warnings == {"NodeLost"}
        assert night.vacated is None


@pytest.mark.contract("B18.2")
@pytest.mark.parametrize(("lost", "back"), [(5, 25), (15, 19)], ids=["seen before", "dated by the Machine"])
async def test_the_unconfirmed_handback_survives_a_manager_that_misses_the_end_of_the_drain(lost, back):
    async with lent(guard=False, script={"address": ADDRESS, "deleteAfterSeconds": 90, **SSH}) as night:
        night.start_endless_job()
        await night.until(lost)
        night.host.fail("off")
        await night.until(15.1)
        await night.stop_manager()
        await night.until(back)
        await night.start_manager()
        await night.until(26)
        assert night.vacated == UNCONFIRMED


@pytest.mark.contract("B18.2", "B18.3")
async def test_a_confirmation_covers_one_machine_and_leaves_the_record():
    async with lent(guard=False) as night:
        night.host.fail("cut off")
        night.rig.annotate({names.ANNOTATION_CONFIRMED: "true"})
        await night.until(21)
        (handback,) = night.status.unconfirmed_handbacks
        night.rig.annotate({names.ANNOTATION_CONFIRMED: handback.machine_uid})
        await night.until(22)
        assert night.vacated is None
        night.host.recover()
        await night.until(35)
        night.host.fail("cut off")
        await night.until(51)
        assert night.vacated == UNCONFIRMED
        assert night.returns == {"not confirmed": 2}


@pytest.mark.contract("B18.2")
@pytest.mark.parametrize("script", [{"address": ADDRESS, **SSH}, {"pool": "desks"}], ids=["address", "pool"])
async def test_a_join_by_a_sibling_ends_the_unconfirmed_handback(script):
    async with lent(guard=False, script=script, pool=(ADDRESS,)) as night:
        night.host.fail("cut off")
        night.lend("renamed", (23, 50), guard=False, script=script)
        await night.until(22)
        assert night.vacated == UNCONFIRMED
        night.host.recover()
        await night.until(24)
        assert night.vacated is None


@pytest.mark.contract("B18.2")
@pytest.mark.parametrize("script", [{"address": ADDRESS, **SSH}, {"pool": "desks"}], ids=["address", "pool"])
async def test_the_join_of_another_server_does_not(script):
    async with lent(guard=False, script=script, pool=(ADDRESS, OTHER)) as night:
        night.host.fail("cut off")
        if "address" in script:
            night.rig.edit(infrastructureSpec={"spec": {"address": OTHER}})
        await night.until(21)
        night.rig.of(K0SMOTRON.pooled, ADDRESS).delete()
        await night.until(33)
        assert night.hosts[OTHER].running
        assert night.vacated == UNCONFIRMED
        assert ADDRESS in night.status.condition("HostVacated").message
        await night.until(51)
        assert night.returns == {"not confirmed": 1, "on time": 1}


@pytest.mark.contract("B18.2")
async def test_a_deletion_does_not_wait_and_leaves_a_warning_that_names_the_server():
    async with lent(guard=False) as night:
        night.host.fail("cut off")
        await night.until(5)
        night.rig.delete()
        await night.until(6)
        assert night.rig.find() is None
        assert ADDRESS in night.rig.events("HandbackNotConfirmed")[-1]["note"]


@pytest.mark.contract("B18.11")
@pytest.mark.parametrize(
    ("deleted", "created", "name"),
    [(21, 23, "renamed"), (23, 21, "renamed"), (7, 6, "renamed"), (21, 23, "web")],
    ids=["deleted first", "created first", "while lent", "under the same name"],
)
async def test_the_unconfirmed_handback_passes_to_a_successor_until_it_is_confirmed_there(deleted, created, name):
    async with lent(guard=False) as night:
        night.host.fail("cut off")
        night.lend("neighbour", (30, 50), guard=False, script={"address": OTHER, **SSH})
        successor = night.rig.named(name)
        for minute in sorted((deleted, created)):
            await night.until(minute)
            if minute == deleted:
                night.rig.delete()
            else:
                successor.create("neighbour", SCHEDULES[1], script={"address": ADDRESS, **SSH})
        await night.until(24)
        assert successor.state("HostVacated") == UNCONFIRMED
        assert night.rig.named("neighbour").state("HostVacated") is None

        (handback,) = successor.status["unconfirmedHandbacks"]
        successor.annotate({names.ANNOTATION_CONFIRMED: handback["machineUID"]})
        await night.until(25)
        successor.annotate({names.ANNOTATION_CONFIRMED: None})
        await night.until(26)
        assert successor.state("HostVacated") is None


@pytest.mark.contract("B18.11")
@pytest.mark.parametrize(("name", "script"), [("renamed", {"address": ADDRESS, **SSH}), ("web", {"pool": "desks"})])
async def test_an_inherited_unconfirmed_handback_outlasts_a_restart_and_ends_with_a_join(name, script):
    async with lent(script=script, pool=(ADDRESS,)) as night:
        night.host.fail("cut off")
        night.rig.delete()
        await night.until(21)
        successor = night.rig.named(name)
        successor.create("web", SCHEDULES[1], script=script)
        await night.until(22)
        await night.stop_manager()
        await night.start_manager()
        await night.until(25)
        assert successor.state("HostVacated") == ("Unknown", "NoReceipt")
        night.host.recover()
        await night.until(33)
        assert successor.state("HostVacated") is None


@pytest.mark.contract("B18.3")
async def test_a_server_that_stays_cut_off_is_not_back_on_time_after_its_next_window():
    async with lent(guard=False) as night:
        night.host.fail("cut off")
        await night.until(51)
        assert night.host.running
        assert night.returns == {"not confirmed": 1}


async def delete_cluster(night, propagation):
    client, key = night.rig.cluster.client, Key("default", "prod")
    await client.delete(CLUSTERS, key, uid=(await client.get(CLUSTERS, key)).head.uid, propagation=propagation)


@pytest.mark.contract("B9.8")
@pytest.mark.parametrize("guard", [False, True])
async def test_no_server_is_back_after_a_foreground_deletion_of_its_cluster(guard):
    async with lent(guard=guard, script={"address": ADDRESS, "deleteAfterSeconds": 5, **SSH}) as night:
        await delete_cluster(night, Propagation.FOREGROUND)
        await night.until(5)
        assert night.host.node
        why = await night.why()
        assert (why.needed, "back with its owner" in str(why.headline_facts)) == (True, False)
        clean_up, let_go = (remedy.command for remedy in why.remedies)
        assert (clean_up, '"finalizers":null' in let_go) == (CLEAN_UP_COMMAND, True)

        night.rig.of(K0SMOTRON.machine).patch(metadata={"finalizers": None})
        await night.until(21)
        assert (night.rig.present(), night.vacated) == ([], ("Unknown", "NotCleanedUp"))
        assert night.returns == {"not confirmed": 1}
        why = await night.why()
        assert "back with its owner" not in str(why.headline_facts)
        *_, clean_up, confirm = (remedy.command for remedy in why.remedies)
        assert (clean_up, confirm.startswith("fivespot confirm")) == (CLEAN_UP_COMMAND, True)


@pytest.mark.contract("B9.8")
@pytest.mark.parametrize("guard", [False, True])
async def test_a_server_is_back_after_an_ordinary_deletion_of_its_cluster(guard):
    async with lent(guard=guard, script={"address": ADDRESS, "deleteAfterSeconds": 5, **SSH}) as night:
        await delete_cluster(night, Propagation.BACKGROUND)
        await night.until(21)
        assert not night.host.node
        assert "back with its owner" in str((await night.why()).headline_facts)
