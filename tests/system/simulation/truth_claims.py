"""What each fact, word and blocker of the views means, as a test of a :class:`Judge` and the fact's time.

A view that states anything else fails the simulation.
"""

from __future__ import annotations

from fivespot.views.blockers import Blocker
from fivespot.views.facts import Claim
from fivespot.views.server import Word

from .truth_plan import BYSTANDER, CLUSTER_API_DOWN, MANAGER_DOWN, OF_SERVER, PROVIDER_DOWN, RECLAIMS, REQUESTS_FAIL
from .truth_record import EARLY, JOIN, SLACK, STEP, Reader

HEDGE = "a hedge, although"
"""Begins a truth that no outage excuses."""


def hedge(judge, _=None):
    """The view doubts, or asks somebody to act."""
    return None if judge.is_troubled() else f"{HEDGE} nothing is in the way"


def vague(judge, _=None):
    """The view gives no exact time."""
    return None if judge.is_troubled() or judge.has_orders() else f"{HEDGE} the time is known"


def now(*facts):
    return lambda judge, _: judge.now(*facts)


def both(*tests):
    return lambda judge, at: next(filter(None, (test(judge, at) for test in tests)), None)


def asked_for(*acts):
    return lambda judge, _: judge.asked_for(*acts)


def back_by(judge, at):
    """Of a host that is not lent yet, this is said of the lending that is about to begin."""
    begins = next((time for time, seen in judge.record.between(judge.asked, at) if "runs" in seen), None)
    is_over = not judge.now("leaves")
    if begins is None and not is_over:
        return "it is not lent before" if judge.foresees and judge.asked + JOIN + EARLY < at else None
    return judge.begins("unused", at, early=EARLY, since=None if is_over else begins)


def drain(judge, at):
    return judge.drain(at)


def lent_from(judge, at):
    if judge.story.wanted(judge.host, at + EARLY) is False:
        # The drain for a booking or a close may begin before the join's tolerance is over.
        return judge.begins("lent", at, late=JOIN, since=at)
    return judge.at(at + JOIN, "lent")


def once_gone(judge, at):
    """Return that time, or the later one at which the Machine that is leaving then is gone."""
    return next((time for time, seen in judge.record.seen if time >= at and "leaves" not in seen), at)


def guard_stops(judge, at):
    return judge.begins("free", at)


def unwanted(judge, at):
    return judge.unwanted((at or judge.asked) + SLACK)


def closes(judge, at):
    return judge.schedule(False, at)


def opens(judge, at):
    return judge.schedule(True, at)


def _stays_back(judge, at):
    """A booking may end within the time that a join takes, and the server is rightly lent then."""
    is_over_by_then = judge.unwanted(at + JOIN) is not None
    return judge.at(at if is_over_by_then else at + JOIN, "unused")


def _unwanted_soon(judge, _):
    return judge.unwanted(judge.asked) and judge.unwanted(judge.asked + EARLY)


def _back_for(judge, at):
    return judge.begins("used", at, late=JOIN)


def _back_at_least(judge, at):
    # A schedule announces only its next change, so the next opening is unknown while the last hand-back is under way.
    return (vague(judge) and judge.schedule(True, judge.asked)) or judge.begins("used", at, late=None)


def _counts_as_unreachable(judge, _):
    # Nothing tells the cluster that a server answers again once its Node is gone, or its guard has stopped the kubelet.
    was_cut_off = judge.outage is not None and judge.outage.what == "cut off"
    return judge.now("silent", *["gone", "free"] * was_cut_off)


def _last_heard(judge, at):
    return judge.was("silent", at) or hedge(judge)


def _never_stopped(judge, _):
    return judge.begins("free", judge.record.seen[-1][0], late=None)


def _was_not_lent(judge, close):
    """A window that ends with an ordinary hand-back was not too short."""
    lent = [time for time, seen in judge.record.between(close - EARLY, judge.asked) if "lent" in seen]
    return f"it was lent at {lent[-1]:%H:%M}" if lent and not judge.has_orders() else None


def _says_nothing_of_the_server(judge, at):
    return None


