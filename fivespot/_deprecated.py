"""The names of earlier releases, which keep working and warn with their successors (``docs/reference/support.md``).

A name that left a module gets an entry in :data:`MOVED`; an argument, method or attribute gets :func:`renamed`. This
module imports nothing of fivespot before an old name is used, so every layer may import it.
"""

from __future__ import annotations

import inspect
import sys
import warnings
from collections.abc import Callable
from dataclasses import make_dataclass
from functools import wraps
from importlib import import_module
from typing import Any, Final, TypeVar, cast

T = TypeVar("T")

MOVED: Final = {
    "api": {"api": "Condition=StatusCondition"},
    "apiserver": {
        "apiserver": """ApiFault=StatusError Clock=ServerClock HttpFront=HttpListener Request=ApiRequest
            Response=ApiResponse SystemClock=WallClock""",
    },
    "contract": {"contract": "Belief=EffectiveVerdict Memory=HeldVerdict Reading=Resolution believe=effective_verdict"},
    "providers.sdk": {
        "providers.sdk": """Folded=OverrideOutcome Note=EventNote Reading=Resolution Remembered=OverrideRecord
            fold=apply_overrides""",
    },
    "runtime": {
        "runtime.cache": "Handler IndexFunction InformerStatus ReflectorSettings Subscription",
        "runtime.client": """ByteStream GroupServed HttpTransport Limits NO_RETRY Page Propagation REQUEST_LIMITS
            ReadOnlyTransport=DryRunTransport Repeat Request Response RetryPolicy WATCH_LIMITS Watch WatchEnd WatchEnded
            WatchEvent WriteObserver""",
        "runtime.clock": "Chance=Random InlineOffload LoopClock ThreadOffload system_chance=system_random",
        "runtime.errors": """BadRequestError BrokenStreamError ConnectError DeadlineError GoneError KindNotServedError
            MethodNotAllowedError NotSyncedError=FivespotError ProtocolError QueueShutDownError ServerError
            ServerTimeoutError StatusCause StopError ThrottledError UnauthorizedError UnsupportedMediaError""",
        "runtime.manager": """Check Connectivity ControllerFactory ControllerSettings Election ElectionTimings Health
            Lifetime=RunnableGroup MemberEndedError PlanBook Serving""",
        "runtime.objects": """ConditionStatus EVERYTHING FULL KindState Patch finalizer_patch group_of rfc3339
            version_of""",
        "runtime.reconcile": """KindSource Mapper Predicate Source itself=enqueue_self not_own=not_written_by
            reconcile_id""",
        "runtime.telemetry": "EventLimits LogFormat LogLimiter Span tracer_from",
        "runtime.telemetry.otel": "OpenTelemetryTracer",
        "runtime.workqueue": "Backoff EntryState QueueEntry WorkQueue",
    },
    "runtime.cache": {"runtime.objects": "KindAbsent KindState KindUnknown"},
    "runtime.clock": {"runtime.clock": "Chance=Random system_chance=system_random"},
    "runtime.errors": {"runtime.errors": "NotSyncedError=FivespotError"},
    "runtime.manager": {
        "runtime.client": "ReadOnlyTransport=DryRunTransport",
        "runtime.manager": "Lifetime=RunnableGroup Report=HealthReport",
    },
    "runtime.objects": {"runtime.objects": "exact=encode_exact"},
    "runtime.reconcile": {"runtime.reconcile": "itself=enqueue_self not_own=not_written_by"},
    "runtime.telemetry": {
        "runtime.telemetry": """ControllerMetrics=PrometheusControllerMetrics QueueMetrics=PrometheusQueueMetrics
            configure=configure_logging""",
        "runtime.telemetry.otel": "OpenTelemetryTracer",
    },
    "testing.clusterapi": {"testing.clusterapi": "Family=KindFamily"},
    "testing.conformance": {
        "testing.conformance": """Outcome=RuleOutcome Report=ConformanceReport Result=RuleResult Rule=ConformanceRule
            Soon=BoundarySpec""",
    },
    "testing.faults": {"testing.faults": "Matched=InjectedFault Seen=RequestInfo"},
    "testing.paced": {"testing.virtual_time": "PacedLoop"},
    "testing.virtual": {"testing.virtual_time": "StuckError VirtualTimeLoop run_virtual"},
}
"""Old module -> today's module -> names, each as ``old=new``, or alone if it only moved."""

_OLD_DEFINITIONS: Final[dict[tuple[str, str], object]] = {}
"""Today's module and an old name -> what that name stands for, where its successor is used differently."""


def deprecated(old: str, new: str, *, depth: int = 1) -> None:
    """Warn the program that is ``depth`` calls above the caller."""
    warnings.warn(f"{old} is deprecated; use {new}", DeprecationWarning, stacklevel=depth + 2)


