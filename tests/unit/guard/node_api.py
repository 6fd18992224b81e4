"""What curl gets from an API server that has at most one Node."""

from __future__ import annotations

import json
from collections.abc import Callable
from datetime import UTC, datetime
from email.utils import formatdate
from typing import Any

from fivespot.api import names
from fivespot.contract.guard import Receipt, read_receipt

from .stand_ins import Result

SERVER = "https://api.example.com:6443"
MACHINE_ID = "5f" * 16


class NodeApi:
    def __init__(self, now: Callable[[], int]) -> None:
        self._now = now
        self.node_name = "rack7-night.10"
        self.node: dict[str, Any] | None = None
        self.fault: Result | None = None
        """What every request ends in instead."""
        self.request_times: list[int] = []

    def register(self, *, uid: str = "0a-1b", age: int = 0, machine_id: str = MACHINE_ID) -> None:
        created = f"{datetime.fromtimestamp(self._now() - age, UTC):%FT%TZ}"
        self.node = {
            "metadata": {"uid": uid, "creationTimestamp": created, "labels": {}},
            "spec": {},
            "status": {"nodeInfo": {"machineID": machine_id}, "conditions": []},
        }

    def label(self, value: object) -> None:
        self.node["metadata"]["labels"][names.LABEL_STOP_AT] = str(value)

    @property
    def receipt(self) -> Receipt | None:
        for condition in self.node["status"]["conditions"]:
            if condition["type"] == "Ready" and condition["status"] == "False":
                return read_receipt(condition["message"])
        return None

    def curl(self, *arguments: str) -> Result:
        self.request_times.append(self._now())
        if self.fault is not None:
            return self.fault
        url = f"{SERVER}/api/v1/nodes/{self.node_name}{'/status' if 'PATCH' in arguments else ''}?pretty=true"
        if url not in arguments:
            return self.answer(403, {"kind": "Status"})
        if self.node is None:
            return self.answer(404, {"kind": "Status", "details": {"kind": "nodes"}})
        if "PATCH" in arguments:
            patch = json.loads(arguments[arguments.index("--data") + 1])
            uid = self.node["metadata"]["uid"]
            if patch.get("metadata", {}).get("uid", uid) != uid:
                return self.answer(422, {"kind": "Status"})
            self.node["status"].update(patch["status"])
        return self.answer(200, self.node)

    def answer(self, code: int, body: object) -> Result:
        date = formatdate(self._now(), usegmt=True)
        return Result(f"HTTP/2 {code} \r\ndate: {date}\r\n\r\n{json.dumps(body, indent=2)}")
