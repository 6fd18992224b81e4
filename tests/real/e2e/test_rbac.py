"""The shipped RBAC rules are sufficient and minimal, by the audit log of a control plane with a working manager.

That they were enough for everything else that the tests here do, the fixture ``environment`` checks at its end.
"""

from __future__ import annotations

import fnmatch
from typing import Any, NamedTuple

from controlplane import Api
from controlplane.audit import STARTED, select
from harness import MANAGER_USER, SERVICE_ACCOUNT, SYSTEM_NAMESPACE
from support.environment import Environment
from support.gate import Gate
from support.machines import schedule
from support.rig import Rig

_RBAC = "rbac.authorization.k8s.io/v1"

SCHEDULES: dict[str, dict[str, Any]] = {
    "CapitalMarketsSchedule": {"timezone": "America/New_York"},
    "ChangeFreezeSchedule": {"dates": ["2020-01-01"]},
    "ManualSchedule": {"enabled": True},
    "CompositeSchedule": {"all": [{"kind": "ManualSchedule", "name": "all"}]},
    "MirroredSchedule": {"source": {"namespace": "default", "kind": "ManualSchedule", "name": "all"}},
    "PrometheusSchedule": {"query": "up", "activateAbove": 0},
    "TimeBasedSpotSchedule": {"daysOfWeek": ["mon-sun"], "hoursOfDay": ["0-23"], "timezone": "UTC"},
}
"""A valid spec for each kind of schedule that is shipped, so that its status is written."""

EXEMPT = {
    # Checked by an admission plugin that is off here, and never asked for: tests/real/test_rights.py turns it on.
    ("5spot.finos.org", "scheduledmachines/finalizers"),
    # Used when secure metrics are scraped, as tests/real/test_secure_metrics.py checks in the audit log.
    ("authentication.k8s.io", "tokenreviews"),
    ("authorization.k8s.io", "subjectaccessreviews"),
}
EXEMPT_GROUPS = {"k0smotron.io"}
"""Nothing of it is installed; tests/real/test_rights.py has a kind of it."""


class Right(NamedTuple):
    """One verb that a rule allows."""

    verb: str
    group: str
    resource: str


def granted(api: Api) -> set[Right]:
    """Return the rights of the manager's ServiceAccount, as rules."""
    found: set[Right] = set()
    for kind in ("ClusterRoleBinding", "RoleBinding"):
        for binding in api.list(_RBAC, kind):
            if any(_is_ours(subject) for subject in binding.get("subjects") or ()):
                reference = binding["roleRef"]
                role = api.get(_RBAC, reference["kind"], reference["name"], binding["metadata"].get("namespace"))
                for rule in role.get("rules") or ():
                    found |= {
                        Right(verb, group, resource)
                        for verb in rule["verbs"]
                        for group in rule["apiGroups"]
                        for resource in rule["resources"]
                    }
    return {
        right for right in found if (right.group, right.resource) not in EXEMPT and right.group not in EXEMPT_GROUPS
    }


def used(environment: Environment) -> set[Right]:
    """Return the manager's successful requests since the control plane started."""
    found = set()
    for event in select(environment.plane.audit(stages=["ResponseComplete", STARTED]), user=MANAGER_USER):
        reference = event.get("objectRef") or {}
        if reference.get("resource") and event["responseStatus"]["code"] != 403:
            resource = "/".join(filter(None, (reference["resource"], reference.get("subresource"))))
            found.add(Right(event["verb"], reference.get("apiGroup", ""), resource))
            if event["verb"] == "watch":
                # A watch that also lists needs both rights, and a server without that feature is asked for both.
                found.add(Right("list", reference.get("apiGroup", ""), resource))
    return found


