"""Informers of kinds that come and go: opened when they are needed, and closed when they are not, or are gone."""

from __future__ import annotations

from collections.abc import Callable, Collection, Sequence
from functools import partial
from typing import TypeAlias

import msgspec

from fivespot.runtime.objects import Change, GroupKind, KindAbsent, KindState, KindUnknown, Resource

from .informer import Informer

KindFacts: TypeAlias = KindState | KindAbsent | KindUnknown


def is_gone(resource: Resource, facts: KindFacts) -> bool:
    """Whether a resource is known to be served no more.

    The objects of a definition that is being deleted exist until they are removed one by one, so it is not gone yet.
    """
    if isinstance(facts, KindState):
        return not (facts.established and resource.version in facts.served and resource.plural == facts.plural)
    return isinstance(facts, KindAbsent)


class Opened(msgspec.Struct):
    """One running informer of a kind."""

    resource: Resource
    informer: Informer


class DynamicInformers:
    """At most one informer for each kind.

    :param start: returns a new informer of a resource; it is released when its kind is closed.
    :param on_change: called for every change of every object of these kinds.
    :param on_kind: called when a kind became readable, or ceased to be: objects that name it need another run.
    """

    def __init__(
        self,
        start: Callable[[Resource], Informer],
        on_change: Callable[[GroupKind, Change], None] | None = None,
        on_kind: Callable[[GroupKind], None] = lambda group_kind: None,
    ) -> None:
        self._start = start
        self._on_change = on_change
        self._on_kind = on_kind
        self._opened: dict[GroupKind, Opened] = {}

    def __len__(self) -> int:
        return len(self._opened)

    def kinds(self) -> Sequence[GroupKind]:
        """The kinds that are open."""
        return tuple(self._opened)

    def informers(self) -> Sequence[Informer]:
        """The informers that are open."""
        return [opened.informer for opened in self._opened.values()]

    def get(self, group_kind: GroupKind) -> Opened | None:
        """The informer of a kind, if it is open."""
        return self._opened.get(group_kind)

    def open(self, group_kind: GroupKind, state: KindState, version: str | None = None) -> Opened:
        """Return the informer of a usable kind, which starts when it is first asked for.

        :param version: read at this version where it is served; only for a kind that is not open yet.
        """
        return self._opened.get(group_kind) or self._open(state.resource(version if version in state.served else None))

    def follow(self, resources: Collection[Resource], closed: Callable[[Resource], None]) -> None:
        """Have exactly these resources open.

        :param closed: called with each that is closed, before any is opened. Its objects are not reported as deleted.
        """
        for group_kind, opened in list(self._opened.items()):
            if opened.resource not in resources:
                self.close(group_kind)
                closed(opened.resource)
        for resource in resources:
            if resource.group_kind not in self._opened:
                self._open(resource)

    def close(self, group_kind: GroupKind) -> None:
        """Stop reading a kind; harmless when it is not open."""
        opened = self._opened.pop(group_kind, None)
        if opened is not None:
            opened.informer.release()

    def close_except(self, needed: Collection[GroupKind] = ()) -> None:
        """Stop reading all kinds but these."""
        for group_kind in self.kinds():
            if group_kind not in needed:
                self.close(group_kind)

    def close_gone(self, lookup: Callable[[GroupKind], KindFacts]) -> None:
        """Close the kinds that are gone or served otherwise; the next :meth:`open` of one opens it anew."""
        self.close_except([kind for kind, each in self._opened.items() if not is_gone(each.resource, lookup(kind))])

    def _open(self, resource: Resource) -> Opened:
        group_kind, informer = resource.group_kind, self._start(resource)

        def readable(*_: object) -> None:
            self._on_kind(group_kind)

        if self._on_change is not None:
            informer.on_status(readable)
            informer.subscribe(partial(self._on_change, group_kind), on_synced=readable)
        opened = self._opened[group_kind] = Opened(resource, informer)
        return opened
