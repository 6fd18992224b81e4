"""What the writes of a set change in a member."""

import pytest

from fivespot.api import names
from fivespot.controllers.scheduledmachineset.decide import decide
from fivespot.controllers.scheduledmachineset.writes import patch, why_not_adopted
from unit.controllers.scheduledmachineset.build import (
    DISABLED,
    RECLAIMED,
    ago,
    member,
    read,
    snapshot,
    wanted,
)

KILLED = {"killSwitch": True}
STOPPED = wanted("a", KILLED | DISABLED)


def written(spec, found, **more):
    seen = snapshot(spec, found, **more)
    [step] = decide(seen).steps
    return patch(seen, step, found)


@pytest.mark.contract("D3", "D4")
@pytest.mark.parametrize(
    ("spec", "change"),
    [
        (wanted("a"), {"enabled": True, "killSwitch": False}),
        (wanted("a", KILLED), {"enabled": True}),
        (wanted(""), {"killSwitch": False}),
        (wanted("", KILLED), {}),
        (wanted("", whenRemoved="Keep"), {"enabled": True, "killSwitch": False}),
        (wanted("", DISABLED, whenRemoved="Keep"), {"killSwitch": False}),
    ],
)
def test_the_set_takes_back_only_its_own_stops_that_have_ended(spec, change):
    assert written(spec, member("a", of=STOPPED))["spec"] == change
    assert written(spec, member("a", of=STOPPED, stops=(), revision="earlier"))["spec"] == {}


@pytest.mark.contract("D3")
def test_a_deleted_set_leaves_its_kill_switch_on():
    assert written(wanted("a"), member("a", of=STOPPED), deleting=True)["spec"] == {}


@pytest.mark.contract("D9.1")
def test_a_reclaimed_member_is_gated_and_gets_all_of_an_edit_but_the_server():
    here = wanted([{"name": "a", "hostID": "rack-1"}])
    server = {"hostID": "rack-2", "owners": {"users": ["bo"]}, "bootstrap": {"a": 1}, "infrastructure": {"a": 1}}
    there = wanted([{"name": "a", "priority": 9, **server}])
    gate = written(there, member("a", of=here, gated=True, annotations=RECLAIMED))["metadata"]["annotations"]
    update = written(there, member("a", of=here, annotations=RECLAIMED | gate))
    assert update["spec"] == {"priority": 9}
    updated = member(
        "a", of=here, spec=update["spec"], annotations=RECLAIMED | gate | update["metadata"]["annotations"]
    )
    assert (decide(snapshot(there, updated)).needed, updated.gated, updated.edited) == ((), True, False)
    assert written(there, member("a", of=here, gated=True))["spec"]["hostID"] == "rack-2"


@pytest.mark.contract("F3.1")
def test_fields_of_access_are_removed_unchecked_unless_this_set_wrote_them():
    def unchecked(shared, **changes):
        change = written(wanted("a", {"priority": 9, **shared}), member("a", **changes))
        return change["metadata"]["annotations"][names.ANNOTATION_SET_ADMISSION] == names.SET_UNCHECKED

    access = {"killIfCommands": ["java"]}
    assert unchecked({}, spec=access)
    assert unchecked({}, of=wanted("a", access), annotations={names.ANNOTATION_SET_ADMISSION: ago(5)})
    assert not unchecked({}, of=wanted("a", access))
    assert not unchecked(access, spec=access)
    assert not unchecked({}, spec={"priority": 1})


@pytest.mark.contract("D7")
def test_only_a_free_machine_of_the_same_cluster_is_adopted_and_only_on_request():
    def adopted(cluster="prod", *, adopt=True, **metadata):
        body = {
            "metadata": {"name": "a", "uid": "a", "resourceVersion": "1", **metadata},
            "spec": {"clusterName": cluster},
        }
        return not why_not_adopted(wanted("a", adopt=adopt), read(body))

    assert adopted()
    assert not adopted(adopt=False)
    assert not adopted("batch")
    assert not adopted(labels={names.LABEL_SET: "other"})
    assert not adopted(deletionTimestamp=ago(1))
    assert not adopted(ownerReferences=[{"apiVersion": "v1", "kind": "X", "name": "x", "uid": "x", "controller": True}])
