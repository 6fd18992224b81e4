"""Built-in kinds as their Go types show them: zero values, defaults, list keys, and the rules of updates."""

from __future__ import annotations

import secrets
from collections.abc import Iterator
from typing import Any

import pytest

from support.targets import NAMESPACES, Json, Target

CONTAINER: Json = {"name": "c", "image": "example.com/c:1"}
INVALID, FORBIDDEN, DUPLICATE = "FieldValueInvalid", "FieldValueForbidden", "FieldValueDuplicate"


def pod_spec(container: Json | None = None, **spec: Any) -> Json:
    return {"containers": [{**CONTAINER, **(container or {})}], **spec}


def workload(pod: Json | None = None, kind: str = "Deployment", **spec: Any) -> Json:
    template = {"metadata": {"labels": {"a": "b"}}, "spec": pod or pod_spec()}
    whole = {"selector": {"matchLabels": {"a": "b"}}, "template": template, **spec}
    return {"apiVersion": "apps/v1", "kind": kind, "metadata": {"name": "d"}, "spec": whole}


def container_of(made: Json) -> Any:
    return made["spec"]["template"]["spec"]["containers"][0]


def env(*names: str) -> Json:
    return {"env": [{"name": name, "value": "1"} for name in names]}


@pytest.fixture
def deployments(ns: str) -> str:
    return f"/apis/apps/v1/namespaces/{ns}/deployments"


@pytest.fixture
def node(target: Target) -> Iterator[str]:
    name = f"node-{secrets.token_hex(4)}"
    spec = {"providerID": "a", "podCIDR": "10.1.0.0/24"}
    target.create("/api/v1/nodes", {"metadata": {"name": name}, "spec": spec}).ok()
    yield f"/api/v1/nodes/{name}"
    target.delete(f"/api/v1/nodes/{name}")


@pytest.mark.parametrize(
    ("items", "names"),
    [
        (env("c")["env"], ["c", "a", "b"]),
        ([{"name": "a", "$patch": "delete"}], ["b"]),
        ([*env("c")["env"], {"$patch": "replace"}], ["c"]),
    ],
)
def test_a_strategic_patch_merges_the_lists_of_a_container(
    target: Target, deployments: str, items: Any, names: list[str]
) -> None:
    target.create(deployments, workload(pod_spec(env("a", "b")))).ok()
    patch = {"spec": {"template": {"spec": {"containers": [{"name": "c", "env": items}]}}}}
    patched = target.patch(f"{deployments}/d", patch, "strategic").ok()
    assert [each["name"] for each in container_of(patched)["env"]] == names


def test_a_strategic_patch_finds_a_port_by_its_number_and_needs_the_key(target: Target, ns: str) -> None:
    services = f"{NAMESPACES}/{ns}/services"
    target.create(services, {"metadata": {"name": "s"}, "spec": {"ports": [{"port": 80}]}}).ok()
    patched = target.patch(f"{services}/s", {"spec": {"ports": [{"port": 80, "targetPort": 81}]}}, "strategic").ok()
    assert patched["spec"]["ports"] == [{"port": 80, "protocol": "TCP", "targetPort": 81}]
    assert target.patch(f"{services}/s", {"spec": {"ports": [{"name": "a"}]}}, "strategic").status == 500


def test_two_appliers_share_the_variables_of_a_container(target: Target, deployments: str) -> None:
    target.patch(f"{deployments}/d", workload(pod_spec(env("a"))), "apply", fieldManager="one").ok()
    both = target.patch(f"{deployments}/d", workload(pod_spec(env("b"))), "apply", fieldManager="two").ok()
    assert {each["name"] for each in container_of(both)["env"]} == {"a", "b"}


def test_an_apply_to_the_status_of_a_built_in_kind_ignores_the_spec(target: Target, deployments: str) -> None:
    target.create(deployments, workload(replicas=1)).ok()
    body = {**workload(replicas=5), "status": {"replicas": 2}}
    applied = target.patch(f"{deployments}/d/status", body, "apply", fieldManager="status").ok()
    assert (applied["spec"]["replicas"], applied["status"]) == (1, {"replicas": 2})


def test_a_zero_value_is_no_change_and_an_annotation_is_a_new_generation(target: Target, deployments: str) -> None:
    made = target.create(deployments, workload()).ok()
    assert target.patch(f"{deployments}/d", {"spec": {"paused": False, "minReadySeconds": 0}}).ok() == made
    assert (
        target.patch(f"{deployments}/d", {"metadata": {"annotations": {"a": "b"}}}).ok()["metadata"]["generation"] == 2
    )


def test_a_template_comes_back_with_defaults_and_canonical_quantities(target: Target, deployments: str) -> None:
    limits = {"cpu": 0.5, "memory": "1.5Gi", "ephemeral-storage": "2000000"}
    given = {"resources": {"limits": limits}, "readinessProbe": {"httpGet": {"port": 80}}, "bogus": 1}
    answer = target.create(deployments, workload(pod_spec(given)))
    made = container_of(answer.ok())
    assert made["resources"]["limits"] == {"cpu": "500m", "memory": "1536Mi", "ephemeral-storage": "2M"}
    assert made["readinessProbe"]["httpGet"] == {"path": "/", "port": 80, "scheme": "HTTP"}
    assert "bogus" not in made
    assert answer.warnings == ['299 - "unknown field \\"spec.template.spec.containers[0].bogus\\""']


