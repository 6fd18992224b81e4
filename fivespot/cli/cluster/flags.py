"""Flags that commands on a cluster share."""

from __future__ import annotations

import asyncio
import functools
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from datetime import timedelta
from typing import Any, Final, TypeVar

import click

from fivespot import __version__
from fivespot.api import duration_seconds
from fivespot.runtime import ConfigError, FivespotError, ForbiddenError, TransportError, configure_logging, connect
from fivespot.runtime.client.connection import CHECK_SECONDS

from .session import Session

T = TypeVar("T")

LIMIT: Final = 30.0
"""Seconds for all requests of a command about one object."""
FLEET_LIMIT: Final = 300.0
"""Seconds for all requests of a command about many objects."""
_COMPLETION_LIMIT: Final = 3.0

output_option = click.option(
    "-o", "--output", type=click.Choice(["text", "json"]), default="text", show_default=True, help="Output format."
)
all_namespaces_option = click.option("-A", "--all-namespaces", is_flag=True, help="In all namespaces.")


@dataclass(frozen=True, slots=True)
class ClusterFlags:
    """The cluster and namespace that the command line names; None stands for the default."""

    kubeconfig: str | None = None
    context: str | None = None
    namespace: str | None = None

    def run(self, work: Callable[[Session], Awaitable[T]], *, limit: float | None = LIMIT) -> T:
        """Connect, do the work and disconnect.

        :param limit: seconds for the work; None for commands that run until they are interrupted.
        :raises ConfigError: the cluster cannot be reached, denies a request, or takes too long.
        """
        configure_logging("text")
        return asyncio.run(self._connected(work, limit))

    async def _connected(self, work: Callable[[Session], Awaitable[T]], limit: float | None) -> T:
        context = click.get_current_context(silent=True)
        command = context.find_root().invoked_subcommand if context is not None else None
        agent = f"fivespot/{__version__} ({command or 'cli'})"
        connection = await connect(
            kubeconfig=self.kubeconfig, context=self.context, user_agent=agent, like_kubectl=True
        )
        async with connection:
            await connection.check(min(CHECK_SECONDS, limit or CHECK_SECONDS))
            try:
                async with asyncio.timeout(limit):
                    return await work(Session(connection, self.namespace))
            except TransportError as error:
                raise ConfigError(f"{connection.source}: {error}") from error
            except TimeoutError as error:
                raise ConfigError(f"{connection.source}: {connection.server} did not answer in time") from error
            except ForbiddenError as error:
                raise ConfigError(f"you may not {error.request}: {error.message}") from error


def cluster_options(command: Callable[..., None]) -> Callable[..., None]:
    """Add ``--namespace``, ``--kubeconfig`` and ``--context``; the command receives them as ``cluster``."""

    @click.option(
        "-n", "--namespace", metavar="NAME", shell_complete=_complete_namespaces, help="Namespace to work in."
    )
    @click.option(
        "--kubeconfig",
        type=click.Path(),
        metavar="FILE",
        help="Default: KUBECONFIG, ~/.kube/config, or in-cluster credentials.",
    )
    @click.option("--context", metavar="NAME", help="Context of the kubeconfig; default its current one.")
    @functools.wraps(command)
    def with_cluster(*, kubeconfig: str | None, context: str | None, namespace: str | None, **others: Any) -> None:
        if namespace and others.get("all_namespaces"):
            raise ConfigError("--namespace and --all-namespaces exclude each other")
        command(cluster=ClusterFlags(kubeconfig, context, namespace or None), **others)

    return with_cluster


def parse_duration(ctx: click.Context, param: click.Parameter, value: str | None) -> timedelta | None:
    """Convert the value of an option that takes a duration such as ``90m``."""
    try:
        return timedelta(seconds=duration_seconds(value)) if value is not None else None
    except (ValueError, OverflowError) as error:
        raise click.BadParameter(str(error)) from None


def complete_machines(ctx: click.Context, param: click.Parameter, incomplete: str) -> list[str]:
    """Complete the name of a ScheduledMachine."""
    prefix = "sm/" if incomplete.startswith("sm/") else ""
    names = _from_cluster(ctx, lambda session: session.machine_names(session.namespace))
    return [prefix + name for name in names if (prefix + name).startswith(incomplete)]


def complete_schedules(ctx: click.Context, param: click.Parameter, incomplete: str) -> list[str]:
    """Complete ``KIND/NAME`` of a schedule."""
    names = _from_cluster(ctx, lambda session: session.schedule_names(session.namespace))
    return [name for name in names if name.startswith(incomplete)]


def complete_objects(ctx: click.Context, param: click.Parameter, incomplete: str) -> list[str]:
    """Complete a ScheduledMachine or a schedule."""
    return complete_machines(ctx, param, incomplete) + complete_schedules(ctx, param, incomplete)


def _complete_namespaces(ctx: click.Context, param: click.Parameter, incomplete: str) -> list[str]:
    return [
        name for name in _from_cluster(ctx, lambda session: session.namespace_names()) if name.startswith(incomplete)
    ]


def _from_cluster(ctx: click.Context, read: Callable[[Session], Awaitable[list[str]]]) -> list[str]:
    flags = ClusterFlags(ctx.params.get("kubeconfig"), ctx.params.get("context"), ctx.params.get("namespace"))
    try:
        return flags.run(read, limit=_COMPLETION_LIMIT)
    except FivespotError:
        # A message would land in the middle of the line that is being typed.
        return []
