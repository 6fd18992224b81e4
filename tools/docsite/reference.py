"""``./dev reference``: writes the generated part of the pages in ``docs/reference`` from the code."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from functools import partial
from pathlib import Path

from .api_reference import api_reference
from .cli_reference import cli_reference
from .content import DOCS
from .controls_reference import controls_reference
from .doctor_reference import doctor_reference
from .output_reference import report_reference, why_reference
from .python_reference import PAGES, python_reference
from .remedies_reference import remedies_reference
from .status_reference import status_reference

_GENERATORS: dict[str, Callable[[], Iterable[str]]] = {
    "api.md": api_reference,
    "cli.md": cli_reference,
    "controls.md": controls_reference,
    "doctor.md": doctor_reference,
    **{page: partial(python_reference, page) for page in PAGES},
    "remedies.md": remedies_reference,
    "report.md": report_reference,
    "status.md": status_reference,
    "why.md": why_reference,
}
_MARK = "<!-- The rest is written by ./dev reference. Do not edit. -->"


def reference_pages() -> dict[Path, str]:
    """Return path -> text: each page's own introduction, followed by what the code says today."""
    pages = {}
    for name, generate in _GENERATORS.items():
        path = DOCS / "reference" / name
        introduction = path.read_text(encoding="utf-8").partition(_MARK)[0].rstrip()
        pages[path] = "\n\n".join([introduction, _MARK, *generate()]) + "\n"
    return pages


if __name__ == "__main__":
    for page, text in reference_pages().items():
        page.write_text(text, encoding="utf-8")
