"""Reads the Leases of the manager and Cluster API, for a page that has a user's rights."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from datetime import datetime
from typing import Final

from fivespot.runtime import Client, FivespotError
from fivespot.views.leaders import NO_LAPSE, Leaders, lapsed, read_leases

_TIMEOUT: Final = 5.0
"""Seconds for which the review of the rows waits for the Leases."""


async def read_leaders(client: Client, server_now: Callable[[], Awaitable[datetime]] | None = None) -> Leaders:
    """Find out whether the manager or Cluster API has stopped. Without an answer, neither counts as stopped."""
    try:
        async with asyncio.timeout(_TIMEOUT):
            leases = await read_leases(client)
            leaders = lapsed(leases, client.clock.now())
            if leaders == NO_LAPSE or server_now is None:
                return leaders
            # This computer's clock may be fast.
            return lapsed(leases, await server_now())
    except (FivespotError, TimeoutError):
        return NO_LAPSE
