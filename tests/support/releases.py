"""What earlier releases have stored, from their records in ``tests/releases``."""

import json
from pathlib import Path

from compat import RECORDS, RELEASES
from release.programs import run

from .transcript import DOCS

GUARDED_RELEASES = [release for release in RELEASES if (RECORDS / release / "guarded.json").exists()]
PREPARING_RELEASES = [release for release in RELEASES if (RECORDS / release / "preparation.json").exists()]


def source_of(commit: str, scratch: Path) -> Path:
    """Return the tree of a commit."""
    source = scratch / f"source-{commit}"
    source.mkdir()
    # With other modes than in a checkout, the files would match no cached layer of the image.
    run("git", "-C", DOCS.parent, "-c", "tar.umask=user", "archive", f"--output={scratch / 'source.tar'}", commit)
    run("tar", "--extract", "--file", scratch / "source.tar", "--directory", source)
    return source


def guarded_bootstrap(release):
    """Return the spec of a K0sWorkerConfig with a release's guard."""
    return json.loads((RECORDS / release / "guarded.json").read_text())["K0sWorkerConfig stored/lent"]["spec"]


def guard_files(release):
    """Return the text of the files of a release's guard by their names."""
    return {Path(file["path"]).name: file["content"] for file in guarded_bootstrap(release)["files"]}


def preparation_script(release):
    """Return the text of a release's ``prepare-server``."""
    return json.loads((RECORDS / release / "preparation.json").read_text())["prepare-server"]