def test_every_verb_of_every_shipped_rule_is_used_and_none_is_missing(environment: Environment) -> None:
    _live_and_die(environment)
    _lose_a_machine(environment)
    _meet_foreign_objects(environment)
    _flap(environment)
    namespace = environment.namespace("schedules", cluster=None)
    for kind, spec in SCHEDULES.items():
        body = {**schedule("all", namespace, spec), "kind": kind}
        environment.api.create(body)
    asked = granted(environment.api)

    def unused() -> list[Right]:
        done = used(environment)
        return sorted(right for right in asked if not any(_covers(right, one) for one in done))

    rig = Rig.on(environment, namespace)
    rig.until(lambda: unused() == [] or _raise(unused()), what="every right was used")
    assert environment.forbidden() == []


def _live_and_die(environment: Environment) -> None:
    rig = Rig.on(environment, environment.namespace("rights"))
    rig.bring_up()
    rig.edit(killSwitch=True)
    rig.wait_phase("Terminated")
    rig.wait_gone()
    rig.delete()
    rig.until(lambda: rig.find() is None, what="it is gone")


def _lose_a_machine(environment: Environment) -> None:
    """Remove a Machine while the manager is stopped, so that it misses the deletion."""
    rig = Rig.on(environment, environment.namespace("lost"))
    rig.bring_up()
    environment.manager.stop()
    rig.api.delete(*rig.machines, rig.name, rig.namespace)
    rig.until(lambda: rig.find_machine() is None, what="it is gone")
    environment.manager.start()
    rig.until(lambda: rig.events("MachineLost"), what="the loss is told")
    rig.delete()


def _meet_foreign_objects(environment: Environment) -> None:
    """Create objects of the same name during a creation."""
    for position in (0, 1):
        _meet_a_foreign_object(environment, position)


def _meet_a_foreign_object(environment: Environment, position: int) -> None:
    rig = Rig.on(environment, environment.namespace("foreign"))
    kind = (rig.bootstraps, rig.infrastructure)[position]
    resource = (rig.family.bootstrap, rig.family.machine)[position]
    resources = [(resource.group, resource.plural)]
    # The first request for the infrastructure object is its dry run; later Cluster API adopts what has the name.
    with Gate(environment.plane, rig.namespace, resources, ["CREATE"], rehearsals=True) as gate:
        rig.create()
        gate.held()
        metadata = {"name": rig.name, "namespace": rig.namespace}
        rig.api.create({"apiVersion": kind[0], "kind": kind[1], "metadata": metadata, "spec": {}})
        gate.release()
        rig.wait_phase("Error", "MachineCreationFailed")
    rig.active(False)
    rig.wait_phase("Inactive")
    assert len(rig.present()) == 1, "our leftover goes, the foreign object stays"
    if position == 0:
        # A creation that arrives late leaves an infrastructure object of ours.
        marks = {"annotations": {"5spot.finos.org/scheduled-machine-uid": rig.get()["metadata"]["uid"]}}
        late = rig.infrastructure
        rig.api.create({"apiVersion": late[0], "kind": late[1], "metadata": metadata | marks, "spec": {}})
        rig.until(lambda: len(rig.present()) == 1, what="the late object goes")


def _flap(environment: Environment) -> None:
    """Repeat a change, so that the existing Event is counted up."""
    rig = Rig.on(environment, environment.namespace("flap", cluster=None))
    rig.create(active=False)
    rig.wait_phase("Inactive")
    for ready in ("False", "True", "False"):
        rig.provider.ready(rig.namespace, rig.name, ready=ready)
        rig.wait_condition("SpotScheduleResolved", "True" if ready == "True" else "False")


def _is_ours(subject: dict[str, Any]) -> bool:
    return (subject["kind"], subject["name"], subject.get("namespace")) == (
        "ServiceAccount",
        SERVICE_ACCOUNT,
        SYSTEM_NAMESPACE,
    )


def _covers(right: Right, done: Right) -> bool:
    return (right.verb, right.group) == (done.verb, done.group) and fnmatch.fnmatch(done.resource, right.resource)


def _raise(rights: list[Right]) -> bool:
    raise AssertionError([f"{right.verb} {right.resource}.{right.group}" for right in rights])
