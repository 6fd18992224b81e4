"""The controller states a refusal as a code, and ``why`` chooses its remedy by that code."""

import asyncio

import pytest

from fivespot.testing.faults import Fail
from fivespot.views.explanation.explain import explain
from fivespot.views.explanation.judge import judge
from support.rig import KEY, one_machine

MACHINES = "machines.cluster.x-k8s.io"


@pytest.mark.parametrize("opens", [True, False], ids=["creation", "dry-run"])
@pytest.mark.parametrize(
    ("answer", "code", "remedy"),
    [
        ('machines is forbidden: User "quota-admin" cannot create', "MissingRight", "CheckControllerRight"),
        ("exceeded quota: machines", "Quota", "DescribeQuota"),
        ('admission webhook "quota.example.com" denied the request', "AdmissionRule", "ListAdmissionRules"),
    ],
)
async def test_a_refusal_gets_its_remedy_and_leaves_no_trace(fivespot_cluster, opens, answer, code, remedy):
    async with one_machine(fivespot_cluster, on=False) as rig:
        rig.fail(Fail(403, message=answer), "create", "machines")
        if opens:
            rig.active(True)
        else:
            rig.edit(machineTemplate={"labels": {"rack": "r1"}})
        await asyncio.sleep(20)
        assert rig.status["refusal"] == {"code": code, "verb": "create", "resource": MACHINES}
        found = explain(await judge(rig.client, rig.cluster.clock, KEY))
        assert {each.code for each in found.remedies} == {remedy}
        rig.cluster.faults.clear()
        await asyncio.sleep(3700)
        assert "refusal" not in rig.status
