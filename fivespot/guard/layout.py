"""Reads from a bootstrap spec where the runtime and the kubelet have their files. Pure."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final

from .spec_fields import field_at, k0s_flag_values, kubeadm_flags, normal_path

_KUBEADM_FLAGS: Final = {"container-runtime-endpoint": "socket", "root-dir": "root-dir", "cert-dir": "cert-dir"}
_K0S_FLAGS: Final = {"cri-socket": "socket", "data-dir": "data-dir", "kubelet-root-dir": "root-dir", **_KUBEADM_FLAGS}
"""The name of the script's setting for each flag. A flag of the kubelet comes last, and overrides that of k0s."""


def layout_settings(distribution: str, spec: Mapping[str, Any]) -> dict[str, str]:
    """Return the paths that a spec sets, by the names that ``host/settings.sh`` has for them."""
    paths = _k0s_paths(spec) if distribution == "k0s" else _kubeadm_paths(spec)
    return {name: normal_path(path) for name, path in paths if path}


def _kubeadm_paths(spec: Mapping[str, Any]) -> list[tuple[str, object]]:
    flags = kubeadm_flags(spec)
    return [
        ("socket", field_at(spec, "joinConfiguration.nodeRegistration.criSocket")),
        ("ca-file", field_at(spec, "joinConfiguration.caCertPath")),
        *((name, flags.get(flag)) for flag, name in _KUBEADM_FLAGS.items()),
    ]


def _k0s_paths(spec: Mapping[str, Any]) -> list[tuple[str, object]]:
    working_folder = spec.get("workingDir")
    return [
        ("k0s-dir", spec.get("k0sInstallDir")),
        ("token-file", working_folder and f"{working_folder}/k0s.token"),
        # The kubelet's own --root-dir does not move the certificate, which k0s gets before it starts a kubelet.
        ("cert-dir", k0s_flag_values(spec, "root-dir") and f"{_k0s_kubelet_folder(spec)}/pki"),
        *(
            (name, value.removeprefix("remote:"))
            for flag, name in _K0S_FLAGS.items()
            for value in k0s_flag_values(spec, flag)
        ),
    ]


def _k0s_kubelet_folder(spec: Mapping[str, Any]) -> str:
    """Return the folder that k0s itself takes for the kubelet's. Of a repeated flag, the last counts."""
    data_folder = ["/var/lib/k0s", *k0s_flag_values(spec, "data-dir")][-1]
    return [f"{data_folder}/kubelet", *k0s_flag_values(spec, "kubelet-root-dir")][-1]
