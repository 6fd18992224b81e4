"""Notes guarded servers whose kubelet offers all of their process ids to jobs. The join itself reserves memory.

The Node cannot tell: its allocatable has no process ids, and it exists only while the server is lent.
"""

from __future__ import annotations

import json
import re
import shlex
from collections import defaultdict
from collections.abc import Iterable, Mapping
from typing import Any, Final, NamedTuple

from fivespot.lending.child_kinds import KUBEADM_CONFIG
from fivespot.lending.guard_marks import guard_problem
from fivespot.lending.kinds import SETS
from fivespot.lending.status import items_at, mapping_at, value_at
from fivespot.runtime import Key, Object
from fivespot.views.reader import set_of

from .findings import CheckResult

_SUGGESTED: Final = "pid=4096"
_FLAG: Final = "system-reserved"
_KUBEADM_ARGUMENTS: Final = ("joinConfiguration", "nodeRegistration", "kubeletExtraArgs")
_IN_ARGUMENT: Final = re.compile(r"""--(system-reserved|kube-reserved)[= ]["']?([^\s"']*)""")
_IN_FLAG: Final = re.compile(r"\bpid=[0.]*[1-9]")
_IN_FILE: Final = re.compile(r"\bpid\b(?!\.)")
"""Finds the key in YAML, JSON and a JSON patch, but not the eviction threshold ``pid.available``."""

_Path = tuple[str | int, ...]


class _Flag(NamedTuple):
    """A flag of the kubelet, and the text of the bootstrap spec that has it.

    :param end: the offset in ``text`` at which ``value`` ends.
    """

    name: str
    value: str
    path: _Path
    text: str
    end: int


def note_missing_reservations(machines: Iterable[Object], sets: Mapping[Key, Object], result: CheckResult) -> None:
    """Add a note for each set, and for each machine without one."""
    by_edited: defaultdict[tuple[Key, bool], dict[str, Mapping[str, Any]]] = defaultdict(dict)
    for machine in machines:
        spec = mapping_at(machine.decode(truncate=True), "spec")
        guarded = value_at(spec, "handback", "enforceOnHost") is True and not guard_problem(spec)
        if guarded and not machine.head.deleting and not _reserves(spec["bootstrapSpec"]):
            owner = set_of(machine)
            by_edited[owner if owner.name else machine.key, bool(owner.name)][machine.key.name] = spec["bootstrapSpec"]
    for (key, is_set), bootstraps in by_edited.items():
        if is_set:
            steps = _steps_for_set(sets[key], bootstraps) if key in sets else []
        else:
            steps = [_step(bootstraps[key.name], ("spec", "bootstrapSpec", "spec"))]
        subject = f"{key.namespace}/{SETS.label(key.name)}" if is_set else str(key)
        edited = f"{'sms' if is_set else 'sm'}/{key.name}"
        patch = shlex.quote(json.dumps(steps, separators=(",", ":")))
        result.note(
            "NoReservation",
            f"the spec of {subject} reserves no process ids for the owner, so jobs can keep the owner's programs from "
            "starting. A reservation that is set elsewhere, as in the cluster's kubelet-config or a k0s profile, "
            "cannot be seen here.",
            f"Give the kubelet's --{_FLAG} what the owner needs, also in your manifest. It applies from the next "
            f"opening on{':' if steps else '.'}",
            f"kubectl -n {key.namespace} patch {edited} --type=json -p {patch}" if steps else "",
        )


def _reserves(bootstrap: Mapping[str, Any]) -> bool:
    contents = (str(value_at(file, "content")) for file in items_at(bootstrap, "spec", "files"))
    return any(_IN_FLAG.search(flag.value) for flag in _flags(bootstrap)) or any(
        _IN_FILE.search(content) for content in contents if "systemReserved" in content or "kubeReserved" in content
    )


def _arguments_path(bootstrap: Mapping[str, Any]) -> tuple[str, ...]:
    return _KUBEADM_ARGUMENTS if bootstrap["kind"] == KUBEADM_CONFIG else ("args",)


def _flags(bootstrap: Mapping[str, Any]) -> list[_Flag]:
    """Return the flags that reserve something, in the order of the spec."""
    path = _arguments_path(bootstrap)
    arguments = value_at(bootstrap, "spec", *path)
    listed = list(enumerate(items_at(bootstrap, "spec", *path)))
    if bootstrap["kind"] != KUBEADM_CONFIG:
        return [
            _Flag(found[1], found[2], (*path, index), found.string, found.end())
            for index, argument in listed
            for found in _IN_ARGUMENT.finditer(str(argument))
        ]
    # v1beta1 has a map, and v1beta2 a list of names and values.
    entries: list[tuple[object, object, _Path]]
    if isinstance(arguments, Mapping):
        entries = [(name, value, (*path, name)) for name, value in arguments.items()]
    else:
        entries = [(value_at(each, "name"), value_at(each, "value"), (*path, index, "value")) for index, each in listed]
    return [
        _Flag(str(name), value, at, value, len(value))
        for name, value, at in entries
        if name in (_FLAG, "kube-reserved") and isinstance(value, str)
    ]


def _steps_for_set(owner: Object, bootstraps: Mapping[str, Mapping[str, Any]]) -> list[dict[str, Any]]:
    """Return a step for the template, and one for each host whose own entry would override that."""
    spec = mapping_at(owner.decode(truncate=True), "spec")
    template = mapping_at(spec, "template", "spec", "bootstrapSpec")
    steps = {}
    for index, host in enumerate(items_at(spec, "hosts")):
        member = bootstraps.get(value_at(host, "name"))
        if member is None or member["kind"] != template.get("kind"):
            continue
        own = {**template, "spec": mapping_at(host, "bootstrap")}
        replaces_list = isinstance(value_at(own, "spec", *_arguments_path(own)), list)
        if replaces_list or any(flag.name == _FLAG for flag in _flags(own)):
            step = _step(own, ("spec", "hosts", index, "bootstrap"))
        else:
            step = _step(template, ("spec", "template", "spec", "bootstrapSpec", "spec"))
        steps[step["path"]] = step
    return list(steps.values())


def _step(bootstrap: Mapping[str, Any], base: _Path) -> dict[str, Any]:
    """Return the step of a JSON patch that completes the reservation, and keeps all other arguments."""
    # The kubelet takes only the last of two such flags, so one that exists is extended.
    if given := [flag for flag in _flags(bootstrap) if flag.name == _FLAG]:
        flag = given[-1]
        more = "" if _IN_FLAG.search(flag.value) else f",{_SUGGESTED}" if flag.value else _SUGGESTED
        text = f"{flag.text[: flag.end]}{more}{flag.text[flag.end :]}"
        return _operation("replace", (*base, *flag.path), text)
    path = _arguments_path(bootstrap)
    value: object
    if bootstrap["kind"] != KUBEADM_CONFIG:
        path, value = (*path, "-"), f"--kubelet-extra-args=--{_FLAG}={_SUGGESTED}"
    elif bootstrap["apiVersion"].endswith("/v1beta1"):
        path, value = (*path, _FLAG), _SUGGESTED
    else:
        path, value = (*path, "-"), {"name": _FLAG, "value": _SUGGESTED}
    # A patch creates no parents.
    while path and value_at(bootstrap, "spec", *path[:-1]) is None:
        path, value = path[:-1], [value] if path[-1] == "-" else {path[-1]: value}
    return _operation("add", (*base, *path), value)


def _operation(name: str, path: _Path, value: object) -> dict[str, Any]:
    return {"op": name, "path": "".join(f"/{part}" for part in path), "value": value}
