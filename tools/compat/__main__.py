"""``./dev record``: writes the records of this checkout's release into ``tests/releases``."""

from __future__ import annotations

import argparse
import json
import sys

import structlog

from fivespot import __version__

from . import (
    LAST_RELEASE,
    RECORDS,
    REPOSITORY,
    Json,
    operations,
    packed_preparation,
    programs,
    python,
    read_manual,
    schemas,
    stored,
)
from .courses import COURSES


def main() -> None:
    parser = argparse.ArgumentParser(
        prog="./dev record",
        description="Record what this release stores. Its documented interface replaces that of the last release.",
    )
    parser.parse_args()
    folder = RECORDS / __version__
    if folder.exists():
        parser.error(f"{__version__} is recorded: raise __version__, or remove {folder} to record it anew")
    print(f"recording {__version__}: half a minute", file=sys.stderr)
    structlog.configure(logger_factory=structlog.ReturnLoggerFactory())
    interface, data = _documented_interface(), _stored_data()
    folder.mkdir()
    for name, record in (interface | data).items():
        lines = (f"{json.dumps(key)}: {json.dumps(value, separators=(',', ':'))}" for key, value in record.items())
        (folder / f"{name}.json").write_text("{\n" + ",\n".join(lines) + "\n}\n")
    for name in interface:
        (RECORDS / LAST_RELEASE / f"{name}.json").unlink(missing_ok=True)
    print(f"wrote {folder}; now remove from accepted.yaml what tests/system/test_releases.py names", file=sys.stderr)


def _documented_interface() -> dict[str, Json]:
    files = programs.collect(REPOSITORY)
    return {
        "programs": files,
        "python": python.describe(read_manual(REPOSITORY), files),
        "operations": operations.describe(REPOSITORY),
        "schemas": schemas.describe(REPOSITORY),
    }


def _stored_data() -> dict[str, Json]:
    return {
        "stored": stored.record(REPOSITORY),
        **{name: course(REPOSITORY).record() for name, course in COURSES.items()},
        "preparation": {"prepare-server": packed_preparation()},
    }


if __name__ == "__main__":
    main()
