"""Helpers that run the manager against a control plane, for tests and benchmarks."""

from .manager import (
    FLEET_ACCOUNT,
    MANAGER_USER,
    MANIFESTS,
    SERVICE_ACCOUNT,
    SYSTEM_NAMESPACE,
    ManagerProcess,
    install,
    install_for,
)

__all__ = [
    "FLEET_ACCOUNT",
    "MANAGER_USER",
    "MANIFESTS",
    "SERVICE_ACCOUNT",
    "SYSTEM_NAMESPACE",
    "ManagerProcess",
    "install",
    "install_for",
]
