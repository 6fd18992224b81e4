"""The kinds of schedules that a cluster serves, whoever provides them, with the names that kubectl accepts."""

from __future__ import annotations

import difflib
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from typing import Final

import msgspec

from fivespot.api import names
from fivespot.lending.kinds import MACHINES, OPTIONAL
from fivespot.runtime import Client, ConfigError, Discovery, GroupKind, Resource
from fivespot.views.reader import served_group

INSTALL: Final = "install fivespot with its command install, Helm or kustomize; see docs/operate/install.md"
MACHINE: Final = GroupKind(names.CLUSTER_API_GROUP, "Machine")


@dataclass(frozen=True, slots=True)
class DiscoveredKind:
    """A resource with its short names."""

    resource: Resource
    short_names: tuple[str, ...] = ()

    @property
    def names(self) -> tuple[str, ...]:
        """All names in lower case, the most convenient one first."""
        return (*self.short_names, self.resource.kind.lower(), self.resource.plural)


SCHEDULED_MACHINE: Final = DiscoveredKind(MACHINES.resource, (MACHINES.short_name,))
OPTIONAL_KINDS: Final = {resource: DiscoveredKind(resource, (kind.short_name,)) for resource, kind in OPTIONAL.items()}


class _ListedResource(msgspec.Struct, rename="camel"):
    name: str
    kind: str
    namespaced: bool = False
    short_names: tuple[str, ...] = ()


class _ResourceList(msgspec.Struct):
    resources: tuple[_ListedResource, ...] = ()


async def schedule_kinds(client: Client) -> list[DiscoveredKind]:
    """Discover the kinds of schedules, each at its preferred version, sorted by kind."""
    group = names.PROVIDER_GROUP
    found: dict[str, DiscoveredKind] = {}
    for version in (await served_group(Discovery(client), group)).versions:
        listed = msgspec.json.decode(await client.raw("GET", f"/apis/{group}/{version}"), type=_ResourceList)
        for entry in listed.resources:
            if entry.namespaced and "/" not in entry.name and entry.kind != names.GRANT_KIND:
                resource = Resource(group, version, entry.name, entry.kind)
                found.setdefault(entry.kind, DiscoveredKind(resource, entry.short_names))
    return [found[kind] for kind in sorted(found)]


def named_kind(kinds: Iterable[DiscoveredKind], text: str) -> Resource | None:
    """Look a kind up by any of its names, which may be followed by the group, or by version and group."""
    name, _, suffix = text.lower().partition(".")
    for kind in kinds:
        resource = kind.resource
        if name in kind.names and suffix in ("", resource.group, f"{resource.version}.{resource.group}"):
            return resource
    return None


def find_kind(kinds: Sequence[DiscoveredKind], text: str) -> Resource:
    """Look a kind up as :func:`named_kind` does.

    :raises ConfigError: there is none; the message suggests the nearest one.
    """
    found = named_kind(kinds, text)
    if found is not None:
        return found
    if not kinds:
        raise ConfigError(f"no kind of the group {names.PROVIDER_GROUP} is installed: {INSTALL}")
    by_name = {name: kind.resource.kind for kind in kinds for name in kind.names}
    near = difflib.get_close_matches(text.lower(), by_name, n=1)
    hint = f"did you mean {by_name[near[0]]}? " if near else ""
    installed = ", ".join(kind.resource.kind for kind in kinds)
    raise ConfigError(f"there is no schedule kind {text!r}; {hint}installed: {installed}")
