"""Single runs of the workload controller: what they change and report, and when they ask for the next."""

import json
from contextlib import nullcontext
from types import SimpleNamespace as Stub
from unittest.mock import AsyncMock, MagicMock

import pytest

from fivespot.api import ConditionType, names
from fivespot.controllers.workload import reconciler
from fivespot.controllers.workload.conditions import Problem
from fivespot.controllers.workload.links import NoTurn
from fivespot.runtime import ConflictError
from fivespot.runtime.errors import NotLeaderError
from unit.controllers.scheduledmachine.build import NAMESPACE, NOW, at, machine
from unit.controllers.scheduledmachine.inputs import Read, obj

REACHABLE, TAINTED, RETURNED = (
    ConditionType.CHILD_CLUSTER_REACHABLE,
    ConditionType.NODE_TAINTED,
    ConditionType.NODE_RETURNED,
)
TAINTS = {"nodeTaints": [{"key": "lent", "effect": "NoSchedule"}]}
NODE = obj("node", status={"conditions": [{"type": "Ready", "status": "True"}]})
LAST, START = {"lastNode": "node"}, 1000


class Bench:
    """A reconciler with a reachable cluster. It stands in for the reporter, and keeps the last report."""

    def __init__(self, monkeypatch):
        self.patch, self.elapsed = AsyncMock(), 0
        self.link = MagicMock(reachable=True, since=START, nodes=Stub(get=lambda _: NODE))
        self.link.turn = lambda: nullcontext(self)
        self.found = Stub(node=NODE, machine=machine(), link=self.link)
        self.access = access = MagicMock(connect=AsyncMock(return_value=self.link), secrets={NAMESPACE: Read()})
        access.machine_of = access.machines_on = access.kubeconfig_of = access.cluster_paused = lambda *_: None
        access.node_of = lambda _: self.found
        clock = Stub(now=lambda: NOW, monotonic=lambda: START + self.elapsed)
        access.context = Stub(clock=clock, settings=Stub(dry_run=False), client=None)
        monkeypatch.setattr(reconciler, "Reporter", lambda *_: self)
        self.reconciler = reconciler.WorkloadReconciler(access)

    async def write(self, _obj, _record, _stored, wanted, absent, **fields):
        self.report = dict.fromkeys(absent, "absent") | {each.type: each.status for each in wanted} | fields

    async def run(self, spec=TAINTS, **more):
        web = obj(spec=spec, **more)
        self.access.scheduled_machines = Read(objects=(web,))
        return (await self.reconciler.reconcile(web.key)).requeue_after


@pytest.fixture
def bench(monkeypatch):
    return Bench(monkeypatch)


def held(seconds):
    return {"annotations": {names.ANNOTATION_PAUSED: json.dumps({"until": at(seconds=-seconds)})}}


@pytest.mark.parametrize(
    ("metadata", "paused", "patches", "again"),
    [
        (held(0), False, 1, None),
        (held(7), False, 0, 7),
        ({"annotations": {names.ANNOTATION_PAUSED: ""}}, False, 0, None),
        ({"deletionTimestamp": at()}, False, 0, None),
        ({}, True, 0, None),
    ],
)
async def test_no_node_is_changed_during_a_pause_or_a_deletion(bench, metadata, paused, patches, again):
    bench.access.cluster_paused = lambda *_: paused
    assert (await bench.run(metadata=metadata), bench.patch.await_count) == (again, patches)


async def test_a_node_that_is_leaving_is_not_tainted(bench):
    bench.found.machine = machine(deleting=True)
    await bench.run()
    assert (bench.report[TAINTED], bench.patch.await_count) == ("Unknown", 0)


@pytest.mark.parametrize("error_since", [None, START])
async def test_a_slow_first_list_or_an_outage_is_reported_once_it_has_lasted(bench, error_since):
    bench.link.reachable = False
    bench.link.nodes.status = Read(synced=bool(error_since), error_since=error_since)
    bench.elapsed = await bench.run() - 1
    assert await bench.run(metadata=held(3600)) == 1
    assert REACHABLE not in bench.report
    bench.elapsed += 1
    await bench.run()
    assert (bench.report[REACHABLE], bench.report[TAINTED]) == ("False", "Unknown")


async def test_a_failed_first_list_is_reported_at_once(bench):
    bench.link.reachable, bench.link.nodes.status = False, Read(synced=False, error_since=START)
    await bench.run({"killIfCommands": ["game"]})
    assert (bench.report[REACHABLE], bench.report[TAINTED]) == ("False", "absent")


@pytest.mark.parametrize(
    ("error", "status"), [(ConflictError(409, "", "", request=""), None), (TimeoutError(), "False")]
)
async def test_a_failed_patch_is_retried_and_a_conflict_is_not_reported(bench, error, status):
    bench.patch.side_effect = error
    assert await bench.run() > 0
    assert bench.report.get(TAINTED) == status


@pytest.mark.parametrize(("error", "reports"), [(NoTurn, True), (NotLeaderError, False)])
async def test_a_run_that_is_cut_short_reports_only_as_the_leader(bench, error, reports):
    bench.patch.side_effect, bench.report = error(bench.link), {}
    with pytest.raises(error):
        await bench.run()
    assert bool(bench.report) is reports


@pytest.mark.parametrize("has_machine", [True, False])
async def test_access_outlasts_the_fields_that_need_it_until_the_machine_is_gone(bench, has_machine):
    bench.access.machine_of = lambda _: machine() if has_machine else None
    await bench.run({}, status={"kubeconfig": {"name": "checked"}})
    assert (bench.report[REACHABLE], bench.report[TAINTED]) == ("True" if has_machine else "absent", "absent")
    assert bench.access.disconnect.called is not has_machine
    assert bench.link.drop_source.called is bool(bench.report["kubeconfig"]) is has_machine


@pytest.mark.parametrize(
    ("kind", "synced", "kept"), [("KubeadmConfig", False, "a"), ("KubeadmConfig", True, None), ("Other", False, None)]
)
async def test_the_hash_of_a_usable_copy_stands_until_secrets_are_read(bench, kind, synced, kept):
    bench.access.secrets[NAMESPACE].synced = synced
    bench.access.connect.side_effect = Problem("Unreachable", "")
    spec = {"kata": {"kind": "Secret", "name": "kata"}, "bootstrapSpec": {"kind": kind}}
    assert await bench.run(spec, status={"kataHash": "a"}) is None
    assert (bench.report["kata_hash"], bench.report[ConditionType.KATA_CONFIGURED]) == (kept, "False")


@pytest.mark.parametrize("left", ["machineRef", "infrastructureRef"])
async def test_a_node_is_back_once_it_has_lingered_with_nothing_left_of_its_machine(bench, left):
    bench.elapsed = patience = await bench.run(status=LAST)
    assert await bench.run(status=LAST | {left: {}}) is None
    assert await bench.run(status=LAST) == patience
    bench.elapsed += patience - 1
    assert (await bench.run(status=LAST, metadata=held(7)), bench.report[RETURNED]) == (1, "absent")
    bench.elapsed += 1
    assert (await bench.run(status=LAST), bench.report[RETURNED]) == (None, "True")


@pytest.mark.parametrize(("user", "last"), [(obj(), "node"), (obj("other"), None)])
async def test_the_last_node_passes_only_to_a_machine_of_another_name(bench, user, last):
    bench.access.machines_on = lambda *_: {user.key}
    await bench.run(status=LAST)
    assert bench.report["last_node"] == last
