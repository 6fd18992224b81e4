"""Roles and bindings are stored, defaulted and validated."""

from __future__ import annotations

from typing import Any

import pytest

from support.targets import Json, Target

GROUP = "rbac.authorization.k8s.io"
VIEW = {"kind": "ClusterRole", "name": "view"}


def path_of(kind: str, ns: str) -> str:
    scope = "" if kind.startswith("Cluster") else f"namespaces/{ns}/"
    return f"/apis/{GROUP}/v1/{scope}{kind.lower()}s"


def body_of(kind: str, name: str, **content: Any) -> Json:
    return {"apiVersion": f"{GROUP}/v1", "kind": kind, "metadata": {"name": name}, **content}


@pytest.mark.parametrize("kind", ["Role", "ClusterRole"])
def test_a_role_has_any_path_segment_as_its_name_and_is_created_by_an_update(
    target: Target, ns: str, kind: str
) -> None:
    name, rules = f"Team:{ns}", [{"apiGroups": [""], "resources": ["pods"], "verbs": ["get"]}]
    path = f"{path_of(kind, ns)}/{name}"
    assert target.request("PUT", path, body_of(kind, name, rules=rules)).status == 201
    assert target.get(path).ok()["rules"] == rules
    target.delete(path).ok()


def test_a_binding_gets_its_groups_and_keeps_its_role(target: Target, ns: str) -> None:
    path, subjects = path_of("RoleBinding", ns), [{"kind": kind, "name": "a"} for kind in ("User", "ServiceAccount")]
    made = target.create(path, body_of("RoleBinding", "b", roleRef=VIEW, subjects=subjects)).ok()
    assert [each.get("apiGroup") for each in (made["roleRef"], *made["subjects"])] == [GROUP, GROUP, None]
    assert target.patch(f"{path}/b", {"roleRef": {"name": "edit"}}).causes == {("FieldValueInvalid", "roleRef")}


@pytest.mark.parametrize(
    ("kind", "content", "causes"),
    [
        ("Role", {"rules": [{}]}, "Required:rules[0].verbs Required:rules[0].apiGroups Required:rules[0].resources"),
        ("Role", {"rules": [{"verbs": ["get"], "nonResourceURLs": ["/"]}]}, "Invalid:rules[0].nonResourceURLs"),
        (
            "ClusterRole",
            {"rules": [{"verbs": ["get"], "nonResourceURLs": ["/"], "resources": ["pods"]}], "aggregationRule": {}},
            "Invalid:rules[0].nonResourceURLs Required:aggregationRule.clusterRoleSelectors",
        ),
        ("RoleBinding", {}, "NotSupported:roleRef.kind Required:roleRef.name"),
        (
            "ClusterRoleBinding",
            {"roleRef": {"apiGroup": "x", "kind": "Role", "name": "a/b"}},
            "NotSupported:roleRef.apiGroup NotSupported:roleRef.kind Invalid:roleRef.name",
        ),
        (
            "ClusterRoleBinding",
            {"roleRef": VIEW, "subjects": [{"kind": "ServiceAccount", "name": "A", "apiGroup": GROUP}]},
            "Invalid:subjects[0].name NotSupported:subjects[0].apiGroup Required:subjects[0].namespace",
        ),
        ("RoleBinding", {"roleRef": VIEW, "subjects": [{}]}, "Required:subjects[0].name NotSupported:subjects[0].kind"),
    ],
)
def test_roles_and_bindings_that_are_refused(target: Target, ns: str, kind: str, content: Json, causes: str) -> None:
    answer = target.create(path_of(kind, ns), body_of(kind, ns, **content))
    assert {f"{reason.removeprefix('FieldValue')}:{field}" for reason, field in answer.causes} == set(causes.split())
