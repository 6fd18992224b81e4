"""Compare the answers of two servers to one request."""

from __future__ import annotations

import json
import re
from typing import Any, Final

from support.targets import CONTENT, DEFINITIONS

from .transcripts import NO_ANSWER, Entry

__all__ = ["difference", "known_difference", "plain"]

_COST: Final = re.compile("exceeds budget|exceeding cost limit")
_NULL_IN_LIST: Final = re.compile(r"(\[|, )null")
_VOLATILE: Final = frozenset({"uid", "resourceVersion", "time", "creationTimestamp", "message", "namespace"})


def plain(value: Any, group: str = "GROUP") -> Any:
    """Remove what may differ: uids, times, versions, the text of messages, the order of causes and of managedFields."""
    if isinstance(value, dict):
        kept = {key: plain(inner, group) for key, inner in value.items() if key not in _VOLATILE}
        for name in kept.keys() & {"deletionTimestamp", "continue"}:
            kept[name] = bool(kept[name])
        if isinstance(kept.get("managedFields"), list):
            kept["managedFields"] = sorted(kept["managedFields"], key=_manager)
        if isinstance(kept.get("causes"), list):
            # The real server may report a cause more than once.
            kept["causes"] = " ".join(sorted({f"{each.get('field')}:{each.get('reason')}" for each in kept["causes"]}))
        return kept
    if isinstance(value, list):
        return [plain(inner, group) for inner in value]
    return value.replace(group, "GROUP") if isinstance(value, str) else value


def difference(embedded: Entry, real: Entry) -> str:
    """Describe the first difference; "" if there is none. Of definitions only the status code is compared."""
    if embedded.status != real.status or real.call.path == DEFINITIONS:
        return _first(embedded.status, real.status, "status")
    return _first(plain(embedded.body), plain(real.body), "") or _first(embedded.warnings, real.warnings, "warnings")


def known_difference(embedded: Entry, real: Entry) -> str:
    """Return the known difference in ``docs/develop/apiserver.md`` that explains this one; "" if none does."""
    if real.call.method == "WATCH":
        return "a write that changes only a time in `managedFields`" if _same_changes(embedded.body, real.body) else ""
    if real.call.path == DEFINITIONS and (embedded.status, real.status) == (201, 422):
        costs = all(_COST.search(cause["message"]) for cause in real.body["details"]["causes"])
        return "a definition whose CEL rules could cost too much" if costs else ""
    return _known_of_json_patch(embedded, real) if real.call.content == CONTENT["json"] else ""


def _known_of_json_patch(embedded: Entry, real: Entry) -> str:
    tested = [json.dumps(step["value"]) for step in real.call.body if step["op"] == "test"]
    if (embedded.status, real.status) == (200, 422) and any("\\u" in value for value in tested):
        return "a JSON patch that tests a string which it escapes differently than Go does"
    if real.status == NO_ANSWER and any(map(_NULL_IN_LIST.search, tested)):
        return "a JSON patch that tests a list with `null` in it, on which kube-apiserver panics"
    return ""


def _same_changes(embedded: list[Any], real: list[Any]) -> bool:
    """Whether the real server's events are the embedded one's, plus some that only move a manager's time."""
    expected = plain(embedded)
    last: dict[str, Any] = {}
    for event in real:
        new = event["object"]
        old = last.get(new["metadata"]["name"])
        if expected[:1] == [plain(event)]:
            del expected[0]
        elif event["type"] != "MODIFIED" or plain(old) != plain(new) or _times(old) == _times(new):
            return False
        last[new["metadata"]["name"]] = new
    return not expected


def _times(body: Any) -> list[str | None]:
    return [entry.get("time") for entry in body["metadata"].get("managedFields", ())]


def _first(embedded: Any, real: Any, path: str) -> str:
    if isinstance(embedded, dict) and isinstance(real, dict):
        # Metadata comes last, because it differs whenever anything else does.
        names = sorted(embedded.keys() | real.keys(), key=lambda name: (name == "metadata", name))
        parts = [(embedded.get(name, "(absent)"), real.get(name, "(absent)"), f"{path}.{name}") for name in names]
    elif isinstance(embedded, list) and isinstance(real, list) and len(embedded) == len(real):
        parts = [(one, real[number], f"{path}[{number}]") for number, one in enumerate(embedded)]
    else:
        ours, theirs = json.dumps(embedded), json.dumps(real)
        return "" if ours == theirs else f"{path}: embedded {ours[:300]}, real {theirs[:300]}"
    return next(filter(None, (_first(*part) for part in parts)), "")


def _manager(entry: dict[str, Any]) -> list[str]:
    return [entry.get(name, "") for name in ("manager", "operation", "subresource", "apiVersion")]
