"""``why`` and ``doctor`` name the lowest schedule at fault, below a composite or a base."""

from contextlib import AsyncExitStack
from datetime import timedelta
from functools import partial

import pytest

from fivespot.providers.registry import shipped_provider, shipped_resource
from fivespot.providers.sdk import build_controller
from fivespot.runtime import Key
from fivespot.runtime.objects import rfc3339
from support.fleet import SWITCHES
from system.cli.obstacles import THIRD_PARTY

COMPOSITES = shipped_resource("CompositeSchedule")
TIDE = {"kind": THIRD_PARTY.kind, "name": "tide"}


@pytest.fixture(scope="module", autouse=True)
def composites(running):
    runner, system = running
    provider, stack = shipped_provider(COMPOSITES.kind), AsyncExitStack()
    runner.run(system.cluster.install(provider.definition()))
    yield runner.run(
        stack.enter_async_context(system.cluster.manager(partial(build_controller, provider), name="more"))
    )
    runner.run(stack.aclose())


def follow_tide(rig, above, status):
    """Let ``web`` follow the schedule ``top``, below which the provider of ``tide`` reports once."""
    rig.of(THIRD_PARTY, "tide").add({})
    now = rig.do(_now(rig))
    times = {"nextTransitionTime": rfc3339(now + timedelta(minutes=2))}
    head = rig.do(rig.client.get(THIRD_PARTY, Key(rig.namespace, "tide"))).head
    rig.do(rig.client.patch_status(THIRD_PARTY, head, {**status, **times}))
    rig.of(SWITCHES, "middle").add({"base": TIDE})
    middle = {"kind": SWITCHES.kind, "name": "middle"}
    kind, spec = {"base": (SWITCHES, {"base": middle}), "not": (COMPOSITES, {"not": [middle]})}[above]
    rig.of(kind, "top").add(spec)
    rig.wait(10)
    rig.edit(schedule={"apiVersion": kind.api_version, "kind": kind.kind, "name": "top"})
    rig.wait(600)
    return kind


async def _now(rig):
    return rig.cluster.clock.now()


def provider_findings(rig):
    [check] = rig.json(f"doctor -n {rig.namespace} --check providers")["checks"]
    return check["findings"]


@pytest.mark.parametrize("above", ["base", "not"])
@pytest.mark.parametrize("active", [True, False])
def test_a_provider_that_stops_is_named_in_place_of_the_manager(rig, above, active):
    kind = follow_tide(rig, above, {"active": active})
    for subject in ("web", f"{kind.kind}/top"):
        assert "Tide/tide" in rig.run(f"why {subject}").stdout
        remedies = rig.json(f"why {subject}")["remedies"]
        assert remedies[0]["command"].endswith(f"describe tide.{THIRD_PARTY.group} tide")
        assert "CheckManager" not in [each["code"] for each in remedies]
    [finding] = provider_findings(rig)
    assert (finding["code"], "Tide/tide" in str(finding), "top" in str(finding)) == ("ProviderSilent", True, False)


@pytest.mark.parametrize("above", ["base", "not"])
def test_a_missing_verdict_leads_to_the_lowest_schedule(rig, above):
    ready = {"type": "Ready", "status": "False", "reason": "FeedDown", "message": "no feed"}
    follow_tide(rig, above, {"conditions": [ready]})
    lowest = f"fivespot why {rig.namespace}/Tide/tide"
    assert rig.json("why web")["remedies"][0]["command"] == lowest
    assert "Tide/tide" in rig.json("why web")["headline"]
    assert {each["command"] for each in provider_findings(rig)} == {lowest}
