"""Reads an inventory as spreadsheets save it into the entries of ``spec.hosts``. Pure."""

from __future__ import annotations

import csv
import difflib
import io
import json
import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from itertools import combinations, islice
from typing import Any, Final

from fivespot.api import InvalidObject, names, validate
from fivespot.api.scheduledmachineset import MAX_HOSTS, Host, MemberMetadata
from fivespot.runtime import ConfigError
from fivespot.schedule.freeze.encodings import decode_feed

__all__ = ["FIELDS", "read_inventory"]

FIELDS: Final = "name, priority, labels.KEY, bootstrap.FIELD or infrastructure.FIELD"

_FIELD: Final = re.compile(
    r"(?:(name|priority)|(labels?|bootstrap|infrastructure)\.([^\s:]+))(?::(text|int|bool|json))?", re.IGNORECASE
)
_NAME_TITLES: Final = ("hostname", "host", "servername", "server")
"""Titles that stand for ``name`` where no column has that one."""
_DELIMITERS: Final = ",;\t|"
_TITLE_ROWS: Final = 50
_INTEGER: Final = re.compile(r"-?(0|[1-9][0-9]{0,14})")
_FORMATTED: Final = re.compile(
    r"(?![-+]?[0-9]+[.,]000$)([-+]?(?:[0-9]+|[1-9][0-9]{0,2}(?:[., '\u2019\xa0\u202f][0-9]{3})+?))(?:[.,]0{1,2})?"
)
"""A whole number with a sign, separators of thousands, or zeros as decimals. 22.000 could be either."""
_NUMERIC: Final = re.compile(r"[-+]?[0-9]{1,15}([., '\u2019\xa0\u202f][0-9]+){0,2}([eE][-+][0-9]+)?")
_KEPT_AS_TEXT: Final = re.compile(r'^="(.*)"$|^\'(?=[0-9])')
"""How exporters keep a spreadsheet from reading a number."""
_BLANK: Final = " \t\xa0\u200b\x1a"
_MISSPELT: Final = re.compile(r"(?i:bootstrap|infrastructure)(\..*\s|(\..*)?\.[A-Z])")
_TRUTH: Final = {
    **dict.fromkeys(("true", "wahr", "vrai", "verdadero", "verdadeiro", "vero", "waar"), True),
    **dict.fromkeys(("false", "falsch", "faux", "falso", "onwaar"), False),
}
"""A spreadsheet saves these in its own language."""
_ANSWERS: Final = {**_TRUTH, "yes": True, "no": False, "1": True, "0": False}
_SPREADSHEET_ERROR: Final = re.compile(r"#(N/A|NV|[A-Z/0]+[!?])")
_TOTALS: Final = ("total", "totals", "grand total", "subtotal", "sum", "summe", "gesamt")

_Row = tuple[int, list[str]]
"""The number of its last line, and its cells."""


@dataclass(frozen=True, slots=True)
class _Column:
    index: int
    title: str
    path: tuple[str, ...]
    type: str


