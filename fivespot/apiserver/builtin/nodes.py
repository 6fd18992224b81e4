"""The strategy of Nodes."""

from __future__ import annotations

import ipaddress
from collections.abc import Iterator, Mapping
from typing import Any, Final

from fivespot.apiserver.model.field_errors import (
    duplicate_value,
    forbidden_field,
    invalid_value,
    required_value,
    unsupported_value,
)
from fivespot.apiserver.protocol.names import qualified_problem, value_problem
from fivespot.apiserver.protocol.quantity import parse_quantity
from fivespot.apiserver.protocol.status import FieldCause
from fivespot.apiserver.schema.formats import FORMATS
from fivespot.apiserver.schema.validation import format_value

from .strategies import StatusStrategy

Object = dict[str, Any]

_EFFECTS: Final = ("NoSchedule", "PreferNoSchedule", "NoExecute")


class NodeStrategy(StatusStrategy):
    """The strategy of Nodes."""

    selectable = ("spec.unschedulable",)

    def prepare_create(self, new: Object) -> None:
        """Keep the status: a kubelet registers its Node with it."""

    def default(self, new: Object) -> None:
        spec, status = new["spec"], new["status"]
        if status.get("capacity") and "allocatable" not in status:
            status["allocatable"] = dict(status["capacity"])
        # The older field wins, because clients that know only it leave the list as it was.
        if "podCIDR" in spec and spec.get("podCIDRs", [])[:1] != [spec["podCIDR"]]:
            spec["podCIDRs"] = [spec["podCIDR"]]
        elif "podCIDRs" in spec:
            spec["podCIDR"] = spec["podCIDRs"][0]

    def validate(self, new: Object, old: Object | None) -> list[FieldCause]:
        spec = new["spec"]
        causes = [*_taint_problems(spec.get("taints", [])), *_network_problems(spec.get("podCIDRs", []))]
        for part in ("capacity", "allocatable"):
            for name, value in new["status"].get(part, {}).items():
                if parse_quantity(value) < 0:
                    causes.append(invalid_value(f"status.{part}.{name}", value, "must be greater than or equal to 0"))
                elif name == "pods" and parse_quantity(value) % 1:
                    causes.append(invalid_value(f"status.{part}.{name}", value, "must be an integer"))
        return causes

    def update_problems(self, new: Object, old: Object, subresource: str) -> list[FieldCause]:
        spec, before = new["spec"], old["spec"]
        addresses = new["status"].get("addresses", [])
        causes = [
            duplicate_value(f"status.addresses[{number}]", address)
            for number, address in enumerate(addresses)
            if address in addresses[:number]
        ]
        if "podCIDRs" in before and spec.get("podCIDRs") != before["podCIDRs"]:
            words = 'node updates may not change podCIDR except from "" to valid'
            causes.append(forbidden_field("spec.podCIDRs", words))
        if "providerID" in before and spec.get("providerID") != before["providerID"]:
            change = "modified" if "providerID" in spec else "cleared"
            causes.append(invalid_value("spec.providerID", None, f"field cannot be {change} once set"))
        if spec.get("externalID") != before.get("externalID"):
            causes.append(forbidden_field("spec.externalID", "may not be updated"))
        return causes

    def fields(self, body: Object) -> Mapping[str, str]:
        return {"spec.unschedulable": "true" if body["spec"].get("unschedulable") else "false"}


def _taint_problems(taints: list[Object]) -> Iterator[FieldCause]:
    seen: set[tuple[str, str]] = set()
    for number, taint in enumerate(taints):
        path = f"metadata.taints[{number}]"
        key, value, effect = (taint.get(name, "") for name in ("key", "value", "effect"))
        if problem := qualified_problem(key):
            yield invalid_value(f"{path}.key", key, problem)
        if problem := value_problem(value):
            yield invalid_value(f"{path}.value", value, problem)
        if not effect:
            yield required_value(f"{path}.effect")
        elif effect not in _EFFECTS:
            yield unsupported_value(f"{path}.effect", effect, _EFFECTS)
        if (key, effect) in seen:
            words = f"Duplicate value: {format_value(taint)}: taints must be unique by key and effect pair"
            yield FieldCause(path, "FieldValueDuplicate", words)
        seen.add((key, effect))


def _network_problems(networks: list[str]) -> Iterator[FieldCause]:
    families = []
    for number, network in enumerate(networks):
        if FORMATS["cidr"](network):
            families.append(ipaddress.ip_network(network, strict=False).version)
        else:
            words = "must be a valid CIDR value, (e.g. 10.9.8.0/24 or 2001:db8::/64)"
            yield invalid_value(f"spec.podCIDRs[{number}]", network, words)
    if len(set(families)) < len(families):
        yield invalid_value("spec.podCIDRs", networks, "may specify no more than one CIDR for each IP family")
