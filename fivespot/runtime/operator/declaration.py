"""A controller from a declaration, and the steps around its function: finalizer, status and Ready."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from typing import Any, Final, Generic, TypeVar, get_args

import msgspec

from fivespot.runtime._explain import explain
from fivespot.runtime.errors import (
    AlreadyExistsError,
    ConflictError,
    FivespotError,
    NotFoundError,
    NotLeaderError,
    ProtocolError,
    StaleReadError,
    TerminalError,
)
from fivespot.runtime.manager import ControllerFactory, ManagerContext
from fivespot.runtime.models import Status
from fivespot.runtime.objects import Condition, Key, Object, Resource, merge_diff, merge_patch, set_conditions
from fivespot.runtime.objects.conditions import StoredCondition
from fivespot.runtime.objects.models import Body, fields_of
from fivespot.runtime.reconcile import DONE, Controller, Result, ensure_finalizer, not_written_by, remove_finalizer

from .context import ReconcileContext, Shared
from .rights import with_rules

__all__ = ["controller_for"]

T = TypeVar("T")

_READY: Final = Condition("Ready", "True", "Reconciled")


class _Stored(msgspec.Struct):
    status: dict[str, Any] | None = None


_stored: Final = msgspec.json.Decoder(_Stored)


def controller_for(
    resource: Resource,
    model: type[T],
    reconcile: Callable[[T, ReconcileContext], Awaitable[Body | None]],
    *,
    owns: Sequence[Resource] = (),
    reads: Sequence[Resource] = (),
    finalizer: str = "",
    finalize: Callable[[T, ReconcileContext], Awaitable[None]] | None = None,
    when: Callable[[Object], bool] | None = None,
    name: str = "",
    workers: int = 8,
) -> ControllerFactory:
    """Declare a controller; give the result to :meth:`Manager.add`::

        async def reconcile(note: Note, context: ReconcileContext) -> NoteStatus:
            await context.apply(CONFIG_MAPS, {"data": {"text": note.spec.text}})
            return NoteStatus(length=len(note.spec.text))

        manager.add(controller_for(NOTES, Note, reconcile, owns=[CONFIG_MAPS]))

    If the model's ``status`` is a :class:`~fivespot.runtime.models.Status`, the result replaces the fields of that, and
    ``observedGeneration`` and ``Ready`` are set: False with the message of an error, else True unless the result has a
    Ready of its own. For other models the result is written as by ``Client.patch_status``.

    :param model: anything that ``Object.read`` takes. An object that does not fit waits for its next change.
    :param reconcile: called for objects that exist and are not being deleted; None leaves the status as it is.
    :param owns: kinds whose changes run their controlling owner.
    :param reads: further kinds that the context can read.
    :param finalizer: added before the first ``reconcile``.
    :param finalize: called instead of ``reconcile`` once the object is being deleted or fails ``when``. The finalizer
        is removed when it returns, unless it sets ``requeue_after``.
    :param when: selects the objects to act on.
    :param name: of the controller; by default the kind in lower case.
    :raises ValueError: only one of ``finalizer`` and ``finalize`` is given, or a field of the status has no default.
    """
    if bool(finalizer) != (finalize is not None):
        raise ValueError(f"controller of {resource.kind}: give both the name of a finalizer and finalize, or neither")
    declared = _Declared(model, reconcile, finalizer, finalize, when, _has_status(model))

    def build(context: ManagerContext) -> Controller:
        shared, objects = Shared(context, resource, owns, reads), context.cache.informer(resource)

        async def run(key: Key) -> Result:
            obj = objects.get(key)
            return DONE if obj is None else await declared.run(shared, obj)

        controller = context.controller(
            name or resource.kind.lower(), run, workers=workers, records=shared.inputs.records
        )
        foreign = not_written_by(controller.name)
        controller.watches(objects, predicate=foreign)
        for informer in shared.owned.values():
            controller.owns(informer, predicate=foreign)
        for each, informer in shared.readable.items():
            # Without the predicate, because one object may read what the run of another has written.
            controller.watches(informer, partial(shared.inputs.readers, each))
        return controller

    return with_rules(build, resource, owns=owns, reads=reads, finalizes=bool(finalizer), prunes=False)


def _has_status(model: type) -> bool:
    declared = getattr(getattr(model, "model_fields", {}).get("status"), "annotation", None)
    found = [each for each in get_args(declared) or (declared,) if isinstance(each, type) and issubclass(each, Status)]
    for status in found:
        for name, field in status.model_fields.items():
            if field.is_required():
                raise ValueError(f"give {status.__name__}.{name} a default: a failed first run writes only Ready")
    return bool(found)


@dataclass(frozen=True, slots=True)
class _Declared(Generic[T]):
    model: type[T]
    reconcile: Callable[[T, ReconcileContext], Awaitable[Body | None]]
    finalizer: str
    finalize: Callable[[T, ReconcileContext], Awaitable[None]] | None
    when: Callable[[Object], bool] | None
    reports: bool

    async def run(self, shared: Shared, obj: Object) -> Result:
        client, resource = shared.manager.client, shared.resource
        wanted = not obj.head.deleting and (self.when is None or self.when(obj))
        if not wanted and self.finalizer not in obj.head.finalizers:
            shared.inputs.records.drop(obj.key, obj.head.uid)
            return DONE
        context = ReconcileContext(shared, obj)
        try:
            typed = obj.read(self.model)
        except ProtocolError as error:
            await self._report_failure(resource, context, "InvalidSpec", error)
            raise TerminalError(f"it is no {self.model.__name__}: {explain(error)}") from None
        try:
            # Only now, because an object that does not fit the model cannot be finalized.
            if wanted and self.finalizer and self.finalizer not in obj.head.finalizers:
                try:
                    obj = context.object = await ensure_finalizer(client, resource, obj, self.finalizer)
                except NotFoundError:
                    return DONE
                typed = obj.read(self.model)
            if wanted:
                await self._write(resource, context, await self.reconcile(typed, context))
            else:
                assert self.finalize is not None
                await self.finalize(typed, context)
                if context.requeue_after is None:
                    await remove_finalizer(client, resource, obj, self.finalizer)
        except Exception as error:
            lost_race = isinstance(error, (ConflictError, StaleReadError, NotLeaderError))
            if not lost_race or isinstance(error, AlreadyExistsError):
                await self._report_failure(resource, context, "ReconcileFailed" if wanted else "FinalizeFailed", error)
            raise
        return Result(context.requeue_after)

    async def _report_failure(
        self, resource: Resource, context: ReconcileContext, reason: str, error: Exception
    ) -> None:
        # The first error is the one to log and to retry for.
        with suppress(FivespotError):
            await self._write(resource, context, None, Condition("Ready", "False", reason, explain(error)))

    async def _write(
        self, resource: Resource, context: ReconcileContext, status: Body | None, ready: Condition = _READY
    ) -> None:
        obj = context.object
        with suppress(NotFoundError):
            if not self.reports:
                if status is not None:
                    await context.client.patch_status(resource, obj, status)
                return
            if status is not None and not isinstance(status, Status):
                raise TypeError(
                    f"reconcile returned a {type(status).__name__}, not the status of {self.model.__name__}"
                )
            old = obj.decode_as(_stored).status or {}
            # Conditions that were read are no statement of this run.
            stated = [each for each in status.conditions if not isinstance(each, StoredCondition)] if status else []
            generation = obj.head.generation
            fields = {} if status is None else type(status).model_fields
            replaced = {field.serialization_alias or name for name, field in fields.items()}
            new = {
                **{name: value for name, value in old.items() if name not in replaced},
                **({} if status is None else fields_of(status)),
                "observedGeneration": generation,
                "conditions": set_conditions(
                    old.get("conditions"), [ready, *stated], generation=generation, now=context.now
                ),
            }
            if change := merge_diff(old, new):
                await context.client.patch(
                    resource, obj.key, merge_patch({"status": change}, obj.head), subresource="status"
                )
