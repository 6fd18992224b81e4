"""Run ``fivespot ui`` with the flags that were given."""

from __future__ import annotations

import click

from fivespot.cli.shared.cluster.flags import ClusterFlags
from fivespot.manager.exchange_data import read_catalog
from fivespot.manager.provider_loader import load_providers
from fivespot.providers.settings import ProviderSettings
from fivespot.ui import UiSettings

from .local import serve_locally


def ui(
    cluster: ClusterFlags, port: int, open_browser: bool, provider: tuple[str, ...], exchange_data: str | None
) -> None:
    """Serve a live page of schedules and machines: what is up, what comes next, what is wrong and why."""

    def announce(address: str) -> None:
        click.echo(address)
        if open_browser:
            click.launch(address)

    settings = UiSettings(
        port=port,
        port_flag="--port",
        as_user=True,
        providers=load_providers(provider),
        provider_settings=ProviderSettings(exchanges=read_catalog(exchange_data)),
    )
    cluster.run(lambda session: serve_locally(session, settings, announce), limit=None)
