"""Check the manager's flags and variables: plain values, without click's machinery and without I/O."""

from __future__ import annotations

import difflib
import re
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from typing import Any, ClassVar, Literal

from fivespot.api import duration_seconds
from fivespot.api.names import CAPACITY_GROUPS
from fivespot.cli.exchanges import read_catalog
from fivespot.contract.late import READY_TIMEOUT
from fivespot.providers.registry import SHIPPED
from fivespot.providers.sdk import Provider
from fivespot.providers.settings import DNS_LABEL_PATTERN, ProviderSettings
from fivespot.runtime import ConfigError
from fivespot.runtime.client.untrusted import server_url
from fivespot.runtime.manager.entrypoint import EventLoop
from fivespot.settings import ProcessSettings, lease_name

from .prometheus_options import prometheus_endpoints
from .provider_loader import load_providers

MACHINE_CONTROLLER = "scheduledmachine"

CONTROLLERS = tuple(sorted((MACHINE_CONTROLLER, *map(str.lower, SHIPPED))))
"""The kinds that a manager runs by default, in lower case."""

FLEET_CONTROLLERS = ("scheduledcapacity", "scheduledmachineset")
"""The kinds that run only where ``--controllers`` names them: they need definitions and rights of their own."""

_DAY = 86_400


_API_VERSION = re.compile(r"v[1-9][0-9]*((alpha|beta)[1-9][0-9]*)?")


def controllers(texts: Sequence[str], *, alone: bool = True) -> tuple[str, ...]:
    """The kinds named by ``--controllers``, sorted; none given, or ``all``, means :data:`CONTROLLERS`.

    :param alone: False where a ``--provider`` is given: none given then means none.
    :raises ConfigError: a kind is unknown.
    """
    chosen = sorted(set(_split(texts))) or (list(CONTROLLERS) if alone else [])
    known = sorted((*CONTROLLERS, *FLEET_CONTROLLERS))
    if "all" in chosen:
        return tuple(name for name in known if name in CONTROLLERS or name in chosen)
    for name in chosen:
        if name not in known:
            near = difflib.get_close_matches(name.lower(), known, n=1)
            hint = f"did you mean {near[0]}? " if near else ""
            raise ConfigError(f"--controllers: unknown kind {name!r}; {hint}known: {', '.join(known)}")
    return tuple(chosen)


def admission_policies(chosen: Iterable[str]) -> tuple[str, ...]:
    """The policies that these controllers rely on: for each kind, one on its authors and one on its controller."""
    guarded = [name for name in chosen if name in (MACHINE_CONTROLLER, *FLEET_CONTROLLERS)]
    return tuple(f"{name}-{role}" for name in guarded for role in ("validation", "controller"))


def reconcilers(shipped: Iterable[str], providers: Iterable[str]) -> tuple[str, ...]:
    """All that is to run, sorted.

    :raises ConfigError: a provider of one's own has the kind of a shipped one that runs too.
    """
    names = [*shipped, *providers]
    for name in names:
        if names.count(name) > 1:
            remedy = f"leave {name} out of --controllers to run your own"
            raise ConfigError(f"--provider: {name} is among --controllers as well; {remedy}")
    return tuple(sorted(names))


def namespaces(texts: Sequence[str], flag: str = "--namespaces") -> tuple[str, ...] | None:
    """The namespaces named by ``--namespaces``, sorted; None for all.

    :raises ConfigError: a name is no namespace name (RFC 1123 label).
    """
    chosen = sorted(set(_split(texts)))
    for name in chosen:
        if re.fullmatch(DNS_LABEL_PATTERN, name) is None:
            raise ConfigError(f"{flag}: {name!r} cannot be a namespace (lower-case letters, digits and '-')")
    return tuple(chosen) or None


def _watched_namespaces(texts: Sequence[str], flag: str, watched: Sequence[str] | None) -> tuple[str, ...]:
    chosen = namespaces(texts, flag) or ()
    for name in chosen:
        if watched is not None and name not in watched:
            raise ConfigError(f"{flag}: {name} is not watched; add it to --namespaces")
    return chosen


def _server(text: str) -> str:
    try:
        return server_url(text)
    except ValueError:
        raise ConfigError(f"--workload-servers: {text!r} is not of the form https://host:port") from None


def api_version(text: str | None) -> str | None:
    """The version in ``CAPI_MACHINE_API_VERSION``; a group before a ``/`` is dropped, "" is none.

    :raises ConfigError: it is no Kubernetes API version.
    """
    version = (text or "").rpartition("/")[2]
    if not version:
        return None
    if _API_VERSION.fullmatch(version) is None:
        raise ConfigError(f"CAPI_MACHINE_API_VERSION: {text!r} is no API version such as v1beta2")
    return version


