"""An explanation as a JSON document."""

from __future__ import annotations

from typing import Any

from fivespot.contract.reclaim import Emergency, Reclaim
from fivespot.runtime.objects import rfc3339
from fivespot.views.explanation.explain import Explanation, Said
from fivespot.views.explanation.remedies import right_to_read
from fivespot.views.wording import stable_word


def to_json(e: Explanation) -> dict[str, Any]:
    """Convert the explanation to plain values. Later releases may add fields and do not rename any."""
    return {
        "machine": e.machine,
        "at": rfc3339(e.at),
        "verdict": e.settled.value,
        "headline": e.headline,
        "wanted": {
            "up": e.up,
            "decidedBy": e.decided_by,
            "because": e.because,
            "since": e.since and rfc3339(e.since),
            "precedence": [
                {"name": r.name, "state": stable_word(r.state, "not active"), "decides": r.decides}
                for r in e.precedence
            ],
        },
        "schedule": {
            "name": e.schedule.name,
            "resolved": e.schedule.resolved,
            "active": e.schedule.active,
            "reason": e.schedule.reason,
            "message": e.schedule.message,
            "since": e.schedule.since and rfc3339(e.schedule.since),
            "nextTransition": e.schedule.next_change and rfc3339(e.schedule.next_change),
        },
        "state": {"phase": e.phase, "reason": e.reason, "message": e.message, "node": e.node},
        "late": _statement_json(e.late) if e.late is not None else None,
        "reclaim": e.reclaim and _reclaim_json(e.reclaim),
        "handback": e.gone_by
        and {"drainStart": e.drain_start and rfc3339(e.drain_start), "goneBy": rfc3339(e.gone_by)},
        "due": list(e.due),
        "next": [{"at": entry.at and rfc3339(entry.at), "what": entry.what} for entry in e.next],
        "reported": _statement_json(e.reported) if e.reported is not None else None,
        "also": [_statement_json(said) for said in e.also],
        "remedies": [{"problem": remedy.problem, "command": remedy.command} for remedy in e.remedies],
        "notRead": [
            {
                "verb": unread.verb,
                "resource": unread.resource,
                "namespace": unread.key.namespace,
                "name": unread.key.name,
                "why": unread.why,
                "instead": unread.instead,
                "command": right_to_read(unread),
            }
            for unread in e.unread
        ],
    }


def _reclaim_json(reclaim: Reclaim) -> dict[str, Any]:
    shown = {"by": reclaim.by, "until": reclaim.until and rfc3339(reclaim.until), "reason": reclaim.reason}
    return {**shown, "emergency": True} if isinstance(reclaim, Emergency) else shown


def _statement_json(said: Said) -> dict[str, Any]:
    shown = {
        "status": said.status,
        "reason": said.reason,
        "message": said.message,
        "since": said.since and rfc3339(said.since),
    }
    return {"type": said.type, **shown}
