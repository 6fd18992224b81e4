"""Call a provider's functions: from a stored spec to a verdict, or to the reason why there is none.

A verdict says whether a schedule is active, and until when. A provider's ``decide`` may be a plain function, a
coroutine, or a generator that yields ("pauses") to let other tasks run.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Generator, Iterable, Mapping
from dataclasses import dataclass, field, replace
from datetime import datetime, timedelta
from functools import partial
from typing import Any, Final, Generic, Literal, TypeVar

import msgspec
import structlog
from pydantic import BaseModel

from fivespot.api import validate
from fivespot.runtime import Condition, Key
from fivespot.runtime._explain import MisuseError, explain, leaf_errors, redact_condition
from fivespot.runtime._redaction import redact
from fivespot.runtime.blocking_calls import HungCallError, HungCallGuard, advice_on_threads
from fivespot.runtime.telemetry import EventNote
from fivespot.runtime.telemetry.logs import error_text, traceback_text
from fivespot.verdicts.override_spec import read_overrides
from fivespot.verdicts.overrides import Override, Rule
from fivespot.verdicts.verdict import NOTHING_KNOWN, NoVerdict, PartialOutlook, SpecError, Verdict

from .almanac import Almanac
from .context import Context
from .definition import Provider
from .long_decisions import SlotTaken
from .status import DECISION_FAILED, INVALID_SPEC

DECISION_TIMED_OUT: Final = "DecisionTimedOut"

_RENEWALS: Final = 2
"""How often a decision is repeated with newer answers: those from the end of its verdict, and from a little later."""
_SHORT_STEPS: Final = 16
"""Steps after which a decision that pauses (a generator) counts as long."""
LONGEST_SECONDS: Final = 60.0
"""The time after which a long decision is abandoned, since all other long ones wait for it."""

_MINUTE: Final = timedelta(minutes=1)

PROVIDER_ERRORS: Final = (Exception, SystemExit, asyncio.CancelledError, BaseExceptionGroup)
"""Everything that a provider's function may raise without stopping the manager: a library may call ``sys.exit``."""

_log = structlog.get_logger("fivespot.provider")

Spec = TypeVar("Spec", bound=BaseModel)


@dataclass(frozen=True, slots=True)
class DecisionFailure:
    """There is no verdict; the parameters are those of :class:`NoVerdict`.

    :param cause: the error behind it, for the log only.
    """

    reason: str
    message: str
    ready: Literal["False", "Unknown"] = "False"
    patience: float = 0.0
    retry: float | None = None
    status: Mapping[str, Any] | None = None
    doubt: PartialOutlook | None = None
    cause: BaseException | None = field(default=None, compare=False, repr=False)


@dataclass(frozen=True, slots=True)
class PreparedSpec:
    """A parsed spec, cached per generation: the input of decisions, or the reason why it has none.

    :param rule: the result of the provider's ``prepare``, which is passed to its ``decide``.
    """

    uid: str
    generation: int
    rule: Any = None
    overrides: tuple[Override, ...] = ()
    failure: DecisionFailure | None = None
    advice: tuple[str, ...] = ()
    almanac: Almanac | None = None


_Steps = Generator[None, None, Verdict | DecisionFailure]


