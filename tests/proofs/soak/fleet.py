"""The machines and managers of a soak."""

from __future__ import annotations

import base64
import json
import time
from collections.abc import Iterable
from contextlib import ExitStack
from typing import Final

import yaml

from harness import SERVICE_ACCOUNT, SYSTEM_NAMESPACE, ManagerProcess
from harness.wait import eventually
from support.environment import Environment
from support.machines import MACHINE, SCHEDULE, reference
from support.rig import Rig

__all__ = ["FOREIGN", "SCHEDULES", "SoakFleet"]

FOREIGN: Final = "foreign"
"""The schedule of a third party's kind, whose definition comes and goes."""
SCHEDULES: Final = ("first", "second", "third", FOREIGN)
_MANUAL: Final = (SCHEDULE[0], "ManualSchedule")


class SoakFleet:
    """Machines on four schedules, and two managers with the shipped rights and a token each.

    :ivar tokens: the manager for each token id of the audit log.
    """

    def __init__(self, environment: Environment, size: int, stack: ExitStack) -> None:
        self.plane, self.foreign_kind = environment.plane, environment.schedules
        self.namespace = environment.namespace("soak")
        self.active = dict.fromkeys(SCHEDULES, False)
        self.tokens: dict[str, str] = {}
        self._api = environment.api
        self._schedule_of = {f"machine-{number}": SCHEDULES[number % len(SCHEDULES)] for number in range(size)}
        self._changes: dict[str, list[tuple[float, bool]]] = {name: [] for name in SCHEDULES}
        self.wants = {machine: self._changes[schedule] for machine, schedule in self._schedule_of.items()}
        self._parts = Rig.on(environment, self.namespace).children
        self._secret = ""
        environment.manager.stop()
        self.managers = {name: self._manager(name) for name in ("a", "b")}
        self.rotate_tokens()
        for manager in self.managers.values():
            stack.enter_context(manager)
        self._create(environment)

    def leader(self) -> ManagerProcess:
        """Wait for a manager to lead."""
        managers = self.managers.values()
        return eventually(lambda: [m for m in managers if m.metrics()["fivespot_is_leader"]], 120, poll=1)[0]

    def flip(self, schedules: Iterable[str]) -> None:
        for name in schedules:
            active = self.active[name] = not self.active[name]
            self._changes[name].append((time.time(), active))
            if name == FOREIGN:
                self.foreign_kind.status(self.namespace, name, active=active)
            else:
                self._api.patch(*_MANUAL, name, self.namespace, {"spec": {"enabled": active}})

    def settle(self) -> None:
        """Wait until exactly the wanted machines exist, with all their parts, and every status says so.

        :raises AssertionError: they do not in time; it names what is missing or orphaned.
        """
        wanted = {machine for machine, schedule in self._schedule_of.items() if self.active[schedule]}

        def settled() -> bool:
            for each in self._api.list(*MACHINE, self.namespace):
                name, status = each["metadata"]["name"], each.get("status", {})
                expected = ("Active", True) if name in wanted else ("Inactive", False)
                assert (status.get("phase"), bool(status.get("ready"))) == expected, f"{name}: {status.get('message')}"
            for api_version, kind in self._parts:
                found = {each["metadata"]["name"] for each in self._api.list(api_version, kind, self.namespace)}
                assert found == wanted, f"{kind}: orphaned {found - wanted}, missing {wanted - found}"
            return True

        # Listing a large fleet often would take more CPU than running it.
        size = len(self.wants)
        eventually(settled, 300 + size, what="the machines follow their schedules", poll=2 + size / 100)

    def rotate_tokens(self) -> None:
        """Give the managers new tokens as the kubelet does, and revoke the old ones."""
        old, self._secret = self._secret, f"tokens-{len(self.tokens)}"
        secret = {"apiVersion": "v1", "kind": "Secret"}
        self._api.create({**secret, "metadata": {"name": self._secret, "namespace": SYSTEM_NAMESPACE}})
        path = f"/api/v1/namespaces/{SYSTEM_NAMESPACE}/serviceaccounts/{SERVICE_ACCOUNT}/token"
        request = {"spec": {"expirationSeconds": 86_400, "boundObjectRef": {**secret, "name": self._secret}}}
        for name in self.managers:
            token = self._api.request("POST", path, request)["status"]["token"]
            claims = json.loads(base64.urlsafe_b64decode(token.split(".")[1] + "=="))
            self.tokens[f"JTI={claims['jti']}"] = name
            new = self.plane.folder / f"{name}.new"
            new.write_text(token)
            new.replace(new.with_suffix(".token"))
        if old:
            self._api.delete("v1", "Secret", old, SYSTEM_NAMESPACE)

    def _manager(self, name: str) -> ManagerProcess:
        path = self.plane.kubeconfig(self.plane.folder / f"{name}.kubeconfig", namespace=SYSTEM_NAMESPACE)
        config = yaml.safe_load(path.read_text())
        config["users"][0]["user"] = {"tokenFile": f"{name}.token"}
        path.write_text(yaml.safe_dump(config))
        arguments = ("--enable-leader-election", "--require-admission-policy")
        return ManagerProcess(self.plane, *arguments, kubeconfig=path, environment={"POD_NAME": name})

    def _create(self, environment: Environment) -> None:
        self.foreign_kind.create(self.namespace, FOREIGN, active=False)
        references = {FOREIGN: self.foreign_kind.reference(FOREIGN)}
        for name in SCHEDULES[:-1]:
            body = {"metadata": {"name": name, "namespace": self.namespace}, "spec": {"enabled": False}}
            self._api.create({"apiVersion": _MANUAL[0], "kind": _MANUAL[1], **body})
            references[name] = reference(kind=_MANUAL[1], name=name)
        for machine, schedule in self._schedule_of.items():
            self._api.create(Rig.on(environment, self.namespace, machine).body(schedule=references[schedule]))