_KEPT = (*RECLAIMS, "booking")
CLAIMS = {
    Claim.LENT: both(now("runs"), vague),
    Claim.LENT_SINCE: both(now("runs"), vague),
    Claim.LENT_UNTIL: both(now("runs"), back_by),
    Claim.LENT_UNTIL_DRAIN: both(now("runs"), drain),
    Claim.LENT_AT_LEAST: both(now("runs"), hedge, lambda judge, at: judge.begins("deleted", at, late=None)),
    Claim.STILL_LENT: now("runs"),
    Claim.RETURNING: now("leaves"),
    Claim.NOT_BACK: both(now("leaves", "Machine"), hedge),
    Claim.LATE_AND_LENT: both(now("runs"), hedge),
    Claim.LATE: both(now("leaves"), hedge),
    Claim.LATE_UNCONFIRMED: hedge,
    Claim.BACK: both(now("free"), vague),
    Claim.BACK_SINCE: both(now("free"), vague, lambda judge, at: judge.was("free", at)),
    Claim.BACK_UNTIL: both(now("free"), _back_for),
    Claim.BACK_AT_LEAST: both(now("free"), _back_at_least),
    Claim.NEVER_LENT: both(now("free"), vague),
    Claim.JOINING: now("joins"),
    Claim.FAILS_TO_JOIN: both(now("joins"), hedge),
    Claim.WAITS_TO_JOIN: now("unused"),
    Claim.WAITS_FOR_SERVER: both(now("unused"), hedge),
    Claim.NOT_JOINED: both(now("unused"), hedge),
    Claim.NODE_LOST: now("silent"),
    Claim.MUST_REJOIN: hedge,
    Claim.UNREACHABLE: now("silent"),
    Claim.LAST_HEARD: _last_heard,
    Claim.SHARED: now("shared"),
    Claim.NOT_CONFIRMED: hedge,
    Claim.NO_REPORT: hedge,
    Claim.LAST_REPORTED: hedge,
    Claim.OVERDUE_UNREPORTED: hedge,
    Claim.DUE_BY: back_by,
    Claim.DUE_ABOUT: back_by,
    Claim.AT_RISK: hedge,
    Claim.WILL_BE_LATE: hedge,
    Claim.UNWANTED_SINCE: both(_unwanted_soon, vague),
    Claim.UNWANTED: both(_unwanted_soon, vague),
    Claim.COUNTS_AS_LENT: now("runs"),
    Claim.MAY_NOT_BE_BACK: hedge,
    Claim.SCHEDULE_ACTIVE: lambda judge, _: judge.schedule(True, judge.asked),
    Claim.SCHEDULE_INACTIVE: lambda judge, _: judge.schedule(False, judge.asked),
    Claim.SCHEDULE_CLOSES: closes,
    Claim.WINDOW_TOO_SHORT: both(closes, _was_not_lent, lambda judge, at: judge.begins("Machine", at, late=None)),
    Claim.CLOSE_MOVED: asked_for("hours", "override on", "override off"),
    Claim.KILL_SWITCH: asked_for("kill switch"),
    Claim.DISABLED: asked_for("disable"),
    Claim.LEFT_SET: asked_for("remove"),
    Claim.DELETED: asked_for("remove"),
    Claim.DELETION_WAITS: asked_for("remove"),
    Claim.KEPT_BY_OWNER: _unwanted_soon,
    Claim.KEPT_ELSEWHERE: both(asked_for("duplicate"), _unwanted_soon),
    Claim.BOOKING_TOO_CLOSE: _unwanted_soon,
    Claim.HELD: asked_for("hold"),
    Claim.DELETION_HELD: asked_for("hold"),
    Claim.REPLACED: now("leaves"),
    Claim.SHORT_NOTICE: hedge,
    Claim.MANAGER_IS_NEXT: lambda judge, _: "no manager runs" if judge.is_out(MANAGER_DOWN) else None,
    Claim.REMOVAL_IS_NEXT: now("untouched"),
    Claim.REMOVING: now("leaves"),
    Claim.DRAINING: now("cordoned"),
    Claim.DRAIN_WAITS: now("cordoned"),
    Claim.REMOVAL_WAITS: now("leaves"),
    Claim.CLEAN_UP_AWAITED: now("leaves"),
    Claim.SETTING_UP: now("joins"),
    Claim.NODE_STARTING: now("joins"),
    Claim.BLOCKED: hedge,
    Claim.PROBLEM: hedge,
    Claim.HOLD_DELAYS: asked_for("hold"),
    Claim.CUT_OFF: now("silent"),
    Claim.WENT_SILENT: _last_heard,
    Claim.GUARD_STOPS: guard_stops,
    Claim.GUARD_WAS_TO_STOP: now("unused"),
    Claim.GUARD_HAS_NO_TIME: _never_stopped,
    Claim.GUARD_UNSURE: lambda judge, _: None if judge.has_orders() else f"{HEDGE} the guard's time has not changed",
    Claim.RECEIPT: lambda judge, at: judge.was("free", at),
    Claim.REMARK: _says_nothing_of_the_server,
    Claim.HOLD_ENDS: lambda judge, at: judge.ends(at, "hold"),
    Claim.GRACE_ENDS: drain,
    Claim.GRACE_ENDS_IDLY: lambda judge, at: judge.at(at + SLACK, "Machine"),
    Claim.DRAIN_BEGINS: drain,
    Claim.DRAIN_MAY_BEGIN: vague,
    Claim.DUE_BACK: lambda judge, at: judge.at(at + SLACK, "unused") and back_by(judge, at),
    Claim.CLOSES: closes,
    Claim.CLOSES_AND_DRAINS: both(closes, drain),
    Claim.CLOSES_WITH_GRACE: both(closes, lambda judge, at: judge.drain(at + judge.story.grace)),
    Claim.OPENS_AND_LENDS: both(opens, lent_from),
    Claim.OPENS_IF_IT_ANSWERS: both(opens, hedge),
    Claim.OPENS_IF_IT_IS_FREE: both(opens, asked_for("duplicate")),
    Claim.OPENS_LATE: both(opens, lambda judge, at: judge.ends(at, "override off")),
    Claim.OPENS_TOO_BRIEFLY: both(opens, lambda judge, at: judge.begins("Machine", at + EARLY, early=STEP, late=None)),
    Claim.OPENS_AND_RETRIES: both(opens, hedge),
    Claim.OPENS_DURING_BOOKING: both(opens, _stays_back),
    Claim.OPENS_DURING_DRAIN: both(opens, lambda judge, at: lent_from(judge, once_gone(judge, at))),
    Claim.OPENS_DURING_GRACE: both(opens, lambda judge, at: judge.at(at + JOIN, "lent")),
    Claim.LENT_AGAIN: lent_from,
    Claim.BOOKING_BEGINS: unwanted,
    Claim.MUST_BE_BACK: unwanted,
    Claim.BOOKING_ENDS: lambda judge, at: judge.ends(at, *_KEPT),
    Claim.BOOKING_ENDS_IDLY: unwanted,
    Claim.RECLAIM_ENDS: lambda judge, at: judge.ends(at, *_KEPT),
    Claim.RECLAIM_ENDS_IN_GRACE: lambda judge, at: judge.ends(at, *_KEPT) or judge.at(at, "Machine"),
}

