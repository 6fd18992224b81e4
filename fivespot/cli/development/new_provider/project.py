"""The project of a new provider: its names, and its files from templates."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import Final

from fivespot.api.names import GRANT_KIND, KIND
from fivespot.cli.shared.scaffold import Names, names_of, template, write_files
from fivespot.providers.registry import SHIPPED
from fivespot.runtime import ConfigError

_TAKEN: Final = frozenset({KIND, GRANT_KIND, *SHIPPED})

_COMMON: Final[Mapping[str, str]] = {
    "pyproject.toml": "pyproject.toml",
    "Containerfile": "Containerfile",
    "gitignore": ".gitignore",
    "init.py": "@PACKAGE@/__init__.py",
    "test_conformance.py": "tests/test_conformance.py",
}
"""Template, without its ``.in`` -> where it goes."""
_OWN: Final[Mapping[str, str]] = {
    "README.md": "README.md",
    "spec.py": "@PACKAGE@/spec.py",
    "decide.py": "@PACKAGE@/decide.py",
    "provider.py": "@PACKAGE@/provider.py",
    "test_decide.py": "tests/test_decide.py",
    "test_provider.py": "tests/test_provider.py",
    "conformance.yaml": "tests/conformance.yaml",
    "example.yaml": "examples/example.yaml",
}
"""The files of which the folders ``hours`` and ``feed`` each have a template."""
_FEED: Final[Mapping[str, str]] = {
    "feed.py": "@PACKAGE@/feed.py",
    "stand_in.py": "tests/stand_in.py",
    "conftest.py": "tests/conftest.py",
}


def name_project(kind: str) -> Names:
    """The names that follow from a kind.

    :raises ConfigError: it cannot be a kind of one's own; the text says what to write instead.
    """
    if kind in _TAKEN:
        raise ConfigError(f"{kind} comes with fivespot already; choose another kind")
    return names_of(kind, "provider", example="OfficeHours")


def write_project(names: Names, folder: Path, *, feed: bool = False) -> list[Path]:
    """Write the whole project into a new or empty folder; the paths of its files, in order.

    :param feed: the provider follows a feed, and not daily hours.
    :raises ConfigError: the folder holds something, or cannot be written to.
    """
    variant, own = ("feed", {**_OWN, **_FEED}) if feed else ("hours", _OWN)
    files = {**_COMMON, **{f"{variant}/{name}": target for name, target in own.items()}}
    texts = {names.fill(target): names.fill(template("new_provider", name)) for name, target in files.items()}
    return write_files(folder, texts)
