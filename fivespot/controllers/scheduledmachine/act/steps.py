"""Carries out the steps of a plan. Every write is safe when it arrives late (contract B2.8)."""

from __future__ import annotations

import asyncio
from collections.abc import Coroutine, Mapping
from contextlib import suppress
from typing import Any, Final

import msgspec

from fivespot.api import Reason, names
from fivespot.lending.controls import Want
from fivespot.lending.ownership import machine_is_ours
from fivespot.runtime import (
    Client,
    ConflictError,
    FivespotError,
    ForbiddenError,
    Head,
    InvalidError,
    Key,
    Object,
    Resource,
    merge_patch,
    owner_reference,
    remove_finalizer,
)
from fivespot.runtime.client import Propagation
from fivespot.runtime.errors import BadRequestError, DeadlineError, StaleReadError

from ..decide.children import drain_settings
from ..decide.plan import (
    CreateChildren,
    CreateReleasingMachine,
    DeleteChildren,
    DeleteMachine,
    DropFinalizer,
    PatchMachine,
    Plan,
    Step,
    StepResults,
)
from ..decide.step_errors import RefusedStep, refusal
from ..observe.snapshot import ChildRole, Snapshot
from .create import Creation, Refused, together

_OPTIONAL_SECONDS: Final = 10.0
"""The longest time for which an optional step holds back the steps after it."""
_DELETION_SECONDS: Final = 65.0
"""The limit on a deletion with its retries: longer than the API server's own, and short enough for the run to go on."""


def changed_world(plan: Plan, results: StepResults) -> bool:
    """Whether the steps changed the world, so that it is evaluated again before anything is reported."""
    only_leftovers = bool(plan.steps) and all(isinstance(step, DeleteChildren) for step in plan.steps)
    return only_leftovers and results.refused is None and results.vanished


