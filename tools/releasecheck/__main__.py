"""The command ``./dev check-release``."""

from __future__ import annotations

import argparse
import json
import sys
from collections import Counter

from fivespot import __version__
from release.programs import REPOSITORY, ReleaseError, say

from .charts import draw_charts
from .commands import command_of, image_python
from .plan import STAGES, STEPS, Step
from .reports import Reports
from .runner import Runner, State
from .tables import with_tables

_DESCRIPTION = """\
Run every proof and benchmark, and write the tables and pictures of docs/reference/reliability.md and performance.md.
It takes several hours on two idle cores, and needs root and the programs that docs/develop/releasing.md lists.

  ./dev check-release               run the steps that have not passed on this code; also after an interruption
  ./dev check-release life hosts    run these steps again, as after a repair that touches only them
  ./dev check-release --status      run nothing, and show the state of each step

Reports and logs are kept in this checkout's .cache/check-release. Every run writes all tables from these reports alone,
so a step without one loses its figures. To try a step and leave the manual alone, use ./dev prove or ./dev bench.

Exit code: 0 every step has passed, 1 some have failed or not run, 2 wrong arguments. A step that has "passed on earlier
code" counts as passed, because it is for you to judge whether a repair touches it.
"""
_MANUAL = REPOSITORY / "docs"


def main() -> int:
    """Run the command and return its exit code."""
    given = _arguments()
    reports = Reports(REPOSITORY / ".cache" / "check-release" / __version__)
    runner = Runner(REPOSITORY, reports, command_of)
    if not given.status:
        named = [STEPS[name] for name in given.names]
        chosen = named or [step for step in STEPS.values() if runner.state(step) is not State.PASSED]
        if any(step.on_image_python for step in chosen):
            # It is needed only in the last stage, but should not fail that late.
            image_python()
        try:
            runner.run(STAGES, chosen)
        finally:
            _write_manual(reports)
    states = {step: runner.state(step) for step in STEPS.values()}
    _print_states(states, reports, given.output)
    return int(any(state in {State.FAILED, State.NOT_RUN} for state in states.values()))


def _arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        "./dev check-release", description=_DESCRIPTION, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("names", nargs="*", metavar="STEP", help=f"any of {', '.join(STEPS)}")
    parser.add_argument("--status", action="store_true", help="run nothing and write nothing")
    parser.add_argument("-o", "--output", choices=["table", "json"], default="table", help="default: %(default)s")
    given = parser.parse_args()
    if given.status and given.names:
        parser.error("--status shows every step; leave out the names")
    if unknown := [name for name in given.names if name not in STEPS]:
        parser.error(f"no step is named {', '.join(unknown)}; there are {', '.join(STEPS)}")
    return given


def _write_manual(reports: Reports) -> None:
    results = {name: report for name, step in STEPS.items() if (report := reports.find(step)) and report.output}
    for name in ("reliability.md", "performance.md"):
        page = _MANUAL / "reference" / name
        page.write_text(with_tables(page.read_text(), results))
        say(f"wrote {page}")
    if missing := len(STEPS) - len(results):
        say(f"warning: the manual now lacks the results of {missing} of the steps; run them before you commit it")
    if "peers" in results:
        draw_charts(results["peers"].output, _MANUAL / "images")


def _print_states(states: dict[Step, State], reports: Reports, output: str) -> None:
    rows = []
    for step, state in states.items():
        report = reports.find(step)
        rows.append({"step": step.name, "state": state, "seconds": round(report.seconds) if report else 0})
    if output == "json":
        print(json.dumps({"version": __version__, "steps": rows}, indent=1))
        return
    for row in rows:
        print("{step:12} {seconds:5} s  {state}".format_map(row))
    print(", ".join(f"{count} {state}" for state, count in Counter(states.values()).items()))


if __name__ == "__main__":
    try:
        sys.exit(main())
    except ReleaseError as error:
        sys.exit(f"error: {error}")
    except KeyboardInterrupt:
        say("interrupted; the reports of finished steps are kept, and --status shows what is left")
        sys.exit(130)
