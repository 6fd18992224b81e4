"""Answers to an AdmissionReview of ``admission.k8s.io/v1``."""

from __future__ import annotations

import asyncio
import base64
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import Any, Final, Generic, TypeVar

import msgspec

from fivespot.runtime.objects import Resource
from fivespot.runtime.objects.models import encode_json

from .calls import call, read, refusal
from .patches import operations, rebase

__all__ = ["AdmissionHook", "AdmissionRequest"]

T = TypeVar("T")

_NULL: Final = msgspec.Raw(b"null")


class _User(msgspec.Struct, frozen=True):
    username: str = ""
    groups: tuple[str, ...] | None = None


class _Request(msgspec.Struct, rename="camel"):
    uid: str
    operation: str
    name: str = ""
    namespace: str = ""
    user_info: _User = _User()
    dry_run: bool | None = None
    object: msgspec.Raw = _NULL
    old_object: msgspec.Raw = _NULL


class _Review(msgspec.Struct):
    request: _Request


_decoder: Final = msgspec.json.Decoder(_Review)


class AdmissionRequest(Generic[T]):
    """The circumstances of a write.

    :ivar operation: ``CREATE``, ``UPDATE`` or ``DELETE``.
    :ivar namespace: of the request; a new object may not name it yet.
    :ivar user: the name of whoever asks, and ``groups`` their groups.
    :ivar dry_run: nothing will be stored.
    :ivar warnings: append texts for the client to show.
    """

    def __init__(self, request: _Request, model: type[T]) -> None:
        self.operation = request.operation
        self.namespace = request.namespace
        self.user = request.user_info.username
        self.groups = request.user_info.groups or ()
        self.dry_run = bool(request.dry_run)
        self.warnings: list[str] = []
        self._request = request
        self._model = model

    @cached_property
    def old(self) -> T | None:
        """The stored object; None for a creation. If it does not fit the model, asking for it refuses the write."""
        raw = self._request.old_object
        return None if raw == _NULL else read(bytes(raw), self._model, self._request.name)


@dataclass(frozen=True, slots=True)
class AdmissionHook:
    """A mutating or validating function for one resource."""

    path: str
    mutating: bool
    resource: Resource
    model: type[Any]
    function: Callable[..., Any]
    operations: Sequence[str]
    configuration: Mapping[str, Any]

    async def answer(self, body: bytes, seconds: float) -> bytes:
        """Answer a review.

        :raises ValueError: the body is none.
        """
        asked = _decoder.decode(body).request
        request = AdmissionRequest(asked, self.model)
        response: dict[str, Any] = {"uid": asked.uid, "allowed": True}
        try:
            async with asyncio.timeout(seconds):
                patch = await self._admit(asked, request)
            if patch:
                response |= {"patchType": "JSONPatch", "patch": base64.b64encode(encode_json(patch)).decode()}
        except Exception as error:
            response |= {"allowed": False, "status": refusal(error, self.path)}
        if request.warnings:
            # The API server drops a warning that has a line break.
            response["warnings"] = [" ".join(str(text).split()) for text in request.warnings]
        return encode_json({"apiVersion": "admission.k8s.io/v1", "kind": "AdmissionReview", "response": response})

    async def _admit(self, asked: _Request, request: AdmissionRequest[Any]) -> list[dict[str, Any]]:
        raw = bytes(asked.old_object if asked.operation == "DELETE" else asked.object)
        obj = read(raw, self.model, asked.name)
        before = encode_json(obj) if self.mutating else b""
        if (result := await call(self.function, obj, request)) is not None:
            # A function that returns False to refuse, or a changed copy, must not admit the object as it came.
            raise TypeError(
                f"a webhook returns None, not {type(result).__name__}: raise, or change the object in place"
            )
        if not self.mutating or (after := encode_json(obj)) == before:
            return []
        original = msgspec.json.decode(raw)
        return list(operations(original, rebase(original, msgspec.json.decode(before), msgspec.json.decode(after))))
