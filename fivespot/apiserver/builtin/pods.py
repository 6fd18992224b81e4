"""Pods, and the defaults and validation that they share with templates."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from types import MappingProxyType
from typing import Any, Final

from fivespot.apiserver.model.field_errors import (
    duplicate_value,
    forbidden_field,
    invalid_value,
    required_value,
    unsupported_value,
)
from fivespot.apiserver.model.metadata import label_problems
from fivespot.apiserver.protocol.names import label_problem, port_problem, subdomain_problem
from fivespot.apiserver.protocol.quantity import parse_quantity
from fivespot.apiserver.protocol.status import FieldCause

from .strategies import StatusStrategy, restore

Object = dict[str, Any]

_CONTAINERS: Final = ("containers", "initContainers")
_UPDATABLE: Final = ("activeDeadlineSeconds", "schedulingGates", "tolerations")
_UPDATABLE_WHILE_GATED: Final = ("affinity", "nodeSelector")
_SELECTABLE: Final = (
    "spec.nodeName", "spec.restartPolicy", "spec.schedulerName", "spec.serviceAccountName",
    "status.nominatedNodeName", "status.phase", "status.podIP",
)  # fmt: skip


def _containers(spec: Object) -> Iterator[tuple[str, Object]]:
    """The containers of a pod with their paths."""
    for part in _CONTAINERS:
        for number, container in enumerate(spec.get(part) or ()):
            yield f"{part}[{number}]", container


def pod_defaults(spec: Object) -> None:
    """Set the defaults of a pod's spec that depend on other fields."""
    for _, container in _containers(spec):
        image = container.get("image", "")
        latest = "@" not in image and image.rpartition("/")[2].partition(":")[2] in {"", "latest"}
        container.setdefault("imagePullPolicy", "Always" if latest else "IfNotPresent")
    for volume in spec.get("volumes", ()):
        if volume.keys() == {"name"}:
            volume["emptyDir"] = {}
    spec.setdefault("securityContext", {})
    if account := spec.get("serviceAccountName") or spec.get("serviceAccount"):
        spec["serviceAccountName"] = spec["serviceAccount"] = account


def _name_problems(name: str, path: str, taken: set[str]) -> Iterator[FieldCause]:
    """Validate the name of a container or volume, and add it to those that are taken."""
    if not name:
        yield required_value(path)
    elif problem := label_problem(name):
        yield invalid_value(path, name, problem)
    elif name in taken:
        yield duplicate_value(path, name)
    taken.add(name)


def _container_problems(container: Object, path: str, volumes: set[str]) -> Iterator[FieldCause]:
    if not container.get("image"):
        yield required_value(f"{path}.image")
    if container["imagePullPolicy"] not in (policies := ("Always", "IfNotPresent", "Never")):
        yield unsupported_value(f"{path}.imagePullPolicy", container["imagePullPolicy"], policies)
    for number, mount in enumerate(container.get("volumeMounts", ())):
        if mount["name"] not in volumes:
            yield FieldCause(
                f"{path}.volumeMounts[{number}].name", "FieldValueNotFound", f'Not found: "{mount["name"]}"'
            )
    for number, port in enumerate(container.get("ports", ())):
        at = f"{path}.ports[{number}]"
        if not port["containerPort"]:
            yield required_value(f"{at}.containerPort")
        elif problem := port_problem(port["containerPort"]):
            yield invalid_value(f"{at}.containerPort", port["containerPort"], problem)
        if "name" in port and (problem := port_problem(port["name"])):
            yield invalid_value(f"{at}.name", port["name"], problem)
    for number, variable in enumerate(container.get("env", ())):
        if not variable["name"]:
            yield required_value(f"{path}.env[{number}].name")
        if variable.keys() >= {"value", "valueFrom"}:
            yield invalid_value(f"{path}.env[{number}].valueFrom", "", "may not be specified when `value` is not empty")
    limits = container["resources"].get("limits", {})
    for name, request in container["resources"].get("requests", {}).items():
        if name in limits and parse_quantity(request) > parse_quantity(limits[name]):
            words = f"must be less than or equal to {name} limit of {limits[name]}"
            yield invalid_value(f"{path}.resources.requests", request, words)


