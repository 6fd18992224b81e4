"""Quantities such as ``500m`` and ``2Gi``."""

from __future__ import annotations

import math
import re
from decimal import Decimal, DecimalException
from fractions import Fraction
from typing import Final

_DECIMAL: Final = {-9: "n", -6: "u", -3: "m", 0: "", 3: "k", 6: "M", 9: "G", 12: "T", 15: "P", 18: "E"}
_BINARY: Final = ("", "Ki", "Mi", "Gi", "Ti", "Pi", "Ei")
_FACTORS: Final = {
    **{suffix: Decimal(1024) ** power for power, suffix in enumerate(_BINARY)},
    **{suffix: Decimal(f"1e{exponent}") for exponent, suffix in _DECIMAL.items()},
}
_QUANTITY: Final = re.compile(r"([+-]?(?:\d+\.?\d*|\.\d+)(?:[eE][+-]?\d{1,3})?)([numkMGTPE]|[KMGTPE]i)?")


def parse_quantity(text: str) -> Decimal:
    """Parse a quantity.

    :raises ValueError: it is not a quantity.
    """
    found = _QUANTITY.fullmatch(text)
    if not found:
        raise ValueError(f"quantities must match the regular expression of a quantity: {text!r}")
    try:
        return Decimal(found.group(1)) * _FACTORS[found.group(2) or ""]
    except DecimalException as error:
        raise ValueError(str(error)) from None


def canonical_quantity(given: object, places: int = 9) -> str:
    """Return a quantity with the largest suffix of its family that leaves no fraction: ``1.5Gi`` is ``1536Mi``.

    :param places: decimal places to round up to.
    :raises ValueError: it is not a quantity.
    """
    text = "0" if given is None else str(given).strip()
    value = Fraction(parse_quantity(text))
    digits, exponent = math.ceil(abs(value) * 10**places), -places
    if not digits:
        return "0"
    sign = "-" if value < 0 else ""
    whole, rest = divmod(digits, 10**places)
    if text.endswith("i") and not rest and whole >= 1024:
        power = max(each for each in range(len(_BINARY)) if whole % 1024**each == 0)
        return f"{sign}{whole // 1024**power}{_BINARY[power]}"
    while digits % 1000 == 0:
        digits, exponent = digits // 1000, exponent + 3
    scientific = exponent and (re.search(r"[eE][+-]?\d", text) or exponent not in _DECIMAL)
    return f"{sign}{digits}{f'e{exponent}' if scientific else _DECIMAL[exponent]}"
