"""Keep the status of a provider's objects true, with one timed wake-up each."""

from __future__ import annotations

import zlib
from collections.abc import Callable, Mapping
from datetime import datetime
from typing import Any, Final, Generic, TypeVar

import msgspec
import structlog
from pydantic import BaseModel

from fivespot.runtime import (
    DONE,
    Change,
    Key,
    ManagerContext,
    Object,
    Result,
    find_condition,
    merge_diff,
)
from fivespot.runtime.errors import ProtocolError
from fivespot.runtime.objects import decode, members
from fivespot.runtime.turn_budget import TurnBudget
from fivespot.schedule.work import SliceOver, work_slice

from .calendar_end import with_calendar_end
from .context import Context, NoDependencies
from .decider import Decider, DecisionFailure, PreparedSpec
from .definition import Provider
from .dependencies import Dependencies
from .due_batch import DueBatch
from .object_state import Decision, ObjectState
from .override_spec import read_records
from .overrides import OverrideOutcome, apply_overrides
from .requeue_delays import RequeueDelays
from .status import (
    INVALID_SPEC,
    OVERRIDE_HELD,
    broken_status,
    decided_status,
    override_patience,
    stored_active,
    stored_overridden,
    stored_since,
    with_conditions,
)
from .status_updater import StatusUpdater, Written
from .status_writer import StatusWriter, with_setter, with_switch
from .verdict import EventNote, Verdict
from .write_trouble import Contest, UnwrittenStatus

__all__ = ["ProviderReconciler"]

_TURN_BYTES: Final = 65_536
"""Bytes of objects that are evaluated in one turn of the loop: some tens of ordinary schedules, or one of the largest
that the definitions admit, whose evaluation takes a few hundredths of a second."""

_log = structlog.get_logger("fivespot.provider")

Spec = TypeVar("Spec", bound=BaseModel)


class _Body(msgspec.Struct, gc=False):
    spec: msgspec.Raw = msgspec.Raw(b"{}")
    status: dict[str, Any] | None = None


_body = msgspec.json.Decoder(_Body)
_status = msgspec.json.Decoder(dict[str, Any] | None)
_mapping = msgspec.json.Decoder(dict[str, Any])


