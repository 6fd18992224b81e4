"""Adds the access to workload clusters, and the controllers that use it, to a manager."""

from __future__ import annotations

from functools import partial

from fivespot.runtime import Manager
from fivespot.runtime.client import connect_untrusted

from . import emergency, reconciler
from .access import WorkloadAccess
from .links import Connect
from .settings import WorkloadSettings


def add_controllers(manager: Manager, settings: WorkloadSettings, connect: Connect | None = None) -> WorkloadAccess:
    """Turn access on.

    :param connect: makes the connection of a kubeconfig; tests pass one that needs no network.
    """
    context = manager.context
    connect = connect or partial(connect_untrusted, clock=context.clock, offload=context.offload)
    access = WorkloadAccess(manager, settings, connect)
    manager.add_runnable("workload access", access.run, leader_only=True)
    manager.add(lambda _: reconciler.build(access))
    manager.add(lambda _: emergency.build(access))
    return access
