"""``fivespot example``: its flags and help, and the little that it does."""

from __future__ import annotations

import click

from fivespot._files import EXAMPLES


@click.command()
@click.argument("name", metavar="NAME", type=click.Choice(sorted(file.stem for file in EXAMPLES.glob("*.yaml"))))
def example(name: str) -> None:
    """Print an example, which you then edit and apply.

    The example lab lends servers to a kubeadm cluster at night, and workstations does so with desktop computers.
    Without NAME, the command lists all examples.

    \b
    fivespot example lab > lab.yaml
    """
    click.echo((EXAMPLES / f"{name}.yaml").read_text(encoding="utf-8"), nl=False)
