"""Runs the checks, each by itself: one that fails or hangs does not keep the others from running."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Collection
from datetime import timedelta
from typing import Final

from fivespot.cli.shared.cluster.session import Session
from fivespot.runtime import ApiError, ConfigError, TransportError
from fivespot.runtime.errors import ProtocolError
from fivespot.views.checks.findings import CheckResult
from fivespot.views.checks.objects import check_machines, check_providers
from fivespot.views.concurrency import map_concurrently

from .access import check_policies, check_rights
from .add_ons import check_add_ons
from .clusters import check_clusters
from .coverage import check_namespaces
from .definitions import check_crds, check_versions, is_installed
from .endpoints import check_endpoints
from .hosts import check_hosts
from .installation import Installation
from .keys import check_keys
from .leaders import check_clock, check_manager
from .leftovers import check_finalizers, check_orphans
from .messages import check_messages
from .takeover import check_surplus, check_takeover
from .verdicts import check_verdicts

_CHECKS: Final[dict[str, Callable[[Installation, CheckResult], Awaitable[None]]]] = {
    "versions": check_versions,
    "crds": check_crds,
    "takeover": check_takeover,
    "manager": check_manager,
    "namespaces": check_namespaces,
    "rights": check_rights,
    "surplus": check_surplus,
    "policies": check_policies,
    "clock": check_clock,
    "messages": check_messages,
    "endpoints": check_endpoints,
    "providers": check_providers,
    "verdicts": check_verdicts,
    "clusters": check_clusters,
    "keys": check_keys,
    "hosts": check_hosts,
    "add-ons": check_add_ons,
    "machines": check_machines,
    "orphans": check_orphans,
    "finalizers": check_finalizers,
}
CHECK_NAMES: Final = tuple(_CHECKS)
"""Causes come before their symptoms."""
_NOT_EMBEDDED: Final = {
    "takeover": "the embedded API server runs no Deployments",
    "manager": "the embedded API server runs no Deployments",
    "namespaces": "the embedded API server runs no Deployments",
    "messages": "the embedded API server runs no Deployments",
    "endpoints": "the embedded API server runs no Deployments",
    "rights": "the embedded API server has no RBAC",
    "surplus": "the embedded API server has no RBAC",
    "policies": "the embedded API server has no admission policies",
    "clock": "the embedded API server has a clock of its own",
}
_WITHOUT_INSTALLATION: Final = ("versions", "crds", "takeover")
_LIMIT: Final = 120.0


async def run_checks(
    session: Session,
    names: Collection[str],
    account: str | None,
    stuck_after: timedelta,
    step: Callable[[str], None],
    up_within: timedelta | None = None,
) -> list[CheckResult]:
    """Run the named checks, several at a time; the findings of each are sorted by severity.

    :param account: ``NAMESPACE/NAME`` of the manager's ServiceAccount, in place of those of its Deployments.
    :param step: receives the progress.
    """
    installation = Installation(session, await session.now(), account, stuck_after, up_within)
    embedded = await installation.is_embedded()
    results = [CheckResult(name) for name in CHECK_NAMES if name in names]
    # Without the check of the definitions, nothing would name the cause of what is skipped.
    installed = "crds" not in names or await is_installed(installation)
    running: list[str] = []

    async def run(result: CheckResult) -> None:
        if not installed and result.name not in _WITHOUT_INSTALLATION:
            result.skipped("fivespot is not installed")
        elif embedded and result.name in _NOT_EMBEDDED:
            result.skipped(_NOT_EMBEDDED[result.name])
        else:
            running.append(result.name)
            step(f"checking {running[0]}")
            await _run_check(installation, result)
            running.remove(result.name)
            if running:
                step(f"checking {running[0]}")

    await map_concurrently(run, results)
    return results


async def _run_check(installation: Installation, result: CheckResult) -> None:
    try:
        async with asyncio.timeout(_LIMIT):
            await _CHECKS[result.name](installation, result)
    except (ApiError, ProtocolError, TransportError) as error:
        result.unreadable(error)
    except ConfigError as error:
        result.skipped(str(error))
    except TimeoutError:
        result.error("ReadFailed", f"not done after {_LIMIT:g} s", "Check the API server, or narrow it with -n.")
    result.findings.sort(key=lambda finding: -finding.severity)
