"""``fivespot confirm``: an operator says of one hand-back that the server is free."""

from __future__ import annotations

from functools import partial

import click

from fivespot.api import names
from fivespot.cli.cluster.flags import ClusterFlags
from fivespot.cli.cluster.kinds import OPTIONAL_KINDS
from fivespot.cli.cluster.session import Session
from fivespot.cli.cluster.targets import read_target
from fivespot.lending.host_status import UnconfirmedHandback
from fivespot.runtime import ConfigError, Object, merge_patch
from fivespot.views.summaries import summarize_machine
from fivespot.views.wording import server_of_handback


def confirm(*, name: str, uid: str | None, cluster: ClusterFlags) -> None:
    """Run the command with the flags that were given."""
    click.echo(cluster.run(partial(_confirm, name=name, uid=uid)))


async def _confirm(session: Session, name: str, uid: str | None) -> str:
    target, machine = await read_target(session, name, also=OPTIONAL_KINDS.values())
    if not target.is_machine:
        raise ConfigError(f"{name} is no {names.KIND}: check and confirm each server by itself")
    handback = _chosen_handback(machine, uid)
    # The patch needs no version: on any later state of the object, the uid still means this hand-back or none.
    patch = merge_patch({"metadata": {"annotations": {names.ANNOTATION_CONFIRMED: handback.machine_uid}}})
    await session.client.patch(target.resource, target.key, patch, field_manager="fivespot-confirm")
    return f"{target.key}: {server_of_handback(handback)} is confirmed to be free (Machine {handback.machine_uid})"


def _chosen_handback(machine: Object, uid: str | None) -> UnconfirmedHandback:
    """Return the one hand-back that the user means. :raises ConfigError: there is none, or there are several."""
    handbacks = {handback.machine_uid: handback for handback in summarize_machine(machine).status.unconfirmed}
    if not handbacks:
        raise ConfigError(f"{machine.key} has no hand-back to confirm; fivespot why {machine.key} shows its state")
    if uid is None and len(handbacks) == 1:
        [uid] = handbacks
    if uid is None or uid not in handbacks:
        choices = " or ".join(f"--uid {each.machine_uid} for {server_of_handback(each)}" for each in handbacks.values())
        raise ConfigError(f"{machine.key}: name a hand-back that is not confirmed, with {choices}")
    # The annotation holds one uid, so a second confirmation would erase one that the controller has not read yet.
    earlier = machine.head.annotations.get(names.ANNOTATION_CONFIRMED)
    if earlier != uid and earlier in handbacks:
        raise ConfigError(f"{machine.key}: no manager has recorded the last confirmation yet; try again when one has")
    return handbacks[uid]
