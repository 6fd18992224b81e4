"""The main function of a program that takes endpoints and leader election from its environment."""

from __future__ import annotations

import socket
import sys
from collections.abc import Callable, Mapping, Sequence

from fivespot.runtime import ConfigError, Manager, ManagerSettings, run
from fivespot.runtime.client.connection import ApiClientFactory
from fivespot.runtime.clock import system_random
from fivespot.runtime.telemetry import LogFormat
from fivespot.settings import CLIENT, EVENT_LOOP, in_pod, program_settings


def run_program(
    setup: Callable[[Manager], None],
    *,
    name: str,
    reconcilers: Sequence[str],
    environ: Mapping[str, str],
    kubeconfig: str | None,
    context: str | None,
    namespaces: Sequence[str] | None,
    settings: ManagerSettings | None = None,
    log_format: LogFormat,
    verbosity: int,
    client: ApiClientFactory | None,
) -> None:
    """Call :func:`fivespot.runtime.run` with the settings that the variables give, unless there are ``settings``.

    :param reconcilers: what the program runs, as its Lease lists it.
    :param client: makes the program's own ``ApiClient``; None for the client that the variables name.
    :raises SystemExit: with code 2 and one line on standard error, where a variable cannot be used.
    """
    try:
        event_loop = EVENT_LOOP.read(environ)
        named = CLIENT.read(environ)
        if client is not None and environ.get(CLIENT.variable) and named == "fivespot":
            raise ConfigError(f"this program has an ApiClient of its own; remove {CLIENT.flag} or {CLIENT.variable}")
        if settings is None:
            # Outside a pod nothing promises that the host's name is ours alone.
            identity = f"{socket.gethostname()}_{int(system_random().random() * 2**48):012x}"
            settings = program_settings(environ, reconcilers, in_cluster=in_pod(environ, kubeconfig), identity=identity)
    except ConfigError as error:
        sys.stderr.write(f"{name}: {error}\n")
        raise SystemExit(2) from None
    run(
        setup,
        name=name,
        kubeconfig=kubeconfig,
        context=context,
        namespaces=namespaces,
        settings=settings,
        log_format=log_format,
        verbosity=verbosity,
        event_loop=event_loop,
        client=client or named,
    )
