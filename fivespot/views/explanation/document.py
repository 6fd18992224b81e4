"""An explanation as a JSON document."""

from __future__ import annotations

from typing import Any

from fivespot.contract.reclaim import Emergency, Reclaim
from fivespot.runtime.objects import rfc3339
from fivespot.views.explanation.explain import Explanation, Statement
from fivespot.views.explanation.remedies import right_to_read
from fivespot.views.summaries import health_json
from fivespot.views.wording import stable_word


def to_json(answer: Explanation) -> dict[str, Any]:
    """Convert the explanation to plain values. Later versions may add fields and do not rename any."""
    return {
        "machine": answer.machine,
        "at": rfc3339(answer.at),
        "verdict": answer.settled.value,
        "headline": answer.headline,
        "health": health_json(answer.health),
        "wanted": {
            "up": answer.up,
            "decidedBy": answer.decided_by,
            "because": answer.because,
            "since": answer.since and rfc3339(answer.since),
            "precedence": [
                {"name": stable_word(r.name), "state": stable_word(r.state, "not active"), "decides": r.decides}
                for r in answer.precedence
            ],
        },
        "schedule": {
            "name": answer.schedule.name,
            "resolved": answer.schedule.resolved,
            "active": answer.schedule.active,
            "reason": answer.schedule.reason,
            "message": answer.schedule.message,
            "since": answer.schedule.since and rfc3339(answer.schedule.since),
            "nextTransition": answer.schedule.next_change and rfc3339(answer.schedule.next_change),
        },
        "state": {"phase": answer.phase, "reason": answer.reason, "message": answer.message, "node": answer.node},
        "late": _statement_json(answer.late) if answer.late is not None else None,
        "reclaim": answer.reclaim and _reclaim_json(answer.reclaim),
        "handback": answer.gone_by
        and {"drainStart": answer.drain_start and rfc3339(answer.drain_start), "goneBy": rfc3339(answer.gone_by)},
        "due": list(answer.due),
        "next": [{"at": entry.at and rfc3339(entry.at), "what": entry.what} for entry in answer.next],
        "reported": _statement_json(answer.reported) if answer.reported is not None else None,
        "also": [_statement_json(statement) for statement in (*answer.schedule_warnings, *answer.also)],
        "remedies": [remedy.to_json() for remedy in answer.remedies],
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
            for unread in answer.unread
        ],
    }


def _reclaim_json(reclaim: Reclaim) -> dict[str, Any]:
    shown = {"by": reclaim.by, "until": reclaim.until and rfc3339(reclaim.until), "reason": reclaim.reason}
    return {**shown, "emergency": True} if isinstance(reclaim, Emergency) else shown


def _statement_json(statement: Statement) -> dict[str, Any]:
    shown = {
        "status": statement.status,
        "reason": statement.reason,
        "message": statement.message,
        "since": statement.since and rfc3339(statement.since),
    }
    return {"type": statement.type, **shown}