def read_inventory(raw: bytes, mapping: Mapping[str, str], warn: Callable[[str], None]) -> list[dict[str, Any]]:
    """Return one entry for each row below the header.

    :param mapping: the field for the title of a column; "" leaves the column out.
    :raises ConfigError: with the line, the column and the remedy.
    """
    if raw.startswith((b"PK\x03\x04", b"\xd0\xcf\x11\xe0")):
        raise ConfigError("is a workbook; save the sheet as CSV")
    text, given = decode_feed(raw).lstrip("\ufeff"), {_plain(title): field for title, field in mapping.items()}
    delimiter, (first, header) = _find_header(text, given)
    if absent := [title for title in mapping if _plain(title) not in map(_plain, header)]:
        near = difflib.get_close_matches(absent[0], header, n=1)
        hint = f'did you mean "{near[0]}"?' if near else f"line {first} has {', '.join(filter(None, header))}"
        raise ConfigError(f'has no column "{absent[0]}"; {hint}')
    if odd := [title for title in header if _MISSPELT.match(title) and _plain(title) not in given]:
        raise ConfigError(
            f'line {first}: column "{odd[0]}" must spell its field as a manifest does, such as infrastructure.useSudo; '
            f'correct the title, or say --column "{odd[0]}=FIELD"'
        )
    columns = _columns(header, given)
    for one, other in combinations(columns, 2):
        if one.path[: len(other.path)] == other.path[: len(one.path)]:
            raise ConfigError(f'line {first}: columns "{one.title}" and "{other.title}" set the same field; drop one')
    used = {column.index for column in columns}
    if left := [title for at, title in enumerate(header) if title and at not in used and _plain(title) not in given]:
        warn(f'columns left out: {", ".join(left)}; to use one: --column "{left[0]}=infrastructure.FIELD"')
    [name] = [column for column in columns if column.path == ("name",)]
    below = [row for row in _rows(text, delimiter) if row[0] > first]
    for line, cells in below:
        if any(later.count(delimiter) >= len(header) - 1 > 0 for cell in cells for later in cell.split("\n")[1:]):
            start = line - sum(cell.count("\n") for cell in cells)
            raise ConfigError(f"about line {start}: a quote is not closed, which would hide the rows below it")
    rows = list(_data(below, header, name, warn))
    if not rows:
        raise ConfigError(f"has no host below the header in line {first}")
    bare = [(line, cells[name.index]) for line, cells in rows if sum(map(bool, cells)) == 1]
    for line, cell in bare if 2 * len(bare) < len(rows) else ():
        warn(f"line {line}: has only a name, and becomes host {cell}; if it is a heading, put # before it")
    hosts: dict[int, dict[str, Any]] = {line: {} for line, _ in rows}
    for column in columns:
        for line, value in _values(column, rows):
            place = hosts[line]
            for step in column.path[:-1]:
                place = place.setdefault(step, {})
            place[column.path[-1]] = value
    _check(hosts)
    return list(hosts.values())


def _plain(title: str) -> str:
    return re.sub(r"[\s_-]+", "", title.casefold())


def _rows(text: str, delimiter: str) -> Iterator[_Row]:
    reader = csv.reader(io.StringIO(text, newline=None), delimiter=delimiter, skipinitialspace=True)
    try:
        for cells in reader:
            yield reader.line_num, [_KEPT_AS_TEXT.sub(r"\1", cell.strip(_BLANK)) for cell in cells]
    except csv.Error as error:
        raise ConfigError(f"line {reader.line_num}: is not CSV: {error}") from None


def _find_header(text: str, given: Mapping[str, str]) -> tuple[str, _Row]:
    """Return the delimiter and the row with the most known titles: above it may be a title, which can be "Server"."""
    found = []
    for delimiter in _DELIMITERS:
        for line, cells in islice(_rows(text, delimiter), _TITLE_ROWS):
            columns = _columns(cells, given)
            if any(column.path == ("name",) for column in columns):
                found.append(((len(columns), sum(map(bool, cells)), -line), delimiter, (line, cells)))
    if not found:
        raise ConfigError('has no header with a column "name"; add one, or name the column: --column "TITLE=name"')
    return max(found, key=lambda each: each[0])[1:]


def _columns(header: Sequence[str], given: Mapping[str, str]) -> list[_Column]:
    columns = []
    for index, title in enumerate(header):
        field = given.get(_plain(title), title)
        if (match := _FIELD.fullmatch(field)) is None:
            if given.get(_plain(title)):
                raise ConfigError(f'--column "{title}={field}": the field must be {FIELDS}')
            continue
        whole, part, rest, type_ = (text or "" for text in match.groups())
        if whole:
            columns.append(_Column(index, title, (whole.lower(),), "text" if whole.lower() == "name" else "int"))
        elif part.lower().startswith("label"):
            columns.append(_Column(index, title, ("labels", rest), "text"))
        else:
            columns.append(_Column(index, title, (part.lower(), *rest.split(".")), type_.lower()))
    mapped = {column.path for column in columns if _plain(column.title) in given}
    columns = [column for column in columns if column.path not in mapped or _plain(column.title) in given]
    if all(column.path != ("name",) for column in columns):
        titles = [_plain(title) for title in header]
        others = [titles.index(title) for title in _NAME_TITLES if title in titles and title not in given]
        columns += [_Column(index, header[index], ("name",), "text") for index in others[:1]]
    return sorted(columns, key=lambda column: column.path != ("name",))


