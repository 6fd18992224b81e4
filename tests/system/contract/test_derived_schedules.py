"""C6, C11: composites and mirrors under the shipped rights, and the specs that the API server refuses."""

from __future__ import annotations

import re

import pytest

from controlplane import Api, ApiError
from support import make_namespace
from support.machines import reference
from support.refused_specs import MISTAKES
from support.rig import Rig
from support.schedule_kinds import COMPOSITE, MANUAL, body, composite, grant, mirror, switch, wait_state


@pytest.mark.contract("C6", "C11")
def test_a_machine_follows_a_composite_of_a_granted_mirror_and_a_foreign_kind(rig: Rig) -> None:
    api, namespace = rig.api, rig.namespace
    owner = make_namespace(api, "calendars", cluster=None)
    source = switch(f"{owner}/source", True)
    image, allowed = mirror(f"{namespace}/image", source), grant(source, namespace)
    it = composite(f"{namespace}/it", all=[image], none=[body(rig.provider.kind, "hours", {})])
    api.create_many([source, image, it])
    rig.create(schedule=reference(kind=COMPOSITE, name="it"))
    wait_state(api, image, False, "False", "NotGranted")
    api.create(allowed)
    rig.wait_made()
    api.delete(allowed["apiVersion"], allowed["kind"], "grant", owner)
    wait_state(api, it, True, "False", "MemberUnresolved", words="MirroredSchedule/image is not Ready")
    api.patch(source["apiVersion"], MANUAL, "source", owner, {"spec": {"enabled": False}})
    wait_state(api, source, False, "True", "Disabled")
    rig.wait_condition("SpotScheduleResolved", "False")
    rig.wait_phase("Active")
    # The other member decides alone.
    rig.active(True)
    rig.wait_gone()
    wait_state(api, image, True, "False", "NotGranted")
    api.delete("v1", "Namespace", owner)


@pytest.mark.contract("C10")
def test_common_mistakes_are_refused_with_their_remedies(api: Api, namespace: str) -> None:
    for kind, spec, message in MISTAKES:
        with pytest.raises(ApiError, match=re.escape(message)):
            api.create(body(kind, f"{namespace}/wrong", spec), dry_run=True)
