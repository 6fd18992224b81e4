"""The programs that a release gave its users: examples, the files on its pages, and a provider that it generated."""

from __future__ import annotations

import re
import tempfile
from importlib import import_module
from pathlib import Path
from typing import Final

from . import read_record

_BLOCK: Final = re.compile(r"^```(?:python|yaml)\n# ([\w.-]+\.(?:py|yaml))\n(.*?)^```$", re.MULTILINE | re.DOTALL)
_PAGES: Final = (
    "develop/library.md",
    "develop/write-a-controller.md",
    "develop/testing.md",
    "develop/write-a-provider.md",
)
_PAGES_UP_TO_0_3: Final = ("runtime/README.md", "runtime/tutorial.md", "testing.md", "write-a-provider.md")


def collect(checkout: Path) -> dict[str, str]:
    """Return path -> text, in the folders ``examples``, ``pages`` and ``provider``."""
    files = {f"examples/{file.name}": file.read_text() for file in checkout.glob("examples/*.py")}
    for page in _PAGES if (checkout / "docs" / "develop").is_dir() else _PAGES_UP_TO_0_3:
        for name, text in _BLOCK.findall((checkout / "docs" / page).read_text()):
            files[f"pages/{name}"] = files.get(f"pages/{name}", "") + text
    with tempfile.TemporaryDirectory() as folder:
        arguments = ["new-provider", "NightShift", "--output", f"{folder}/provider"]
        import_module("fivespot.cli.main").cli(arguments, standalone_mode=False)
        made = (file for file in Path(folder).rglob("*") if file.suffix in (".py", ".yaml", ".toml"))
        files |= {str(file.relative_to(folder)): file.read_text() for file in made}
    return dict(sorted(files.items()))


def write_programs(release: str, folder: Path) -> Path:
    """Write the programs of a release into a folder, and return it."""
    for name, text in read_record(release, "programs").items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)
    return folder
