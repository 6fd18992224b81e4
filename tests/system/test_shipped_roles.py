"""Shipped controllers have only their shipped roles in this project's tests and simulations."""

import asyncio
import os
import subprocess
import sys

import pytest

from fivespot.controllers import scheduledmachine
from fivespot.manager.options import CONTROLLERS, FLEET_CONTROLLERS, MESSAGES
from fivespot.runtime import ForbiddenError
from fivespot.runtime.manager import ControllerSettings
from fivespot.testing.clusterapi.workload import PODS
from support.shipped_roles import roles_of

LIST_PODS = """
import asyncio
from fivespot.testing.clusterapi.workload import PODS
from fivespot.testing.system import EmbeddedSystem
from fivespot.testing.virtual_time import run_virtual

async def main():
    async with EmbeddedSystem() as system, system.manager() as running:
        await asyncio.sleep(1)
        await running.manager.context.client.list(PODS)

run_virtual(main())
"""


async def may_list_pods(running):
    await asyncio.sleep(1)
    try:
        await running.manager.context.client.list(PODS)
    except ForbiddenError:
        return False
    return True


def test_every_controller_of_the_command_line_has_roles():
    assert [name for name in (*CONTROLLERS, *FLEET_CONTROLLERS, MESSAGES) if not roles_of(name)] == []


@pytest.mark.virtual_time
@pytest.mark.parametrize("dry_run", [False, True])
async def test_a_manager_is_restricted_once_it_has_a_shipped_controller(fivespot_cluster, dry_run):
    async with fivespot_cluster.manager(controllers=ControllerSettings(dry_run=dry_run)) as running:
        assert await may_list_pods(running)
        running.manager.add(scheduledmachine.build)
        assert not await may_list_pods(running)


@pytest.mark.virtual_time
async def test_another_manager_of_the_same_name_lifts_no_restriction(fivespot_cluster):
    async with fivespot_cluster.manager(scheduledmachine.build) as running:
        assert not await may_list_pods(running)
        async with fivespot_cluster.manager(), fivespot_cluster.manager(name="other") as other:
            assert not await may_list_pods(running)
            assert await may_list_pods(other)


@pytest.mark.long
@pytest.mark.parametrize(("module", "refused"), [("fivespot.testing", False), ("system.simulation.runner", True)])
def test_outside_pytest_the_simulations_are_restricted_and_the_library_is_not(module, refused):
    command = [sys.executable, "-c", f"import {module}{LIST_PODS}"]
    environment = os.environ | {"PYTHONPATH": os.pathsep.join(sys.path)}
    done = subprocess.run(command, env=environment, capture_output=True, text=True, check=False)
    assert (done.returncode != 0, "ForbiddenError" in done.stderr) == (refused, refused), done.stderr
