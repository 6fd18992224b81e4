"""Optional dependencies of commands: names all that are missing, and the extra that brings them, in one message."""

from __future__ import annotations

from importlib import import_module

from fivespot.runtime import ConfigError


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
        # Not by the package's name: it is not published, so an index could answer with somebody else's.
        advice = f"run pip install '.[{extra}]' in a checkout of fivespot"
        raise ConfigError(f"{names} {verb} not installed; {advice}{alternative}")


def _is_installed(module: str) -> bool:
    try:
        import_module(module)
    except ImportError:
        return False
    return True