WORDS = {
    Word.LENT: now("runs"),
    Word.BACK: now("free"),
    Word.JOINING: lambda judge, _: judge.now("joins") and judge.now("unused"),
    Word.RETURNING: now("leaves", "Machine"),
    Word.UNREACHABLE: _counts_as_unreachable,
    Word.NOT_CONFIRMED: hedge,
    Word.USED_BY_OTHER: now("shared"),
    Word.UNKNOWN: hedge,
    Word.LATE: hedge,
    Word.NOT_READY: both(now("joins", "silent", "unused"), hedge),
    Word.WITHOUT_MANAGER: lambda judge, _: BLOCKERS[Blocker.MANAGER](judge, None),
    Word.WITHOUT_CLUSTER_API: lambda judge, _: BLOCKERS[Blocker.CLUSTER_API](judge, None),
}


def _blames(*outages):
    return lambda judge, _: None if judge.is_out(*outages) else f"{HEDGE} there is no outage of {outages}"


def _blames_cluster_api(judge, _):
    # To an owner, a step that no manager has reported looks like one that Cluster API has not taken.
    return _blames(CLUSTER_API_DOWN, *[MANAGER_DOWN] * (judge.reader is Reader.OWNER))(judge, None)


def _blames_server(judge, _):
    # A provider retries a join only after a while, and those of Cluster API go down with it.
    is_in_doubt = judge.outage_still_counts() and judge.outage.what != MANAGER_DOWN
    is_in_doubt = is_in_doubt or judge.join_was_called_off() or judge.receipt_cannot_come()
    return None if is_in_doubt else f"{HEDGE} there is no fault of {OF_SERVER}"


def _blames_duplicate(judge, _):
    return None if judge.host != BYSTANDER and judge.story.has("duplicate") else f"{HEDGE} there is no duplicate"


BLOCKERS = {
    Blocker.MANAGER: _blames(MANAGER_DOWN),
    Blocker.SCHEDULE: _blames(MANAGER_DOWN, PROVIDER_DOWN),
    Blocker.API_SERVER: _blames(REQUESTS_FAIL),
    Blocker.CLUSTER_API: _blames_cluster_api,
    Blocker.SERVER: _blames_server,
    Blocker.DUPLICATE: _blames_duplicate,
}
