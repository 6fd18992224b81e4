"""Histories that are lived step by step."""

from datetime import timedelta

from fivespot.history.update import Facts, advance

MINUTE = timedelta(minutes=1)


def lend(stored, start, hours, *, late=0, up_after=5):
    """Add a night to a history. Its deadline is ``hours`` after its start, and the drain begins 10 minutes before."""
    due = start + timedelta(hours=hours)
    steps = [(0, {"ready": False})]
    if up_after is None or up_after > 30:
        steps.append((30, {"ready": False, "late": "NotReadyInTime"}))
    if up_after is not None:
        steps.append((up_after, {"ready": True}))
    for minutes, facts in steps:
        stored = advance(stored, Facts(now=start + minutes * MINUTE, wanted=True, exists=True, offered=True, **facts))
    going = {"wanted": False, "ready": False, "deadline": due}
    stored = advance(stored, Facts(now=due - 10 * MINUTE, exists=True, **going))
    if late:
        stored = advance(stored, Facts(now=due, exists=True, late="HandbackOverdue", **going))
    return advance(stored, Facts(now=due + late * MINUTE, exists=False, **going))
