"""Resources and requests that several test helpers need."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Annotated, Any, Final

from pydantic import BaseModel

from fivespot.runtime import Client, Key, NotFoundError, Object, Resource
from fivespot.runtime.crd import Column, CrdVersion, crd, preserve_unknown_fields

NAMESPACES: Final = Resource("", "v1", "namespaces", "Namespace", namespaced=False)
SECRETS: Final = Resource("", "v1", "secrets", "Secret")

Anything = Annotated[dict[str, Any], preserve_unknown_fields()]


class _Schemaless(BaseModel):
    spec: Anything
    status: Anything | None = None


def schemaless_definition(
    resource: Resource, *, categories: Sequence[str] = (), columns: Sequence[Column] = ()
) -> dict[str, Any]:
    """Build the definition of a kind whose spec and status may hold anything."""
    return crd(
        group=resource.group,
        kind=resource.kind,
        plural=resource.plural,
        singular=resource.kind.lower(),
        versions=[CrdVersion(resource.version, _Schemaless)],
        categories=categories,
        columns=columns,
    )


async def delete_by_name(client: Client, resource: Resource, key: Key) -> Object | None:
    """Delete the object that has a name now, if any; returns it while finalizers keep it."""
    try:
        obj = await client.get(resource, key, metadata_only=True)
    except NotFoundError:
        return None
    return await client.delete(resource, key, uid=obj.head.uid)
