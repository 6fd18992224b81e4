"""Run controller-runtime's own integration suites, unchanged, on the embedded API server."""

from __future__ import annotations

import json
import os
import shutil
import subprocess
import tempfile
import time
from pathlib import Path
from typing import Any, Final

from controlplane import CONTROLLER_RUNTIME
from controlplane.build import MINIMUM_GO, run_go, say_to_stderr
from controlplane.gotool import find_go
from support.targets import EmbeddedServer

from .proof import Budget, Result, table

__all__ = ["controller_runtime"]

_MODULE: Final = "sigs.k8s.io/controller-runtime"
_SUITES: Final = ("cache", "client", "manager", "builder", "controller", "source", "internal/recorder")


def controller_runtime(budget: Budget) -> Result:
    """Build the suites, and run each on a server of its own. The time for the build is not part of the budget."""
    rows, failures = [], []
    with tempfile.TemporaryDirectory() as scratch:
        folder = Path(scratch)
        module = _build(folder)
        end = time.monotonic() + budget.seconds
        for suite in _SUITES:
            if time.monotonic() > end:
                failures.append(f"`pkg/{suite}`: the time was over before it began")
                continue
            say_to_stderr(f"running pkg/{suite}")
            reports = _run(Path(module["Dir"], "pkg", suite), folder, budget)
            states = [each["State"] for each in reports if each["LeafNodeType"] == "It"]
            rows.append((f"`pkg/{suite}`", states.count("passed"), len(states) - states.count("pending")))
            failed = [each for each in reports if each["State"] not in {"passed", "pending", "skipped"}]
            failures += [f"`pkg/{suite}`: {_describe(each)}" for each in failed]
    passed = f"{sum(row[1] for row in rows)} of {sum(row[2] for row in rows)}"
    facts = [("controller-runtime", module["Version"]), ("Specs passed", passed)]
    sections = {"Suites": table(("Suite", "Passed", "Specs"), rows)}
    return Result(facts, failures, sections)


def _build(folder: Path) -> Any:
    """Compile the suites with the module versions of the Go client in the tests; describe the module."""
    go = str(find_go(MINIMUM_GO, say_to_stderr))
    for name in ("go.mod", "go.sum"):
        shutil.copy(CONTROLLER_RUNTIME / name, folder)
    say_to_stderr("building controller-runtime's suites: a few minutes the first time")
    packages = [f"{_MODULE}/pkg/{suite}" for suite in _SUITES]
    run_go([go, "test", "-c", "-trimpath", "-vet=off", "-ldflags=-s -w", "-o", f"{folder}/", *packages], cwd=folder)
    return json.loads(run_go([go, "list", "-m", "-json", _MODULE], cwd=folder))


def _run(package: Path, folder: Path, budget: Budget) -> Any:
    """Run one suite, and return Ginkgo's reports of its specs and setup steps."""
    report = folder / f"{package.name}.json"
    options = {"seed": budget.seed, "timeout": f"{budget.seconds:.0f}s", "json-report": report}
    with EmbeddedServer(folder) as server:
        done = subprocess.run(
            [folder / f"{package.name}.test", *(f"-ginkgo.{name}={value}" for name, value in options.items())],
            cwd=package,
            env={**os.environ, "USE_EXISTING_CLUSTER": "true", "KUBECONFIG": str(server.config)},
            capture_output=True,
            text=True,
            check=False,
        )
    assert report.exists(), f"{package.name} ended without a report: {done.stdout[-2000:]}{done.stderr[-2000:]}"
    return json.loads(report.read_text())[0]["SpecReports"]


def _describe(report: Any) -> str:
    place = report["Failure"]["Location"]
    name = " ".join([*(report["ContainerHierarchyTexts"] or ()), report["LeafNodeText"] or report["LeafNodeType"]])
    return f"{name} (`{Path(place['FileName']).name}:{place['LineNumber']}`)"
