"""Faults for the requests of the manager alone."""

from __future__ import annotations

import inspect
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any

from fivespot.apiserver import ApiRequest, ApiResponse, Handler
from fivespot.testing.faults import Fault

AGENT = "5spot-controller"


@dataclass
class OfManager:
    """A fault of the manager's requests alone."""

    fault: Fault
    count: int = 0

    async def apply(self, request: ApiRequest, handler: Handler) -> ApiResponse:
        if not request.header("user-agent").startswith(AGENT):
            return await handler(request)
        self.count += 1
        return await self.fault.apply(request, handler)


@dataclass
class Before:
    """Something that happens just before a request of a manager arrives, once."""

    act: Callable[[], Any]
    manager: str = AGENT
    done: bool = False

    async def apply(self, request: ApiRequest, handler: Handler) -> ApiResponse:
        if not self.done and request.header("user-agent").startswith(self.manager):
            self.done = True
            if inspect.isawaitable(acting := self.act()):
                await acting
        return await handler(request)


@dataclass
class Passing:
    """Counts the manager's requests and lets them pass."""

    sent: list[ApiRequest] = field(default_factory=list)

    async def apply(self, request: ApiRequest, handler: Handler) -> ApiResponse:
        if request.header("user-agent").startswith(AGENT):
            self.sent.append(request)
        return await handler(request)
