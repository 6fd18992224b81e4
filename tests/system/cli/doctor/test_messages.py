"""``fivespot doctor`` on whether somebody is told."""

from __future__ import annotations

from datetime import timedelta

import pytest
import yaml

from fivespot.cli.setup.doctor.installation import Installation
from fivespot.cli.setup.doctor.messages import check_messages
from fivespot.cli.shared.cluster.session import Session
from fivespot.views.checks.findings import CheckResult
from harness import MANIFESTS, SYSTEM_NAMESPACE
from harness.providers import provider_crd
from support.messages import SHIPPED, lend, night
from support.rig import in_memory

pytestmark = [pytest.mark.virtual_time, pytest.mark.contract("G5")]


async def codes(cluster):
    result = CheckResult("messages")
    await check_messages(Installation(Session(cluster.connect()), cluster.clock.now(), None, timedelta()), result)
    return [each.code for each in (*result.findings, *result.notes)]


async def test_it_notes_when_it_sees_neither_messages_nor_alerts(fivespot_cluster):
    assert await codes(fivespot_cluster) == ["NobodyIsTold"]
    definition = provider_crd("PrometheusRule")
    definition["metadata"]["name"] = "prometheusrules.monitoring.coreos.com"
    definition["spec"]["group"] = "monitoring.coreos.com"
    definition["spec"]["versions"][0]["name"] = "v1"
    await fivespot_cluster.install(definition)
    assert await codes(fivespot_cluster) == ["NobodyIsTold"]
    await fivespot_cluster.namespace(SYSTEM_NAMESPACE)
    alerts = yaml.safe_load((MANIFESTS / "monitoring" / "prometheus-rule.yaml").read_text())
    in_memory(fivespot_cluster).api.create(alerts)
    assert await codes(fivespot_cluster) == []


async def test_it_reports_what_would_keep_a_message_from_arriving_before_one_is_needed(fivespot_cluster, tmp_path):
    async with night(fivespot_cluster, tmp_path) as (rig, post):
        rig.api.create(next(body for body in SHIPPED if body["kind"] == "Deployment"))
        await post.until(20)
        assert await codes(fivespot_cluster) == []
        lend(rig, 1, "oidc:ana")
        (tmp_path / "chat").write_text("typo")
        (tmp_path / "owners").unlink()
        await post.until(21)
        assert await codes(fivespot_cluster) == ["DestinationFailing", "DestinationFailing", "OwnersNotMailed"]
        await post.running.kill()
        await post.until(27)
        assert await codes(fivespot_cluster) == ["MessagesDown"]
