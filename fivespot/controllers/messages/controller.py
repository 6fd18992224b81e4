"""Runs the messages: one task updates the notification log, and one for each destination sends what is pending.

A message is about many objects at once, and mostly becomes due by the clock. So this looks at the whole cache every few
seconds, where other controllers have a queue of keys.

Holding the Lease takes writes, and an API server that refuses them makes servers late. So while nobody leads, every
replica stands in and tells the operators. A message that comes twice is the smaller harm.
"""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Iterator
from contextlib import closing
from dataclasses import dataclass, field
from enum import Enum, auto
from itertools import chain
from typing import Final

import structlog

from fivespot.runtime import Key, Manager, ManagerContext
from fivespot.schedule import load_zone

from .alert_states import updated
from .destinations import OWNERS, Destination, Sender, read_destinations, send_in_time
from .notification_log import NotificationLog, Report
from .pending import PendingNotification, after_delivery, pending_for_operators, pending_for_owners
from .renewals import Renewals
from .retries import Retries
from .settings import CONTROLLER, MessageSettings
from .store import Store
from .unstored import Delivery, merged, unknown_to_leader
from .watch import FleetWatch
from .wording import Wording

_LOOK_SECONDS: Final = 5.0
_PAUSE_AFTER_FAILURE: Final = 0.5
"""A mail server may refuse each mail at once, and thousands of mails may be pending."""
_MAX_UNSTORED: Final = 1024

_log = structlog.get_logger(__name__)


def add_messages(manager: Manager, settings: MessageSettings, sender: Sender, *, namespace: str, contact: str) -> None:
    """Have a manager send messages while it leads, or while nobody does.

    :param namespace: the namespace of the ConfigMap that stores the notification log.
    """
    wording = Wording(load_zone(settings.message_timezone), contact)
    state = Key(namespace, settings.message_state)
    messenger = _Messenger(manager.context, Renewals(manager), settings, sender, wording, state)
    manager.add_runnable(CONTROLLER, messenger.lead, leader_only=True)
    if manager.settings.election is not None:
        manager.add_runnable(f"{CONTROLLER} without the lease", messenger.stand_by)


class _Role(Enum):
    LEADER = auto()
    STAND_IN = auto()
    """Nobody leads. It tells the operators, and stores nothing."""
    RELIEVED = auto()
    """Another replica leads. This one still ends the problems that it has told and could not store."""


@dataclass(slots=True)
class _Receiver:
    """A destination with its failures.

    :param unusable: what is wrong with its URL.
    """

    destination: Destination
    unusable: str
    retries: Retries = field(default_factory=Retries)


