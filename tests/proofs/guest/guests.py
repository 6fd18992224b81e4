"""The guests of one proof: the one that is lent, and those that resume from its snapshot."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path
from urllib.parse import urlsplit

from hosts.nights.night import Outcome
from testguest import Guest, GuestImage

from .evening import Night, close_soon
from .lender import HOST, Lender
from .outcome import outcome_of
from .server import Reading, Server


class Guests:
    """Their files are in the control plane's folder, and go with it."""

    def __init__(self, lender: Lender, image: GuestImage, logs: Path) -> None:
        self._lender, self._image, self._logs, self._plane = lender, image, logs, lender.cluster.plane
        self._snapshot = self._plane.folder / "lent.qcow2"
        self.night: Night | None = None
        """None until the snapshot exists."""

    def new(self, folder: str) -> Guest:
        return Guest(
            HOST,
            self._image,
            key=self._lender.cluster.ssh_key,
            api_port=urlsplit(self._plane.url).port,
            folder=self._plane.folder / folder,
            watchdog=self._plane.watchdog,
        )

    def save_before_the_close(self, server: Server, before: Reading) -> None:
        """Bring the close of a lent server forward, and make the snapshot when its guard has heard of that."""
        night = close_soon(self._lender, server, before)
        server.guest.save(self._snapshot)
        self.night = night

    def from_snapshot(self, case: Callable[[Server, Night], list[str]]) -> Outcome:
        with self.new(case.__name__) as machine:
            server = Server(machine)

            def play() -> list[str]:
                machine.resume_cut_off(self._snapshot)
                server.owners_processes.update(self.night.owners_processes)
                return case(server, self.night)

            return outcome_of(case.__name__.replace("_", " "), server, play, self._logs)
