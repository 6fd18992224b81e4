"""Derive the rights that providers need, as RBAC rules and as objects that grant them."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any, Final

from fivespot.api.names import PROVIDER_GROUP, SYSTEM_NAMESPACE

from .context import Schedules, Selection, resolve_namespace
from .definition import Provider

Rule = dict[str, list[str]]

_READ: Final = ("get", "list", "watch")
_RBAC: Final = "rbac.authorization.k8s.io"


def rbac_rules(*providers: Provider[Any]) -> list[Rule]:
    """The rules that a ServiceAccount needs for these providers.

    They are meant for one ClusterRole, or for a Role in each namespace that is served (except for
    CustomResourceDefinitions, which belong to no namespace). A selection that names its namespaces is left out:
    :func:`rbac_manifests` has a Role in each of them.
    """
    rules: list[Rule] = []
    own = sorted({provider.plural for provider in providers})
    schedules = any(provider.reads_schedules for provider in providers)
    rules.append(_rule(PROVIDER_GROUP, ["*"] if schedules else own, _READ))
    rules.append(_rule(PROVIDER_GROUP, [f"{plural}/status" for plural in own], ("patch",)))
    rules += _read_rules(
        each
        for each in _selections(providers)
        if each.namespaces is None
        if each.resource.group != PROVIDER_GROUP or not (schedules or each.resource.plural in own)
    )
    if schedules:
        # Which kinds of schedules are installed, in which versions.
        rules.append(_rule("apiextensions.k8s.io", ["customresourcedefinitions"], _READ))
    rules.append(_rule("events.k8s.io", ["events"], ("create", "patch")))
    return rules


def rbac_manifests(
    *providers: Provider[Any], name: str, namespace: str = SYSTEM_NAMESPACE, account: str = ""
) -> list[dict[str, Any]]:
    """Roles and bindings that give a ServiceAccount these rights, and those on its leader election Lease.

    :param name: the name of the roles, such as ``week-provider``.
    :param namespace: of the ServiceAccount and the Lease, for which ``OWN_NAMESPACE`` stands.
    :param account: the ServiceAccount; by default ``name``.
    """
    subject = {"kind": "ServiceAccount", "name": account or name, "namespace": namespace}
    lease: list[Rule] = [
        _rule("coordination.k8s.io", ["leases"], ("create",)),
        {**_rule("coordination.k8s.io", ["leases"], ("get", "update")), "resourceNames": [f"{name}-leader"]},
    ]
    # Under one name, an installation in a second namespace would take the bindings away from the first.
    binding = name if namespace in {SYSTEM_NAMESPACE, subject["name"]} else f"{name}.{namespace}"
    manifests = [
        {**_head("ClusterRole", name), "rules": rbac_rules(*providers)},
        {**_head("ClusterRoleBinding", binding), **_binding("ClusterRole", name, subject)},
        {**_head("Role", f"{name}-leader", namespace), "rules": lease},
        {**_head("RoleBinding", f"{name}-leader", namespace), **_binding("Role", f"{name}-leader", subject)},
    ]
    selections: dict[str, list[Selection]] = {}
    for selection in _selections(providers):
        for each in selection.namespaces or ():
            selections.setdefault(resolve_namespace(each, namespace), []).append(selection)
    reader = f"{binding}-reader"
    for selected in sorted(selections):
        rules = _read_rules(selections[selected])
        manifests.append({**_head("Role", reader, selected), "rules": rules})
        manifests.append({**_head("RoleBinding", reader, selected), **_binding("Role", reader, subject)})
    return manifests


def _selections(providers: Iterable[Provider[Any]]) -> list[Selection]:
    reads = [read for provider in providers for read in provider.reads if not isinstance(read, Schedules)]
    return [read if isinstance(read, Selection) else Selection(read) for read in reads]


def _read_rules(selections: Iterable[Selection]) -> list[Rule]:
    rules = []
    for group, plural, name in sorted({(each.resource.group, each.resource.plural, each.name) for each in selections}):
        rule = _rule(group, [plural], _READ)
        rules.append({**rule, "resourceNames": [name]} if name else rule)
    return rules


def _rule(group: str, resources: list[str], verbs: tuple[str, ...]) -> Rule:
    return {"apiGroups": [group], "resources": resources, "verbs": list(verbs)}


def _head(kind: str, name: str, namespace: str = "") -> dict[str, Any]:
    metadata = {"name": name, **({"namespace": namespace} if namespace else {})}
    return {"apiVersion": f"{_RBAC}/v1", "kind": kind, "metadata": metadata}


def _binding(kind: str, name: str, subject: dict[str, str]) -> dict[str, Any]:
    return {"roleRef": {"apiGroup": _RBAC, "kind": kind, "name": name}, "subjects": [subject]}
