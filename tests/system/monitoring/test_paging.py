"""The manager's metrics reach Slack and PagerDuty through the shipped rules and the documented configuration."""

from __future__ import annotations

import asyncio
import json
import re
from contextlib import ExitStack

import pytest
import yaml

from controlplane.debian import ProgramUnavailable
from fivespot.testing.cluster import EmbeddedCluster
from fivespot.testing.virtual_time import VirtualTimeLoop
from harness.alerting import ROUTING_KEY, alerting
from monitoring.files import ROOT
from support import eventually
from support.fleet import add_machine, add_switch
from support.rig import one_machine

pytestmark = pytest.mark.long


async def metrics_of_two_late_machines() -> bytes:
    async with EmbeddedCluster() as cluster, one_machine(cluster) as rig:
        await add_switch(rig.system, "always", enabled=True)
        await add_machine(rig.system, "homeless", "always", kind="ManualSchedule", clusterName="missing")
        rig.pause_cluster(on=True)
        rig.active(False)
        await asyncio.sleep(1900)
        return rig.running.manager.context.metrics.render()


def test_a_server_that_is_not_back_pages_and_slack_names_every_late_machine() -> None:
    with asyncio.Runner(loop_factory=VirtualTimeLoop) as runner:
        metrics = runner.run(metrics_of_two_late_machines())
    [config] = re.findall(
        r"```yaml\n(route:.*?)```", (ROOT / "docs" / "operate" / "monitoring.md").read_text(), re.DOTALL
    )
    rules = ROOT / "manifests" / "monitoring" / "fivespot.rules"
    with ExitStack() as stack:
        try:
            sent = stack.enter_context(alerting(metrics, rules, yaml.safe_load(config), {"namespace": "5spot-system"}))
        except ProgramUnavailable as error:
            pytest.skip(str(error))

        def named(receiver: str) -> set[str]:
            return set(re.findall(r"default/(\w+)", json.dumps([body for to, body in sent if to == receiver])))

        eventually(lambda: named("pagerduty") and len(named("slack")) == 2, timeout=120, what="all are notified")
    assert (named("slack"), named("pagerduty")) == ({"web", "homeless"}, {"web"})
    page = next(body for to, body in sent if to == "pagerduty")
    assert (page["routing_key"], page["event_action"]) == (ROUTING_KEY, "trigger")
    assert "default/web" in page["payload"]["summary"]
