"""Run proofs and write their reports (``./dev prove``)."""

from __future__ import annotations

import argparse
import json
import math
import os
import sys
from dataclasses import replace

from proofs.proof import REPORTS, Budget, page
from proofs.registry import PROOFS

DESCRIPTION = """\
Run checks that take longer than ./dev test, and write each result to .cache/proofs/NAME.md with its seed and commit.

  ./dev prove                                  every proof with its default budget
  ./dev prove simulation --for 3600            an hour of random days
  ./dev prove life --seed 5000 --cases 200     200 days in the life of lent servers

Exit code: 0 everything passed, 1 there were failures, 2 wrong arguments.
"""


def _parser() -> argparse.ArgumentParser:
    names = "\n".join(f"  {proof.name:12} {proof.claim} ({proof.seconds:g} s)" for proof in PROOFS)
    parser = argparse.ArgumentParser(
        "./dev prove",
        description=DESCRIPTION,
        epilog=f"proofs:\n{names}",
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    parser.add_argument("names", nargs="*", metavar="NAME", help="proofs to run (all)")
    parser.add_argument("--seed", type=int, default=1, metavar="N", help="where random choices start (1)")
    parser.add_argument("--for", dest="seconds", type=float, metavar="SECONDS", help="time for each proof")
    parser.add_argument("--jobs", type=int, default=os.cpu_count() or 1, metavar="N", help="processes (one per CPU)")
    parser.add_argument("--cases", type=int, metavar="N", help="so many days, answers or freezes, however long")
    parser.add_argument("--resume", action="store_true", help="skip the days and answers that passed in the last run")
    parser.add_argument("-o", "--output", choices=["text", "json"], default="text", help="default: %(default)s")
    return parser


def main(argv: list[str] | None = None) -> int:
    """Run the command and return its exit code."""
    parser = _parser()
    arguments = parser.parse_args(argv)
    known = {proof.name: proof for proof in PROOFS}
    if unknown := [name for name in arguments.names if name not in known]:
        parser.error(f"no proof is named {', '.join(unknown)}; there are {', '.join(known)}")
    results = {}
    outcomes = sys.stderr if arguments.output == "json" else sys.stdout
    REPORTS.mkdir(parents=True, exist_ok=True)
    for name in arguments.names or known:
        proof = known[name]
        budget = Budget(arguments.seed, proof.seconds, arguments.jobs, arguments.cases, arguments.resume)
        if arguments.seconds is not None:
            budget = replace(budget, seconds=arguments.seconds)
        elif arguments.cases is not None:
            # A busy machine must not end the proof before the cases that were asked for.
            budget = replace(budget, seconds=math.inf)
        sys.stderr.write(f"{name}: running\n")
        result = proof.run(budget)
        (REPORTS / f"{name}.md").write_text(page(proof, budget, result))
        results[name] = {
            "claim": proof.claim,
            "summary": "" if result.failures else result.summary,
            "facts": dict(result.facts),
            "failures": result.failures,
        }
        for fact, value in result.facts:
            sys.stderr.write(f"{name}: {fact}: {value}\n")
        for line in result.failures or ["passed"]:
            outcomes.write(f"{name}: {line}\n")
    if arguments.output == "json":
        sys.stdout.write(json.dumps({"seed": arguments.seed, "proofs": results}, indent=1) + "\n")
    return int(any(result["failures"] for result in results.values()))


if __name__ == "__main__":
    sys.exit(main())
