"""The administrator's settings of the access to workload clusters."""

from __future__ import annotations

from dataclasses import dataclass

from fivespot.api import names


@dataclass(frozen=True, slots=True, kw_only=True)
class WorkloadSettings:
    """Where access is on, and what it may reach.

    :param namespaces: of the management cluster; Secrets are read only there.
    :param servers: what a kubeconfig may name besides its Cluster's endpoint, as ``https://host:port/path``.
    :param kata_namespaces: of the workload clusters; ``spec.kata`` reads only from them.
    :param capi_version: as the machine controller has it, so that both share one informer of Machines.
    """

    namespaces: tuple[str, ...]
    servers: tuple[str, ...] = ()
    kata_namespaces: tuple[str, ...] = (names.SYSTEM_NAMESPACE,)
    capi_version: str | None = None