@pytest.mark.parametrize("container", [{"env": [{"name": "a", "value": 1}]}, {"resources": {"limits": {"cpu": "1GB"}}}])
def test_a_wrong_type_in_a_container_is_a_bad_request(target: Target, deployments: str, container: Json) -> None:
    assert target.create(deployments, workload(pod_spec(container))).status == 400


@pytest.mark.parametrize(
    ("spec", "field"),
    [
        (pod_spec({"name": "A"}), "containers[0].name"),
        (pod_spec(initContainers=[CONTAINER]), "initContainers[0].name"),
        (pod_spec({"volumeMounts": [{"name": "v", "mountPath": "/v"}]}), "containers[0].volumeMounts[0].name"),
        (pod_spec({"ports": [{"containerPort": 1, "name": "a-very-long-port-name"}]}), "containers[0].ports[0].name"),
        (pod_spec({"resources": {"limits": {"cpu": 1}, "requests": {"cpu": 2}}}), "containers[0].resources.requests"),
        (pod_spec(nodeSelector={"a": "-"}), "nodeSelector"),
    ],
)
def test_pods_and_templates_that_are_refused(target: Target, ns: str, deployments: str, spec: Json, field: str) -> None:
    pod = target.create(f"{NAMESPACES}/{ns}/pods", {"metadata": {"name": "p"}, "spec": spec})
    assert [path for _, path in pod.causes] == [f"spec.{field}"]
    assert [path for _, path in target.create(deployments, workload(spec)).causes] == [f"spec.template.spec.{field}"]


def test_a_stateful_set_mounts_its_claims(target: Target, ns: str) -> None:
    claim = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
    mounting = pod_spec({"volumeMounts": [{"name": "v", "mountPath": "/v"}]})
    body = workload(mounting, "StatefulSet", volumeClaimTemplates=[{"metadata": {"name": "v"}, "spec": claim}])
    made = target.create(f"/apis/apps/v1/namespaces/{ns}/statefulsets", body).ok()
    assert made["spec"]["volumeClaimTemplates"][0]["spec"]["volumeMode"] == "Filesystem"


def test_of_a_running_pod_the_image_may_change_and_the_rest_may_not(target: Target, ns: str) -> None:
    pods = f"{NAMESPACES}/{ns}/pods"
    target.create(pods, {"metadata": {"name": "p"}, "spec": pod_spec()}).ok()
    target.patch(f"{pods}/p", {"spec": pod_spec({"image": "example.com/c:2"})}, "strategic").ok()
    for spec in ({"nodeName": "n"}, pod_spec(env("a"))):
        assert target.patch(f"{pods}/p", {"spec": spec}, "strategic").causes == {(FORBIDDEN, "spec")}


@pytest.mark.parametrize(
    ("part", "patch", "cause"),
    [
        ("", {"spec": {"providerID": "b"}}, (INVALID, "spec.providerID")),
        ("", {"spec": {"providerID": None}}, (INVALID, "spec.providerID")),
        ("", {"spec": {"podCIDR": "10.2.0.0/24"}}, (FORBIDDEN, "spec.podCIDRs")),
        (
            "/status",
            {"status": {"addresses": [{"type": "Hostname", "address": "a"}] * 2}},
            (DUPLICATE, "status.addresses[1]"),
        ),
    ],
)
def test_updates_of_a_node_that_are_refused(target: Target, node: str, part: str, patch: Json, cause: Any) -> None:
    assert target.patch(node + part, patch).causes == {cause}


def test_an_uncordoned_node_has_no_unschedulable_field(target: Target, node: str) -> None:
    target.patch(node, {"spec": {"unschedulable": True}}).ok()
    assert "unschedulable" not in target.patch(node, {"spec": {"unschedulable": False}}).ok()["spec"]


def test_a_service_loses_what_its_new_type_does_not_have(target: Target, ns: str) -> None:
    services, ports = f"{NAMESPACES}/{ns}/services", [{"port": 80}]
    target.create(services, {"metadata": {"name": "s"}, "spec": {"type": "NodePort", "ports": ports}}).ok()
    spec = target.patch(f"{services}/s", {"spec": {"type": "ClusterIP"}}).ok()["spec"]
    assert "nodePort" not in spec["ports"][0]
    assert "externalTrafficPolicy" not in spec
    refused = target.patch(f"{services}/s", {"spec": {"externalTrafficPolicy": "Local"}})
    assert refused.causes == {(INVALID, "spec.externalTrafficPolicy")}


def test_a_workload_cannot_have_more_ready_replicas_than_replicas(target: Target, deployments: str) -> None:
    target.create(deployments, workload()).ok()
    refused = target.patch(f"{deployments}/d/status", {"status": {"readyReplicas": 1}})
    assert refused.causes == {(INVALID, "status.readyReplicas")}
