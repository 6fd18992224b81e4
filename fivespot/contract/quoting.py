"""Marks a person's words in a message, so that views which show its instants in another zone leave them alone.

ui/static/time.js repeats the marks.
"""

from __future__ import annotations

import re
from typing import Final

_MARKS: Final = ("“”", "«»", "「」")
INSTANT: Final = r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ"
QUOTATION: Final = "|".join(f"{opening}[^{closing}\\n]*{closing}?" for opening, closing in _MARKS)
"""The closing mark is optional, because long messages are cut."""


def as_typed(text: str) -> str:
    """Return the text for a message: in quotation marks that it does not use itself, if it has an instant."""
    if re.search(INSTANT, text) is None:
        return text
    marks = next((pair for pair in _MARKS if pair[1] not in text), _MARKS[0])
    return f"{marks[0]}{text}{marks[1]}"
