"""An orderly stop lets short runs finish under the Lease, and begins no other."""

from __future__ import annotations

import asyncio

import pytest

from fivespot.operator import LEASES, Key, controller_for
from fivespot.runtime import ManagerSettings
from fivespot.runtime.manager import ElectionSettings, ElectionTimings
from fivespot.testing.faults import Fail, Rule
from support.notes import NOTES, Note, NoteStatus, status_in, with_note

SHORT_LEASE = ElectionTimings(lease_duration=3, renew_deadline=2, retry_period=0.5)
ELECTION = ElectionSettings("default", "orders", "one", "example.com/members", timings=SHORT_LEASE)


@pytest.mark.parametrize(
    ("end", "run_takes", "run_ends_within", "phase"),
    [("stop", 4, 4, "Ordered"), ("stop", 60, 5.1, None), ("kill", 4, 0.1, None), ("stop without Lease", 4, 2, None)],
)
async def test_a_run_that_is_under_way(fivespot_cluster, end, run_takes, run_ends_within, phase) -> None:
    cluster, begun, ended = await with_note(fivespot_cluster), [], []

    async def reconcile(note, context):
        begun.append(context.key.name)
        try:
            await asyncio.sleep(run_takes)
        finally:
            ended.append(cluster.elapsed)
        return NoteStatus(phase="Ordered")

    declared = controller_for(NOTES, Note, reconcile, workers=1)
    async with cluster.manager(declared, settings=ManagerSettings(election=ELECTION)) as running:
        await cluster.until(lambda: begun)
        await cluster.client.apply(NOTES, Key("default", "waiting"), {"spec": {}})
        await asyncio.sleep(0.1)
        if end == "stop without Lease":
            cluster.faults.add(Rule(Fail(500), resource="leases"))
        asked = cluster.elapsed
        await (running.kill() if end == "kill" else running.stop())
    assert begun == ["a"]
    assert ended[0] - asked <= run_ends_within
    assert (await status_in(cluster, 0)).get("phase") == phase
    holder = (await cluster.client.get(LEASES, ELECTION.key)).decode()["spec"].get("holderIdentity")
    assert bool(holder) == (end != "stop")
