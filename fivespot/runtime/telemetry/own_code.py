"""Tells a program's own log records from those of its libraries, which log URLs, headers and bodies below warning.

The name of a logger does not tell, so the file that logs does. In an image the program is installed beside its
libraries, and is recognised by the functions that it has given to the runtime.
"""

from __future__ import annotations

import logging
import re
from functools import partial
from pathlib import PurePath
from typing import Final

import structlog

OWN_INFO: Final = logging.INFO - 1
"""The root logger's level. It lets info records be made, and differs from any level that a program sets itself."""

_DEPENDENCIES: Final = re.escape(str(PurePath(structlog.__file__).parents[1]))
"""The folder may have any name, as after ``pip install --target``."""
_INSTALLED_PACKAGE: Final = re.compile(rf"(?:(?:site|dist)-packages|^{_DEPENDENCIES}(?=.\w+[/\\]))[/\\](\w+)")
_STANDARD_LIBRARY: Final = PurePath(logging.__file__).parents[1]

_own_packages: Final[set[str]] = set()


def note_own_code(function: object) -> None:
    """Count the package that defines a function as a part of the program."""
    while isinstance(function, partial):
        function = function.func
    _own_packages.add(str(getattr(function, "__module__", "")).partition(".")[0])


def is_shown(record: logging.LogRecord) -> bool:
    """Whether a record is a warning or worse, is the program's own, or has a level that the program has asked for."""
    if record.levelno >= logging.WARNING or logging.getLogger(record.name).getEffectiveLevel() != OWN_INFO:
        return True
    if installed := _INSTALLED_PACKAGE.search(record.pathname):
        return installed[1] in _own_packages or record.module == "__main__"
    return not PurePath(record.pathname).is_relative_to(_STANDARD_LIBRARY)
