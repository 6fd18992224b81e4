"""What commands need beyond the package: optional libraries, or Unix. Says what is missing, and how to get it."""

from __future__ import annotations

import shlex
import sys
from importlib import import_module
from pathlib import Path
from typing import Final

from .runtime import ConfigError

_DEMO_ONLY: Final = ".fivespot-demo-only"
"""The file that ``./dev demo`` leaves in an environment that has only the demo's packages."""


def require_modules(*modules: str, extra: str = "testing", alternative: str = "") -> None:
    """Check that modules can be imported.

    :param extra: the one that installs them all.
    :param alternative: what else helps, for the message.
    :raises ConfigError: some are missing.
    """
    missing = [module for module in modules if not _is_installed(module)]
    if missing:
        names = ", ".join(module.replace("_", "-") for module in missing)
        verb = "is" if len(missing) == 1 else "are"
        raise ConfigError(f"{names} {verb} not installed; run {_install_command(extra)}{alternative}")


def require_unix(command: str) -> None:
    """Refuse a command that relies on Unix signals or files. :raises ConfigError: this is Windows."""
    if not _is_installed("fcntl"):
        raise ConfigError(f"the command {command} needs Linux; on Windows, install fivespot in WSL and run it there")


def _install_command(extra: str) -> str:
    """Return the command that adds the libraries of an extra, for the installer that made this environment.

    It does not name fivespot, because the package is not published and an index could answer with somebody else's.
    """
    from importlib import metadata  # noqa: PLC0415 - it costs every program memory, and only this error needs it

    if Path(sys.prefix, _DEMO_ONLY).is_file():
        return "./dev setup in the checkout"
    try:
        installed = metadata.distribution("fivespot")
    except metadata.PackageNotFoundError:
        return f"pip install '.[{extra}]' in the checkout"
    requirements = (each.partition(";") for each in installed.requires or ())
    libraries = [library.strip() for library, _, marker in requirements if f"'{extra}'" in marker.replace('"', "'")]
    if Path(sys.prefix, "pipx_metadata.json").is_file():
        return shlex.join(["pipx", "inject", Path(sys.prefix).name, *libraries])
    if (installed.read_text("INSTALLER") or "").strip() == "uv":
        return shlex.join(["uv", "pip", "install", "--python", sys.executable, *libraries])
    return shlex.join([sys.executable, "-m", "pip", "install", *libraries])


def _is_installed(module: str) -> bool:
    try:
        import_module(module)
    except ImportError:
        return False
    return True