def _data(rows: Sequence[_Row], header: list[str], name: _Column, warn: Callable[[str], None]) -> Iterator[_Row]:
    """Yield the rows that are hosts, each as wide as the header."""
    width = max(at for at, title in enumerate(header, 1) if title)
    for line, cells in rows:
        filled = [cell for cell in cells if cell]
        if not filled or cells == header:
            continue
        comment = cells[0].startswith("#") and not _SPREADSHEET_ERROR.match(cells[0])
        if comment and (name.index == 0 or len(filled) == 1):
            continue
        if filled[0].lower().rstrip(":") in _TOTALS:
            warn(f"line {line}: left out, because it is a total")
            continue
        if any(cells[len(header) :]):
            raise ConfigError(f"line {line}: has more cells than the header; put a value with the delimiter in quotes")
        if len(cells) < width:
            warn(f"line {line}: ends after {len(cells)} of {width} cells; is the file complete?")
        whole = cells + [""] * (width - len(cells))
        if not whole[name.index]:
            raise ConfigError(f'line {line}: has nothing in column "{name.title}"; name the host, or delete the row')
        # Host names know no case, and the names of objects are in lower case.
        whole[name.index] = whole[name.index].lower()
        yield line, whole


def _values(column: _Column, rows: Sequence[_Row]) -> Iterator[tuple[int, Any]]:
    """Yield the line and the value of each cell but the empty ones, which leave the template's."""
    cells = [(line, row[column.index]) for line, row in rows if row[column.index]]
    type_ = column.type or _guess(column, cells)
    for line, cell in cells:
        where = f'line {line}, column "{column.title}": "{cell[:64]}"'
        if _SPREADSHEET_ERROR.fullmatch(cell) or (cell.count("\n") and column.type not in ("text", "json")):
            raise ConfigError(f"{where} is the error of a formula, or has a line break; correct the cell or its quotes")
        try:
            yield line, _convert(cell, type_)
        except (KeyError, ValueError, RecursionError):
            expected = {"int": "a whole number in plain digits", "bool": "true or false", "json": "JSON"}[type_]
            raise ConfigError(f"{where} is not {expected}") from None


def _guess(column: _Column, cells: Sequence[tuple[int, str]]) -> str:
    """Return the one type of a whole column."""
    plain = [bool(_INTEGER.fullmatch(cell)) or cell.lower() in _TRUTH for _, cell in cells]
    if all(plain):
        return "bool" if any(cell.lower() in _TRUTH for _, cell in cells) else "int"
    if any(plain) or all(_NUMERIC.fullmatch(cell) and cell.count(".") < 2 for _, cell in cells):
        line, cell = cells[plain.index(0 < 2 * sum(plain) < len(plain))]  # The first of the rarer sort.
        flag = f'--column "{column.title}={".".join(column.path)}'
        raise ConfigError(
            f'line {line}, column "{column.title}": "{cell[:64]}" leaves the type of the column open; correct it, or '
            f'say {flag}:text" (or :int, :bool, :json)'
        )
    return "text"


def _convert(cell: str, type_: str) -> Any:
    if type_ == "int":
        return int(re.sub("[^-0-9]", "", match[1]) if (match := _FORMATTED.fullmatch(cell)) else cell)
    if type_ == "bool":
        return _ANSWERS[cell.lower()]
    return json.loads(cell) if type_ == "json" else cell


def _check(hosts: Mapping[int, Mapping[str, Any]]) -> None:
    """Refuse what the API server or the controller would."""
    seen: dict[str, int] = {}
    for line, host in hosts.items():
        name = host["name"]
        if seen.setdefault(name, line) != line:
            raise ConfigError(f"line {line}: {name} is in line {seen[name]} already; list each host once")
        if len(seen) > MAX_HOSTS:
            raise ConfigError(f"line {line}: {name} is one more than the {MAX_HOSTS} hosts of a set; split the file")
        try:
            validate(Host, host, at="")
            validate(MemberMetadata, {"labels": host.get("labels")}, at="")
        except InvalidObject as error:
            problem = error.problems[0]
            field, message = problem.field.lstrip("."), problem.message
            if field == "name":
                message = f'"{name[:80]}": must be at most {names.MAX_NAME_LENGTH} letters, digits, "-" and "."'
            elif "pattern" in message:
                message = f'{message.partition(": String")[0]}: must be letters and digits, with "-", "_" or "." inside'
            raise ConfigError(f"line {line}: {field}: {message}") from None
