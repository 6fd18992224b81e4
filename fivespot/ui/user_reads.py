"""Reads what only a page with a user's rights may see: the Leases of the manager and Cluster API, and the Nodes."""

from __future__ import annotations

import asyncio
from typing import Final

from fivespot.runtime import Client, Clock, FivespotError
from fivespot.views.leaders import NO_LAPSE, Leaders, lapsed, read_leases
from fivespot.views.leftover_nodes import NO_LEFTOVERS, LeftoverNodes, read_leftover_nodes

_TIMEOUT: Final = 5.0
"""Seconds for which the review of the rows waits for an answer."""


async def read_leaders(client: Client, clock: Clock) -> Leaders:
    """Find out whether the manager or Cluster API has stopped. Without an answer, neither counts as stopped."""
    try:
        async with asyncio.timeout(_TIMEOUT):
            return lapsed(await read_leases(client), clock.now())
    except (FivespotError, TimeoutError):
        return NO_LAPSE


async def read_leftovers(client: Client) -> LeftoverNodes:
    """Find the Nodes that joins have left. Without an answer there are none."""
    try:
        async with asyncio.timeout(_TIMEOUT):
            return await read_leftover_nodes(client, None)
    except (FivespotError, TimeoutError):
        return NO_LEFTOVERS
