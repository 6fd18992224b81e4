"""Run ``fivespot unhook`` with the flags that were given."""

from __future__ import annotations

import sys
from functools import partial

import click

from fivespot.api import names
from fivespot.cli.shared.cluster.flags import FLEET_LIMIT, ClusterFlags
from fivespot.cli.shared.cluster.kinds import MACHINE
from fivespot.cli.shared.cluster.session import Session
from fivespot.cli.shared.console import warn
from fivespot.runtime import ApiError, Key, NotFoundError, Resource, merge_patch
from fivespot.views.wording import count, listed


def unhook(*, all_namespaces: bool, cluster: ClusterFlags) -> None:
    """Run the command with the flags that were given."""
    left = cluster.run(partial(_remove_hooks, all_namespaces=all_namespaces), limit=FLEET_LIMIT)
    sys.exit(int(left > 0))


async def _remove_hooks(session: Session, *, all_namespaces: bool) -> int:
    """Return the number of hooks that could not be removed."""
    resource = await session.resource(MACHINE)
    if resource is None:
        click.echo("Cluster API is not installed, so there is no hook")
        return 0
    machines = await session.objects(resource, None if all_namespaces else session.namespace, metadata_only=True)
    hooked = [machine.key for machine in machines if names.ANNOTATION_RECEIPT_HOOK in machine.head.annotations]
    removed = [key for key in hooked if await _remove_hook(session, resource, key)]
    where = "all namespaces" if all_namespaces else f"namespace {session.namespace}; -A takes all namespaces"
    click.echo(f"removed {count(len(removed), 'hook')} in {where}")

    running = (machine for machine in machines if not machine.head.deleting)
    if guarded := [str(machine.key) for machine in running if names.ANNOTATION_GUARD in machine.head.annotations]:
        warn(
            f"joined with a guard and still lent: {listed(guarded)}. Each host keeps the last stop time that it "
            "received, if any, which 'fivespot-host status' shows. If a manager still runs, it adds a hook when it "
            "deletes the Machine, so run this command again when that manager is gone"
        )
    return len(hooked) - len(removed)


async def _remove_hook(session: Session, resource: Resource, key: Key) -> bool:
    patch = merge_patch({"metadata": {"annotations": {names.ANNOTATION_RECEIPT_HOOK: None}}})
    try:
        await session.client.patch(resource, key, patch, field_manager="fivespot-unhook")
    except NotFoundError:
        return True
    except ApiError as error:
        warn(f"Machine {key} keeps its hook: {error.message}")
        return False
    click.echo(f"Machine {key} no longer waits for its guard; check that its server is free")
    return True
