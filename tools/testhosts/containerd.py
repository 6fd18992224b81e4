"""Builds a release of containerd from its Go module, for test hosts that are not to run the distribution's."""

from __future__ import annotations

import os
import tempfile
from functools import partial
from pathlib import Path

from controlplane.build import MINIMUM_GO, Say, build_once, copy_module, download, run_go
from controlplane.gotool import find_go
from controlplane.versions import cache_root

NEWEST_CONTAINERD = "2.2.10"

_MODULE = "github.com/containerd/containerd/v2"
_PROGRAMS = ("ctr", "containerd-shim-runc-v2", "containerd")


def containerd_version() -> str:
    """Return the release that ``FIVESPOT_CONTAINERD_VERSION`` chooses, or "" for the distribution's package."""
    return os.environ.get("FIVESPOT_CONTAINERD_VERSION", "").removeprefix("v")


def build_containerd(version: str, say: Say) -> list[Path]:
    """Return the programs of a release from 2.0.0 on, building them if necessary.

    Raises:
        BuildFailed: a download or compiler error.
    """
    programs = [cache_root() / f"containerd-{version}" / name for name in _PROGRAMS]
    make = partial(_build, version, programs, say)
    build_once(programs[-1], f"containerd {version}", "three minutes", make, lock="containerd", say=say)
    return programs


def _build(version: str, programs: list[Path], say: Say) -> None:
    go = find_go(MINIMUM_GO, say)
    module = Path(download(go, f"{_MODULE}@v{version}")["Dir"])
    with tempfile.TemporaryDirectory(prefix="new-", dir=programs[0].parent) as scratch:
        source = copy_module(module, Path(scratch) / "source")
        packages = [f"./cmd/{program.name}" for program in programs]
        run_go([str(go), "build", "-trimpath", "-ldflags=-s -w", "-o", f"{scratch}/bin/", *packages], cwd=source)
        for program in programs:
            Path(scratch, "bin", program.name).replace(program)
