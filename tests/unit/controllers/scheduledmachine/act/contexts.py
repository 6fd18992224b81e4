"""A manager's context whose time moves only when a test moves it."""

from __future__ import annotations

import random
from types import SimpleNamespace

from unit.controllers.scheduledmachine.build import NOW


class _Largest(random.Random):
    def random(self):
        return 1.0


def still_context(client=None, *, dry_run=False):
    """Return a context at NOW whose jitter is always the largest. ``seconds`` and ``wall`` set its two clocks."""
    context = SimpleNamespace(client=client, seconds=1000.0, wall=NOW, notes=[])
    context.clock = SimpleNamespace(monotonic=lambda: context.seconds, now=lambda: context.wall)
    context.settings = SimpleNamespace(dry_run=dry_run, namespaces=())
    context.rng = _Largest()
    context.events = SimpleNamespace(note=lambda _, note: context.notes.append(note))
    return context
