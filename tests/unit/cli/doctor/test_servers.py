"""What doctor says of ScheduledMachines that name one server."""

import json

import pytest

from fivespot.runtime import Object
from fivespot.views.checks.findings import CheckResult
from fivespot.views.checks.hosts import check_servers

RUNNING = {"machineRef": {"name": "any"}}
OUTDATED = {**RUNNING, "conditions": [{"type": "UpToDate", "status": "False"}]}


def use(infrastructure=None, *, namespace="a", schedule="nights", status=None, **spec):
    given = {"kind": "RemoteMachine", "spec": infrastructure or {"address": "gpu.example.com"}}
    spec |= {"schedule": {"kind": "Tide", "name": schedule}, "infrastructureSpec": given}
    return {"metadata": {"namespace": namespace}, "spec": spec, "status": status or {}}


@pytest.mark.parametrize(
    ("first", "second", "found"),
    [
        (use(), use({"address": "GPU.example.com", "port": 22}), ["warning SameInfrastructure"]),
        (use(), use({"address": "gpu.example.com", "port": 2222}), []),
        (use(), use(schedule="days"), []),
        (use(), use(enabled=False), []),
        (use(), use(namespace="b", hostID="1"), ["warning ServerShared"]),
        (use(hostID="1"), use(namespace="b", hostID="2"), []),
        (use({"pool": "x"}, hostID="1"), use(namespace="b", hostID="1"), ["warning ServerShared"]),
        (use(status=RUNNING), use(schedule="days", status=RUNNING), ["error ServerLentTwice"]),
        (use(status=RUNNING), use(schedule="days", status=OUTDATED), ["warning ServerLentTwice"]),
        (use(status=RUNNING), use(schedule="days"), []),
        (use({"hardwareName": "r1"}), use({"hardwareName": "r1"}, schedule="days"), ["warning SameInfrastructure"]),
        (use({"pool": "x"}, status=RUNNING), use({"pool": "x"}, status=RUNNING), []),
    ],
)
def test_two_machines_are_reported_only_where_they_get_in_each_others_way(first, second, found):
    def stored(name, body):
        metadata = {**body["metadata"], "name": name, "uid": name, "resourceVersion": "1"}
        return Object.parse(json.dumps({**body, "metadata": metadata}).encode())

    result = CheckResult("machines")
    check_servers([stored("m1", first), stored("m2", second)], result)
    assert [f"{each.severity} {each.code}" for each in result.findings] == found
    assert all("/m1" in each.problem and "/m2" in each.problem for each in result.findings)
