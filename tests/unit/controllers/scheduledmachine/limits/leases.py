"""The leader's Lease, with the administrator's stop on it."""

from __future__ import annotations

import json
from typing import Any

from fivespot.api import names
from fivespot.runtime import Object


def lease(stop: str | None = None, **metadata: Any) -> Object:
    annotations = {} if stop is None else {names.ANNOTATION_STOP: stop}
    body = {
        "apiVersion": "coordination.k8s.io/v1",
        "kind": "Lease",
        "metadata": {
            "name": "5spot-leader",
            "namespace": "5spot-system",
            "resourceVersion": "5",
            "uid": "u",
            "annotations": annotations,
            **metadata,
        },
    }
    return Object.parse(json.dumps(body).encode())
