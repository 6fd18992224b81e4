"""What earlier releases have stored, from their records in ``tests/releases``."""

import json
from pathlib import Path

_RECORDS = Path(__file__).parents[1] / "releases"
GUARDED_RELEASES = sorted(path.parent.name for path in _RECORDS.glob("*/guarded.json"))
PREPARING_RELEASES = sorted(path.parent.name for path in _RECORDS.glob("*/preparation.json"))


def guard_files(release):
    """Return the text of the files of a release's guard by their names."""
    objects = json.loads((_RECORDS / release / "guarded.json").read_text())
    return {
        Path(file["path"]).name: file["content"] for file in objects["K0sWorkerConfig stored/lent"]["spec"]["files"]
    }


def preparation_script(release):
    """Return the text of a release's ``prepare-server``."""
    return json.loads((_RECORDS / release / "preparation.json").read_text())["prepare-server"]
