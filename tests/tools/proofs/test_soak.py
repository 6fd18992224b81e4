"""The checks of ``./dev prove soak`` notice what they are there for."""

from __future__ import annotations

from proofs.soak.audit import AuditedWrite, against_the_schedule, manager_writes, without_the_lease
from proofs.soak.curves import floors


def test_deleting_a_wanted_machine_and_creating_an_unwanted_one_are_violations() -> None:
    course = [(5, "create"), (11, "create"), (12, "patch"), (15, "delete"), (21, "delete"), (22, "create")]
    writes = [AuditedWrite(at, "a", verb, "machines", "web") for at, verb in course]
    assert [write.at for write in against_the_schedule(writes, {"web": [(10, True), (20, False)]})] == [5, 15, 22]


def test_a_write_of_the_former_leader_is_a_violation() -> None:
    course = [("a", "leases"), ("a", "machines"), ("b", "leases"), ("a", "machines"), ("b", "machines")]
    writes = [AuditedWrite(at, manager, "update", resource, "web") for at, (manager, resource) in enumerate(course)]
    assert without_the_lease(writes) == [writes[3]]


def test_a_dry_run_is_no_write() -> None:
    created = {
        "verb": "create",
        "user": {"extra": {"authentication.kubernetes.io/credential-id": ["token"]}},
        "objectRef": {"resource": "machines", "name": "web"},
        "responseStatus": {"code": 201},
        "requestReceivedTimestamp": "1970-01-01T00:00:05Z",
    }
    events = [created | {"requestURI": uri} for uri in ("/machines", "/machines?dryRun=All")]
    assert manager_writes(events, {"token": "a"}) == [AuditedWrite(5, "a", "create", "machines", "web")]


def test_a_leak_raises_the_floor_and_a_burst_does_not() -> None:
    assert floors([{"Tasks": tasks} for tasks in (10, 20, 30, 40, 50, 60)], "Tasks") == (10, 50)
    assert floors([{"Tasks": tasks} for tasks in (10, 20, 10, 10, 10, 60)], "Tasks") == (10, 10)