def pod_spec_problems(spec: Object, path: str, claims: Iterable[str] = ()) -> Iterator[FieldCause]:
    """Validate the spec of a pod or of a template.

    :param claims: the volumes that a StatefulSet adds.
    """
    if not spec.get("containers"):
        yield required_value(f"{path}.containers")
    volumes: set[str] = set()
    for number, volume in enumerate(spec.get("volumes", ())):
        yield from _name_problems(volume["name"], f"{path}.volumes[{number}].name", volumes)
    volumes.update(claims)
    names: set[str] = set()
    for where, container in _containers(spec):
        yield from _name_problems(container["name"], f"{path}.{where}.name", names)
        yield from _container_problems(container, f"{path}.{where}", volumes)
    if spec["restartPolicy"] not in (policies := ("Always", "OnFailure", "Never")):
        yield unsupported_value(f"{path}.restartPolicy", spec["restartPolicy"], policies)
    for name in ("nodeName", "serviceAccountName"):
        if name in spec and (problem := subdomain_problem(spec[name])):
            yield invalid_value(f"{path}.{name}", spec[name], problem)
    yield from label_problems(spec.get("nodeSelector", {}), f"{path}.nodeSelector")
    if not 1 <= (deadline := spec.get("activeDeadlineSeconds", 1)) < 2**31:
        yield invalid_value(f"{path}.activeDeadlineSeconds", deadline, "must be between 1 and 2147483647, inclusive")


class PodStrategy(StatusStrategy):
    """The strategy of Pods."""

    returns_deleted = True
    actions = MappingProxyType({
        "binding": {"group": "", "version": "v1", "kind": "Binding"},
        "eviction": {"group": "policy", "version": "v1", "kind": "Eviction"},
    })  # fmt: skip
    selectable = (*_SELECTABLE, "spec.hostNetwork")

    def default(self, new: Object) -> None:
        spec, status = new["spec"], new["status"]
        pod_defaults(spec)
        spec.setdefault("enableServiceLinks", True)
        if spec["terminationGracePeriodSeconds"] < 0:
            spec["terminationGracePeriodSeconds"] = 1
        for _, container in _containers(spec):
            if limits := container["resources"].get("limits"):
                container["resources"]["requests"] = limits | container["resources"].get("requests", {})
        first = status.get("podIPs", [{}])[0].get("ip")
        if (address := status.get("podIP") or first) and address != first:
            status["podIPs"] = [{"ip": address}]
        if address:
            status["podIP"] = address

    def prepare_create(self, new: Object) -> None:
        new["status"] = {"phase": "Pending"}

    def prepare_update(self, new: Object, old: Object, subresource: str) -> None:
        if subresource == "binding":
            return
        super().prepare_update(new, old, subresource)
        if subresource == "status":
            restore(new["metadata"], old["metadata"], "ownerReferences")

    def validate(self, new: Object, old: Object | None) -> list[FieldCause]:
        causes = list(pod_spec_problems(new["spec"], "spec"))
        for where, container in _containers(new["spec"]):
            if (image := container.get("image", "")) != image.strip():
                words = "must not have leading or trailing whitespace"
                causes.append(invalid_value(f"spec.{where}.image", image, words))
        return causes

    def update_problems(self, new: Object, old: Object, subresource: str) -> list[FieldCause]:
        spec, before = new["spec"], old["spec"]
        for part in _CONTAINERS:
            if len(spec.get(part) or ()) != len(before.get(part) or ()):
                return [forbidden_field(f"spec.{part}", "pod updates may not add or remove containers")]
        free = (*_UPDATABLE, *(_UPDATABLE_WHILE_GATED if "schedulingGates" in before else ()))
        if subresource or _fixed(spec, free) == _fixed(before, free):
            return []
        words = f"pod updates may not change fields other than the images of containers, {', '.join(_UPDATABLE)}"
        return [forbidden_field("spec", words)]

    def fields(self, body: Object) -> Mapping[str, str]:
        found = {path: body[path.split(".")[0]].get(path.split(".")[1], "") for path in _SELECTABLE}
        return {**found, "spec.hostNetwork": "true" if body["spec"].get("hostNetwork") else "false"}


def _fixed(spec: Object, free: tuple[str, ...]) -> Object:
    """The part of a pod's spec that an update must not change."""
    containers = {part: [{**each, "image": ""} for each in spec.get(part) or ()] for part in _CONTAINERS}
    return {name: value for name, value in spec.items() if name not in free} | containers
