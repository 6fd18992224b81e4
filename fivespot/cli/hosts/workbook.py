"""Reads the rows of an inventory from an Excel workbook."""

from __future__ import annotations

import io
import re
import warnings
import zipfile
from typing import Any, Final

from fivespot.cli.extras import require_modules
from fivespot.runtime import ConfigError

from .tables import TITLE_ROWS, Row, Text, Unusable, trimmed

_MOST_BYTES: Final = 32 * 2**20
_MOST_CELLS: Final = 1_000_000
_EXACT: Final = 10**15
"""Spreadsheets keep 15 digits of a number."""
_AS_CSV: Final = "save the sheet as CSV"


def is_workbook(raw: bytes) -> bool:
    """Whether a file begins as those of Excel and LibreOffice do."""
    return raw.startswith((b"PK\x03\x04", b"\xd0\xcf\x11\xe0"))


def read_sheets(raw: bytes, name: str | None) -> tuple[dict[str, list[Row]], dict[str, list[Row]]]:
    """Return the rows of the sheet with that name, or of all that are visible, by the sheets' names.

    Without a name, the first rows of the hidden sheets come second.

    :raises ConfigError: the file cannot be read, or has no such sheet.
    """
    values, formulas = _load(raw)
    sheets = [each for each in values if (each.title == name if name else each.sheet_state == "visible")]
    if not sheets:
        raise ConfigError(f'has no sheet "{name}"; there are {", ".join(values.sheetnames)}')
    hidden = {each.title: _first_rows(each) for each in values if not name and each not in sheets}
    return {sheet.title: _rows(sheet, formulas[sheet.title]) for sheet in sheets}, hidden


def _first_rows(sheet: Any) -> list[Row]:
    rows = enumerate(sheet.iter_rows(max_row=TITLE_ROWS, max_col=min(sheet.max_column, 256), values_only=True), 1)
    return [Row(line, [trimmed(str(cell or "")) for cell in cells]) for line, cells in rows]


def _load(raw: bytes) -> tuple[Any, Any]:
    """Return the workbook with the results of its formulas, and with the formulas themselves."""
    try:
        with zipfile.ZipFile(io.BytesIO(raw)) as archive:
            sizes = {each.filename: each.file_size for each in archive.infolist()}
    except (zipfile.BadZipFile, ValueError, NotImplementedError):
        sizes = {}
    if not any(name.startswith("xl/") and name.endswith("workbook.xml") for name in sizes):
        raise ConfigError(f"is no .xlsx workbook, or is damaged or has a password; {_AS_CSV}, or as .xlsx")
    if sum(size for name, size in sizes.items() if name.endswith(".xml")) > _MOST_BYTES:
        raise ConfigError(f"is a workbook with more than {_MOST_BYTES >> 20} MiB of data; {_AS_CSV}")
    require_modules("openpyxl", extra="xlsx", alternative=f", or {_AS_CSV}")
    from openpyxl import load_workbook  # noqa: PLC0415 - an optional dependency

    try:
        # It warns of the features that it would lose in saving.
        with warnings.catch_warnings(action="ignore"):
            return load_workbook(io.BytesIO(raw), data_only=True), load_workbook(io.BytesIO(raw))
    except Exception as error:
        # openpyxl passes on whatever its parsers raise.
        raise ConfigError(f"is a workbook that cannot be read ({error}); {_AS_CSV}") from error


def _rows(sheet: Any, formulas: Any) -> list[Row]:
    if sheet.max_row * sheet.max_column > _MOST_CELLS:
        raise ConfigError(f'sheet "{sheet.title}" has more than {_MOST_CELLS:,} cells; {_AS_CSV}')
    rows = []
    for line, cells in enumerate(sheet.iter_rows(), 1):
        hidden = line in sheet.row_dimensions and sheet.row_dimensions[line].hidden
        struck = any(cell.value is not None and cell.font.strike for cell in cells)
        texts = [_text(cell, formulas.cell(line, column)) for column, cell in enumerate(cells, 1)]
        rows.append(Row(line, texts, "is hidden" if hidden else "has text that is struck through" if struck else ""))
    for merged in sheet.merged_cells.ranges:
        # A cell that spans rows, such as a rack, holds for each of them.
        first, *others = rows[merged.min_row - 1 : merged.max_row]
        for row in others:
            if row.filled:
                row.cells[merged.min_col - 1] = first.cells[merged.min_col - 1]
    return rows


def _text(cell: Any, formula: Any) -> str:
    value = cell.value
    if value is None:
        # The result "" has the type of a text.
        lost = formula.data_type == "f" and cell.data_type == "n"
        return Unusable("is a formula without a result; open the workbook and save it again") if lost else ""
    if isinstance(value, str):
        text = trimmed(value)
        return Text(text) if text.isdigit() else text
    if isinstance(value, bool):
        return str(value).lower()
    if isinstance(value, int | float) and abs(value) < _EXACT and value == int(value):
        padded = re.fullmatch("00+", cell.number_format)
        return Text(str(int(value)).zfill(len(padded[0]))) if padded else str(int(value))
    return Unusable(f"holds {value}, which may not be what was typed; format the column as text and type it again")
