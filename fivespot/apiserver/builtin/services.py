"""Services, as stored objects with addresses and node ports that nothing listens on."""

from __future__ import annotations

import ipaddress
from collections.abc import Iterator
from typing import Any, Final

from fivespot.apiserver.model.field_errors import forbidden_field, invalid_value, required_value, unsupported_value
from fivespot.apiserver.model.metadata import label_problems
from fivespot.apiserver.protocol.names import label_problem, port_problem, subdomain_problem
from fivespot.apiserver.protocol.status import FieldCause
from fivespot.apiserver.schema.formats import FORMATS
from fivespot.apiserver.schema.validation import format_value

from .strategies import StatusStrategy

Object = dict[str, Any]

_TYPES: Final = ("ClusterIP", "ExternalName", "LoadBalancer", "NodePort")
_WITH_NODE_PORTS: Final = ("LoadBalancer", "NodePort")
_POLICIES: Final = ("Cluster", "Local")
_PROTOCOLS: Final = ("SCTP", "TCP", "UDP")
_FIRST_PORT: Final = 30_000
_PORTS: Final = 2_768
_NETWORK: Final = ipaddress.IPv4Network("10.0.0.0/16")
_ADDRESS_WORDS: Final = "must be a valid IP address, (e.g. 10.9.8.7 or 2001:db8::ffff)"
_ADDRESSED: Final = ("clusterIP", "clusterIPs", "ipFamilies", "ipFamilyPolicy", "internalTrafficPolicy")


class ServiceStrategy(StatusStrategy):
    """The strategy of Services; gives each a free address, and node ports where its type has them."""

    label_names = True
    returns_deleted = True
    selectable = ("spec.clusterIP", "spec.type")

    def __init__(self) -> None:
        self._given = 0
        self._ports = 0
        self._taken: set[str] = set()

    def default(self, new: Object) -> None:
        spec = new.setdefault("spec", {})
        spec.setdefault("type", "ClusterIP")
        spec.setdefault("sessionAffinity", "None")
        if spec["sessionAffinity"] == "ClientIP":
            spec.setdefault("sessionAffinityConfig", {"clientIP": {"timeoutSeconds": 10_800}})
        for port in spec.get("ports") or ():
            port.setdefault("protocol", "TCP")
            if port.get("targetPort") in {None, 0, ""}:
                port["targetPort"] = port.get("port", 0)
        if _is_external(spec):
            spec.setdefault("externalTrafficPolicy", "Cluster")
        if spec["type"] == "LoadBalancer":
            spec.setdefault("allocateLoadBalancerNodePorts", True)
            for ingress in new["status"]["loadBalancer"].get("ingress", ()):
                if "ip" in ingress:
                    ingress.setdefault("ipMode", "VIP")
        if spec["type"] != "ExternalName":
            spec.setdefault("internalTrafficPolicy", "Cluster")

    def prepare_create(self, new: Object) -> None:
        new["status"] = {"loadBalancer": {}}
        self._allocate(new["spec"])

    def prepare_update(self, new: Object, old: Object, subresource: str) -> None:
        super().prepare_update(new, old, subresource)
        spec, before = new.get("spec", {}), old.get("spec", {})
        if subresource == "status":
            return
        _drop_fields_of_old_type(spec, before)
        if spec["type"] == "ExternalName":
            return
        if before.get("type") != "ExternalName":
            for name in _ADDRESSED:
                if not spec.get(name) and name in before:
                    spec[name] = before[name]
            if spec.get("clusterIP") and spec["clusterIP"] != before.get("clusterIP"):
                spec["clusterIPs"] = [spec["clusterIP"]]
        known = {port.get("name", ""): port.get("nodePort") for port in before.get("ports") or ()}
        for port in spec.get("ports") or ():
            if not port.get("nodePort") and known.get(port.get("name", "")) and spec["type"] != "ClusterIP":
                port["nodePort"] = known[port.get("name", "")]
        self._allocate(spec)

    def _allocate(self, spec: Object) -> None:
        if spec["type"] not in _TYPES or spec["type"] == "ExternalName":
            return
        if spec.get("clusterIPs") and not spec.get("clusterIP"):
            spec["clusterIP"] = spec["clusterIPs"][0]
        if not spec.get("clusterIP"):
            spec["clusterIP"] = self._address()
        spec.setdefault("clusterIPs", [spec["clusterIP"]])
        self._taken.add(spec["clusterIP"])
        spec.setdefault("ipFamilies", ["IPv4"])
        spec.setdefault("ipFamilyPolicy", "SingleStack")
        if spec["type"] == "NodePort" or (spec["type"] == "LoadBalancer" and spec["allocateLoadBalancerNodePorts"]):
            for port in spec.get("ports") or ():
                if not port.get("nodePort"):
                    port["nodePort"] = _FIRST_PORT + self._ports % _PORTS
                    self._ports += 1

    def _address(self) -> str:
        while True:
            self._given += 1
            address = str(_NETWORK[self._given % (_NETWORK.num_addresses - 2) + 1])
            if address not in self._taken:
                return address

    def validate(self, new: Object, old: Object | None) -> list[FieldCause]:
        spec = new["spec"]
        causes = []
        ports = spec.get("ports") or []
        if not ports and spec["type"] != "ExternalName" and spec.get("clusterIP") != "None":
            causes.append(required_value("spec.ports"))
        causes += _port_problems(ports)
        if spec["type"] not in _TYPES:
            causes.append(unsupported_value("spec.type", spec["type"], _TYPES))
        if spec["type"] == "ExternalName":
            name = spec.get("externalName", "")
            if not name:
                causes.append(required_value("spec.externalName"))
            elif problem := subdomain_problem(name.removesuffix(".")):
                causes.append(invalid_value("spec.externalName", name, problem))
        if spec["sessionAffinity"] not in {"None", "ClientIP"}:
            causes.append(unsupported_value("spec.sessionAffinity", spec["sessionAffinity"], ("ClientIP", "None")))
        causes += label_problems(spec.get("selector", {}), "spec.selector")
        return [*causes, *_type_problems(spec), *_address_problems(spec, old)]

    def update_problems(self, new: Object, old: Object, subresource: str) -> list[FieldCause]:
        if subresource and new["status"]["loadBalancer"] and new["spec"]["type"] != "LoadBalancer":
            words = "may only be used when `spec.type` is 'LoadBalancer'"
            return [forbidden_field("status.loadBalancer.ingress", words)]
        return []

    def fields(self, body: Object) -> dict[str, str]:
        spec = body.get("spec", {})
        return {"spec.clusterIP": spec.get("clusterIP", ""), "spec.type": spec.get("type", "")}