class ProviderReconciler(Generic[Spec]):
    """The reconciler of one kind of schedule.

    :param take_turn: whether the run of a key may go on with a long decision.
    """

    def __init__(
        self,
        provider: Provider[Spec],
        get: Callable[[Key], Object | None],
        context: ManagerContext,
        dependencies: Dependencies | None,
        take_turn: Callable[[Key], bool] = lambda key: True,
    ) -> None:
        self._take_turn = take_turn
        self._provider = provider
        self._get = get
        self._clock = context.clock
        self._delays = RequeueDelays(context.clock, context.rng, provider.poll)
        self._plans = context.plans if context.settings.dry_run else None
        self._dependencies = dependencies
        self._decider = Decider(provider)
        self._writer = StatusWriter(provider.resource, context, provider.reporter or "")
        self._states: dict[Key, ObjectState] = {}
        # Decisions that wait for answers or read other objects cannot be made in a batch.
        self._due = DueBatch(context.clock, self._decide_due, self._spend) if provider.pure else None
        self._budget = TurnBudget(context.clock.monotonic, _TURN_BYTES)
        labels = ("namespace", "name")
        self._active = context.metrics.gauge(
            f"{provider.metrics}_active", f"Whether a {provider.kind} is active.", labels, leader_only=True
        )
        self._transitions = context.metrics.counter(
            f"{provider.metrics}_transitions_total", f"Changes of the verdict of a {provider.kind}.", labels
        )
        self._horizon = context.metrics.gauge(
            "fivespot_calendar_end_timestamp_seconds",
            "The time at which a schedule runs out of calendar data.",
            ("kind", *labels),
            leader_only=True,
        )
        self._updater = StatusUpdater(provider, get, context, self._writer)

    def begin_term(self) -> None:
        """Start to work, perhaps after another process did, whose writes are no contest."""
        for key in [key for key in self._states if self._get(key) is None]:
            self._forget(key)
        for state in self._states.values():
            state.contest, state.unwritten = Contest(), UnwrittenStatus()
            state.failing = None

    async def reconcile(self, key: Key) -> Result:
        obj = self._get(key)
        if obj is None:
            self._forget(key)
            return DONE
        # An object that is being deleted stays a schedule until it is gone: a finalizer must not freeze its verdict.
        body, undecodable = _read(obj)
        status = body.status or {}
        state = await self._state_of(key, obj, body.spec)
        now = self._clock.now()
        prepared = state.prepared
        failure = undecodable or prepared.failure
        if failure is not None:
            if self._dependencies is not None:
                self._dependencies.forget(key)
            written = await self._not_ready(key, obj, status, failure, now)
            waits = [self._delays.after_outdated_write()] if written is Written.OUTDATED else self._delays.held(state)
            return Result(requeue_after=min(waits, default=None), phase="Invalid")
        try:
            base, now = await self._base(key, state, status, now)
            if self._provider.review is not None and isinstance(base, Verdict):
                context = Context(key.namespace, key.name, prepared.uid, prepared.generation, status=status)
                base = self._decider.review(prepared, base, now, context)
            outcome = self._override(state, status, base, now)
        except SliceOver:
            # By way of the queue, so that the worker is free and namespaces take turns.
            self._budget.exhaust()
            return Result(requeue_after=0.0)
        if isinstance(base, DecisionFailure):
            longest = override_patience(status, prepared.overrides, outcome, generation=prepared.generation, now=now)
            if (wait := self._delays.before_report(state, base, outcome, now, longest)) is not None:
                return Result(requeue_after=wait, phase="Failed")
        if outcome.verdict is None:
            assert isinstance(base, DecisionFailure)
            await self._not_ready(key, obj, status, base, now, outcome)
            return Result(requeue_after=self._delays.after_failure(state, base, outcome, now), phase="Failed")
        verdict = outcome.verdict
        if await self._decided(key, obj, status, verdict, outcome, now, base) is Written.OUTDATED:
            return Result(requeue_after=self._delays.after_outdated_write())
        if self._due is not None and isinstance(base, Verdict):
            self._due.add(key, base.until)
        return Result(
            requeue_after=self._delays.after_verdict(state, verdict, outcome, base),
            phase="Active" if verdict.active else "Inactive",
        )

    def is_echo(self, change: Change) -> bool:
        """Whether a change is the event of a write in flight, which has overtaken the answer.

        If somebody else wrote the same, our write fails on it, and the key runs again.
        """
        state = self._states.get(change.key)
        if state is None or state.in_flight is None:
            return False
        head, prepared = change.head, state.prepared
        same = (head.uid, head.generation) == (prepared.uid, prepared.generation)
        return same and not merge_diff(_read(change.object)[0].status or {}, state.in_flight)

    # One run -----------------------------------------------------------------------------------------------------

    async def _state_of(self, key: Key, obj: Object, spec: msgspec.Raw) -> ObjectState:
        found = self._states.get(key)
        head = obj.head
        checksum = zlib.crc32(spec, head.generation)
        if found is not None and (found.prepared.uid, found.checksum) == (head.uid, checksum):
            return found
        await self._budget.spend(len(obj.raw))
        try:
            prepared = self._decider.prepare(head.uid, head.generation, _spec(spec))
        except ProtocolError as error:
            prepared = PreparedSpec(head.uid, head.generation, failure=_undecodable(f"spec: {error}"))
        if prepared.almanac is not None and prepared.almanac.horizon is not None:
            self._horizon.child(self._provider.kind, key.namespace, key.name).set(prepared.almanac.horizon.timestamp())
        else:
            self._horizon.remove(self._provider.kind, key.namespace, key.name)
        if found is None or found.prepared.uid != head.uid:
            found = self._states[key] = ObjectState(prepared, len(obj.raw), checksum)
        else:
            # Failures of an earlier spec say nothing about this one.
            found.prepared, found.size, found.checksum = prepared, len(obj.raw), checksum
            found.failures, found.failing, found.looked_ahead = 0, None, None
        return found

    async def _spend(self, key: Key) -> None:
        """Wait for a turn of the loop in which there is room for a decision."""
        state = self._states.get(key)
        await self._budget.spend(state.size if state is not None else 0)

    async def _base(
        self, key: Key, state: ObjectState, status: Mapping[str, Any], now: datetime
    ) -> tuple[Verdict | DecisionFailure, datetime]:
        """The verdict of the schedule itself, and the instant that it is for."""
        if self._due is not None:
            await self._due.decide_due(now)
            decision, now = state.decision, self._clock.now()
            if decision is not None and decision.holds(state.prepared, now):
                state.decided(decision.verdict.active, decision.at)
                # Overrides start and end in between, and are evaluated now.
                return decision.verdict, now if state.prepared.overrides else decision.at
        await self._spend(key)
        now = self._clock.now()
        context = self._context(key, state, status)
        with work_slice():
            found = await self._decider.decide(state.prepared, now, context, lambda: self._take_turn(key))
        if self._dependencies is not None:
            self._dependencies.end(key)
        if self._provider.reads_schedules and not self._provider.asynchronous:
            # A small object may refer to many large ones.
            await self._budget.give_way()
        if isinstance(found, DecisionFailure):
            fresh = state.failed((found.reason, found.ready), self._clock.monotonic())
            if fresh:
                # A failure with patience is routine unless it lasts, and then it is reported in the status.
                log = _log.debug if found.patience else _log.warning
                log(
                    "the provider gives no verdict",
                    kind=self._provider.kind,
                    object=str(key),
                    reason=found.reason,
                    error=found.message,
                )
        else:
            state.decided(found.active, context.since if context.since and context.active is found.active else now)
            if self._due is not None:
                state.decision = Decision(state.prepared, now, found)
        return found, now

    def _decide_due(self, key: Key, now: datetime) -> None:
        state = self._states.get(key)
        if state is not None and state.prepared.failure is None:
            try:
                with work_slice():
                    found = self._decider.decide_now(state.prepared, now, _NO_CONTEXT)
            except SliceOver:
                # Its own run continues.
                self._budget.exhaust()
                return
            state.decision = Decision(state.prepared, now, found) if isinstance(found, Verdict) else None

    def _override(
        self, state: ObjectState, status: Mapping[str, Any], found: Verdict | DecisionFailure, now: datetime
    ) -> OverrideOutcome:
        prepared = state.prepared
        base = found if isinstance(found, Verdict) else None
        if not prepared.overrides:
            return OverrideOutcome(base, False, (), (), None)
        state.looked_ahead = state.looked_ahead or {}
        rule = self._decider.rule(prepared, base or Verdict(False), now, _NO_CONTEXT, state.looked_ahead)
        with work_slice():
            outcome = apply_overrides(prepared.overrides, read_records(status.get("overrides")), base, rule, now)
        state.looked_ahead = None
        return outcome

    def _context(self, key: Key, state: ObjectState, status: Mapping[str, Any]) -> Context:
        if not self._provider.takes_context:
            return _NO_CONTEXT
        if state.last_verdict is None and not stored_overridden(status):
            active, since = stored_active(status), stored_since(status)
            state.last_verdict = (active, since) if active is not None and since is not None else None
        active, since = state.last_verdict or (None, None)
        prepared = state.prepared
        reader = self._dependencies.begin(key) if self._dependencies is not None else NoDependencies()
        waited = self._clock.monotonic() - state.failing[1] if state.failing is not None else 0.0
        return Context(
            key.namespace,
            key.name,
            prepared.uid,
            prepared.generation,
            active,
            since,
            reader,
            status,
            waited,
            self._clock.monotonic,
        )

    async def _decided(
        self,
        key: Key,
        obj: Object,
        status: Mapping[str, Any],
        verdict: Verdict,
        outcome: OverrideOutcome,
        now: datetime,
        base: Verdict | DecisionFailure,
    ) -> Written:
        generation = obj.head.generation
        prepared = self._states[key].prepared
        wanted = decided_status(
            status, verdict, generation=generation, now=now, records=outcome.records, advice=prepared.advice
        )
        base = with_calendar_end(base, outcome.records) if isinstance(base, Verdict) else base
        conditions = base.conditions if isinstance(base, Verdict) else ()
        wanted = with_conditions(wanted, self._provider.conditions, conditions, now)
        before = stored_active(status)
        written = await self._updater.update(obj, self._states[key], status, {**wanted, **(base.status or {})})
        answer = self._writer.take_answer(obj)
        if written is Written.OUTDATED:
            return written
        self._active.child(key.namespace, key.name).set(float(verdict.active))
        if written is Written.HELD:
            return written
        if before is not None and before is not verdict.active:
            self._transitions.child(key.namespace, key.name).inc()
            edited = answer if status.get("observedGeneration") != generation else None
            message = with_switch(verdict.message, edited, now)
            self._writer.record(obj, EventNote(reason=verdict.reason, message=message, warning=False))
            _log.info(
                "the verdict changed", kind=self._provider.kind, object=str(key), active=verdict.active,
                reason=verdict.reason, message=verdict.message,
            )  # fmt: skip
        for condition in conditions if written is not Written.NOTHING else ():
            if (find_condition(status.get("conditions"), condition.type) or {}).get("message") != condition.message:
                self._writer.record(obj, EventNote(reason=condition.reason, message=condition.message, warning=True))
        for note in (*verdict.notes, *(with_setter(note, answer) for note in outcome.notes)):
            self._writer.record(obj, note)
        return written

    async def _not_ready(
        self,
        key: Key,
        obj: Object,
        status: Mapping[str, Any],
        failure: DecisionFailure,
        now: datetime,
        outcome: OverrideOutcome | None = None,
    ) -> Written:
        wanted = broken_status(
            status,
            failure.reason,
            failure.message,
            generation=obj.head.generation,
            now=now,
            ready=failure.ready,
            records=outcome.records if outcome is not None else None,
        )
        wanted = with_conditions(wanted, self._provider.conditions, (), now)
        written = await self._updater.update(obj, self._states[key], status, {**wanted, **(failure.status or {})})
        if written is Written.YES:
            self._writer.record(obj, EventNote(reason=failure.reason, message=failure.message, warning=True))
            held = find_condition(wanted["conditions"], OVERRIDE_HELD)
            if held is not None and stored_overridden(status):
                self._writer.record(obj, EventNote(reason=OVERRIDE_HELD, message=held["message"], warning=True))
        if written is not Written.OUTDATED and outcome is not None:
            for note in outcome.notes:
                self._writer.record(obj, note)
        return written

    def _forget(self, key: Key) -> None:
        self._states.pop(key, None)
        if self._due is not None:
            self._due.forget(key)
        if self._dependencies is not None:
            self._dependencies.forget(key)
        self._active.remove(key.namespace, key.name)
        self._horizon.remove(self._provider.kind, key.namespace, key.name)
        self._transitions.remove(key.namespace, key.name)
        if self._plans is not None:
            self._plans.forget(self._provider.name, key)


_NO_CONTEXT: Final = Context("", "")


def _read(obj: Object) -> tuple[_Body, DecisionFailure | None]:
    """The parts of an object, and why one of them cannot be decoded."""
    try:
        return obj.decode_as(_body), None
    except ProtocolError as error:
        parts = members(obj.raw)
        try:
            status = decode(_status, parts.get("status", b"null"))
        except ProtocolError:
            # It is written anew.
            status = None
        return _Body(msgspec.Raw(b"{}"), status), _undecodable(str(error))


def _undecodable(why: str) -> DecisionFailure:
    return DecisionFailure(INVALID_SPEC, f"the object cannot be decoded: {why}")


def _spec(raw: msgspec.Raw) -> Mapping[str, Any]:
    if not bytes(raw).lstrip().startswith(b"{"):
        # A spec that is no object has no fields; the model says which ones are missing.
        return {}
    return decode(_mapping, raw)
