"""The job on a real API server: its objects, its flips, and the checks that a program did all of it and no more.

A Server names a Schedule. When that turns active, the program creates a Bootstrap, a Host and a Machine from the
Server's template, one after the other and owned by the Server, and patches their uids into its status. When the
Schedule turns inactive, it deletes them by uid and patches the status again. Patches carry the resourceVersion.

Every program caches Servers and Schedules without managedFields. It limits no rate, elects no leader and serves no
metrics. All verify the server's certificate and use one ServiceAccount. Only the program that applies and prunes its
children caches them too, and records an Event for each run that deletes some.
"""

from __future__ import annotations

import time
from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from datetime import datetime
from http import HTTPStatus
from typing import Any

from benchmarks._process import WAIT_TIMEOUT, MeasuredProcess
from controlplane import ControlPlane, select
from controlplane.audit import WRITES
from harness.wait import eventually

Json = dict[str, Any]

_GROUP = "peers.example.com"
_VERSION = f"{_GROUP}/v1"
_RBAC = "rbac.authorization.k8s.io"
_USER = "system:serviceaccount:default:peer"
_CHILDREN = ("Bootstrap", "Host", "Machine")
_NAMESPACES = [f"team-{number}" for number in range(10)]
_SINGLE = "single"
_SCHEDULE = "hours"
_TEMPLATE = {"image": "ubuntu-24.04", "size": "large", "userData": "x" * 200}
_PAUSE = 0.01
"""Seconds between flips of the single Server, in which its last patch reaches the program's cache."""
_STALLED = 60.0
"""Seconds without progress after which a program has failed."""


class JobNotDone(RuntimeError):
    """A program did something other than the job, so its figures mean nothing."""


