"""Answers to an AdmissionReview of ``admission.k8s.io/v1``."""

from __future__ import annotations

import base64
from collections.abc import Callable, Mapping, Sequence
from contextvars import ContextVar
from dataclasses import dataclass
from functools import cached_property
from typing import Any, Final, Generic, TypeVar

import msgspec

from fivespot.runtime.client import Client
from fivespot.runtime.errors import ProtocolError
from fivespot.runtime.objects import Resource
from fivespot.runtime.objects.models import encode_json, written
from fivespot.runtime.objects.readings import is_untouched, remember

from .calls import REFUSALS, call, read, refusal
from .patches import operations

T = TypeVar("T")

_NULL: Final = msgspec.Raw(b"null")

review_client: ContextVar[Client | None] = ContextVar("review_client", default=None)
"""No argument of ``Webhooks.review``, because programs wrap and override that method."""


class _User(msgspec.Struct, frozen=True):
    username: str = ""
    groups: tuple[str, ...] | None = None


class _Request(msgspec.Struct, rename="camel"):
    uid: str
    operation: str
    name: str = ""
    namespace: str = ""
    sub_resource: str = ""
    user_info: _User = _User()
    dry_run: bool | None = None
    object: msgspec.Raw = _NULL
    old_object: msgspec.Raw = _NULL


class _Review(msgspec.Struct):
    request: _Request


_decoder: Final = msgspec.json.Decoder(_Review)


class AdmissionRequest(Generic[T]):
    """The circumstances of a write.

    :ivar operation: ``CREATE``, ``UPDATE``, ``DELETE`` or ``CONNECT``.
    :ivar name: of the object; empty for a creation with ``generateName``.
    :ivar subresource: such as ``status``; empty for the object itself.
    :ivar namespace: of the request; a new object may not name it yet.
    :ivar user: the name of whoever asks, and ``groups`` their groups.
    :ivar dry_run: nothing will be stored.
    :ivar warnings: append texts for the client to show.
    """

    def __init__(self, request: _Request, model: type[T]) -> None:
        self.operation = request.operation
        self.name = request.name
        self.subresource = request.sub_resource
        self.namespace = request.namespace
        self.user = request.user_info.username
        self.groups = request.user_info.groups or ()
        self.dry_run = bool(request.dry_run)
        self.warnings: list[str] = []
        self._request = request
        self._model = model

    @property
    def client(self) -> Client:
        """Reads other objects from the API server, on every replica, with the rights of the program.

        :raises RuntimeError: the review came neither through ``Webhooks.serve`` nor from a cluster in memory.
        """
        if (client := review_client.get()) is None:
            raise RuntimeError("this review has no client; in a test, send it through cluster.install(webhooks=...)")
        return client

    @cached_property
    def old(self) -> T | None:
        """The stored object; None for a creation. It may be older than a rule of the model, and break it."""
        raw = self._request.old_object
        return None if raw == _NULL else _read_stored(bytes(raw), self._model, self.name)


def _read_stored(raw: bytes, model: type[T], name: str) -> T:
    """Read an object without the rules of a pydantic model that it breaks, so that it can be repaired or deleted."""
    try:
        return read(raw, model, name)
    except ProtocolError:
        if not hasattr(model, "model_construct"):
            raise
    from .lenient import read_leniently  # noqa: PLC0415 - other models need no pydantic

    found: T = read_leniently(msgspec.json.decode(raw), model)
    return found


def _breaks_nothing_new(asked: _Request, model: Any) -> bool:
    """Whether an update changes only metadata and status, and breaks no rule that the stored object keeps."""
    if asked.operation != "UPDATE" or not hasattr(model, "model_construct"):
        return False
    from .lenient import broken_rules  # noqa: PLC0415 - other models need no pydantic

    new, old = bytes(asked.object), bytes(asked.old_object)
    contents = [msgspec.json.decode(raw) | {"metadata": None, "status": None} for raw in (new, old)]
    return bool(contents[0] == contents[1]) and broken_rules(new, model) <= broken_rules(old, model)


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
    subresource: str = ""

    async def answer(self, body: bytes, seconds: float) -> bytes:
        """Answer a review.

        :raises ValueError: the body is none.
        """
        asked = _decoder.decode(body).request
        request = AdmissionRequest(asked, self.model)
        response: dict[str, Any] = {"uid": asked.uid, "allowed": True}
        try:
            if patch := await self._admit(asked, request, seconds):
                response |= {"patchType": "JSONPatch", "patch": base64.b64encode(encode_json(patch)).decode()}
        except Exception as error:
            status = refusal(error, self.path)
            if self._is_ignored(error):
                request.warnings.append(f"webhook {self.path[1:]} was skipped: {status['message']}")
            else:
                response |= {"allowed": False, "status": status}
        if request.warnings:
            # The API server drops a warning that has a line break.
            response["warnings"] = [" ".join(str(text).split()) for text in request.warnings]
        return encode_json({"apiVersion": "admission.k8s.io/v1", "kind": "AdmissionReview", "response": response})

    def _is_ignored(self, error: Exception) -> bool:
        """Apply the failure policy, which the API server does only to calls that get no answer."""
        # The model of a validating function is one of its rules; that of a mutating one is only its view.
        failed = not isinstance(error, REFUSALS) or (self.mutating and isinstance(error, ProtocolError))
        return failed and self.configuration.get("failurePolicy") == "Ignore"

    async def _admit(self, asked: _Request, request: AdmissionRequest[Any], seconds: float) -> list[dict[str, Any]]:
        raw = bytes(asked.old_object if asked.operation == "DELETE" else asked.object)
        try:
            obj = read(raw, self.model, asked.name)
        except ProtocolError:
            if asked.operation != "DELETE" and not _breaks_nothing_new(asked, self.model):
                raise
            if self.mutating:
                return []
            obj = _read_stored(raw, self.model, asked.name)
        if not self.mutating:
            _expect_none(await call(self.function, obj, request, seconds=seconds))
            return []
        reading = remember(obj, raw)
        _expect_none(await call(self.function, obj, request, seconds=seconds))
        return [] if is_untouched(obj, reading) else list(operations(msgspec.json.decode(raw), written(obj, reading)))


def _expect_none(result: object) -> None:
    # A function that returns False to refuse, or a changed copy, must not admit the object as it came.
    if result is not None:
        raise TypeError(f"a webhook returns None, not {type(result).__name__}: raise, or change the object in place")