class _Messenger:
    def __init__(
        self,
        context: ManagerContext,
        renewals: Renewals,
        settings: MessageSettings,
        sender: Sender,
        wording: Wording,
        state: Key,
    ) -> None:
        self._context = context
        self._renewals = renewals
        self._working = asyncio.Lock()
        self._unstored: deque[Delivery] = deque(maxlen=_MAX_UNSTORED)
        self._clock = context.clock
        self._settings = settings
        self._sender = sender
        self._wording = wording
        self._store = Store(context.client, state)
        self._saving = asyncio.Lock()
        self._notification_log = NotificationLog()
        self._receivers: dict[str, _Receiver] = {}
        self._watch_error = ""
        self._unmailed_servers = 0
        self._attempts = context.metrics.counter(
            "fivespot_messages_total", "Attempts to send a message.", ("destination", "result")
        )
        context.metrics.reading(
            "fivespot_message_destination_failing",
            "Whether a destination of messages is unusable, or has failed.",
            ("destination",),
            lambda: [((name,), float(bool(failure))) for name, failure in self._failures().items()],
            leader_only=True,
        )

    async def lead(self) -> None:
        """Work for one term of leadership."""
        await self._work(_Role.LEADER)

    async def stand_by(self) -> None:
        """Work whenever this replica has a role without the Lease."""
        while True:
            await asyncio.sleep(_LOOK_SECONDS)
            role = self._role()
            if role is _Role.STAND_IN:
                _log.warning("nobody has renewed the lease for a minute, so this replica tells the operators")
            if role in (_Role.STAND_IN, _Role.RELIEVED):
                await self._work(role)

    def _role(self) -> _Role | None:
        if self._renewals.leading:
            return _Role.LEADER
        if self._renewals.have_stopped:
            return _Role.STAND_IN
        return _Role.RELIEVED if self._unstored and self._renewals.another_has_led else None

    async def _work(self, role: _Role) -> None:
        """Look and send until the role ends. A leader is cancelled; the others finish the messages under way."""
        sending: dict[str, asyncio.Task[None]] = {}
        async with self._working, asyncio.TaskGroup() as tasks:
            if self._renewals.another_has_led and role is not _Role.RELIEVED:
                self._notification_log = merged(await self._store.load(), self._unstored)
                self._renewals.another_has_led = False
            with closing(FleetWatch(self._context.cache, self._settings)) as watch:
                while True:
                    await self._read_secret()
                    # The sleep comes first, so that the first snapshot finds the cache filled.
                    await asyncio.sleep(_LOOK_SECONDS)
                    stored = await self._store.load() if role is _Role.RELIEVED else None
                    if role is not _Role.LEADER and self._role() is not role:
                        return
                    self._look(watch)
                    if stored is not None:
                        self._keep_only_own_problems(stored)
                    sending = {name: task for name, task in sending.items() if not task.done()}
                    for name, receiver in self._receivers.items():
                        may_send = role is _Role.LEADER or (name != OWNERS and watch.works)
                        if may_send and name not in sending and not receiver.unusable:
                            sending[name] = tasks.create_task(self._send_all(receiver, role))
                    await self._save(role)

    def _keep_only_own_problems(self, stored: NotificationLog) -> None:
        of_operators = (each for each in self._unstored if not each.message.to_owner)
        self._notification_log = unknown_to_leader(self._notification_log, stored, of_operators)
        if not self._notification_log.states:
            self._unstored.clear()

    async def _read_secret(self) -> None:
        """Reread the Secret's files, which the kubelet replaces after a change. A new URL is tried without delay."""
        receivers = {}
        found = await self._context.offload.run(read_destinations, self._settings.message_destinations)
        for name, destination in found.items():
            receiver = self._receivers.get(name)
            if receiver is None or receiver.destination != destination:
                receiver = _Receiver(destination, unusable=await self._sender.check(destination))
                if receiver.unusable:
                    _log.error("a destination cannot be used", destination=name, reason=receiver.unusable)
            receiver.retries.expire(self._clock.monotonic())
            receivers[name] = receiver
        self._receivers = receivers

    def _look(self, watch: FleetWatch) -> None:
        fleet = watch.take_snapshot()
        self._notification_log = updated(
            self._notification_log, fleet, self._receivers.keys() - {OWNERS}, self._clock.now()
        )
        self._watch_error = watch.error
        self._unmailed_servers = sum(bool(each.owners and not each.mailboxes) for each in fleet.servers.values())

    async def _send_all(self, receiver: _Receiver, role: _Role) -> None:
        """Send what is due at one destination. Each delivery is stored before the next, so a crash repeats only one."""
        name = receiver.destination.name
        while self._receivers.get(name) is receiver and self._role() is role:
            due = chain(receiver.retries.deferred(self._notification_log), self._pending_at(name))
            pending = receiver.retries.next_to_send(due, self._clock.monotonic())
            if pending is None:
                return
            mailbox = pending.recipient if name == OWNERS else pending.only_to or None
            outcome = await send_in_time(self._sender, receiver.destination, self._wording.message(pending), mailbox)
            receiver.retries.note(pending, outcome, self._clock.monotonic())
            self._attempts.child(name, "failed" if outcome.failure else "sent").inc()
            if outcome.failure:
                _log.warning("a message failed", destination=name, recipient=pending.addressee, reason=outcome.failure)
            if not outcome.delivered:
                await asyncio.sleep(_PAUSE_AFTER_FAILURE)
                continue
            _log.info("sent a message", destination=name, recipient=pending.addressee, servers=len(pending.states))
            if not pending.only_to:
                self._notification_log = after_delivery(self._notification_log, pending, self._clock.now())
                self._unstored.append(Delivery(pending, self._clock.now()))
                await self._save(role)

    def _pending_at(self, destination: str) -> Iterator[PendingNotification]:
        if destination != OWNERS:
            return pending_for_operators(self._notification_log, destination, self._clock.now())
        # The alert state of a deleted object keeps its addresses, also if their domain is no longer allowed.
        mails = pending_for_owners(self._notification_log, self._clock.now())
        return (mail for mail in mails if self._settings.mailbox_of(mail.recipient))

    def _failures(self) -> dict[str, str]:
        failures = {
            name: receiver.unusable or receiver.retries.last_failure for name, receiver in self._receivers.items()
        }
        if self._settings.owner_domains:
            failures.setdefault(OWNERS, "the Secret has no such key, so no owner is told")
        elif OWNERS in failures:
            failures[OWNERS] = "no domain is allowed, so no owner is told; set messages.ownerDomains (--owner-domains)"
        return failures or {"operators": "the Secret is missing or has no key, so nobody is told"}

    async def _save(self, role: _Role) -> None:
        if role is not _Role.LEADER:
            return
        async with self._saving:
            report = Report(
                written=self._clock.now(),
                destinations=self._failures(),
                owner_domains=self._settings.owner_domains,
                unreadable=self._watch_error,
                unmailed_servers=self._unmailed_servers,
            )
            included = len(self._unstored)
            if await self._store.save(self._notification_log, report):
                for _ in range(included):
                    self._unstored.popleft()
