"""The state of one server: store, kinds, clock."""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import suppress
from datetime import datetime
from types import MappingProxyType
from typing import Any, Final

from fivespot.apiserver.model.embedded import decode_embedded
from fivespot.apiserver.model.kinds import Registry, Served, ServedKind, content_of
from fivespot.apiserver.model.typed import misfit
from fivespot.apiserver.protocol.clock import IdGenerator, ServerClock, timestamp
from fivespot.apiserver.protocol.json_codec import decode_json, encode_json, json_equal
from fivespot.apiserver.protocol.jsonpath import JsonPathError, find
from fivespot.apiserver.protocol.status import StatusError, internal, not_found
from fivespot.apiserver.schema import apply_defaults, drop_nulls, prune

from .conversion import convert
from .store import Collection, Emptied, Entry, ObjectStore, encode_tail
from .webhooks import WebhookCalls

Object = dict[str, Any]

_NOTHING: Final[Mapping[str, str]] = MappingProxyType({})
_IRREGULAR: Final = -1
"""The epoch of an object that reads change, or that has a value of a wrong type."""
_OBJECT_LIMIT: Final = 1536 * 1024
"""Bytes of an object that etcd accepts."""
_MESSAGE_LIMIT: Final = 2 * 1024 * 1024
"""Bytes of an object that the client of etcd sends."""


