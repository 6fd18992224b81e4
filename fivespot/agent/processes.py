"""Find processes of the host by name or command line, from the files of proc(5) that every user may read."""

from __future__ import annotations

import os
import re
from collections.abc import Iterator
from typing import Final, NamedTuple

from fivespot.contract.agent import AgentSettings
from fivespot.runtime.errors import ConfigError

__all__ = ["Match", "Processes"]

_COMM_BYTES: Final = 15
"""The kernel cuts the name of a process to this length."""
_FILE_BYTES: Final = 65_536
_POD: Final = re.compile(rb"pod[0-9a-f]{8}(?:[-_]?[0-9a-f]{4}){3}[-_]?[0-9a-f]{12}")
"""A Pod's cgroup under either driver. Seen from a Pod's own cgroup namespace, the path need not contain `kubepods`."""
_SHIM: Final = re.compile(rb"[^\0]*containerd-shim[^\0]*\0-namespace\0k8s\.io\0")
_STATUS: Final = re.compile(rb"^State:\s(\S).*?^PPid:\s(\d+)", re.MULTILINE | re.DOTALL)


class Match(NamedTuple):
    """A process, and the entry of the settings that it matches."""

    pid: int
    pattern: str


class Processes:
    """The processes under a mount of procfs.

    :raises ConfigError: the mount does not show the host's processes.
    """

    def __init__(self, root: str) -> None:
        self._root = root
        try:
            self._own = os.readlink(f"{root}/self")  # noqa: PTH115
            self._read("1/comm")
        except OSError as error:
            remedy = "name a mount of procfs without hidepid"
            raise ConfigError(f"--proc-root: {error.filename}: {error.strerror}; {remedy}") from None
        if self._own == "1":
            raise ConfigError(f"--proc-root: {root} shows this container alone; give the Pod hostPID: true")

    def find(self, settings: AgentSettings) -> Match | None:
        """Return a running process outside of Pods that matches, if there is one.

        Nothing is remembered between calls, because any process can take another name by exec.
        """
        names: dict[bytes, list[str]] = {}
        for name in settings.match_commands:
            names.setdefault(name.encode()[:_COMM_BYTES] + b"\n", []).append(name)
        for pid in os.listdir(self._root):  # noqa: PTH208 - a Path for each process would double the cost
            if not pid.isdigit() or pid == self._own:
                continue
            try:
                candidates = names.get(self._read(f"{pid}/comm", 64), ())
                if candidates or settings.match_argv_substrings:
                    pattern = next(self._matching(pid, candidates, settings.match_argv_substrings), None)
                    if pattern is not None and self._is_the_owners(pid):
                        return Match(int(pid), pattern)
            except (FileNotFoundError, ProcessLookupError, PermissionError):
                continue  # it has ended, or is hidden
        return None

    def _matching(self, pid: str, names: list[str] | tuple[()], substrings: tuple[str, ...]) -> Iterator[str]:
        """Yield the patterns that match a process whose name is the beginning of each of ``names``."""
        yield from (name for name in names if len(name.encode()) <= _COMM_BYTES)
        line = self._read(f"{pid}/cmdline").replace(b"\0", b" ")
        # The whole name is in the first argument, or for a script in a later one.
        yield from (name for name in names if re.search(rb"(^|[ /\\])%b( |$)" % re.escape(name.encode()), line))
        yield from (text for text in substrings if text.encode() in line)

    def _is_the_owners(self, pid: str) -> bool:
        """Whether a process is alive and in no Pod.

        A PID namespace would tell nothing: Pods can do without one, and Flatpak, browsers and Docker have theirs.
        """
        cgroup, hosts = self._read(f"{pid}/cgroup"), self._read("1/cgroup")
        # A host can itself be a Pod of another cluster.
        if set(_POD.findall(cgroup)) - set(_POD.findall(hosts)):
            return False
        # In a cgroup namespace paths start at our container, kubepods/POD/CONTAINER or deeper, and omit our own Pod.
        if b"0::/../../.." in hosts and b"0::/../.." not in cgroup:
            return False
        state, parent = self._status(pid)
        # With `cgroupsPerQOS: false` Pods have no cgroups of their own, but they still descend from containerd's shim.
        while parent not in {"0", "1"}:
            if _SHIM.match(self._read(f"{parent}/cmdline")):
                return False
            _, parent = self._status(parent)
        return state not in {"Z", "X"}

    def _status(self, pid: str) -> tuple[str, str]:
        """Return the state of a process and its parent."""
        if (found := _STATUS.search(self._read(f"{pid}/status"))) is None:
            raise ProcessLookupError(pid)
        return found[1].decode(), found[2].decode()

    def _read(self, name: str, size: int = _FILE_BYTES) -> bytes:
        # Three system calls; open() makes seven.
        file = os.open(f"{self._root}/{name}", os.O_RDONLY)
        try:
            return os.read(file, size)
        finally:
            os.close(file)
