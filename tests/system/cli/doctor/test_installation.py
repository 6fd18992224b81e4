"""``fivespot doctor`` on clusters where fivespot or Cluster API is installed in part, and no manager runs."""

from __future__ import annotations

import asyncio
from copy import deepcopy
from datetime import timedelta
from typing import Any

import pytest

from fivespot.api import names
from fivespot.cli.setup.doctor.checks import CHECK_NAMES, run_checks
from fivespot.cli.setup.doctor.installation import Installation
from fivespot.cli.shared.cluster.session import Session
from fivespot.providers.registry import REQUIRED, shipped_provider
from fivespot.runtime import CRDS, Key, Resource, merge_patch
from fivespot.testing.cluster import EmbeddedCluster
from fivespot.testing.system import EmbeddedSystem
from harness.providers import provider_crd
from support.fleet import SWITCHES, add_machine


async def codes(cluster: EmbeddedCluster, check: str, about: str = "") -> list[str]:
    [result] = await run_checks(Session(cluster.connect()), [check], None, timedelta(minutes=30), lambda _: None)
    return [finding.code for finding in result.findings if about in finding.problem]


def switches() -> dict[str, Any]:
    return deepcopy(shipped_provider(SWITCHES.kind).definition())


async def test_an_empty_cluster_lacks_cluster_api_and_the_required_definitions(
    fivespot_cluster: EmbeddedCluster,
) -> None:
    assert await codes(fivespot_cluster, "versions") == ["ClusterApiMissing"]
    assert await codes(fivespot_cluster, "crds") == ["CrdMissing"]


async def test_an_empty_cluster_gets_no_command_that_creates_what_helm_would_refuse_to_take_over(
    fivespot_cluster: EmbeddedCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(Installation, "is_embedded", lambda _: asyncio.sleep(0, result=False))
    session = Session(fivespot_cluster.connect())
    results = await run_checks(session, CHECK_NAMES, None, timedelta(minutes=30), lambda _: None)
    cluster_api, ours = (each for result in results for each in result.findings if each.code != "NotChecked")
    assert (cluster_api.code, ours.code, ours.command) == ("ClusterApiMissing", "CrdMissing", "")
    assert len(ours.also) == len(REQUIRED)
    assert "docs/operate/install.md" in ours.advice
    [policies] = await run_checks(session, ["policies"], None, timedelta(minutes=30), lambda _: None)
    assert {(each.code, each.command) for each in policies.findings} == {("PolicyNotInForce", "")}


async def test_machines_of_an_unknown_version_are_unsupported(fivespot_cluster: EmbeddedCluster) -> None:
    definition = provider_crd("Machine")
    definition["metadata"]["name"] = f"machines.{names.CLUSTER_API_GROUP}"
    definition["spec"]["group"] = names.CLUSTER_API_GROUP
    await fivespot_cluster.install(definition)
    assert await codes(fivespot_cluster, "versions") == ["ClusterApiUnsupported"]


async def test_a_cluster_scoped_kind_of_schedule_is_unusable(fivespot_cluster: EmbeddedCluster) -> None:
    definition = provider_crd("Tide")
    definition["spec"]["scope"] = "Cluster"
    await fivespot_cluster.install(definition)
    assert await codes(fivespot_cluster, "crds", "tides") == ["CrdUnusable"]


async def test_a_definition_with_a_further_field_differs(fivespot_cluster: EmbeddedCluster) -> None:
    definition = switches()
    schema = definition["spec"]["versions"][0]["schema"]["openAPIV3Schema"]
    schema["properties"]["spec"]["properties"]["colour"] = {"type": "string"}
    await fivespot_cluster.install(definition)
    assert await codes(fivespot_cluster, "crds", SWITCHES.plural) == ["CrdDiffers"]


@pytest.mark.parametrize(
    ("tag", "release", "skewed"),
    [
        ("0.7.1", "0.7.1", False),
        ("0.7.1", "0.7.0", True),
        ("0.2.0", "0.4.0", True),
        ("0.10.0", None, True),
        ("0.10.0", "0.1.0", True),
        ("0.10.0", "0.10.0", False),
        ("nightly", "0.4.0", False),
    ],
)
async def test_a_manager_of_another_release_than_its_definitions_is_noticed(fivespot_cluster, tag, release, skewed):
    definition, labels = switches(), {"app.kubernetes.io/name": "fivespot"}
    definition["metadata"]["annotations"] = {names.ANNOTATION_RELEASE: release} if release else {}
    await fivespot_cluster.install(definition)
    pod = {"containers": [{"name": "manager", "image": f"fivespot:{tag}", "args": ["manager"]}]}
    spec = {"selector": {"matchLabels": labels}, "template": {"metadata": {"labels": labels}, "spec": pod}}
    metadata = {"name": "lender", "namespace": await fivespot_cluster.namespace(names.SYSTEM_NAMESPACE)}
    deployments = Resource("apps", "v1", "deployments", "Deployment")
    await fivespot_cluster.client.create(deployments, {"metadata": metadata | {"labels": labels}, "spec": spec})
    assert await codes(fivespot_cluster, "crds", "lender") == ["CrdVersionSkew"] * skewed


async def test_an_old_version_is_outdated_and_still_stored_after_the_update(fivespot_cluster: EmbeddedCluster) -> None:
    definition = switches()
    [current] = definition["spec"]["versions"]
    old = current | {"name": "v0"}
    definition["spec"]["versions"] = [old]
    await fivespot_cluster.install(definition)
    assert await codes(fivespot_cluster, "crds", SWITCHES.plural) == ["CrdOutdated"]
    update = merge_patch({"spec": {"versions": [current, old | {"storage": False}]}})
    await fivespot_cluster.client.patch(CRDS, Key("", SWITCHES.qualified), update)
    assert await codes(fivespot_cluster, "crds", SWITCHES.plural) == ["OldStoredVersion"]


async def test_a_machine_without_a_status_counts_as_ignored_after_a_minute(fivespot_cluster: EmbeddedCluster) -> None:
    async with EmbeddedSystem(fivespot_cluster) as system:
        await add_machine(system, "web", "hours", namespace=await fivespot_cluster.namespace("unserved"))
        assert await codes(fivespot_cluster, "machines") == []
        await asyncio.sleep(62)
        assert await codes(fivespot_cluster, "machines") == ["MachineIgnored"]