class Job:
    """Servers in ten namespaces with a Schedule each, and a single Server with a Schedule of its own."""

    def __init__(self, plane: ControlPlane) -> None:
        self._plane = plane
        self._api = plane.api
        self._count = 0
        self._api.create_many(_rights())
        self.kubeconfig = plane.kubeconfig(
            plane.folder / "peer.kubeconfig", token=plane.service_account_token("default", "peer", seconds=86_400)
        )
        for namespace in [*_NAMESPACES, _SINGLE]:
            self._api.create({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": namespace}})
            self._api.create(_object("Schedule", _SCHEDULE, namespace, {}))
            self._set(namespace, active=False)
        self._api.create(_server(0, _SINGLE))

    @property
    def servers(self) -> int:
        """The number of all Servers, with the single one."""
        return self._count + 1

    def grow(self, count: int) -> None:
        """Create Servers until the ten namespaces hold ``count``."""
        numbers = range(self._count, count)
        self._api.create_many(_server(number, _NAMESPACES[number % len(_NAMESPACES)]) for number in numbers)
        self._count = count

    def wait_until_ready(self, process: MeasuredProcess) -> None:
        """Wait until a program has given every Server its condition."""

        def all_have_it() -> bool:
            process.wait_idle()
            return all("conditions" in server.get("status", {}) for server in self._api.list(_VERSION, "Server"))

        eventually(all_have_it, WAIT_TIMEOUT, what="Ready in every Server")

    def mark(self) -> int:
        """Return the current position in the audit log."""
        return self._plane.audit_log.mark()

    def check_no_writes(self, mark: int) -> None:
        """Raise JobNotDone if the program has written since a mark."""
        if writes := select(self._plane.audit(since=mark), user=_USER, verbs=WRITES):
            raise JobNotDone(f"{len(writes)} writes with nothing to do, the first to {writes[0]['requestURI']}")

    def flip_all(self, process: MeasuredProcess, *, active: bool) -> tuple[float, float, float]:
        """Flip the ten Schedules; return the program's CPU seconds, the wall seconds, and its requests per Server."""
        mark, before = self.mark(), process.cpu
        for namespace in _NAMESPACES:
            self._set(namespace, active=active)
        done, progressed = 0, time.monotonic()
        while done < self._count:
            # Reading the log takes CPU time from the program and the server, so it waits for a pause.
            process.wait_idle()
            cpu, events = process.cpu - before, self._plane.audit(since=mark)
            if (patched := len(_status_patches(events))) > done:
                done, progressed = patched, time.monotonic()
            elif process.ended or time.monotonic() - progressed > _STALLED:
                raise JobNotDone(f"it stopped after {done} of {self._count} Servers")
        requests = select(events, user=_USER)
        check_writes(requests, self._count, active=active)
        objects = {kind: self._api.list(_VERSION, kind) for kind in ("Server", *_CHILDREN)}
        check_objects(objects, _NAMESPACES if active else ())
        wall = max(_seconds(event, "stageTimestamp") for event in requests) - _verdict(events)
        return cpu, wall, len(requests) / self._count

    def first_create(self) -> float:
        """Flip the single Server on and off; return the milliseconds from the verdict to the first create.

        Both are the instants at which the API server received the request.
        """
        events = self._flip_single(active=True)
        self._flip_single(active=False)
        creations = [event for event in _job_writes(select(events, user=_USER)) if _verb(event) == "create"]
        return (min(map(_seconds, creations)) - _verdict(events)) * 1000

    def _flip_single(self, *, active: bool) -> list[Json]:
        time.sleep(_PAUSE)
        mark = self.mark()
        self._set(_SINGLE, active=active)

        def finished() -> list[Json]:
            time.sleep(_PAUSE)
            events = self._plane.audit(since=mark)
            return events if _status_patches(events) else []

        events = eventually(finished, _STALLED, what="a flip of the single Server", poll=0)
        check_writes(select(events, user=_USER), 1, active=active)
        return events

    def _set(self, namespace: str, *, active: bool) -> None:
        self._api.patch_status(_VERSION, "Schedule", _SCHEDULE, namespace, {"active": active})


@contextmanager
def new_job() -> Iterator[Job]:
    """Start an API server with the job's kinds. No garbage collector runs, so only the program deletes."""
    with ControlPlane(crds=_definitions(), install_crds=False, controller_manager=False) as plane:
        yield Job(plane)


def check_writes(requests: Sequence[Json], count: int, *, active: bool) -> None:
    """Raise JobNotDone unless the successful writes among the audit events are exactly those of a flip."""
    found = Counter(f"{_verb(event)} {event['objectRef']['resource']}" for event in _job_writes(requests))
    children = (f"{'create' if active else 'delete'} {_plural(kind)}" for kind in _CHILDREN)
    if found != dict.fromkeys([*children, "patch servers"], count):
        raise JobNotDone(f"the flip of {count} Servers took these writes: {dict(found)}")


def check_objects(objects: dict[str, list[Json]], active: Sequence[str]) -> None:
    """Raise JobNotDone unless the Servers of the active namespaces, and no others, have their children and status."""
    children = {(kind, *_key(child)): child for kind in _CHILDREN for child in objects[kind]}
    for server in objects["Server"]:
        namespace, name = _key(server)
        on, uids = namespace in active, {}
        for kind in _CHILDREN if on else ():
            child = children.pop((kind, namespace, name), {"metadata": {}})
            owners = [owner["uid"] for owner in child["metadata"].get("ownerReferences", ())]
            if child.get("spec") != server["spec"]["template"] or owners != [server["metadata"]["uid"]]:
                raise JobNotDone(f"the {kind} {namespace}/{name} is missing, or has the wrong spec or owner")
            uids[kind] = child["metadata"]["uid"]
        status = server.get("status", {})
        if (status.get("on", False), status.get("children", {})) != (on, uids):
            raise JobNotDone(f"the Server {namespace}/{name} has the wrong status: {status}")
    if children:
        raise JobNotDone(f"{len(children)} children are left over, such as {'/'.join(min(children))}")


def _job_writes(requests: Sequence[Json]) -> list[Json]:
    """Return the successful writes, except those of Events."""
    writes = [event for event in requests if event["verb"] in WRITES and event["responseStatus"]["code"] < 300]
    return [event for event in writes if event["objectRef"]["resource"] != "events"]


def _verb(event: Json) -> str:
    """Return the verb of a request. An apply that creates its object counts as a create."""
    return "create" if event["responseStatus"]["code"] == HTTPStatus.CREATED else str(event["verb"])


def _status_patches(events: list[Json]) -> list[Json]:
    return select(events, user=_USER, verbs="patch", resource="servers", code=200)


def _key(found: Json) -> tuple[str, str]:
    return found["metadata"]["namespace"], found["metadata"]["name"]


def _seconds(event: Json, stamp: str = "requestReceivedTimestamp") -> float:
    return datetime.fromisoformat(event[stamp]).timestamp()


def _verdict(events: list[Json]) -> float:
    return min(map(_seconds, select(events, verbs="patch", resource="schedules")))


def _plural(kind: str) -> str:
    return f"{kind.lower()}s"


def _object(kind: str, name: str, namespace: str, spec: Json) -> Json:
    return {"apiVersion": _VERSION, "kind": kind, "metadata": {"name": name, "namespace": namespace}, "spec": spec}


def _server(number: int, namespace: str) -> Json:
    return _object("Server", f"server-{number}", namespace, {"schedule": _SCHEDULE, "template": _TEMPLATE})


def _definitions() -> Iterator[Json]:
    def having(**properties: Json) -> Json:
        return {"type": "object", "properties": properties}

    text, flag = {"type": "string"}, {"type": "boolean"}
    texts = {"type": "object", "additionalProperties": text}
    number = {"type": "integer"}
    stated = dict.fromkeys(("type", "status", "reason", "message", "lastTransitionTime"), text)
    conditions = {"type": "array", "items": having(**stated, observedGeneration=number)}
    status = having(on=flag, children=texts, observedGeneration=number, conditions=conditions)
    schemas = {
        "Schedule": having(spec=having(), status=having(active=flag)),
        "Server": having(spec=having(schedule=text, template=texts), status=status),
    } | dict.fromkeys(_CHILDREN, having(spec=texts))
    for kind, schema in schemas.items():
        version = {"name": "v1", "served": True, "storage": True, "schema": {"openAPIV3Schema": schema}}
        yield {
            "apiVersion": "apiextensions.k8s.io/v1",
            "kind": "CustomResourceDefinition",
            "metadata": {"name": f"{_plural(kind)}.{_GROUP}"},
            "spec": {
                "group": _GROUP,
                "scope": "Namespaced",
                "names": {"kind": kind, "plural": _plural(kind)},
                "versions": [version | {"subresources": {"status": {}}}],
            },
        }


def _rights() -> list[Json]:
    account = {"name": "peer", "namespace": "default"}
    named = {"apiVersion": f"{_RBAC}/v1", "metadata": {"name": "peer"}}
    role = {"apiGroup": _RBAC, "kind": "ClusterRole", "name": "peer"}
    rules = [{"apiGroups": [_GROUP, "events.k8s.io"], "resources": ["*"], "verbs": ["*"]}]
    return [
        {"apiVersion": "v1", "kind": "ServiceAccount", "metadata": account},
        {**named, "kind": "ClusterRole", "rules": rules},
        {**named, "kind": "ClusterRoleBinding", "roleRef": role, "subjects": [{"kind": "ServiceAccount", **account}]},
    ]
