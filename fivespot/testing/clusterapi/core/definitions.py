"""CustomResourceDefinitions of Machine and Cluster for a server without Cluster API.

They hold the part of the schema that the simulation and its users rely on. Cluster API's own definitions work as well.
"""

from __future__ import annotations

from typing import Any

from fivespot.runtime import Resource
from fivespot.runtime.crd import Column
from fivespot.testing._objects import schemaless_definition

from .machines import CLUSTERS, MACHINES

Json = dict[str, Any]

_NAME: Json = {"type": "string", "minLength": 1, "maxLength": 253}
_REFERENCE: Json = {
    "type": "object",
    "required": ["apiGroup", "kind", "name"],
    "properties": {"apiGroup": _NAME, "kind": _NAME, "name": _NAME},
}
_MACHINE: Json = {
    "type": "object",
    "required": ["clusterName", "bootstrap", "infrastructureRef"],
    "x-kubernetes-preserve-unknown-fields": True,
    "properties": {
        "clusterName": {"type": "string", "minLength": 1, "maxLength": 63},
        "bootstrap": {
            "type": "object",
            "properties": {"configRef": _REFERENCE, "dataSecretName": _NAME},
            "x-kubernetes-validations": [
                {
                    "rule": "has(self.configRef) || has(self.dataSecretName)",
                    "message": "bootstrap needs a configRef or a dataSecretName",
                }
            ],
        },
        "infrastructureRef": _REFERENCE,
        "providerID": {"type": "string", "minLength": 1, "maxLength": 512},
    },
}
_CLUSTER: Json = {
    "type": "object",
    "x-kubernetes-preserve-unknown-fields": True,
    "properties": {"paused": {"type": "boolean"}, "infrastructureRef": _REFERENCE, "controlPlaneRef": _REFERENCE},
}
_PHASE = Column("Phase", "string", ".status.phase")
_PLACE = (Column("Cluster", "string", ".spec.clusterName"), Column("Node", "string", ".status.nodeRef.name"))


def core_definitions() -> list[Json]:
    """Build the definitions of ``machines`` and ``clusters``, at v1beta2."""
    return [_definition(MACHINES, _MACHINE, *_PLACE, _PHASE), _definition(CLUSTERS, _CLUSTER, _PHASE)]


def _definition(resource: Resource, spec: Json, *columns: Column) -> Json:
    definition = schemaless_definition(resource, categories=["cluster-api"], columns=columns)
    definition["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["properties"]["spec"] = spec
    return definition
