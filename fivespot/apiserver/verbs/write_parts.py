"""The parts of an object that a write compares, keeps or checks."""

from __future__ import annotations

from fivespot.apiserver.model.go_types import normalize
from fivespot.apiserver.model.kinds import Served, ServedKind, content_of
from fivespot.apiserver.model.managed_fields import (
    without_managed_fields,
)
from fivespot.apiserver.model.metadata import (
    EMPTY,
    custom_name_problem,
    metadata_problems,
)
from fivespot.apiserver.model.typed import misfit
from fivespot.apiserver.protocol.json_codec import json_equal
from fivespot.apiserver.protocol.status import (
    FieldCause,
)
from fivespot.apiserver.state.cluster import Object
from fivespot.apiserver.state.store import Emptied

from .options import parse_version


def fits(kind: ServedKind, served: Served, new: Object, checked: Object) -> bool:
    """Whether field management can read an object; if not, a write leaves ``managedFields`` alone.

    :param checked: an object that fits; the parts that both share are skipped.
    """
    changed = {name: part for name, part in content_of(new).items() if part is not checked.get(name)}
    return not (kind.custom and misfit(changed, served.node))


def take_owners(new: Object, source: Object) -> None:
    """Copy ``managedFields``. They follow what the client sent, so what a webhook sets has no owner."""
    if "managedFields" in source["metadata"]:
        new["metadata"]["managedFields"] = source["metadata"]["managedFields"]
    else:
        new["metadata"].pop("managedFields", None)


def timeless(body: Object) -> Object:
    """The object without the times in ``managedFields``. Their order counts, as in kube-apiserver."""
    owners = [{**each, "time": None} for each in body["metadata"].get("managedFields") or ()]
    return {"object": without_managed_fields(body), "owners": owners}


def take_emptied(kind: ServedKind, served: Served, metadata: Object, subresource: str) -> Emptied:
    """Remove the empty lists and maps from metadata, and return those that kube-apiserver would store."""
    found = tuple((name, metadata.pop(name)) for name in EMPTY if name in metadata and not metadata[name])
    return found if kind.custom and served.name == kind.storage and not subresource else ()


def is_version(text: str) -> bool:
    try:
        return parse_version(text) != 0
    except ValueError:
        return False


def metadata_causes(kind: ServedKind, metadata: Object) -> list[FieldCause]:
    causes = metadata_problems(
        metadata,
        namespaced=kind.namespaced,
        label_names=kind.strategy.label_names,
        path_names=kind.strategy.path_names,
        standard_finalizers=kind.strategy.standard_finalizers,
    )
    if kind.custom and metadata.get("name") and (problem := custom_name_problem(metadata["name"])):
        causes = [cause for cause in causes if cause.field != "metadata.name"]
        causes.append(
            FieldCause("metadata.name", "FieldValueInvalid", f'Invalid value: "{metadata["name"]}": {problem}')
        )
    return causes


def zero_value(kind: ServedKind, served: Served) -> Object:
    """The state that a new object is compared with: structs inside Go types exist before they are set."""
    if kind.custom:
        return {}
    if served.struct:
        return normalize({}, served.struct, defaults=False)
    if kind.group == "apiextensions.k8s.io":
        return {"metadata": {}, "spec": {"names": {}}, "status": {}}
    return {"metadata": {}}


def versioned_part(body: Object, kind: ServedKind, served: Served) -> Object:
    """The part of an object whose changes increase the generation."""
    hidden = {"metadata", "status"} if served.status else {"metadata"}
    spec = {name: value for name, value in body.items() if name not in hidden}
    return {**spec, "metadata": body["metadata"].get("annotations")} if kind.strategy.versions_annotations else spec


def differ(one: Object, other: Object) -> bool:
    try:
        return one != other
    except RecursionError:
        return not json_equal(one, other)


def custom_update(served: Served, new: Object, old: Object, subresource: str) -> None:
    if not served.status:
        return
    if subresource != "status":
        new.pop("status", None)
        if "status" in old:
            new["status"] = old["status"]
        return
    kept = {name: value for name, value in old.items() if name not in {"metadata", "status"}}
    kept["metadata"] = {**old["metadata"]}
    take_owners(kept, new)
    for name in [name for name in new if name != "status"]:
        del new[name]
    new.update(kept)
