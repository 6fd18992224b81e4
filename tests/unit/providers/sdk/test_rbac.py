"""The rights that follow from a provider."""

from __future__ import annotations

from datetime import datetime
from functools import partial

from fivespot.providers.sdk import (
    SCHEDULES,
    SECRETS,
    ApiModel,
    Key,
    Provider,
    Selection,
    Verdict,
    build_controller,
    rbac_manifests,
    rbac_rules,
)
from fivespot.runtime import Resource
from fivespot.runtime.resources import NAMESPACES


class ToggleSpec(ApiModel):
    """Active while it is on."""

    up: bool
    """Whether it is on."""


def decide(spec: ToggleSpec, at: datetime) -> Verdict:
    return Verdict(spec.up)


TOGGLE = Provider("Toggle", spec=ToggleSpec, decide=decide)


def test_rights_are_those_on_its_own_kind_and_on_events() -> None:
    assert rbac_rules(TOGGLE) == [
        {
            "apiGroups": ["spotschedules.5spot.finos.org"],
            "resources": ["toggles"],
            "verbs": ["get", "list", "watch"],
        },
        {"apiGroups": ["spotschedules.5spot.finos.org"], "resources": ["toggles/status"], "verbs": ["patch"]},
        {"apiGroups": ["events.k8s.io"], "resources": ["events"], "verbs": ["create", "patch"]},
    ]


def test_what_it_reads_may_be_read() -> None:
    maps = Resource("", "v1", "configmaps", "ConfigMap")
    reading = Provider("Reader", spec=ToggleSpec, decide=decide, reads=(maps, SCHEDULES))
    rules = rbac_rules(reading, TOGGLE)
    assert rules[0]["resources"] == ["*"]
    assert rules[1]["resources"] == ["readers/status", "toggles/status"]
    assert {"apiGroups": [""], "resources": ["configmaps"], "verbs": ["get", "list", "watch"]} in rules
    assert any(rule["resources"] == ["customresourcedefinitions"] for rule in rules)
    assert not any("*" in rule["verbs"] or "*" in rule["apiGroups"] for rule in rules)


def test_manifests_bind_them_and_the_lease_to_an_account() -> None:
    role, binding, lease, lease_binding = rbac_manifests(TOGGLE, name="toggler", namespace="team")
    assert role["rules"] == rbac_rules(TOGGLE)
    assert binding["roleRef"]["name"] == role["metadata"]["name"] == "toggler"
    assert binding["subjects"] == [{"kind": "ServiceAccount", "name": "toggler", "namespace": "team"}]
    assert (lease["kind"], lease["metadata"]["namespace"]) == ("Role", "team")
    assert lease["rules"][1]["resourceNames"] == ["toggler-leader"]
    assert lease_binding["roleRef"]["name"] == lease["metadata"]["name"]


TOKENS = tuple(Selection(SECRETS, name=name, namespaces=("vault",)) for name in ("east", "west"))


def test_a_second_installation_takes_no_binding_from_the_first() -> None:
    provider = Provider("Reader", spec=ToggleSpec, decide=decide, reads=TOKENS)
    both = [each for home in ("live", "trial") for each in rbac_manifests(provider, name="reader", namespace=home)]
    bindings = [str(each["metadata"]) for each in both if "subjects" in each]
    assert len(set(bindings)) == len(bindings) == 6


async def test_each_selection_of_a_resource_is_read_under_the_roles(fivespot_cluster) -> None:
    cluster = fivespot_cluster
    found = []

    def read(spec, at, context):
        found[:] = [name for name in ("east", "north", "west") if context.get(SECRETS, name, namespace="vault")]
        return Verdict(True)

    provider = Provider("Reader", spec=ToggleSpec, decide=read, reads=TOKENS)
    await cluster.install(provider.definition())
    await cluster.client.create(NAMESPACES, {"metadata": {"name": "vault"}})
    for name in ("east", "north", "west"):
        await cluster.client.apply(SECRETS, Key("vault", name), {})
    await cluster.client.apply(provider.resource, Key("default", "one"), {"spec": {"up": True}})
    roles = [each for each in rbac_manifests(provider, name="manager") if "rules" in each]
    async with cluster.manager(partial(build_controller, provider), roles=roles):
        await cluster.until(lambda: found == ["east", "west"])