class Decider(Generic[Spec]):
    """Calls a provider's functions. They are foreign code: whatever they raise fails one object, and no other.

    :param wake: enqueues a schedule when its hung call has returned.
    """

    def __init__(self, provider: Provider[Spec], wake: Callable[[Key], None] | None = None) -> None:
        self._wake = wake
        self._provider = provider
        self._step_lock = asyncio.Lock()

    def prepare(self, uid: str, generation: int, spec: Mapping[str, Any]) -> PreparedSpec:
        """Read a spec, once per generation."""
        try:
            model: Any = validate(self._provider.model, spec)
            rule = self._provider.prepare(model)
            overrides = read_overrides(model.overrides) if self._provider.overrides else ()
            advice = tuple(map(str, self._provider.advise(rule)))
            almanac = self._provider.almanac(rule) if self._provider.almanac else None
        except ValueError as error:
            return PreparedSpec(uid, generation, failure=DecisionFailure(INVALID_SPEC, error_text(error)))
        except PROVIDER_ERRORS as error:
            _log.error("a spec could not be prepared", kind=self._provider.kind, exception=traceback_text(error))
            return PreparedSpec(uid, generation, failure=failure_of("reading the spec", error))
        return PreparedSpec(uid, generation, rule, overrides, advice=advice, almanac=almanac)

    async def decide(
        self,
        prepared: PreparedSpec,
        at: datetime,
        context: Context,
        take_slot: Callable[[], bool] = lambda: True,
        overran: Callable[[DecisionFailure], None] | None = None,
        renew: Callable[[datetime], Awaitable[bool]] | None = None,
    ) -> Verdict | DecisionFailure:
        """Call the provider's ``decide``, and return its verdict or failure. Overrides are not applied.

        :param take_slot: tries to acquire the single slot for long decisions, once a generator has yielded often.
        :param overran: called if the decision goes on long after its time limit.
        :param renew: replaces the shared answers that are older than an instant, and says whether there were any.
        :raises SlotTaken: ``take_slot`` returned False.
        """
        if self._provider.pauses:
            return await self._run_steps(self._steps(prepared, at, context), take_slot)
        if not self._provider.asynchronous:
            found = self.decide_now(prepared, at, context)
            # Only overrides need the rule, which may retain many other schedules until the status is written.
            if isinstance(found, Verdict) and found.rule is not None and not prepared.overrides:
                return replace(found, rule=None)
            return found
        limit = asyncio.timeout(self._provider.timeout)
        try:
            async with limit:
                guard = HungCallGuard(self._wake, limit)
                guard.named = overran and partial(self._report_overrun, overran, limit)
                with guard:
                    found = await self._call(prepared, at, context)
                    for _ in range(_RENEWALS):
                        until = found.until if isinstance(found, Verdict) else None
                        if until is None or until > at or renew is None or not await renew(until):
                            break
                        found = await self._call(prepared, at, context)
                    return self._accept(found, at)
        except HungCallError as error:
            return DecisionFailure(DECISION_TIMED_OUT, str(error), doubt=NOTHING_KNOWN)
        except PROVIDER_ERRORS as error:
            task = asyncio.current_task()
            if isinstance(error, asyncio.CancelledError) and task is not None and task.cancelling():
                raise
            return _timeout_failure(self._provider.timeout) if limit.expired() else failure_of("the decision", error)

    def _report_overrun(self, overran: Callable[[DecisionFailure], None], limit: asyncio.Timeout, remedy: str) -> None:
        # Otherwise the decision was cancelled by a shutdown, or by the loss of the Lease.
        if limit.expired():
            cause = f"the decision goes on after its time limit of {self._provider.timeout:g} s, and nothing can end it"
            message = f"{cause}; no override can begin or end meanwhile; {remedy}"
            overran(DecisionFailure(DECISION_TIMED_OUT, message, doubt=NOTHING_KNOWN))

    def decide_now(
        self, prepared: PreparedSpec, at: datetime, context: Context, proceed: Callable[[], bool] = lambda: True
    ) -> Verdict | DecisionFailure:
        """As :meth:`decide`, for a provider that is not asynchronous; needs no event loop.

        :param proceed: called whenever the decision pauses; if it returns False, the decision is abandoned.
        """
        steps = self._steps(prepared, at, context)
        while (found := _advance(steps)) is None:
            if not proceed():
                return DecisionFailure(DECISION_TIMED_OUT, "the decision needs more work than its caller allows")
        return found

    def review(self, prepared: PreparedSpec, verdict: Verdict, at: datetime, context: Context) -> Verdict:
        """Return the verdict after the provider's ``review``, or unchanged if that fails."""
        assert self._provider.review is not None
        try:
            return _validate_verdict(self._provider.review(prepared.rule, verdict, at, context), at)
        except PROVIDER_ERRORS as error:
            _log.error("a verdict could not be reviewed", kind=self._provider.kind, exception=traceback_text(error))
            return verdict

    async def _run_steps(self, steps: _Steps, take_slot: Callable[[], bool]) -> Verdict | DecisionFailure:
        """Run a generator's decision step by step, so that short decisions overtake long ones."""
        for _ in range(_SHORT_STEPS):
            if (found := await self._step(steps)) is not None:
                return found
        if not take_slot():
            raise SlotTaken
        try:
            async with asyncio.timeout(LONGEST_SECONDS):
                while (found := await self._step(steps)) is None:
                    pass
        except TimeoutError:
            return _timeout_failure(LONGEST_SECONDS)
        return found

    async def _step(self, steps: _Steps) -> Verdict | DecisionFailure | None:
        """Run one step. No two decisions run a step in the same iteration of the event loop."""
        async with self._step_lock:
            await asyncio.sleep(0)
            return _advance(steps)

    def _steps(self, prepared: PreparedSpec, at: datetime, context: Context) -> _Steps:
        try:
            found = self._call(prepared, at, context)
            return self._accept((yield from found) if self._provider.pauses else found, at)
        except PROVIDER_ERRORS as error:
            return failure_of("the decision", error)

    def rule(
        self,
        prepared: PreparedSpec,
        base: Verdict,
        now: datetime,
        context: Context,
        known: dict[datetime, Verdict] | None = None,
    ) -> Rule:
        """Return a function that predicts the verdict at any instant, for evaluating overrides.

        A pure ``decide`` is called for that instant. Otherwise the prediction comes from ``base``, the current verdict.

        :param known: a cache of verdicts by instant; new ones are added.
        """
        provider = self._provider
        decided = {} if known is None else known

        def rule(at: datetime) -> Verdict:
            if at == now:
                return base
            try:
                if provider.pure:
                    if at not in decided:
                        decided[at] = self._accept(self._call(prepared, at, context), at)
                    return decided[at]
                if base.rule is not None and (later := base.rule(at)) is not None:
                    return _validate_verdict(later, at)
            except PROVIDER_ERRORS as error:
                _log.debug("no verdict at another instant", kind=provider.kind, at=str(at), error=error_text(error))
            if base.until is None or at < base.until:
                return base
            return Verdict(not base.active, foreseen=False)

        return rule

    def _call(self, prepared: PreparedSpec, at: datetime, context: Context) -> Any:
        if self._provider.takes_context:
            return self._provider.decide(prepared.rule, at, context)
        return self._provider.decide(prepared.rule, at)

    def _accept(self, result: object, at: datetime) -> Verdict:
        """Validate a result of ``decide``. If nothing says when that changes, it holds until the next full minute."""
        verdict = _validate_verdict(result, at)
        if not asks_each_minute(self._provider, verdict):
            return verdict
        next_minute = at.replace(second=0, microsecond=0) + _MINUTE
        return replace(verdict, again=min(next_minute, verdict.again or next_minute))


