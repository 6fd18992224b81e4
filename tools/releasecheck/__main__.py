"""The commands ``./dev check-release`` and ``./dev measure``."""

from __future__ import annotations

import argparse
import json
import os
import sys
from collections import Counter
from collections.abc import Mapping, Sequence

from controlplane.versions import NEWEST_KUBERNETES
from fivespot import __version__
from release.programs import REPOSITORY, ReleaseError, say

from .charts import draw_charts
from .commands import build_programs, command_of, require_machine
from .plan import CHECKS, HALVES, MEASUREMENTS, Stage, Step, steps_of
from .runner import Runner, State
from .tables import with_tables

_CHECK_RELEASE = """\
Run every proof, and the benchmarks that have a bound. The check has two halves of two to three hours on two idle
cores. Each half builds what it needs, so they may run on different machines.

  ./dev check-release first         run the steps of this half that have not passed; also after an interruption
  ./dev check-release second
  ./dev check-release life hosts    run these steps, even if they have passed
  ./dev check-release --status      run nothing, and show whether both halves have passed on this code
"""
_MEASURE = """\
Run the benchmarks that only measure. They take about 35 minutes on two idle cores, not counting the builds.
They are no part of the release check.

  ./dev measure          run those that have no result for this code; also after an interruption
  ./dev measure peers    run this one, even if it has a result
"""
_EPILOG = """\
It needs root and the programs that docs/develop/releasing.md lists. It writes a report of each step to
tests/proofs/reports, and renews its tables in the manual; commit both. Logs go to .cache/check-release. To try a
step and leave both alone, use ./dev prove or ./dev bench. A table of figures changes only once all its steps have run.

A result is outdated by a change of the package, of the step's test code, or of a code block on a page that it reads.

Exit code: 0 the chosen steps have passed, 1 some have failed, are outdated or have not run, 2 wrong arguments,
130 interrupted.
"""
_COMMANDS: Mapping[str, tuple[str, Sequence[Stage], Mapping[str, Sequence[Stage]]]] = {
    "check-release": (_CHECK_RELEASE, CHECKS, HALVES),
    "measure": (_MEASURE, MEASUREMENTS, {}),
}
_MANUAL = REPOSITORY / "docs"


def main(command: str, arguments: Sequence[str], runner: Runner) -> int:
    """Run one of the two commands and return its exit code."""
    description, stages, halves = _COMMANDS[command]
    steps = steps_of(stages)
    choices = {name: steps_of(half) for name, half in halves.items()} | {step.name: [step] for step in steps}
    given = _parse(command, description, list(choices), arguments)
    chosen = [step for name in given.names for step in choices[name]] or steps
    if not given.status:
        due = [step for step in chosen if step.name in given.names or runner.state(step) is not State.PASSED]
        require_machine(due)
        try:
            for stage in stages:
                if any(step in due and not step.simulated for step in steps_of([stage])):
                    build_programs()
                runner.run(stage, due)
        finally:
            _write_manual(command, steps, runner)
    states = {step: runner.state(step) for step in chosen}
    _print_states(states, runner, given.output)
    return int(any(state is not State.PASSED for state in states.values()))


def _parse(command: str, description: str, names: Sequence[str], arguments: Sequence[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        f"./dev {command}", None, description, _EPILOG, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("names", nargs="*", metavar="NAME", help=f"any of {', '.join(names)}; by default all")
    parser.add_argument("--status", action="store_true", help="run nothing and write nothing")
    parser.add_argument("-o", "--output", choices=["table", "json"], default="table", help="default: %(default)s")
    given = parser.parse_args(arguments)
    if unknown := [name for name in given.names if name not in names]:
        parser.error(f"no step is named {', '.join(unknown)}; there are {', '.join(names)}")
    return given


def _write_manual(command: str, steps: Sequence[Step], runner: Runner) -> None:
    results = runner.results(steps)
    for name in ("develop/evidence.md", "reference/performance.md"):
        page = _MANUAL / name
        renewed = with_tables(page.read_text(), command, results)
        if renewed != page.read_text():
            page.write_text(renewed)
            say(f"wrote {page}")
    if "peers" in results:
        draw_charts(results["peers"].output, _MANUAL / "images")


def _print_states(states: Mapping[Step, State], runner: Runner, output: str) -> None:
    rows = []
    for step, state in states.items():
        report = runner.reports.find(step)
        rows.append({"step": step.name, "state": state, "seconds": report.seconds if report else 0})
    if output == "json":
        print(json.dumps({"version": __version__, "steps": rows}, indent=1))
        return
    for row in rows:
        print("{step:12} {seconds:5} s  {state}".format_map(row))
    print(", ".join(f"{count} {state}" for state, count in Counter(states.values()).items()))


if __name__ == "__main__":
    # CI runs on an older release. Every step and every build inherits this.
    os.environ["FIVESPOT_KUBERNETES_VERSION"] = NEWEST_KUBERNETES
    try:
        sys.exit(main(sys.argv[1], sys.argv[2:], Runner(REPOSITORY, command_of)))
    except ReleaseError as error:
        sys.exit(f"error: {error}")
    except KeyboardInterrupt:
        say("interrupted; the reports of finished steps are kept, and --status shows what is left")
        sys.exit(130)
