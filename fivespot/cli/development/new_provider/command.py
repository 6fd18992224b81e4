"""``fivespot new-provider``: the project of a schedule provider, ready to be changed."""

from __future__ import annotations

from pathlib import Path

import click

from .project import name_project, write_project


def new_provider(kind: str, feed: bool, output: Path | None) -> None:
    """Write the project of a new schedule provider."""
    names = name_project(kind)
    folder = output if output is not None else Path(names.slug)
    for path in write_project(names, folder, feed=feed):
        click.echo(path)
    click.echo(f"next: cd {folder}; pytest (and see README.md)", err=True)
