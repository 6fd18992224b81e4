"""A small kind for tests of declared controllers."""

from __future__ import annotations

import asyncio
from typing import Any

from fivespot.runtime import Key, Resource, find_condition
from fivespot.runtime.crd import CrdVersion, crd
from fivespot.runtime.models import CustomResource, Model, Status
from fivespot.runtime.telemetry.events import EVENTS

NOTES = Resource("example.com", "v1", "notes", "Note")
A = Key("default", "a")


class Spec(Model):
    text: str = ""


class NoteStatus(Status):
    text_length: int | None = None
    phase: str | None = None


class Note(CustomResource):
    spec: Spec
    status: NoteStatus = NoteStatus()


DEFINITION = crd(group=NOTES.group, kind="Note", plural="notes", versions=[CrdVersion("v1", Note)])


async def with_note(cluster: Any) -> Any:
    """Install the kind in a cluster, and create the note ``A``."""
    await cluster.install(DEFINITION)
    await cluster.client.apply(NOTES, A, {"spec": {"text": "one"}})
    return cluster


async def status_in(cluster: Any, seconds: float) -> dict[str, Any]:
    """Return the status of ``A`` after some time."""
    await asyncio.sleep(seconds)
    return (await cluster.client.get(NOTES, A)).decode().get("status", {})


def ready(status: dict[str, Any]) -> tuple[str, str, str]:
    """Return the status, reason and message of Ready."""
    found = find_condition(status["conditions"], "Ready")
    return found["status"], found["reason"], found["message"]


async def event_notes(client: Any, reason: str, namespace: str = "default") -> list[str]:
    """Return the messages of the events with that reason."""
    events = [each.decode() for each in await client.list(EVENTS, namespace)]
    return [each["note"] for each in events if each["reason"] == reason]


def delay_writes(cluster: Any, *, watch_first: bool) -> None:
    """Have each write take a moment: before it is stored, or after, so that the watch overtakes the response."""

    async def delayed(request: Any, handler: Any) -> Any:
        if request.method == "GET":
            return await handler(request)
        await asyncio.sleep(0 if watch_first else 0.02)
        response = await handler(request)
        if watch_first:
            await asyncio.sleep(0.02)
        return response

    cluster.server.middleware = delayed