def _duration(flag: str, text: str, *, least: int = 0) -> int:
    try:
        seconds = duration_seconds(text)
    except ValueError as error:
        raise ConfigError(f"{flag}: {error}") from None
    if seconds > _DAY:
        raise ConfigError(f"{flag}: {text!r} is longer than a day, the most that a ScheduledMachine may ask for")
    if seconds < least:
        raise ConfigError(f"{flag}: must be longer than 0s, such as 30m")
    return seconds


def _split(texts: Sequence[str]) -> list[str]:
    return [part.strip() for text in texts for part in text.split(",") if part.strip()]


@dataclass(frozen=True, slots=True, kw_only=True)
class ManagerOptions(ProcessSettings):
    """The command line of one run, checked and complete.

    :param controllers: shipped kinds, in lower case.
    :param providers: those that ``--provider`` names.
    :param shortest_grace: in seconds, as is ``ready_timeout``.
    """

    NAMED_BY: ClassVar[Literal["variable", "flag"]] = "flag"

    controllers: tuple[str, ...]
    providers: tuple[Provider[Any], ...] = ()
    provider_settings: ProviderSettings = field(default_factory=ProviderSettings)
    namespaces: tuple[str, ...] | None
    kubeconfig: str | None
    context: str | None
    log_format: Literal["json", "text"]
    verbose: int
    dry_run: bool
    force_finalizer_on_timeout: bool
    max_deletions_per_minute: int | None
    shortest_grace: int = 0
    ready_timeout: int = int(READY_TIMEOUT.total_seconds())
    max_activations_per_hour: int | None = None
    max_namespace_activations_per_hour: int | None = None
    max_machines_per_namespace: int | None = None
    require_admission_policy: bool = False
    workload_namespaces: tuple[str, ...] = ()
    workload_servers: tuple[str, ...] = ()
    kata_namespaces: tuple[str, ...] = ()
    capacity_groups: tuple[str, ...] = CAPACITY_GROUPS
    capi_version: str | None
    instance_id: int
    ui: bool = False
    ui_port: int = 8443
    ui_cert_dir: str = ""
    event_loop: EventLoop

    @classmethod
    def parse(cls, given: dict[str, Any]) -> ManagerOptions:
        """Check what click collected.

        :raises ConfigError: a value cannot be used, or the values do not fit together.
        """
        if given.pop("instance_count") > 1:
            raise ConfigError("--instance-count above 1 is not supported yet, use leader election")
        providers = load_providers(given.pop("provider"))
        chosen = controllers(given.pop("controllers"), alone=not providers)
        names = reconcilers(chosen, [provider.name for provider in providers])
        capi = given.pop("capi_machine_api_version")
        watched = namespaces(given.pop("namespaces"))
        options = cls(
            controllers=chosen,
            providers=providers,
            provider_settings=ProviderSettings(
                prometheus=prometheus_endpoints(
                    given.pop("prometheus"),
                    given.pop("prometheus_credentials"),
                    given.pop("prometheus_namespaces"),
                    given.pop("prometheus_header"),
                    given.pop("prometheus_parameter"),
                ),
                max_queries_per_namespace=given.pop("max_queries_per_namespace"),
                exchanges=read_catalog(given.pop("exchange_data")),
                calendar_namespaces=_watched_namespaces(
                    given.pop("calendar_namespaces"), "--calendar-namespaces", watched
                ),
            ),
            namespaces=watched,
            workload_namespaces=_watched_namespaces(given.pop("workload_namespaces"), "--workload-namespaces", watched),
            workload_servers=tuple(map(_server, _split(given.pop("workload_servers")))),
            kata_namespaces=namespaces(given.pop("kata_namespaces"), "--kata-namespaces") or (),
            lease_name=lease_name(given.pop("lease_name"), names),
            capi_version=api_version(capi),
            capacity_groups=tuple(_split(given.pop("capacity_groups"))),
            shortest_grace=_duration("--shortest-grace", given.pop("shortest_grace")),
            ready_timeout=_duration("--ready-timeout", given.pop("ready_timeout"), least=1),
            **given,
        )
        options.check()
        if options.ui_cert_dir and not options.ui:
            raise ConfigError("--ui-cert-dir has no effect without --ui")
        if (options.workload_servers or options.kata_namespaces) and not options.workload_namespaces:
            raise ConfigError("--workload-servers and --kata-namespaces have no effect without --workload-namespaces")
        if options.workload_namespaces and MACHINE_CONTROLLER not in chosen:
            raise ConfigError(f"--workload-namespaces has no effect unless --controllers has {MACHINE_CONTROLLER}")
        return options

    @property
    def reconcilers(self) -> tuple[str, ...]:
        """All that runs, in lower case, sorted."""
        return tuple(sorted([*self.controllers, *(provider.name for provider in self.providers)]))
