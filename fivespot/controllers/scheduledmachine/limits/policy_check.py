"""Periodic check that the admission policies are in force. Without them, users can bypass RBAC unnoticed."""

from __future__ import annotations

import asyncio
from collections.abc import Mapping, Sequence
from typing import Any, Final

import structlog

from fivespot.api import names
from fivespot.controllers.policies import BINDINGS, POLICIES, named_users, unbound_reason, unnamed_reason
from fivespot.runtime import ApiError, Client, ForbiddenError, Key, NotFoundError, Resource, TransportError
from fivespot.runtime.client.identity import user_name
from fivespot.runtime.clock import Clock
from fivespot.runtime.errors import NotServedError, ProtocolError

from .restrictions import Restrictions

_INTERVAL: Final = 60.0
_WHILE_UNBOUND: Final = 5.0
_REMINDER: Final = 3600.0
"""Seconds after which an unchanged problem is logged again."""

_log = structlog.get_logger("fivespot.scheduledmachine")


class PolicyCheck:
    """A runnable that keeps :class:`Restrictions` informed about the admission policies.

    :param whole_cluster: as :func:`unbound_reason` takes it.
    :param policies: their names. One that ends in ``-controller`` has to name the manager's own account.
    """

    def __init__(
        self,
        client: Client,
        clock: Clock,
        restrictions: Restrictions,
        *,
        whole_cluster: bool,
        policies: Sequence[str] = names.ADMISSION_POLICIES,
    ) -> None:
        self._policies = policies
        self._client = client
        self._clock = clock
        self._restrictions = restrictions
        self._whole_cluster = whole_cluster
        self._user = ""
        self._logged: Mapping[str, str] = {}
        self._logged_at = 0.0

    async def run(self) -> None:
        """Check until cancelled: every minute, and every 5 seconds while a policy is not in force."""
        while True:
            found = {name: await self._problem(name) for name in self._policies}
            self._log(found)
            self._restrictions.policies_observed(found)
            await asyncio.sleep(_WHILE_UNBOUND if any(found.values()) else _INTERVAL)

    async def _problem(self, name: str) -> str:
        try:
            policy, binding = await self._find(POLICIES, name), await self._find(BINDINGS, name)
            problem = unbound_reason(name, policy, binding, whole_cluster=self._whole_cluster)
            if not problem and name.endswith("-controller"):
                problem = await self._account_problem(name, policy)
        except ForbiddenError:
            return f"whether ValidatingAdmissionPolicy {name} is bound cannot be read: grant get on it and its binding"
        except NotServedError:
            return f"ValidatingAdmissionPolicy {name} does not exist: the API server does not serve that kind"
        except (ApiError, TransportError, ProtocolError, TimeoutError) as error:
            # Keep the last known state during a brief API server outage.
            known = self._restrictions.unbound.get(name)
            return known if known is not None else f"whether ValidatingAdmissionPolicy {name} is bound: {error}"
        return problem

    async def _account_problem(self, name: str, policy: Mapping[str, Any] | None) -> str:
        if named_users(policy) is None:
            return ""
        try:
            self._user = self._user or await user_name(self._client)
        except ForbiddenError:
            return (
                f"cannot tell whether ValidatingAdmissionPolicy {name} names the manager: "
                "grant create on selfsubjectreviews"
            )
        return unnamed_reason(policy, self._user, name)

    async def _find(self, resource: Resource, name: str) -> Mapping[str, Any] | None:
        try:
            found: Mapping[str, Any] = (await self._client.get(resource, Key("", name))).decode()
        except NotFoundError:
            return None
        return found

    def _log(self, found: Mapping[str, str]) -> None:
        now = self._clock.monotonic()
        problems = {name: problem for name, problem in found.items() if problem}
        if problems == self._logged and (not problems or now - self._logged_at < _REMINDER):
            return
        if problems:
            _log.warning("an admission policy is not in force", problems=problems)
        else:
            _log.info("the admission policies are in force")
        self._logged, self._logged_at = problems, now
