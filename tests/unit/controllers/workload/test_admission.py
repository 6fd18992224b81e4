"""Access rests on a policy that really denies; a failure to read it again changes nothing."""

import asyncio
import json
from contextlib import asynccontextmanager
from types import SimpleNamespace

import pytest

from fivespot.api import Reason, names
from fivespot.controllers.policies import BINDINGS, POLICIES
from fivespot.controllers.workload.admission import Admission
from fivespot.controllers.workload.conditions import Problem
from fivespot.runtime import ForbiddenError, Head, Object, TransportError
from fivespot.runtime.clock import LoopClock
from fivespot.runtime.objects import decode_head
from fivespot.testing.cluster import START

pytestmark = pytest.mark.virtual_time

NAME = names.ACCESS_POLICY_PREFIX + "default"
NEW = Head("default", "web", "u", version=1, creation_timestamp="2100-01-01T00:00:00Z")
SPECS = {POLICIES: {"validations": [{}]}, BINDINGS: {"policyName": NAME, "validationActions": ["Deny"]}}


class Server:
    def __init__(self):
        self.specs, self.error = dict(SPECS), None

    async def get(self, resource, key):
        if self.error:
            raise self.error
        metadata = {"name": key.name, "uid": "u", "resourceVersion": "1", "creationTimestamp": "2000-01-01T00:00:00Z"}
        raw = json.dumps({"metadata": metadata, "spec": self.specs[resource]}).encode()
        return Object(raw, decode_head(raw))


@asynccontextmanager
async def following(server):
    admission = Admission(SimpleNamespace(client=server, clock=LoopClock(START)), ["default"], lambda _: None)
    async with asyncio.TaskGroup() as tasks:
        task = tasks.create_task(admission.run())
        await asyncio.sleep(1)
        yield admission
        task.cancel()


def admitted(admission):
    try:
        return admission.admits(NEW)
    except Problem as problem:
        return problem.reason


@pytest.mark.parametrize(
    ("resource", "change"),
    [
        (POLICIES, {"validations": []}),
        (POLICIES, {"failurePolicy": "Ignore"}),
        (BINDINGS, {"policyName": "another"}),
        (BINDINGS, {"validationActions": ["Audit"]}),
    ],
)
async def test_a_rule_that_exists_and_refuses_nothing_admits_nobody(resource, change):
    server = Server()
    async with following(server) as admission:
        assert admitted(admission) is True
        server.specs[resource] = SPECS[resource] | change
        await asyncio.sleep(60)
        assert admitted(admission) == Reason.ADMISSION_POLICY_MISSING
        server.specs = SPECS
        await asyncio.sleep(5)
        assert admitted(admission) is True


@pytest.mark.parametrize("read_before", [False, True])
@pytest.mark.parametrize("refused", [False, True])
async def test_a_rule_that_was_read_outlasts_an_outage_and_not_the_loss_of_the_right_to_read_it(read_before, refused):
    server, error = (
        Server(),
        ForbiddenError(403, "Forbidden", "no", request="get") if refused else TransportError("reset"),
    )
    server.error = None if read_before else error
    async with following(server) as admission:
        server.error = error
        await asyncio.sleep(120)
        assert admitted(admission) == (True if read_before and not refused else Reason.ADMISSION_POLICY_MISSING)
