"""The requests for a target, and which of their failures only a person can mend."""

from types import SimpleNamespace as Stub
from unittest.mock import AsyncMock, Mock

import pytest

from fivespot.api.names import CapacityReason
from fivespot.controllers.scheduledcapacity import access
from fivespot.controllers.scheduledcapacity.target import Target
from fivespot.runtime import ApiError, ForbiddenError, NotFoundError, Resource
from fivespot.runtime.errors import StaleReadError
from fivespot.runtime.objects import replace
from unit.controllers.scheduledcapacity.build import OWNER, RANGES, UP, pool, snapshot, spec_of
from unit.controllers.scheduledmachine.build import controller
from unit.controllers.scheduledmachine.inputs import obj

OWNED, SCALED = spec_of(owned=True), spec_of()
POOLS = Resource(*OWNED.target.api_version.split("/"), "pools", "Pool")
POOL = obj("pool", uid="pool-1", status={"replicas": 3})
MISSING, FORBIDDEN = NotFoundError(404, "", "", request="get"), ForbiddenError(403, "", "", request="get")
PLAN = Stub(share=False, low=3, high=12, value=8)


@pytest.fixture
def serve(monkeypatch):
    """Return a function that makes the access to a server with the given answers, and the mock of its requests."""

    def make(*answers, resource=POOLS, groups=(POOLS.group,)):
        group = Stub(kinds={POOLS.version: {POOLS.kind: POOLS}})
        discovery = Mock(resource=AsyncMock(return_value=resource), group=AsyncMock(return_value=group))
        monkeypatch.setattr(access, "Discovery", lambda _: discovery)
        request = AsyncMock(side_effect=answers)
        return access.TargetAccess(Stub(get=request, patch=request, apply=request), groups), request

    return make


@pytest.mark.parametrize(
    ("spec", "server", "answers", "reason"),
    [
        (OWNED, {"groups": ()}, [], CapacityReason.TARGET_GROUP_NOT_ALLOWED),
        (OWNED, {"resource": replace(POOLS, version="v9")}, [], CapacityReason.TARGET_CRD_NOT_INSTALLED),
        (SCALED, {"resource": replace(POOLS, namespaced=False)}, [], CapacityReason.TARGET_CRD_NOT_INSTALLED),
        (SCALED, {"resource": replace(POOLS, plural="ponds")}, [], CapacityReason.TARGET_NOT_WRITABLE),
        (SCALED, {"resource": replace(POOLS, version="v9"), "groups": ()}, [MISSING], CapacityReason.TARGET_NOT_FOUND),
        (SCALED, {}, [POOL, MISSING], CapacityReason.TARGET_NOT_WRITABLE),
        (SCALED, {}, [FORBIDDEN], CapacityReason.TARGET_NOT_WRITABLE),
        (SCALED, {}, [ApiError(500, "", "the spec replicas field", request="")], CapacityReason.TARGET_NOT_WRITABLE),
    ],
)
async def test_what_only_a_person_can_change_has_a_reason(serve, spec, server, answers, reason):
    targets, _ = serve(*answers, **server)
    assert (await targets.read(OWNER, spec)).reason is reason


async def test_an_owned_target_is_absent_only_if_the_server_says_so(serve):
    targets, _ = serve(MISSING, ApiError(500, "", "", request="get"))
    assert await targets.read(OWNER, OWNED) == Target()
    with pytest.raises(ApiError):
        await targets.read(OWNER, OWNED)


@pytest.mark.parametrize(
    ("group", "definition", "ready"), [("apps", [], 0), ("a.io", [FORBIDDEN], 3), ("a.io", [obj()], 3)]
)
async def test_replicas_are_ready_unless_their_kind_is_known_to_count_them(serve, group, definition, ready):
    targets, _ = serve(POOL, POOL, *definition, POOL, POOL, resource=replace(POOLS, group=group))
    assert [(await targets.read(OWNER, SCALED)).ready for _ in range(2)] == [ready, ready]


@pytest.mark.parametrize(
    ("spec", "target", "subresources"),
    [
        ({}, pool(2), ["scale"]),
        ({"capacity": RANGES}, pool(2), [None, "scale"]),
        ({"capacity": RANGES}, pool(8, range=("3", "12")), []),
    ],
)
async def test_only_what_differs_is_written_and_the_range_first(serve, spec, target, subresources):
    targets, request = serve(POOL, POOL)
    assert await targets.write(snapshot(UP, target, spec), PLAN) == "pool-1"
    assert [call.kwargs.get("subresource") for call in request.call_args_list] == subresources


async def test_shared_replicas_are_applied_at_their_present_value(serve):
    targets, request = serve(POOL)
    assert await targets.write(snapshot(UP, pool(2)), Stub(share=True)) == "pool-1"
    assert request.call_args.args[2]["spec"] == {"replicas": 2}


@pytest.mark.parametrize(
    ("head", "versions"),
    [
        (None, ["1"]),
        (replace(POOL.head, version=5), ["5", "9"]),
        (replace(POOL.head, owners=(controller("ScheduledCapacity", OWNER.uid),)), ["9"]),
    ],
)
async def test_an_owned_target_is_adopted_first_and_applied_only_as_it_was_read(serve, head, versions):
    targets, request = serve(POOL, POOL)
    await targets.write(snapshot(UP, Target(head=head), {"owned": True}), PLAN)
    assert [call.args[2]["metadata"]["resourceVersion"] for call in request.call_args_list] == versions
    assert request.call_args.kwargs["force"]


async def test_a_refused_write_is_reported_and_a_deleted_target_is_read_again(serve):
    targets, _ = serve(FORBIDDEN, MISSING)
    assert (await targets.write(snapshot(UP, pool(2)), PLAN)).reason is CapacityReason.TARGET_NOT_WRITABLE
    with pytest.raises(StaleReadError):
        await targets.write(snapshot(UP, pool(2)), PLAN)