def _is_address(text: str) -> bool:
    return FORMATS["ipv4"](text) or FORMATS["ipv6"](text)


def _is_external(spec: Object) -> bool:
    return spec["type"] in _WITH_NODE_PORTS or (spec["type"] == "ClusterIP" and "externalIPs" in spec)


def _drop_fields_of_old_type(spec: Object, before: Object) -> None:
    """Remove what only the old type of a Service has, unless the update changes it."""
    unused = [
        *(_ADDRESSED if spec["type"] == "ExternalName" else ()),
        *(() if _is_external(spec) else ("externalTrafficPolicy",)),
        *(() if spec["type"] == "LoadBalancer" else ("allocateLoadBalancerNodePorts", "loadBalancerClass")),
    ]
    for name in unused:
        if spec.get(name) == before.get(name):
            spec.pop(name, None)
    known = {port.get("nodePort") for port in before.get("ports", ())}
    for port in () if spec["type"] in _WITH_NODE_PORTS else spec.get("ports", ()):
        if port.get("nodePort") in known:
            port.pop("nodePort", None)


def _type_problems(spec: Object) -> Iterator[FieldCause]:
    """Validate the fields that only some types of Service have."""
    type_ = spec["type"]
    if type_ == "ExternalName" and spec.keys() & {"clusterIP", "clusterIPs"}:
        yield forbidden_field("spec.clusterIPs", "may not be set for ExternalName services")
    if type_ in _WITH_NODE_PORTS and spec.get("clusterIP") == "None":
        yield invalid_value("spec.clusterIPs[0]", "None", f"may not be set to 'None' for {type_} services")
    for number, address in enumerate(spec.get("externalIPs", ())):
        if not _is_address(address):
            yield invalid_value(f"spec.externalIPs[{number}]", address, _ADDRESS_WORDS)
    for number, port in enumerate(spec.get("ports", ())):
        if type_ == "ClusterIP" and "nodePort" in port:
            yield forbidden_field(f"spec.ports[{number}].nodePort", "may not be used when `type` is 'ClusterIP'")
    if "externalTrafficPolicy" in spec and not _is_external(spec):
        words = "may only be set for externally-accessible services"
        yield invalid_value("spec.externalTrafficPolicy", spec["externalTrafficPolicy"], words)
    for name in ("externalTrafficPolicy", "internalTrafficPolicy"):
        if spec.get(name, "Cluster") not in _POLICIES:
            yield unsupported_value(f"spec.{name}", spec[name], _POLICIES)


def _port_problems(ports: list[Object]) -> list[FieldCause]:
    causes = []
    names: set[str] = set()
    used: set[tuple[str, int]] = set()
    for number, port in enumerate(ports):
        path, name, value = f"spec.ports[{number}]", port.get("name", ""), port.get("port", 0)
        if not name and len(ports) > 1:
            causes.append(required_value(f"{path}.name"))
        elif name and (problem := label_problem(name)):
            causes.append(invalid_value(f"{path}.name", name, problem))
        elif name in names and name:
            words = f"Duplicate value: {format_value(name)}"
            causes.append(FieldCause(f"{path}.name", "FieldValueDuplicate", words))
        names.add(name)
        causes += [
            invalid_value(f"{path}.{field}", port[field], problem)
            for field in ("port", "targetPort")
            if (problem := port_problem(port[field]))
        ]
        if port["protocol"] not in _PROTOCOLS:
            causes.append(unsupported_value(f"{path}.protocol", port["protocol"], _PROTOCOLS))
        if (port["protocol"], value) in used:
            shown = {"protocol": port["protocol"], "port": value}
            words = f"Duplicate value: {format_value(shown)}"
            causes.append(FieldCause(path, "FieldValueDuplicate", words))
        used.add((port["protocol"], value))
    return causes


def _address_problems(spec: Object, old: Object | None) -> list[FieldCause]:
    address = spec.get("clusterIP", "")
    if address not in {"", "None"} and not _is_address(address):
        return [invalid_value("spec.clusterIPs[0]", address, _ADDRESS_WORDS)]
    before = old["spec"] if old is not None else {}
    kept = "ExternalName" not in {spec["type"], before.get("type", "ExternalName")}
    if kept and before.get("clusterIP") and before["clusterIP"] != address:
        return [invalid_value("spec.clusterIPs[0]", [address], "may not change once set")]
    return []
