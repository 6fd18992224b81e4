"""Conversion of a custom resource between its versions by a webhook."""

from __future__ import annotations

from typing import Final

from fivespot.apiserver.model.kinds import Object, ServedKind, content_of
from fivespot.apiserver.protocol.json_codec import decode_json, encode_json
from fivespot.apiserver.protocol.status import StatusError

from .webhooks import CallFailedError, WebhookCalls

_SECONDS: Final = 30.0
_IDENTITY: Final = ("name", "namespace", "uid")
_EDITABLE: Final = ("labels", "annotations")


def convert(calls: WebhookCalls, kind: ServedKind, body: Object, source: str, target: str) -> Object:
    """Return a copy of an object in another version, without apiVersion and kind, and not yet pruned.

    :raises StatusError: 500.
    """
    assert kind.conversion is not None
    metadata, desired = body["metadata"], kind.api_version(target)
    stable = {name: metadata.get(name) for name in (*_IDENTITY, *_EDITABLE)}
    key = (source, target, encode_json([stable, content_of(body)], ordered=True))
    sent = {**body, "apiVersion": kind.api_version(source), "kind": kind.kind}
    review = {
        "apiVersion": "apiextensions.k8s.io/v1",
        "kind": "ConversionReview",
        "request": {"desiredAPIVersion": desired, "objects": [sent]},
    }
    try:
        made = _converted(calls.ask(key, kind.conversion, review, _SECONDS), sent, desired)
    except CallFailedError as error:
        words = f"conversion webhook for {sent['apiVersion']}, Kind={kind.kind} failed: {error}"
        raise StatusError(500, "", words) from None
    kept = {name: value for name, value in metadata.items() if name not in _EDITABLE}
    edited = {name: made["metadata"][name] for name in _EDITABLE if made["metadata"].get(name)}
    copy: Object = decode_json(encode_json({"metadata": kept | edited, **content_of(made)}))
    return copy


def _converted(response: Object, sent: Object, desired: str) -> Object:
    result, objects = response.get("result") or {}, response.get("convertedObjects") or []
    if result.get("status") != "Success":
        raise CallFailedError(result.get("message") or "response.result.status was not 'Success'")
    if len(objects) != 1:
        raise CallFailedError(f"returned {len(objects)} objects, expected 1")
    made: Object = objects[0]
    if (made.get("apiVersion"), made.get("kind")) != (desired, sent["kind"]):
        raise CallFailedError(f"invalid groupVersion or kind (expected {desired}, {sent['kind']})")
    for name in _IDENTITY:
        if (made.get("metadata") or {}).get(name, "") != sent["metadata"].get(name, ""):
            raise CallFailedError(f"must have the same {name}")
    return made
