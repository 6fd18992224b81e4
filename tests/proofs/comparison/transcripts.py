"""Send the requests of a random kind to one server, and note its answers."""

from __future__ import annotations

import json
from dataclasses import dataclass
from http.client import RemoteDisconnected
from typing import Any, Final

from support.targets import DEFINITIONS, NAMESPACES, Target

from .scenarios import LAST_TOKEN, LAST_VERSION, Call, RandomKind

__all__ = ["NO_ANSWER", "Entry", "transcripts"]

NO_ANSWER: Final = 0
"""In place of a status code: kube-apiserver closes the connection when a handler panics."""
_LENGTH: Final = 20


@dataclass(frozen=True)
class Entry:
    """A request and its answer. The body of a watch is the list of its events."""

    call: Call
    status: int
    warnings: list[str]
    body: Any


def transcripts(target: Target, seed: int, sequences: int) -> list[list[Entry]]:
    """Return sequences that do not depend on each other; each ends with the events of a watch over all of it."""
    kind = RandomKind(seed)
    defined = _send(target, Call("POST", DEFINITIONS, kind.definition))
    found = [[defined]]
    if defined.status != 201:
        return found
    target.eventually(lambda: target.get(kind.path("default")).status == 200)
    for number in range(sequences):
        found.append([_send(target, kind.spoiled_definition())])
        found.append(_sequence(target, kind, f"comparison-{number}"))
    target.delete(f"{DEFINITIONS}/widgets.{kind.group}")
    return found


def _sequence(target: Target, kind: RandomKind, namespace: str) -> list[Entry]:
    target.create(NAMESPACES, {"metadata": {"name": namespace}})
    collection = kind.path(namespace)
    start = target.get(collection).ok()["metadata"]["resourceVersion"]
    entries, token = [], ""
    versions: dict[str, str] = {}
    for call in kind.sequence(namespace, _LENGTH):
        name = call.path.removesuffix("/status").rpartition("/")[2]
        if call.method == "PATCH" and not target.embedded:
            _await_watch_cache(target, f"{collection}/{name}")
        entries.append(_send(target, call, versions.get(name, "1"), token))
        metadata = entries[-1].body.get("metadata", {})
        token = metadata.get("continue") or token
        if "name" in metadata and "resourceVersion" in metadata:
            versions[metadata["name"]] = metadata["resourceVersion"]
    target.create(collection, {"apiVersion": f"{kind.group}/v1", "kind": "Widget", "metadata": {"name": "end"}}).ok()
    events = []
    with target.watch(collection, resourceVersion=start) as watch:
        while (event := watch.next()) and event["object"]["metadata"].get("name") != "end":
            events.append(event)
    for name in versions:
        target.patch(f"{collection}/{name}", {"metadata": {"finalizers": None}})
    return [*entries, Entry(Call("WATCH", collection), watch.status, [], events)]


def _await_watch_cache(target: Target, path: str) -> None:
    """kube-apiserver tries a patch on its cached object first, and keeps those warnings even if that was stale."""

    def version(**query: str) -> str | None:
        return target.get(path, query=query).body["metadata"].get("resourceVersion")

    target.eventually(lambda: version(resourceVersion="0") == version())


def _send(target: Target, call: Call, version: str = "", token: str = "") -> Entry:
    body = None if call.body is None else json.dumps(call.body).replace(LAST_VERSION, version)
    query = {name: value.replace(LAST_TOKEN, token) for name, value in call.query.items()}
    try:
        answer = target.request(call.method, call.path, body, content=call.content, accept=call.accept, query=query)
    except RemoteDisconnected:
        if target.embedded:
            raise
        return Entry(call, NO_ANSWER, [], {})
    return Entry(call, answer.status, answer.warnings, answer.body)
