"""B4.8: an embedded spec may hold credentials. B4.6 and B2.8, where the bodies of our requests show them."""

from __future__ import annotations

import json
from collections.abc import Callable
from typing import Any

import pytest

from controlplane import ControlPlane
from controlplane.audit import select
from harness import MANAGER_USER, ManagerProcess, install
from harness.providers import ProviderKind
from support import eventually, make_namespace
from support.machines import MACHINE, bootstrap, infrastructure
from support.measurements import log_bodies
from support.rig import INFRASTRUCTURE, Rig

MARK = "S3cr3tMarker"
"""A marker in every credential, which must not appear in any output."""

BOOTSTRAP_SPEC = {"token": f"{MARK}-token", "files": [{"content": f'#!/bin/sh\necho "{MARK}-script"\n'}]}
INFRASTRUCTURE_SPEC = {"size": "large", "userData": {"password": f"{MARK}-password"}}

CHOOSY: dict[str, Any] = {
    "apiVersion": "apiextensions.k8s.io/v1",
    "kind": "CustomResourceDefinition",
    "metadata": {
        "name": "choosymachines.infrastructure.cluster.x-k8s.io",
        "labels": {"cluster.x-k8s.io/v1beta2": "v1beta1"},
    },
    "spec": {
        "group": "infrastructure.cluster.x-k8s.io",
        "scope": "Namespaced",
        "names": {"kind": "ChoosyMachine", "plural": "choosymachines"},
        "versions": [
            {
                "name": "v1beta1",
                "served": True,
                "storage": True,
                "schema": {
                    "openAPIV3Schema": {
                        "type": "object",
                        "properties": {
                            "spec": {
                                "type": "object",
                                "properties": {
                                    "pin": {"type": "string", "pattern": "^[0-9]+$"},
                                    "mode": {"type": "string", "enum": ["a", "b"]},
                                    "port": {"type": "integer"},
                                    "key": {
                                        "type": "string",
                                        "maxLength": 200,
                                        "x-kubernetes-validations": [
                                            {
                                                "rule": "self.startsWith('ssh-')",
                                                "messageExpression": "'no key: ' + self",
                                            }
                                        ],
                                    },
                                },
                            }
                        },
                    }
                },
            }
        ],
    },
}
"""A kind that refuses the credentials that it is given: the API server quotes them in its answer."""


def version_demanded(deletion: dict[str, Any]) -> int:
    return int(deletion["requestObject"]["preconditions"]["resourceVersion"])


@pytest.mark.contract("B4.8")
def test_what_an_embedded_spec_holds_is_reported_nowhere(
    own_control_plane: Callable[..., ControlPlane], monkeypatch: pytest.MonkeyPatch
) -> None:
    ours = ("5spot.finos.org", "scheduledmachines"), ("5spot.finos.org", "scheduledmachines/status")
    log_bodies(monkeypatch, *ours, ("cluster.x-k8s.io", "machines"))
    plane = own_control_plane()
    install(plane)
    api = plane.api
    plane.install_crds([CHOOSY])
    provider = ProviderKind(api, "Played")
    provider.install()
    namespace = make_namespace(api, "secrets")
    provider.create(namespace, active=True)
    embedded = {
        "bootstrapSpec": bootstrap(spec=BOOTSTRAP_SPEC),
        "infrastructureSpec": infrastructure(spec=INFRASTRUCTURE_SPEC),
    }
    rig = Rig(api, namespace, provider=provider)
    refused = Rig(api, namespace, "refused", provider=provider)
    with ManagerProcess(plane, "-vv") as manager:
        rig.create(**embedded)
        rig.wait_made()
        made = rig.child(INFRASTRUCTURE)
        assert made is not None
        assert made["spec"] == INFRASTRUCTURE_SPEC, "it was passed on, whole"

        # Refused by the schema, which quotes what it refuses.
        for field, value in (
            ("pin", f"{MARK}-pin"),
            ("mode", f"{MARK}-mode"),
            ("port", f"{MARK}-port"),
            ("key", f"{MARK}-key"),
        ):
            spec = {field: value}
            choosy = infrastructure(kind="ChoosyMachine", spec=spec)
            if refused.find() is None:
                refused.create(**{**embedded, "infrastructureSpec": choosy})
            else:
                path = "/spec/infrastructureSpec/spec"
                change = [{"op": "replace", "path": path, "value": spec}]
                api.patch(*MACHINE, "refused", namespace, change, how="json")
            eventually(lambda field=field: f"spec.{field}" in refused.status["message"], what=f"{field} is refused")  # type: ignore[misc]
            status = refused.wait_phase("Error", "MachineCreationFailed")
            assert "create choosymachines" in status["message"]
            assert "(hidden)" in status["message"]

        # Cover the other messages too: shutdown, template edits, replacement.
        rig.edit(infrastructureSpec=infrastructure(spec={**INFRASTRUCTURE_SPEC, "more": f"{MARK}-more"}))
        rig.wait_condition("UpToDate", "False")
        held = rig.hold_machine()["metadata"]
        rig.active(False)
        rig.wait_phase("ShuttingDown")
        seen = [manager.debug(view) for view in ("plans", "queues", "informers", "tasks")]
        rig.let_machine_go()
        rig.wait_phase("Inactive")
        eventually(lambda: len(rig.events()) >= 3 and refused.events("MachineCreationFailed"), what="events")
        told = {
            "log": manager.log.read_text(),
            "events": json.dumps(api.list("events.k8s.io/v1", "Event", namespace)),
            "status": json.dumps([s.status for s in (rig, refused)]),
            "debug": json.dumps([seen, [manager.debug(view) for view in ("plans", "queues", "informers", "tasks")]]),
            "metrics": json.dumps(list(manager.metrics())),
            "health": json.dumps([manager.health(path) for path in ("/readyz?verbose", "/healthz", "/health/status")]),
        }
    assert "choosymachines" in told["log"], "the refusals were logged"
    assert "choosymachines" in told["events"]
    assert [where for where, text in told.items() if MARK in text] == []

    # Also check the request bodies.
    bodies = [e for e in plane.audit() if e["user"]["username"] == MANAGER_USER and e["verb"] == "patch"]
    reports = [e for e in bodies if e["objectRef"].get("subresource") == "status"]
    assert len(reports) >= 6
    for event in reports:
        body = event["requestObject"]
        assert set(body) == {"metadata", "status"}
        assert set(body["metadata"]) == {"uid", "resourceVersion"}, "a patch that arrives late must fail"
    assert not [e for e in bodies if MARK in json.dumps(e)]
    # B5.2: a deletion conflicts if the manager has not yet seen that the finalizer was added or removed.
    deletions = select(plane.audit(), user=MANAGER_USER, verbs="delete", resource="machines")
    *conflicts, accepted = deletions
    assert [e["responseStatus"]["code"] for e in deletions] == [409] * len(conflicts) + [200]
    assert all(e["requestObject"]["preconditions"]["uid"] == held["uid"] for e in deletions), "never by name alone"
    assert all(version_demanded(e) < version_demanded(accepted) for e in conflicts), "only a change excuses a repeat"
