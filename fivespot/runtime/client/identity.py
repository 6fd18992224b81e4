"""The identity of a client, as the API server sees it."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import msgspec

from fivespot.runtime.errors import ProtocolError

if TYPE_CHECKING:
    from .client import Client


SELF_REVIEWS: Final = "/apis/authentication.k8s.io/v1/selfsubjectreviews"
_REVIEW: Final = b'{"apiVersion":"authentication.k8s.io/v1","kind":"SelfSubjectReview"}'


class Identity(msgspec.Struct, frozen=True):
    """A user and their groups."""

    name: str = msgspec.field(name="username")
    groups: tuple[str, ...] = ()


async def user_name(client: Client) -> str:
    """Return the name of :func:`identity`."""
    return (await identity(client)).name


async def identity(client: Client) -> Identity:
    """Ask the server who the client is, as ``kubectl auth whoami`` does. By default every user may ask.

    :raises ProtocolError: the answer names no user.
    """
    answer = await client.raw("POST", SELF_REVIEWS, body=_REVIEW)
    try:
        return msgspec.convert(msgspec.json.decode(answer)["status"]["userInfo"], Identity)
    except (ValueError, KeyError, TypeError, RecursionError, msgspec.MsgspecError) as error:
        raise ProtocolError("the answer to a SelfSubjectReview names no user") from error