def keep_old_names(module: str, **old_definitions: object) -> None:
    """Have a module answer to its names in :data:`MOVED`. Call it below the module's own ``__getattr__``, if any.

    :param old_definitions: the values of old names whose successors are in this module, and are used differently.
    """
    _OLD_DEFINITIONS.update(((module, old), value) for old, value in old_definitions.items())
    namespace = vars(sys.modules[module])
    current = namespace.get("__getattr__")

    def find(name: str) -> Any:
        for home, entries in MOVED[module.removeprefix("fivespot.")].items():
            for old, _, new in (entry.partition("=") for entry in entries.split() if entry.startswith(name)):
                if old == name:
                    deprecated(f"{module}.{old}", f"fivespot.{home}.{new or old}")
                    successor = getattr(import_module(f"fivespot.{home}"), new or old)
                    return _OLD_DEFINITIONS.get((f"fivespot.{home}", old), successor)
        if current is None:
            raise AttributeError(f"module {module!r} has no attribute {name!r}")
        return current(name)

    namespace["__getattr__"] = find


def renamed(**names: str) -> Callable[[T], T]:
    """Keep old names, given as ``old="new"``, of a function's arguments or of a class's arguments and members."""

    def decorate(target: Any) -> Any:
        if not isinstance(target, type):
            return _with_old_keywords(target, target.__qualname__, names)
        for old, new in names.items():
            setattr(target, old, _old_member(target, old, new))
        if init := vars(target).get("__init__"):
            target.__init__ = _with_old_keywords(init, target.__name__, names)  # type: ignore[misc]
        return target

    return cast("Callable[[T], T]", decorate)


def reordered(old_order: str, *, position: int, was: Any) -> Callable[[type[T]], type[T]]:
    """Keep a class's old order of arguments for the calls whose argument at ``position`` has the type ``was``."""

    def decorate(target: Any) -> Any:
        init = target.__init__

        @wraps(init)
        def either(self: object, *arguments: Any, **keywords: Any) -> None:
            if len(arguments) > position and isinstance(arguments[position], was):
                deprecated(f"the order {target.__name__}({old_order})", "keywords")
                keywords, arguments = dict(zip(old_order.split(", "), arguments, strict=False), **keywords), ()
            init(self, *arguments, **keywords)

        target.__init__ = either
        return target

    return decorate


def was_dataclass(struct: type[T]) -> type[T]:
    """Keep ``dataclasses.replace``, ``fields`` and ``asdict`` working on a class that has become a msgspec Struct."""
    cast("Any", struct).__dataclass_fields__ = _DataclassFields()
    return struct


class _DataclassFields:
    def __get__(self, instance: object, struct: Any) -> Any:
        # On first use, because making a dataclass compiles code.
        twin: Any = make_dataclass(struct.__name__, struct.__struct_fields__)
        struct.__dataclass_fields__ = twin.__dataclass_fields__
        return twin.__dataclass_fields__


def _old_member(target: type, old: str, new: str) -> object:
    def read(self: object, depth: int = 1) -> Any:
        value = getattr(self, new)
        deprecated(f"{target.__name__}.{old}", new, depth=depth)
        return value

    def write(self: object, value: object) -> None:
        deprecated(f"{target.__name__}.{old}", new)
        setattr(self, new, value)

    if inspect.isfunction(method := vars(target).get(new)):
        return wraps(method)(lambda self, *arguments, **keywords: read(self, 2)(*arguments, **keywords))
    return property(read, write)


def _with_old_keywords(function: Callable[..., Any], title: str, names: dict[str, str]) -> Callable[..., Any]:
    signature = inspect.signature(function)
    names = {old: new for old, new in names.items() if new in signature.parameters}

    def translated(given: dict[str, Any]) -> dict[str, Any]:
        for old in names.keys() & given:
            if names[old] in given:
                raise TypeError(f"{title}() got both {names[old]} and its old name {old}")
            deprecated(f"{title}({old}=)", f"{names[old]}=", depth=2)
            given[names[old]] = given.pop(old)
        return given

    def call(*arguments: Any, **keywords: Any) -> Any:
        return function(*arguments, **translated(keywords))

    async def call_async(*arguments: Any, **keywords: Any) -> Any:
        return await function(*arguments, **translated(keywords))

    wrapper: Any = wraps(function)(call_async if inspect.iscoroutinefunction(function) else call)
    # help() and other tools learn that either name will do: neither is required by itself.
    either = [
        each.replace(default=...) if each.default is each.empty and each.name in names.values() else each
        for each in signature.parameters.values()
    ]
    either += [inspect.Parameter(old, inspect.Parameter.KEYWORD_ONLY, default=...) for old in names]
    wrapper.__signature__ = inspect.Signature(either, __validate_parameters__=False)
    return wrapper if names else function
