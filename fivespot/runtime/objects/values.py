"""Changed copies of immutable values.

Values that are made for every request, event or run are frozen :class:`msgspec.Struct` types, which are built, compared
and copied in C and generate no code at import. Settings are frozen dataclasses. :func:`replace` copies both.
"""

from __future__ import annotations

import dataclasses
from typing import TYPE_CHECKING

from msgspec import Struct, structs

if TYPE_CHECKING:
    # mypy checks the names and types of the fields for this function only, and takes a Struct for a dataclass.
    from dataclasses import replace as replace  # noqa: PLC0414 - exported
else:

    def replace(value, /, **changes):
        """Return a copy of a Struct or dataclass with some fields changed, like ``copy.replace`` of Python 3.13."""
        if isinstance(value, Struct):
            return structs.replace(value, **changes)
        return dataclasses.replace(value, **changes)
