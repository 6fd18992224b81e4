"""The built-in kinds."""

from __future__ import annotations

from functools import cache
from typing import Any, Final

from fivespot.apiserver.model.kinds import Served, ServedKind, Strategy

from .certificates import SigningRequestStrategy
from .columns import COLUMNS
from .events import EventStrategy, NewEventStrategy, from_core_event, to_core_event
from .generic_kinds import generic_kinds
from .nodes import NodeStrategy
from .pods import PodStrategy
from .roles import RBAC_GROUP, RoleBindingStrategy, RoleStrategy
from .schemas import DEFINITION_SCHEMA, schema_of
from .services import ServiceStrategy
from .strategies import (
    DataStrategy,
    DisruptionBudgetStrategy,
    LeaseStrategy,
    NamespaceStrategy,
    SecretStrategy,
    ServiceAccountStrategy,
)
from .workloads import DeploymentStrategy, ReplicaSetStrategy, StatefulSetStrategy

_ALL: Final = ("all",)
_SCALE: Final = {
    "specReplicasPath": ".spec.replicas",
    "statusReplicasPath": ".status.replicas",
    "labelSelectorPath": ".spec.selector",
}


@cache
def _served(group: str, version: str, name: str, *, status: bool, scale: bool) -> Served:
    """A served version, compiled once for all servers of a process."""
    struct = {"events.k8s.io": "EventsEvent", "apiextensions.k8s.io": ""}.get(group, name)
    schema = schema_of(struct) if struct else DEFINITION_SCHEMA
    return Served.of(
        version, schema, status=status, scale=_SCALE if scale else None, columns=COLUMNS[name], struct=struct
    )


def _kind(
    group: str,
    version: str,
    name: str,
    plural: str,
    strategy: Strategy,
    *short: str,
    namespaced: bool = True,
    **options: Any,
) -> ServedKind:
    served = _served(group, version, name, status=options.pop("status", False), scale=options.pop("scale", False))
    return ServedKind(
        group, name, plural, plural.removesuffix("s"), namespaced, {version: served}, version,
        short_names=short, strategy=strategy, **options,
    )  # fmt: skip


def built_in_kinds(definitions: Strategy) -> list[ServedKind]:
    """The kinds that every server has.

    :param definitions: the strategy of CustomResourceDefinitions.
    """
    return [
        *generic_kinds(),
        _kind("", "v1", "Namespace", "namespaces", NamespaceStrategy(), "ns", namespaced=False, status=True),
        _kind("", "v1", "ConfigMap", "configmaps", DataStrategy(), "cm"),
        _kind("", "v1", "Secret", "secrets", SecretStrategy()),
        _kind("", "v1", "ServiceAccount", "serviceaccounts", ServiceAccountStrategy(), "sa"),
        _kind("", "v1", "Node", "nodes", NodeStrategy(), "no", namespaced=False, status=True),
        _kind("", "v1", "Pod", "pods", PodStrategy(), "po", status=True, categories=_ALL, generated=True),
        _kind("", "v1", "Event", "events", EventStrategy(), "ev"),
        _kind(
            "events.k8s.io",
            "v1",
            "Event",
            "events",
            NewEventStrategy(),
            "ev",
            stored_as=("", "events"),
            to_storage=to_core_event,
            from_storage=from_core_event,
        ),
        *(
            _kind(
                "apps",
                "v1",
                kind,
                plural,
                strategy,
                short,
                status=True,
                scale=True,
                generated=True,
                categories=_ALL,
            )
            for kind, plural, short, strategy in (
                ("Deployment", "deployments", "deploy", DeploymentStrategy()),
                ("ReplicaSet", "replicasets", "rs", ReplicaSetStrategy()),
                ("StatefulSet", "statefulsets", "sts", StatefulSetStrategy()),
            )
        ),
        _kind("", "v1", "Service", "services", ServiceStrategy(), "svc", status=True, categories=_ALL),
        _kind(
            "certificates.k8s.io",
            "v1",
            "CertificateSigningRequest",
            "certificatesigningrequests",
            SigningRequestStrategy(),
            "csr",
            namespaced=False,
            status=True,
        ),
        _kind(RBAC_GROUP, "v1", "Role", "roles", RoleStrategy()),
        _kind(RBAC_GROUP, "v1", "RoleBinding", "rolebindings", RoleBindingStrategy()),
        _kind(RBAC_GROUP, "v1", "ClusterRole", "clusterroles", RoleStrategy(), namespaced=False),
        _kind(RBAC_GROUP, "v1", "ClusterRoleBinding", "clusterrolebindings", RoleBindingStrategy(), namespaced=False),
        _kind("coordination.k8s.io", "v1", "Lease", "leases", LeaseStrategy()),
        _kind(
            "policy",
            "v1",
            "PodDisruptionBudget",
            "poddisruptionbudgets",
            DisruptionBudgetStrategy(),
            "pdb",
            status=True,
            generated=True,
        ),
        _kind(
            "apiextensions.k8s.io",
            "v1",
            "CustomResourceDefinition",
            "customresourcedefinitions",
            definitions,
            "crd",
            "crds",
            namespaced=False,
            status=True,
            generated=True,
            categories=("api-extensions",),
        ),
    ]
