"""Reads fields and flags from a bootstrap spec that no schema has checked, so any field may have any type. Pure."""

from __future__ import annotations

import posixpath
import re
from collections.abc import Mapping
from typing import Any


def k0s_flag_values(spec: Mapping[str, Any], flag: str) -> list[str]:
    """Return each value that a K0sWorkerConfig gives a flag of k0s or of its kubelet."""
    # k0smotron joins the arguments into one line. The kubelet's own flags are inside --kubelet-extra-args.
    line = " ".join(map(str, as_list(spec.get("args"))))
    return re.findall(rf"""--{flag}[=\s]["'\s]*([^"'\s]*)""", line)


def kubeadm_flags(spec: Mapping[str, Any]) -> dict[str, object]:
    """Return the flags that a KubeadmConfig gives the kubelet."""
    # v1beta1 has a map, and v1beta2 a list of names and values.
    arguments = field_at(spec, "joinConfiguration.nodeRegistration.kubeletExtraArgs")
    if isinstance(arguments, Mapping):
        return dict(arguments)
    return {str(field_at(each, "name")): field_at(each, "value") for each in as_list(arguments)}


def normal_path(value: object) -> str:
    """Return one spelling for a path or a socket's URL."""
    path = posixpath.normpath("/" + str(value).removeprefix("unix://").lstrip("/"))
    return path.removeprefix("/var") if path.startswith("/var/run/") else path


def field_at(value: object, dotted_name: str) -> object:
    """Return a nested field, or None."""
    for name in dotted_name.split("."):
        value = value.get(name) if isinstance(value, Mapping) else None
    return value


def as_list(value: object) -> list[object]:
    """Return a list as it is, and an empty one for anything else."""
    return value if isinstance(value, list) else []
