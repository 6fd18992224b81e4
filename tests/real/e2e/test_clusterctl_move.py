"""B6.3: the real `clusterctl move` moves ScheduledMachines; nothing is created twice or deleted."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path

import pytest

from support.environment import Environment
from support.machines import MACHINE, SCHEDULE, reference, schedule
from support.moves import as_clusterctl_installs, move, written
from support.rig import Rig

pytestmark = pytest.mark.long

ALWAYS = {"windows": [{"days": ["mon-sun"], "start": "00:00", "end": "24:00"}]}


@pytest.mark.contract("B6.3")
def test_a_moved_cluster_keeps_its_machines_and_follows_their_schedules(
    environment: Environment, own_environment: Callable[..., Environment], tmp_path: Path
) -> None:
    # By default Cluster API reconciles an object once a second, which the other tests do without.
    target = own_environment(feature_gates={})
    source = Rig.on(environment, environment.namespace("move"))
    namespace = source.namespace
    as_clusterctl_installs(environment.api)
    as_clusterctl_installs(target.api)
    environment.api.create(schedule("hours", namespace, ALWAYS))
    before = source.bring_up(active=None, schedule=reference(), nodeDrainTimeout="0s")
    marks = [(w, w.plane.audit_log.mark()) for w in (environment, target)]

    move(environment, target, namespace, tmp_path)

    assert source.find() is None
    assert source.present() == []
    moved = Rig.on(target, namespace)
    after = moved.wait_ready(60)
    assert after["spec"]["providerID"] == before["spec"]["providerID"], "the same machine"
    [owner] = after["metadata"]["ownerReferences"]
    assert owner["uid"] == moved.get()["metadata"]["uid"]
    assert moved.wait_phase("Active", "MachineReady")["inSchedule"] is True
    assert "replacements" not in moved.status
    # Both managers evaluate the moved objects again.
    for found in (environment, target):
        found.manager.restart()
    moved.wait_ready()
    assert [written(w, mark, namespace) for w, mark in marks] == [[], []]

    target.api.patch(*SCHEDULE, "hours", namespace, {"spec": {"enabled": False}})
    moved.wait_phase("Inactive", "ScheduleInactive")
    moved.wait_gone()
    assert environment.api.find("v1", "Node", before["status"]["nodeRef"]["name"]) is None, "of the workload cluster"
    assert target.api.get(*MACHINE, "web", namespace)["metadata"]["finalizers"]

    # The target has the feature gates that users have, so a whole lifecycle runs here.
    rig = Rig.on(target, target.namespace("default-gates"))
    machine = rig.bring_up()
    rig.active(False)
    # A verdict that changes back within milliseconds may not be seen, and then nothing is replaced.
    rig.until(lambda: rig.begun(machine), what="the Machine goes")
    rig.active(True)
    rig.wait_ready(60, after=machine)
    assert target.forbidden() == []
