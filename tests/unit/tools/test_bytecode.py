"""The bytecode of the image's libraries."""

from __future__ import annotations

from importlib.machinery import SourceFileLoader
from pathlib import Path
from types import ModuleType

import pytest

from release.bytecode import compile_file

SOURCE = '''"""Module."""
TEXT = """Kept."""
class Widget:
    """Class."""
    def check(self):
        """Method."""
        assert not TEXT
'''


def test_an_import_gets_no_docstrings_and_keeps_assertions_and_line_numbers(tmp_path: Path) -> None:
    file, module = tmp_path / "library.py", ModuleType("library")
    file.write_text(SOURCE)
    compile_file(file, tmp_path)
    SourceFileLoader("library", str(file)).exec_module(module)
    assert {each.__doc__ for each in (module, module.Widget, module.Widget.check)} == {"\n"}
    assert module.TEXT == "Kept."
    with pytest.raises(AssertionError) as raised:
        module.Widget().check()
    assert str(raised.traceback[-1].statement).strip() == "assert not TEXT"