class Cluster:
    """The store, registry, clock and identifiers that all parts of the server share."""

    def __init__(self, clock: ServerClock, ids: IdGenerator, window: int, bookmarks: float) -> None:
        self.bookmarks = bookmarks
        self.clock = clock
        self._formatted: tuple[datetime | None, str] = (None, "")
        self.ids = ids
        self.store = ObjectStore(window)
        self.registry = Registry()
        self.webhooks = WebhookCalls(ids)

    def now(self) -> str:
        """The current time as a ``metav1.Time``."""
        moment = self.clock.now()
        if moment != self._formatted[0]:
            # In virtual time many writes happen at the same instant.
            self._formatted = moment, timestamp(moment)
        return self._formatted[1]

    def moment(self) -> datetime:
        """The current time."""
        return self.clock.now()

    def collection(self, kind: ServedKind) -> Collection:
        """The stored objects of a kind."""
        return self.store.collection(*kind.place)

    def find(self, kind: ServedKind, namespace: str, name: str) -> Entry | None:
        """A stored object."""
        return self.collection(kind).entries.get(kind.key(namespace, name))

    def get(self, kind: ServedKind, namespace: str, name: str) -> Entry:
        """A stored object.

        :raises StatusError: 404.
        """
        entry = self.find(kind, namespace, name)
        if entry is None:
            raise not_found(kind.group, kind.plural, name)
        return entry

    # -- between stored and served -------------------------------------------------------------------------------

    def decode(self, entry: Entry, kind: ServedKind, served: Served) -> Object:
        """Decode a stored object in a served version."""
        body = kind.from_storage(entry.decode())
        if entry.epoch != kind.epoch:
            self._bring_up_to_date(body, kind)
        if served.name != kind.storage:
            if kind.conversion is not None:
                return self.convert(kind, body, kind.versions[kind.storage], served)
            _coerce(body, served)
        return {"apiVersion": kind.api_version(served.name), "kind": kind.kind, **body}

    def convert(self, kind: ServedKind, body: Object, source: Served, target: Served) -> Object:
        """Return an object in another version, as a copy; or itself, if it is in that version."""
        if source is target:
            return body
        if kind.conversion is not None:
            made = convert(self.webhooks, kind, body, source.name, target.name)
        else:
            made = decode_json(encode_json({"metadata": body["metadata"], **content_of(body)}))
        _coerce(made, target)
        return {"apiVersion": kind.api_version(target.name), "kind": kind.kind, **made}

    @staticmethod
    def _bring_up_to_date(body: Object, kind: ServedKind) -> None:
        """Prune and default an object that was stored under an earlier schema, or as it was applied."""
        stored = kind.versions.get(kind.storage)
        if stored is not None and kind.custom:
            _coerce(body, stored)
            apply_defaults(body, stored.node)

    def entry(
        self,
        kind: ServedKind,
        served: Served,
        body: Object,
        version: int,
        *,
        regular: bool = False,
        emptied: Emptied = (),
    ) -> Entry:
        """Build the stored form of an object. As in kube-apiserver, reads may show it pruned and defaulted.

        :param regular: the object is known to be pruned and defaulted, and to have the types of its schema.
        """
        stored = read = kind.to_storage(body)
        epoch = kind.epoch
        target = kind.versions.get(kind.storage)
        if kind.custom and target is not None and not (regular and served is target):
            stored = self.convert(kind, stored, served, target)
            read = decode_json(encode_json(content_of(stored)))
            self._bring_up_to_date(read, kind)
            if not json_equal(read, content_of(stored)) or misfit(read, target.node):
                epoch = _IRREGULAR
        metadata = stored["metadata"]
        owners = metadata.get("ownerReferences")
        return Entry(
            key=kind.key(metadata.get("namespace", ""), metadata["name"]),
            uid=metadata["uid"],
            version=version,
            tail=encode_tail(stored),
            labels=metadata.get("labels") or _NOTHING,
            owners=tuple(owner.get("uid", "") for owner in owners) if owners else (),
            deleting="deletionTimestamp" in metadata,
            fields=_selectable(kind, read) if kind.strategy.selectable else _NOTHING,
            epoch=epoch,
            emptied=emptied,
        )

    def as_stored(self, kind: ServedKind, served: Served, body: Object) -> Object:
        """Return an object as it would be read back: without the fields that the storage version lacks."""
        if not kind.custom:
            return body
        return {**self.decode(self.entry(kind, served, body, 0), kind, served), "metadata": body["metadata"]}

    def holds(self, entry: Entry, kind: ServedKind, served: Served, body: Object) -> bool:
        """Whether storing an object would leave its entry as it is."""
        return json_equal(self.entry(kind, served, body, entry.version).decode(), entry.decode())

    def put(
        self, kind: ServedKind, served: Served, body: Object, *, regular: bool = False, emptied: Emptied = ()
    ) -> Entry:
        """Store an object under the next version and set its resourceVersion.

        :param regular: see :meth:`entry`.
        :raises StatusError: 500, the object is larger than etcd accepts.
        """
        if kind.conversion is not None:
            # Both conversions have to be at hand before anything changes, that of the response too.
            self.as_stored(kind, served, body)
        version = self.store.next_version()
        entry = self.entry(kind, served, body, version, regular=regular, emptied=emptied)
        _check_stored_size(len(entry.tail))
        self.store.put(*kind.place, entry)
        body["metadata"]["resourceVersion"] = str(version)
        return entry

    def remove(self, kind: ServedKind, key: str) -> Entry:
        """Remove a stored object; returns its last state."""
        return self.store.remove(*kind.place, key)


def _coerce(body: Object, served: Served) -> None:
    """Remove what a version does not keep, in place."""
    prune(body, served.whole)
    drop_nulls(body, served.node)
    # Malformed metadata must not make a stored object unreadable.
    with suppress(StatusError):
        decode_embedded(body, served.node, "", [])


def _check_stored_size(size: int) -> None:
    """Refuse objects that etcd refuses, with the words of etcd and of its client."""
    if size > _MESSAGE_LIMIT:
        words = f"trying to send message larger than max ({size} vs. {_MESSAGE_LIMIT})"
        raise internal(f"rpc error: code = ResourceExhausted desc = {words}")
    if size > _OBJECT_LIMIT:
        raise internal("etcdserver: request is too large")


def _selectable(kind: ServedKind, body: Object) -> Mapping[str, str]:
    if not kind.custom:
        return kind.strategy.fields(body)
    found = {}
    for path in kind.strategy.selectable:
        try:
            value = find(body, path)
        except JsonPathError:
            continue
        if value is not None:
            found[path] = str(value).lower() if isinstance(value, bool) else str(value)
    return found
