"""Managers on kubernetes-asyncio, under their shipped roles and the real Cluster API."""

from collections.abc import Callable

import pytest

from fivespot.api import names
from harness import FLEET_ACCOUNT, ManagerProcess
from support.environment import Environment
from support.rig import Rig

pytestmark = pytest.mark.long

SET = ("5spot.finos.org/v1alpha1", names.SET_KIND)
CLIENT = "--client=kubernetes-asyncio"


def test_a_set_is_lent_by_one_leader_and_handed_back_by_the_next(own_environment: Callable[..., Environment]) -> None:
    environment = own_environment(arguments=[CLIENT])
    rig = Rig.on(environment, environment.namespace("night"), "lab")
    lab, members = rig.of(SET), [rig.named("desk-1"), rig.named("desk-2")]
    environment.schedules.create(rig.namespace, rig.name, active=False)
    flags = (CLIENT, "--require-admission-policy")
    with (
        ManagerProcess(environment.plane, *flags, "--controllers=scheduledmachineset", account=FLEET_ACCOUNT),
        ManagerProcess(environment.plane, *flags, "--enable-leader-election") as standby,
    ):
        lab.add({"template": {"spec": rig.body()["spec"]}, "hosts": [{"name": member.name} for member in members]})
        rig.active(True)
        for member in members:
            member.wait_ready()
        lab.until(lambda: lab.status.get("ready") == 2, what="both hosts are counted")
        machines = [member.machine()["metadata"]["uid"] for member in members]

        assert environment.manager.stop() == 0
        rig.until(lambda: standby.metrics()["fivespot_is_leader"] == 1, what="the standby leads")
        assert [member.machine()["metadata"]["uid"] for member in members] == machines

        rig.active(False)
        for member in members:
            member.wait_gone()
            member.wait_phase("Inactive")
        assert [line["client"] for line in standby.logs() if line.get("msg") == "starting"] == ["kubernetes-asyncio"]
