"""The four guarantees hold on random days. ``./dev prove life`` runs more of them."""

from __future__ import annotations

import msgspec
import pytest

from fivespot.contract.handback import Handback
from fivespot.controllers.scheduledmachine.decide import handback, late
from fivespot.controllers.scheduledmachine.observe import servers, snapshot
from fivespot.lending.controls import rule
from fivespot.lending.servers import Server

from .life_day import LifeDay


def ignored(**controls):
    return snapshot, "rule", lambda now: rule(msgspec.structs.replace(now, **controls))


def ruled(**answers):
    return snapshot, "rule", lambda now: msgspec.structs.replace(rule(now), **answers)


MUTANTS = {
    "forgets the close": ("deadline/erased", 0, (handback, "_unconfirmed_close", lambda s: None)),
    "warns nobody": ("deadline/at_risk", 0, (late, "_without_verdict", lambda s, terms, close, found: found)),
    "is never late": ("deadline/untold", 0, (late, "_going", lambda s, plan, found: found)),
    "overlooks an outage": ("deadline/uncounted", 0, (late, "_missed", lambda s, close: None)),
    "always keeps": ("deadline/kept", 0, (handback, "_has_failed", lambda s: False)),
    "claims no server": ("server/doubled", 0, (servers.ServerUsers, "claim", lambda *_: None)),
    "stops one name": ("server/lent_against_owner", 0, ignored(taken_back=False)),
    "adopts nothing": ("back/stays", 0, (snapshot.Snapshot, "restored_machine", property(lambda s: None))),
    "gives no grace": ("back/lost", 0, ruled(grace=False)),
    "never freezes": ("order/created", 0, ruled(freezes=())),
    "ignores a reclaim": ("order/obeyed", 0, ignored(reclaimed=False)),
    "never drains": ("order/drained", 0, (Handback, "cut_off", lambda terms, close, started, drain: started)),
}
