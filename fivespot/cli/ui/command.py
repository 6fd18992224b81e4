"""``fivespot ui``: its flags."""

from __future__ import annotations

import click

from fivespot.cli.cluster.flags import ClusterFlags, cluster_options
from fivespot.cli.exchanges import exchange_data_option, read_catalog
from fivespot.cli.provider_loader import load_providers, provider_option
from fivespot.providers.settings import ProviderSettings
from fivespot.ui import UiSettings

from .local import serve_locally


@click.command()
@cluster_options
@click.option("--port", type=click.IntRange(0, 65535), default=0, metavar="PORT", help="Default: a free one.")
@click.option("--open", "open_browser", is_flag=True, help="Open the page in your browser.")
@provider_option(help="A provider of your own, to forecast its schedules; may be given several times.")
@exchange_data_option
def ui(
    cluster: ClusterFlags, port: int, open_browser: bool, provider: tuple[str, ...], exchange_data: str | None
) -> None:
    """Serve a live page of schedules and machines: what is up, what comes next, what is wrong and why.

    Reads only, with your own rights, and listens on 127.0.0.1 until Ctrl-C. The address that it prints holds a token
    that keeps other users of this computer out. Without --namespace it shows all namespaces if you may watch them all,
    and otherwise that of the context.
    """

    def announce(address: str) -> None:
        click.echo(address)
        if open_browser:
            click.launch(address)

    settings = UiSettings(
        port=port,
        port_flag="--port",
        providers=load_providers(provider),
        provider_settings=ProviderSettings(exchanges=read_catalog(exchange_data)),
    )
    cluster.run(lambda session: serve_locally(session, settings, announce), limit=None)
