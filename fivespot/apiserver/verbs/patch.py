"""Patches by their media type, and merge patches."""

from __future__ import annotations

from typing import Any, Final

from fivespot.apiserver.model.strategic_merge import strategic
from fivespot.apiserver.protocol.json_codec import OPERATION_FIELDS, encode_json, go_numbers, operation_complaints
from fivespot.apiserver.protocol.json_patch import JsonPatchError, apply_operations
from fivespot.apiserver.protocol.status import FieldCause, StatusError, bad_request, invalid, unsupported_media
from fivespot.apiserver.schema import Node
from fivespot.apiserver.state.cluster import Object

from .body import Document, decode_patch, media_type

JSON_PATCH: Final = "application/json-patch+json"
MERGE: Final = "application/merge-patch+json"
STRATEGIC: Final = "application/strategic-merge-patch+json"
APPLY: Final = "application/apply-patch+yaml"
_OPERATIONS_LIMIT: Final = 10_000
_GO_NAMES: Final = {list: "array", str: "string", int: "number", float: "number", bool: "bool", dict: "object"}


def patch_kind(content_type: str, *, custom: bool) -> str:
    """The media type of a patch.

    :raises StatusError: 415.
    """
    media = media_type(content_type)
    if media in {JSON_PATCH, MERGE, APPLY} or (media == STRATEGIC and not custom):
        return media
    if media in {STRATEGIC, "application/apply-patch+cbor"}:
        accepted = [JSON_PATCH, MERGE, APPLY] if custom else [JSON_PATCH, MERGE, STRATEGIC, APPLY]
        raise unsupported_media(accepted)
    raise StatusError(415, "UnsupportedMediaType", "415: Unsupported Media Type", {})


def rejected() -> StatusError:
    """422: the patch cannot be applied to the object."""
    return StatusError(422, "Invalid", "the server rejected our request due to an error in our request", {})


def apply_patch(current: Object, body: bytes, media: str, node: Node, *, find_duplicates: bool = False) -> Document:
    """Apply a patch; the result may be any JSON value.

    :param node: of whole objects, for strategic merge patches.
    :param find_duplicates: report duplicate fields, and unknown ones of the operations of a JSON patch.
    :raises StatusError: 400, 413, 422, 500.
    """
    try:
        document = decode_patch(body, media, find_duplicates=find_duplicates and media != JSON_PATCH)
    except ValueError:
        raise bad_request("invalid JSON patch") from None
    patch = document.value
    if media == JSON_PATCH:
        patched = _json_patch(current, [] if patch is None else patch)
        return Document(patched, _complaints(body, patch) if find_duplicates else [])
    if patch is None and media == STRATEGIC:
        return Document(current, [])
    if not isinstance(patch, dict):
        raise _no_object(patch, media, find_duplicates=find_duplicates)
    patched = merge(current, patch) if media == MERGE else strategic(current, patch, node)
    return Document(patched, document.complaints)


def _no_object(patch: Any, media: str, *, find_duplicates: bool) -> StatusError:
    """The error for a merge patch that is no object; the real server finds it at different steps."""
    name = _GO_NAMES.get(type(patch), "null")
    words = f"json: cannot unmarshal {name} into Go value of type map[string]interface {{}}"
    if media == STRATEGIC:
        return bad_request(words)
    if find_duplicates and patch is not None:
        return bad_request(f"error decoding patch: {words}")
    if isinstance(patch, list):
        shown = encode_json(encode_json(patch).decode()).decode()
        why = f"couldn't get version/kind; json parse error: json: cannot unmarshal {name} into Go value of type struct"
        return invalid("", "", "", [FieldCause("patch", "FieldValueInvalid", f"Invalid value: {shown}: {why}")])
    return bad_request("Invalid JSON Patch")


def _complaints(body: bytes, patch: Any) -> list[str]:
    """Complaints about unknown and duplicate fields of the operations, and about duplicates in what they write."""
    operations = patch or ()
    known = all(not operation or operation.keys() <= OPERATION_FIELDS for operation in operations)
    # Most clients send compact JSON, which is encoded to the same bytes again unless a member is there twice.
    if known and encode_json(patch) == body:
        return []
    complaints, written = operation_complaints(body.decode(errors="replace"))
    return [*complaints, *(f'duplicate field "{path}"' for path in written)]


def _json_patch(current: Object, patch: Any) -> Any:
    if not isinstance(patch, list):
        raise _wrong_operation(patch, "[]handlers.jsonPatchOp")
    if len(patch) > _OPERATIONS_LIMIT:
        words = f"The allowed maximum operations in a JSON patch is {_OPERATIONS_LIMIT}, got {len(patch)}"
        raise StatusError(413, "RequestEntityTooLarge", f"Request entity too large: {words}")
    for operation in patch:
        if operation is not None and not isinstance(operation, dict):
            raise _wrong_operation(operation, "handlers.jsonPatchOp")
        for name in ("op", "path", "from"):
            given = (operation or {}).get(name)
            if given is not None and not isinstance(given, str):
                words = f"json: cannot unmarshal {_GO_NAMES[type(given)]} into Go struct field"
                raise bad_request(f"error decoding patch: {words} jsonPatchOp.{name} of type string")
    try:
        return go_numbers(apply_operations(current, [operation or {} for operation in patch]))
    except JsonPatchError:
        raise rejected() from None


def _wrong_operation(given: Any, wanted: str) -> StatusError:
    name = _GO_NAMES.get(type(given), "null")
    return bad_request(f"error decoding patch: json: cannot unmarshal {name} into Go value of type {wanted}")


def merge(current: Any, patch: Any) -> Any:
    """Apply a merge patch (RFC 7386). Like kube-apiserver, it also drops null members of objects in lists."""
    if not isinstance(patch, dict):
        return patch
    merged = dict(current) if isinstance(current, dict) else {}
    left = [(merged, patch)]
    while left:
        into, changes = left.pop()
        for name, value in changes.items():
            if value is None:
                into.pop(name, None)
            elif isinstance(value, dict):
                held = into.get(name)
                into[name] = inner = dict(held) if isinstance(held, dict) else {}
                left.append((inner, value))
            else:
                if isinstance(value, list):
                    _drop_null_members(value)
                into[name] = value
    return merged


def _drop_null_members(items: list[Any]) -> None:
    left = list(items)
    while left:
        value = left.pop()
        if isinstance(value, list):
            left += value
        elif isinstance(value, dict):
            for name in [name for name, member in value.items() if member is None]:
                del value[name]
            left += value.values()
