"""A client whose answers a test chooses, and a ScheduledMachine to build children from."""

from __future__ import annotations

from types import SimpleNamespace

import msgspec

from fivespot.runtime import (
    AlreadyExistsError,
    ApiError,
    ConflictError,
    ForbiddenError,
    NotFoundError,
    Object,
    Resource,
)
from unit.controllers.scheduledmachine.build import BOOTSTRAP, HOURS, INFRASTRUCTURE, UID
from unit.controllers.scheduledmachine.inputs import obj

MACHINES = Resource("cluster.x-k8s.io", "v1beta2", "machines", "Machine")

FORBIDDEN = ForbiddenError(403, "Forbidden", "no", request="request")
MISSING = NotFoundError(404, "NotFound", "gone", request="request")
CONFLICT = ConflictError(409, "Conflict", "changed", request="request")
EXISTS = AlreadyExistsError(409, "AlreadyExists", "exists", request="request")
BROKEN = ApiError(500, "InternalError", "broken", request="request")


def scheduled_machine(generation=3, **spec):
    for field, resource in (("bootstrapSpec", BOOTSTRAP), ("infrastructureSpec", INFRASTRUCTURE)):
        spec[field] = {"apiVersion": resource.api_version, "kind": resource.kind, "spec": {}}
    spec["schedule"] = {"kind": HOURS.kind, "name": HOURS.name}
    return obj(uid=UID, spec={"clusterName": "prod", **spec}, metadata={"generation": generation})


class Scripted:
    """Answers by request, such as "create Machine"; a dry run is "try Machine". Writes succeed, reads find nothing.

    :ivar sent: the requests in their order.
    :ivar last: the arguments of the last of each.
    """

    def __init__(self, answers=()):
        self.answers, self.sent, self.last = dict(answers), [], {}

    async def create(self, resource, body, *, dry_run=False, **options):
        stored = body | {"metadata": body["metadata"] | {"uid": "new", "resourceVersion": "50"}}
        created = Object.parse(msgspec.json.encode(stored))
        return self._answer("try" if dry_run else "create", resource, created, body=body, **options)

    async def get(self, resource, key, **options):
        return self._answer("get", resource, MISSING, **options)

    async def list(self, resource, namespace, **options):
        return self._answer("list", resource, (), namespace=namespace, **options)

    async def patch(self, resource, key, patch):
        return self._answer("patch", resource, obj(metadata={"resourceVersion": "41"}))

    async def delete(self, resource, key, **options):
        return self._answer("delete", resource, None, **options)

    def _answer(self, verb, resource, usual, **arguments):
        request = f"{verb} {resource.kind}"
        self.sent.append(request)
        self.last[request] = SimpleNamespace(**arguments)
        answer = self.answers.get(request, usual)
        if isinstance(answer, Exception):
            raise answer.with_traceback(None)
        return answer
