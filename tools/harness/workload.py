"""Turns on the access to workload clusters on a real control plane, as the chart does."""

from __future__ import annotations

import json
from datetime import UTC, datetime, timedelta

from controlplane import ControlPlane
from fivespot.api import names
from fivespot.controllers.workload.admission import TAKES_EFFECT, rule_id
from release.chart import render

from .wait import eventually

_POLICY = ("admissionregistration.k8s.io/v1", "ValidatingAdmissionPolicy")


def allow_access(plane: ControlPlane, namespace: str) -> str:
    """Apply roles and policy for the shipped account, and wait until new objects count as admitted.

    The manager needs ``--workload-namespaces`` as well.

    :returns: the value of the annotation that admits an older object.
    """
    items = render({"workloadAccess": {"namespaces": [namespace]}})["workload-access"]
    plane.kubectl(
        "apply", "--server-side", "-f", "-", stdin=json.dumps({"apiVersion": "v1", "kind": "List", "items": items})
    )
    name = names.ACCESS_POLICY_PREFIX + namespace
    parts = [plane.api.get(_POLICY[0], kind, name)["metadata"] for kind in (_POLICY[1], f"{_POLICY[1]}Binding")]
    since = max(datetime.fromisoformat(part["creationTimestamp"]) for part in parts) + TAKES_EFFECT
    eventually(lambda: datetime.now(UTC) > since + timedelta(seconds=0.1), what="the policy counts")
    return rule_id(*(part["uid"] for part in parts))
