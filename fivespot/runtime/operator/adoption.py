"""Objects that have the name of a child but are not controlled by its owner, as after a restore from a backup."""

from __future__ import annotations

import shlex
from collections.abc import Mapping
from typing import Any

from fivespot.runtime._explain import NameTakenError
from fivespot.runtime.objects import Object, Patch, Resource, Selector, group_of, merge_patch, owner_reference
from fivespot.runtime.objects.models import encode_json


def is_orphan(found: Object, owner_resource: Resource, owner: Object) -> bool:
    """Whether an object has no controller, or only a predecessor of ``owner``: a restore gives the owner a new uid."""
    controller = found.head.controller
    if found.head.deleting:
        return False
    if controller is None:
        return True
    same_kind = (group_of(controller.api_version), controller.kind) == owner_resource.group_kind
    return same_kind and controller.name == owner.head.name


def missing_labels(found: Object, selector: Selector, wanted: Mapping[str, str]) -> dict[str, str | None]:
    """Return the change of labels after which a selector matches an object. ``wanted`` are labels that it matches."""
    return {each.name: wanted.get(each.name) for each in selector.requirements if not each.matches(found.head.labels)}


def adoption_patch(orphan: Object, owner_resource: Resource, owner: Object, labels: Mapping[str, str | None]) -> Patch:
    """Make the patch that gives an orphan its controller and these labels, unless the orphan has changed."""
    change = _with_controller(orphan, owner_resource, owner)
    if labels:
        change["metadata"]["labels"] = labels
    return merge_patch(change, orphan.head)


def name_taken(resource: Resource, found: Object, owner_resource: Resource, owner: Object) -> NameTakenError:
    """Make the error for an object that is not adopted. It may hold data, so no remedy removes it."""
    controller = found.head.controller
    if is_orphan(found, owner_resource, owner):
        # Other owner references are text that anybody may have written, and the command is meant for a shell.
        patch = shlex.quote(encode_json(_with_controller(found, owner_resource, owner)).decode())
        name = shlex.quote(found.head.name)
        namespace = f" -n {found.head.namespace}" if found.head.namespace else ""
        command = f"kubectl patch {resource.qualified} {name}{namespace} --type merge -p {patch}"
        remedy = f"if it should, as after a restore, add its kind to adopt of controller_for, or run: {command}"
    elif controller is not None and not found.head.deleting:
        remedy = f"{controller.kind} {controller.name} controls it, so this child needs another name"
    else:
        remedy = "it is terminating, and will be replaced when it is gone"
    why = f"it exists and does not belong to {owner_resource.kind} {owner.key}; {remedy}"
    return NameTakenError(409, "AlreadyExists", why, request=f"apply {resource.qualified} {found.key}")


def _with_controller(orphan: Object, owner_resource: Resource, owner: Object) -> dict[str, Any]:
    references = orphan.decode(truncate=True)["metadata"].get("ownerReferences", ())
    kept = [each for each in references if not each.get("controller") and each["uid"] != owner.head.uid]
    return {"metadata": {"ownerReferences": [*kept, owner_reference(owner_resource, owner)]}}