class StepRunner:
    """Performs steps with a client.

    :param machines: the Machine resource of a snapshot's Cluster API version.
    """

    def __init__(self, client: Client, scheduled_machines: Resource) -> None:
        self._client = client
        self._scheduled_machines = scheduled_machines

    async def act(
        self,
        snapshot: Snapshot,
        obj: Object,
        plan: Plan,
        machines: Resource | None,
        templates: Mapping[ChildRole, Resource],
    ) -> StepResults:
        """Carry out the steps in order, up to the first that is refused or fails; neither is raised."""
        results = StepResults()
        if snapshot.machines_outage and machines is not None and plan.want.down:
            with suppress(FivespotError):
                await _within(_OPTIONAL_SECONDS, "the read", self._reread(snapshot, plan, machines, results))
        for step in plan.steps:
            blocked = results.refused is not None or results.failure is not None
            if blocked and not (isinstance(step, DropFinalizer) and step.forced):
                continue
            try:
                work = self._step(snapshot, obj, step, machines, templates, results)
                if isinstance(step, PatchMachine) and step.optional and step is not plan.steps[-1]:
                    work = _within(_OPTIONAL_SECONDS, "the patch of the Machine", work)
                elif isinstance(step, DeleteMachine | DeleteChildren):
                    work = _within(_DELETION_SECONDS, "the deletion", work)
                await work
            except Refused as refused:
                if isinstance(step, PatchMachine) and step.optional:
                    results.unprepared = refused.step
                else:
                    results.refused = refused.step
            except FivespotError as error:
                # No step depends on the last one, so a conflict is not a failed preparation: the next run rereads the
                # Machine and patches it.
                outdated = isinstance(error, ConflictError | StaleReadError) and step is plan.steps[-1]
                if isinstance(step, PatchMachine) and step.optional and not outdated:
                    results.unprepared = RefusedStep(
                        Reason.MACHINE_DELETION_FAILED,
                        str(error),
                        stalled=False,
                        cause=f"{type(error).__name__} {type(step).__name__}",
                    )
                else:
                    results.failure = results.failure or error
        return results

    async def _reread(self, snapshot: Snapshot, plan: Plan, machines: Resource, results: StepResults) -> None:
        """Read the Machine's version, because the one that a broken watch last showed may conflict for ever."""
        if snapshot.machine is None:
            return
        found = (
            await self._client.get(machines, Key(snapshot.head.namespace, snapshot.head.name), metadata_only=True)
        ).head
        paused = names.ANNOTATION_PAUSED in found.annotations and plan.want is not Want.KILLED
        if found.uid == snapshot.machine.head.uid and machine_is_ours(found, snapshot.head.uid) and not paused:
            results.patched = found

    async def _step(
        self,
        snapshot: Snapshot,
        obj: Object,
        step: Step,
        machines: Resource | None,
        templates: Mapping[ChildRole, Resource],
        results: StepResults,
    ) -> None:
        match step:
            case CreateChildren() if machines is not None:
                try:
                    await Creation(self._client, snapshot, obj, machines, templates, results).children(step)
                except Refused:
                    if results.taints_lost is not None:
                        # B2.7: a machine without its taints must not take work, so it goes, even if it has changed.
                        await self._delete(machines, results.taints_lost, None, results)
                    raise
            case CreateReleasingMachine() if machines is not None:
                await Creation(self._client, snapshot, obj, machines, templates, results).releasing_machine(step)
            case PatchMachine() if machines is not None:
                await self._patch(snapshot, step, machines, results)
            case DeleteMachine() if machines is not None:
                await self._delete(machines, step.machine.head, (results.patched or step.machine.head).version, results)
            case DeleteChildren():
                await together(
                    self._delete(child.resource, child.head, child.head.version, results) for child in step.children
                )
            case DropFinalizer():
                await remove_finalizer(self._client, self._scheduled_machines, obj, names.FINALIZER)
                results.let_go = True
            case _:
                raise StaleReadError(f"{obj.key}: Machines are no longer served at the version that was decided on")

    async def _patch(self, snapshot: Snapshot, step: PatchMachine, machines: Resource, results: StepResults) -> None:
        metadata: dict[str, Any] = {}
        change: dict[str, Any] = {}
        annotations = dict(step.annotations)
        if step.drain_seconds is not None:
            more, timeouts = drain_settings(step.drain_seconds, machines.version)
            annotations |= more
            change["spec"] = timeouts
        if step.no_bootstrap_data:
            change["spec"] = {"bootstrap": {"dataSecretName": names.NO_BOOTSTRAP_DATA}}
        if annotations:
            metadata["annotations"] = annotations
        if step.labels:
            metadata["labels"] = dict(step.labels)
        if step.adopt:
            # A merge patch replaces the list, and Cluster API adds the Cluster to it.
            kept = [msgspec.to_builtins(owner) for owner in step.machine.head.owners]
            kept = [{name: value for name, value in owner.items() if value} for owner in kept]
            metadata["ownerReferences"] = [*kept, owner_reference(self._scheduled_machines, snapshot.head)]
        if metadata:
            change["metadata"] = metadata
        key = Key(snapshot.head.namespace, step.machine.head.name)
        head = results.patched or step.machine.head
        try:
            patched = await self._client.patch(machines, key, merge_patch(change, head))
        except (ForbiddenError, InvalidError, BadRequestError) as error:
            reason = Reason.MACHINE_DELETION_FAILED if step.optional else Reason.RECONCILE_FAILED
            raise Refused(refusal(error, reason)) from None
        results.patched = patched.head

    async def _delete(self, resource: Resource, head: Head, version: int | None, results: StepResults) -> None:
        """Delete one object. With a version, the deletion fails if the object has changed since the decision.

        A conflict means that it has changed, perhaps because another leader acted on it, and the decision may be
        outdated.
        """
        try:
            left = await self._client.delete(
                resource,
                Key(head.namespace, head.name),
                uid=head.uid,
                version=version,
                propagation=Propagation.BACKGROUND,
            )
        except (ForbiddenError, InvalidError, BadRequestError) as error:
            raise Refused(refusal(error, Reason.MACHINE_DELETION_FAILED)) from None
        if left is not None:
            results.vanished = False


async def _within(seconds: float, what: str, request: Coroutine[Any, Any, None]) -> None:
    try:
        async with asyncio.timeout(seconds):
            await request
    except TimeoutError:
        raise DeadlineError(f"{what} was not answered within {seconds:g} s") from None
