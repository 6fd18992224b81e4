"""Plays one case on a guest, and keeps the guest's logs if it fails."""

from __future__ import annotations

import shutil
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

from controlplane.build import say_to_stderr
from hosts.nights.night import Outcome
from testguest import GuestFailed

from .server import Server


def outcome_of(name: str, server: Server, play: Callable[[], list[str]], logs: Path) -> Outcome:
    try:
        outcome = Outcome(name, play(), "")
    except Exception as error:
        outcome = Outcome(name, [], " ".join(f"{type(error).__name__}: {error}".split()))
        _keep_logs(server, logs / name.replace(" ", "-"))
    say_to_stderr(f"{name}: {outcome.failure or 'passed'}")
    return outcome


def _keep_logs(server: Server, folder: Path) -> None:
    folder.mkdir(parents=True)
    with suppress(OSError):
        shutil.copy(server.guest.console, folder)
    with suppress(GuestFailed):
        (folder / "journal.log").write_text(server.journal())
