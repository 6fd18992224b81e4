"""Finds the objects of ``fivespot rehearse``, which stay in the cluster if that command is killed."""

from __future__ import annotations

from contextlib import suppress
from datetime import datetime
from typing import Final, NamedTuple

from fivespot.api import names
from fivespot.api.parts import read_instant
from fivespot.lending.kinds import SCHEDULED_MACHINES
from fivespot.providers.manual.provider import MANUAL_SCHEDULES
from fivespot.runtime import ForbiddenError, Head, Resource, Selector
from fivespot.runtime.errors import NotServedError
from fivespot.runtime.objects import Exists, rfc3339
from fivespot.runtime.resources import PODS
from fivespot.views.wording import listed

from .session import Session

OF_REHEARSALS: Final = Selector(Exists(names.LABEL_REHEARSAL))


class FoundRehearsal(NamedTuple):
    """The objects of one run in one namespace.

    :param end: by when its servers are back; None if its objects do not say.
    """

    namespace: str
    run: str
    end: datetime | None
    objects: list[tuple[Resource, Head]]

    def is_over(self, now: datetime) -> bool:
        return self.end is None or self.end <= now

    def describe(self, now: datetime) -> str:
        objects = listed([f"{resource.kind} {head.name}" for resource, head in self.objects])
        if self.end is None or self.end <= now:
            return f"a rehearsal has left {objects} in namespace {self.namespace}"
        return (
            f"a rehearsal that is running or was killed has {objects} in namespace {self.namespace}, and its servers "
            f"are back by {rfc3339(self.end)}"
        )

    @property
    def removal(self) -> str:
        """The command that removes it."""
        kinds = ",".join(dict.fromkeys(resource.plural for resource, _ in self.objects))
        return f"kubectl -n {self.namespace} delete {kinds} -l {names.LABEL_REHEARSAL}={self.run}"


async def find_rehearsals(
    session: Session,
    namespace: str | None,
    resources: tuple[Resource, ...] = (SCHEDULED_MACHINES, MANUAL_SCHEDULES, PODS),
) -> list[FoundRehearsal]:
    """List the rehearsals of a namespace, or (None) of all, as far as the user may read their objects."""
    found: dict[tuple[str, str], FoundRehearsal] = {}
    for resource in resources:
        with suppress(ForbiddenError, NotServedError):
            for obj in await session.snapshot.list(resource, namespace, selector=OF_REHEARSALS, metadata_only=True):
                head = obj.head
                # Kubernetes removes the Pods of a Node about a minute after that Node.
                if resource == PODS and head.deleting:
                    continue
                key = head.namespace, head.labels[names.LABEL_REHEARSAL]
                end = read_instant(head.annotations.get(names.ANNOTATION_REHEARSAL_END))
                found.setdefault(key, FoundRehearsal(*key, end, [])).objects.append((resource, head))
    return [found[key] for key in sorted(found)]
