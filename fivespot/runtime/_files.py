"""Reads the files that a user names, up to one limit."""

from __future__ import annotations

import codecs
import errno
import io
import mmap
import re
import stat
import threading
from contextlib import nullcontext
from pathlib import Path
from typing import Final

MAX_BYTES: Final = 512 << 20
"""10,000 ScheduledMachines with full histories have 70 MiB as YAML, and 220 MiB as JSON with their managed fields."""
_CHECK_NAME: Final = "check that it is the right file"
OUT_OF_MEMORY: Final = f"is too large for the available memory; {_CHECK_NAME}, or give the command more memory"
"""What to say of a file within the limit if parsing it ends in a :class:`MemoryError`."""

_BLOCK: Final = 64 << 10
_SMALL: Final = 1 << 20
_REPORT_BYTES: Final = 32 << 20
_SAMPLE: Final = 4096
_CONTROL: Final = re.compile(rb"[\x00-\x08\x0e-\x1a\x1c-\x1f\x7f]")

_piped: Final[dict[tuple[Path, int], bytes | OSError]] = {}
"""What each pipe gave, by its path without links and its inode. That belongs to the process, as the pipe does."""
_piped_lock: Final = threading.Lock()


def read_limited(source: Path | io.BufferedIOBase, *, most_bytes: int = MAX_BYTES, text: bool = True) -> bytes:
    """Read a file or a pipe to its end, and stop as soon as it exceeds the limit. Blocking.

    :param text: whether to apply :func:`refuse_binary`.
    :raises OSError: it cannot be read or is refused; ``strerror`` says why.
    """
    name = str(source) if isinstance(source, Path) else None
    too_large = OSError(errno.EFBIG, f"is larger than the limit of {most_bytes >> 20} MiB; {_CHECK_NAME}", name)
    if isinstance(source, Path) and source.stat().st_size > most_bytes:
        raise too_large
    # A single read(most_bytes) would reserve that much memory even for the smallest file.
    with source.open("rb") if isinstance(source, Path) else nullcontext(source) as stream, io.BytesIO() as content:
        while block := stream.read1(min(_BLOCK, most_bytes + 1 - content.tell())):
            content.write(block)
            if content.tell() > most_bytes:
                raise too_large
        raw = content.getvalue()
    if text:
        refuse_binary(raw, name)
    return raw


def read_repeatably(path: Path) -> bytes:
    """Read as :func:`read_limited` does, but answer for an unnamed pipe or a terminal with what it gave the first time.

    A second read would find it empty. A named pipe is read anew, because its writer may rotate credentials. Blocking.

    :raises OSError: it cannot be read or is refused; ``strerror`` says why.
    """
    status, resolved = path.stat(), path.resolve()
    is_unnamed_pipe = stat.S_ISFIFO(status.st_mode) and resolved.parent.name == "fd"
    if not (is_unnamed_pipe or stat.S_ISCHR(status.st_mode)):
        return read_limited(path)
    key = (resolved, status.st_ino)
    with _piped_lock:
        if key not in _piped:
            try:
                _piped[key] = read_limited(path)
            except OSError as error:
                # The rest of a refused pipe must not pass for the whole. The traceback would keep what was read.
                _piped[key] = OSError(error.errno, error.strerror, error.filename)
        given = _piped[key]
    if isinstance(given, OSError):
        raise given
    return given


def memory_for_report() -> mmap.mmap:
    """Return a context manager that sets address space aside while a file is parsed. Its pages are never touched.

    The traceback of a :class:`MemoryError` holds what was parsed so far, so even its handler would find no memory.
    """
    return mmap.mmap(-1, _REPORT_BYTES)


def refuse_binary(raw: bytes, name: str | None = None) -> None:
    """Refuse a large file that is not text, before decoding takes several times its size.

    A small file is left to its parser, which can name the line of a stray character.

    :raises OSError: it is such a file.
    """
    utf16 = raw.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)) or raw[:2].count(0) == 1
    # A tenth of random or compressed bytes are control characters.
    if len(raw) > _SMALL and not utf16 and len(_CONTROL.findall(raw[:_SAMPLE])) > _SAMPLE // 20:
        raise OSError(errno.EILSEQ, f"holds binary data, not text; {_CHECK_NAME}", name)
