"""Run providers as a program of their own."""

from __future__ import annotations

import os
from collections.abc import Sequence
from functools import partial
from typing import Any

from fivespot._program import run_program
from fivespot.runtime import Manager, ManagerSettings
from fivespot.runtime.client.connection import ApiClientFactory
from fivespot.runtime.telemetry import LogFormat

from .controller import build_controller
from .definition import Provider


def run(
    *providers: Provider[Any],
    name: str,
    kubeconfig: str | None = None,
    context: str | None = None,
    namespaces: Sequence[str] | None = None,
    settings: ManagerSettings | None = None,
    log_format: LogFormat = "json",
    verbosity: int = 0,
    client: ApiClientFactory | None = None,
) -> None:
    """Run providers until SIGTERM or SIGINT; the main function of a program.

    In a pod it serves metrics on port 8080 and health on 8081, and works only while it holds the Lease
    ``5spot-<kinds>-leader``, so that a second replica stands by. Elsewhere it does neither. The variables of ``fivespot
    manager`` are read: ``METRICS_PORT``, ``HEALTH_PORT``, ``ENABLE_LEADER_ELECTION``, ``LEASE_NAME``,
    ``POD_NAMESPACE``, ``POD_NAME``, the three of the Lease's times, ``EVENT_LOOP``, ``FIVESPOT_CLIENT``, and those of
    OpenTelemetry that ask for traces.

    :param name: the name of the program: user agent and field manager. Events carry the kind, in lower case.
    :param settings: endpoints and leader election, instead of what the environment says.
    :raises SystemExit: with code 2 and one line on standard error, where a variable, a file or a credential cannot be
        used, or a port is taken.

    The other parameters, and what else is raised, are those of :func:`fivespot.runtime.run`.
    """

    def setup(manager: Manager) -> None:
        for provider in providers:
            manager.add(partial(build_controller, provider))

    run_program(
        setup,
        name=name,
        reconcilers=[provider.name for provider in providers],
        environ=os.environ,
        kubeconfig=kubeconfig,
        context=context,
        namespaces=namespaces,
        settings=settings,
        log_format=log_format,
        verbosity=verbosity,
        client=client,
    )
