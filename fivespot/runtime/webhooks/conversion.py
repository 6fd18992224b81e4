"""Answers to a ConversionReview of ``apiextensions.k8s.io/v1``."""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Callable
from typing import Any, Final, NamedTuple

import msgspec

from fivespot.runtime.objects import Resource
from fivespot.runtime.objects.models import encode_json, fields_of

from .calls import call, read, refusal
from .patches import carry_over

__all__ = ["Conversions"]

_EDITABLE: Final = ("labels", "annotations")
"""The parts of the metadata that a conversion may change."""
_BATCH: Final = 50
"""Objects between two turns of the event loop."""


class _Request(msgspec.Struct):
    uid: str
    objects: list[dict[str, Any]]
    desired: str = msgspec.field(name="desiredAPIVersion")


class _Review(msgspec.Struct):
    request: _Request


_decoder: Final = msgspec.json.Decoder(_Review)


class _Step(NamedTuple):
    model: type[Any]
    function: Callable[..., Any]
    target: str


class Conversions:
    """Functions between versions. Versions without one between them are converted by way of others."""

    path: Final = "/convert"

    def __init__(self) -> None:
        self._steps: dict[tuple[str, str], list[_Step]] = {}

    def add(self, source: Resource, model: type[Any], version: str, function: Callable[..., Any]) -> None:
        """Register a function. :raises ValueError: that pair of versions has one."""
        steps, target = self._steps.setdefault((source.kind, source.api_version), []), f"{source.group}/{version}"
        if any(step.target == target for step in steps):
            raise ValueError(f"{source} has a conversion to {version} already")
        steps.append(_Step(model, function, target))

    async def answer(self, body: bytes, seconds: float) -> bytes:
        """Answer a review.

        :raises ValueError: the body is none.
        """
        asked = _decoder.decode(body).request
        converted: list[dict[str, Any]] = []
        try:
            async with asyncio.timeout(seconds):
                for obj in asked.objects:
                    converted.append(await self._convert(obj, asked.desired))
                    if len(converted) % _BATCH == 0:
                        await asyncio.sleep(0)
            response: dict[str, Any] = {"convertedObjects": converted, "result": {"status": "Success"}}
        except Exception as error:
            status = refusal(error, self.path)
            # One object fails a whole list, so say which.
            name = _name(asked.objects[min(len(converted), len(asked.objects) - 1)])
            response = {"result": {**status, "message": f"{name}: {status['message']}"}}
        review = {"apiVersion": "apiextensions.k8s.io/v1", "kind": "ConversionReview"}
        return encode_json({**review, "response": {"uid": asked.uid, **response}})

    async def _convert(self, obj: dict[str, Any], desired: str) -> dict[str, Any]:
        for step in self._route(obj["kind"], obj["apiVersion"], desired):
            raw = encode_json(obj)
            typed = read(raw, step.model, _name(obj))
            # Before the call, which may change the object.
            validate = getattr(step.model, "model_validate_json", None)
            known = _json(typed if validate is None else validate(raw, extra="ignore"))
            made = _json(await call(step.function, typed))
            metadata, given = obj.get("metadata") or {}, made.get("metadata") or {}
            if "name" in given:
                # It is a copy of the metadata, so what it lacks was removed on purpose.
                metadata = {name: value for name, value in metadata.items() if name not in _EDITABLE}
            metadata = metadata | {name: metadata.get(name, {}) | given[name] for name in _EDITABLE if name in given}
            if "status" not in obj:
                # The model's default must not pass for a controller's report.
                made.pop("status", None)
            obj = {**carry_over(obj, known, made), "apiVersion": step.target, "kind": obj["kind"], "metadata": metadata}
        return obj

    def _route(self, kind: str, source: str, target: str) -> list[_Step]:
        routes: dict[str, list[_Step]] = {source: []}
        waiting = deque([source])
        while waiting and target not in routes:
            version = waiting.popleft()
            for step in self._steps.get((kind, version), ()):
                if step.target not in routes:
                    routes[step.target] = [*routes[version], step]
                    waiting.append(step.target)
        if target not in routes:
            raise ValueError(f"no function converts a {kind} from {source} to {target}")
        return routes[target]


def _json(body: object) -> dict[str, Any]:
    found: dict[str, Any] = msgspec.json.decode(encode_json(dict(fields_of(body))))
    return found


def _name(obj: dict[str, Any]) -> str:
    metadata = obj.get("metadata")
    parts = (metadata.get("namespace"), metadata.get("name")) if isinstance(metadata, dict) else ()
    return "/".join(str(part) for part in parts if part)
