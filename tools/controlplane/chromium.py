"""A headless Chromium for the tests of the web UI. ``python -m controlplane.chromium`` fetches it."""

from __future__ import annotations

import os
import shutil
import sys
from pathlib import Path

from .build import say_to_stderr
from .debian import PackagedProgram, ProgramUnavailable, fetch_program

_PACKAGE = "chromium-headless-shell"
_FONT = "fonts-inter"
"""The page's own. A machine without a desktop may have no font at all."""
_INSTALLED = ("chromium", "chromium-browser", "google-chrome")


def chromium() -> PackagedProgram:
    """Return the browser that ``FIVESPOT_CHROMIUM`` names, or one on ``PATH``, or else Debian's from the cache.

    :raises ProgramUnavailable: there is none, and none can be fetched.
    """
    chosen = os.environ.get("FIVESPOT_CHROMIUM")
    if path := next(filter(None, map(shutil.which, [chosen] if chosen else _INSTALLED)), None):
        return PackagedProgram(Path(path), {})
    if chosen:
        raise ProgramUnavailable(f"FIVESPOT_CHROMIUM names {chosen}, which is not a program")
    # The program in usr/bin is a script that expects the package to be installed.
    program = fetch_program(_PACKAGE, beside=("chromium-common", _FONT), folders=("lib/chromium",))
    usr = program.path.parents[2]
    fonts = Path(__file__).with_name("fonts.conf")
    return program._replace(
        environment=program.environment | {"FONTCONFIG_FILE": str(fonts), "XDG_DATA_HOME": str(usr / "share")}
    )


if __name__ == "__main__":
    try:
        chromium()
    except ProgramUnavailable as unavailable:
        say_to_stderr(f"the tests of the web UI need Chromium; install it, or set FIVESPOT_CHROMIUM: {unavailable}")
        sys.exit(2)
