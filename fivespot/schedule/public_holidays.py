"""The public holidays of a country or of a part of it, from the ``holidays`` package.

The package is imported when the first schedule names a country, because it takes memory that the others do not need.
"""

from __future__ import annotations

import difflib
import re
import warnings
from collections.abc import Mapping
from dataclasses import dataclass
from datetime import date
from functools import lru_cache
from typing import TYPE_CHECKING, Final

from .civil import date_of, day_of
from .errors import GrammarError

if TYPE_CHECKING:
    from holidays import HolidayBase

SUNDAY: Final = 6
_MOST_NAMED: Final = 30
"""Subdivisions that an error lists with their names; of more it lists the codes alone."""


@dataclass(frozen=True)
class PublicHolidays:
    """The holidays of one place. Days are counted from 1 January 1970.

    :param count_as: the weekday whose hours a holiday has.
    :param years: the years for which the package has dates.
    """

    country: str
    subdivision: str | None
    count_as: int
    years: range

    @classmethod
    def parse(cls, country: str, subdivision: str | None, count_as: int = SUNDAY) -> PublicHolidays:
        """Look the codes up. Raises :class:`GrammarError`, with the nearest right code."""
        countries = _countries()
        if country not in countries.values():
            raise GrammarError(
                f'"{country}" is not the code of a country: use its two capital letters of ISO 3166, such as DE or US',
                suggestion=_nearest(country, countries),
                field="country",
            )
        calendar = _calendar(country, None, ())
        if subdivision and subdivision not in (*calendar.subdivisions, *calendar.subdivisions_aliases):
            codes = {code: code for code in calendar.subdivisions}
            names = {code: f"{code} ({name})" for name, code in reversed(calendar.subdivisions_aliases.items())}
            listed = codes if len(codes) > _MOST_NAMED else [names.get(code, code) for code in codes]
            allowed = f"there are {', '.join(listed)}" if codes else "it has none, so leave the field out"
            raise GrammarError(
                f'"{subdivision}" is not a subdivision of {country}: {allowed}',
                suggestion=_nearest(subdivision.removeprefix(f"{country}-"), codes | calendar.subdivisions_aliases),
                field="subdivision",
            )
        return cls(country, subdivision or None, count_as, range(calendar.start_year, calendar.end_year + 1))

    @property
    def last_day(self) -> int:
        """A day after which there is no holiday."""
        return _new_year(self.years.stop)

    def name(self, day: int) -> str:
        """Return the name of the holiday on a day, or an empty string."""
        if not _new_year(self.years.start) <= day < self.last_day:
            return ""
        return _year(self.country, self.subdivision, date_of(day).year).get(day, "")

    def next(self, day: int) -> int | None:
        """Return the first holiday from a day on."""
        first = date_of(min(max(day, _new_year(self.years.start)), self.last_day)).year
        for year in range(first, self.years.stop):
            for each in _year(self.country, self.subdivision, year):
                if each >= day:
                    return each
        return None


def _new_year(year: int) -> int:
    return day_of(date(year, 1, 1))


@lru_cache(maxsize=512)
def _year(country: str, subdivision: str | None, year: int) -> Mapping[int, str]:
    """Return the names of a year's holidays by their days, in order."""
    return {day_of(day): name for day, name in sorted(_calendar(country, subdivision, (year,)).items())}


def _calendar(country: str, subdivision: str | None, years: tuple[int, ...]) -> HolidayBase:
    import holidays  # noqa: PLC0415

    with warnings.catch_warnings():
        # India's calendar warns of years for which its lunar dates are not known yet, and gives the others.
        warnings.simplefilter("ignore", UserWarning)
        return holidays.country_holidays(country, subdivision, years, language="en_US")


def _countries() -> dict[str, str]:
    """Return the code of each country by all its names and codes."""
    from holidays.registry import COUNTRIES  # noqa: PLC0415

    return {name: names[1] for names in COUNTRIES.values() for name in names}


def _nearest(given: str, codes: Mapping[str, str]) -> str | None:
    """Return the code whose name is most like the given text, in quotes."""
    known = {_letters(name): code for name, code in codes.items()}
    found = difflib.get_close_matches(_letters(given), known, n=1, cutoff=0.7)
    return f'"{known[found[0]]}"' if found else None


def _letters(name: str) -> str:
    return re.sub(r"\W", "", name).casefold()
