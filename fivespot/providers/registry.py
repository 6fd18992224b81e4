"""The providers and controllers of the shipped kinds; each is imported when it is first asked for."""

from __future__ import annotations

from functools import cache, partial
from importlib import import_module
from typing import Any

from fivespot.api.names import PROVIDER_GROUP, PROVIDER_VERSION
from fivespot.providers.sdk import Provider
from fivespot.providers.sdk.controller import build_controller, build_optional_controller
from fivespot.providers.settings import ProviderSettings
from fivespot.runtime import Resource
from fivespot.runtime.manager import ControllerFactory

from .shipped import REQUIRED, SHIPPED

__all__ = ["REQUIRED", "SHIPPED", "shipped_controller", "shipped_provider", "shipped_providers", "shipped_resource"]


def shipped_provider(kind: str, settings: ProviderSettings | None = None) -> Provider[Any]:
    """The provider of a shipped kind. :raises KeyError: there is none."""
    module = import_module(SHIPPED[kind])
    configured = settings is not None and hasattr(module, "configure")
    provider: Provider[Any] = module.configure(settings) if configured else module.PROVIDER
    return provider


@cache
def shipped_resource(kind: str) -> Resource:
    """The resource of a shipped kind, without importing its provider."""
    return Resource(PROVIDER_GROUP, PROVIDER_VERSION, f"{kind.lower()}s", kind)


def shipped_controller(kind: str, settings: ProviderSettings | None = None) -> ControllerFactory:
    """The factory of the controller of a shipped kind, for ``Manager.add``. :raises KeyError: there is none."""
    if kind in SHIPPED and kind not in REQUIRED:
        return partial(build_optional_controller, shipped_resource(kind), partial(shipped_provider, kind, settings))
    return partial(build_controller, shipped_provider(kind, settings))


def shipped_providers() -> list[Provider[Any]]:
    """All providers that come with fivespot, sorted by kind."""
    return [shipped_provider(kind) for kind in sorted(SHIPPED)]
