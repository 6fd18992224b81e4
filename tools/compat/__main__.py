"""``./dev record``: writes the records of a release into ``tests/releases``."""

from __future__ import annotations

import argparse
import json
import os
import sys
from importlib import import_module
from pathlib import Path

import structlog

from . import RECORDS, REPOSITORY, Json, operations, programs, python, schemas


def main() -> None:
    parser = argparse.ArgumentParser(prog="./dev record", description="Record a release, which later ones are held to.")
    parser.add_argument("checkout", nargs="?", type=Path, default=REPOSITORY, help="its source; by default this one")
    checkout = parser.parse_args().checkout.resolve()
    if not (checkout / "fivespot").is_dir():
        parser.error(f"{checkout} is no checkout of fivespot")
    sys.path.insert(0, str(checkout))
    os.environ["PYTHONPATH"] = str(checkout)  # `fivespot new-provider` runs `fivespot crds` as a process.
    version = import_module("fivespot").__version__
    folder = RECORDS / version
    if folder.exists():
        parser.error(f"{version} is recorded: raise __version__, or remove {folder} to record it anew")
    print(f"recording {version}: half a minute", file=sys.stderr)
    structlog.configure(logger_factory=structlog.ReturnLoggerFactory())
    files = programs.collect(checkout)
    records: dict[str, Json] = {
        "programs": files,
        "python": python.describe(checkout, files),
        "operations": operations.describe(checkout),
        "schemas": schemas.describe(checkout),
        "stored": import_module("compat.stored").record(checkout),
    }
    if (checkout / "manifests" / "crds" / "scheduledmachinesets.yaml").exists():
        records["fleet"] = import_module("compat.fleet").Fleet(checkout).record()
    if (checkout / "fivespot" / "lending" / "servers.py").exists():
        records["servers"] = import_module("compat.servers").Servers(checkout).record()
    if (checkout / "fivespot" / "guard").exists():
        records["guarded"] = import_module("compat.guarded").Guarded(checkout).record()
    if (checkout / "fivespot" / "lending" / "silence.py").exists():
        records["unreachable"] = import_module("compat.unreachable").Unreachable(checkout).record()
    if "ScheduledMachine/v1beta1.status.host.joinBrokeOff" in records["schemas"]:
        records["broken_joins"] = import_module("compat.broken_joins").BrokenJoins(checkout).record()
    if (script := checkout / "servers" / "prepare-server").exists():
        records["preparation"] = {script.name: script.read_text()}
    folder.mkdir(parents=True)
    for name, record in records.items():
        lines = (f"{json.dumps(key)}: {json.dumps(value, separators=(',', ':'))}" for key, value in record.items())
        (folder / f"{name}.json").write_text("{\n" + ",\n".join(lines) + "\n}\n")
    print(f"wrote {folder}", file=sys.stderr)


if __name__ == "__main__":
    main()