def asks_each_minute(provider: Provider[Any], verdict: Verdict) -> bool:
    """Whether a verdict may change with the time although neither it nor its provider says when."""
    return verdict.until is None and not verdict.foreseen and provider.poll is None


def _advance(steps: _Steps) -> Verdict | DecisionFailure | None:
    try:
        next(steps)
    except StopIteration as finished:
        result: Verdict | DecisionFailure = finished.value
        return result
    return None


def _validate_verdict(verdict: object, at: datetime) -> Verdict:
    """Validate what a provider returned, and redact credentials from its messages."""
    if not isinstance(verdict, Verdict):
        raise MisuseError(f"decide answered {type(verdict).__name__} instead of a Verdict")
    if verdict.until is not None and verdict.until <= at:
        raise MisuseError(f"decide answered a next change at {verdict.until}, which is not after the current time")
    if type(verdict.active) is not bool:
        raise MisuseError(f"Verdict.active must be True or False, not {type(verdict.active).__name__}")
    _require(str, "reason and message", (verdict.reason, verdict.message))
    _require(EventNote, "notes", verdict.notes)
    _require(Condition, "conditions", verdict.conditions)
    # Whatever fails only when the status is written would leave an earlier verdict in it, with Ready True.
    msgspec.json.encode((verdict.reason, verdict.message, verdict.conditions, dict(verdict.status or ())))
    message = redact(verdict.message, failure=False)
    if message != verdict.message or verdict.conditions:
        verdict = replace(verdict, message=message, conditions=tuple(map(redact_condition, verdict.conditions)))
    # Drop an ``again`` that is not in the future, or the decision would be repeated in a busy loop.
    return replace(verdict, again=None) if verdict.again is not None and verdict.again <= at else verdict


def _require(kind: type, name: str, values: Iterable[object]) -> None:
    for value in values:
        if not isinstance(value, kind):
            raise MisuseError(f"Verdict.{name} must be {kind.__name__}, not {type(value).__name__}")


def _timeout_failure(seconds: float) -> DecisionFailure:
    message = f"the decision took longer than {seconds:g} s{advice_on_threads()}"
    return DecisionFailure(DECISION_TIMED_OUT, message, doubt=NOTHING_KNOWN)


def failure_of(what: str, error: BaseException) -> DecisionFailure:
    """Describe an error of the provider's code for the status.

    Tenants read that, and the text of an unexpected error may hold a credential that fivespot has never seen.
    """
    error = leaf_errors(error)[0]
    if isinstance(error, NoVerdict):
        message = _encodable(redact(error.message))
        return DecisionFailure(
            error.reason, message, error.ready, error.patience, error.retry, error.status, error.doubt, error.__cause__
        )
    message = _encodable(f"{what} failed: {explain(error, SpecError)}")
    return DecisionFailure(DECISION_FAILED, message, cause=None if isinstance(error, MisuseError) else error)


def _encodable(text: str) -> str:
    return text.encode(errors="replace").decode()
