"""Run proofs and write their reports (``./dev prove``)."""

from __future__ import annotations

import argparse
import os
import random
import subprocess
import sys
import textwrap
import traceback
from collections.abc import Sequence

from controlplane.versions import NEWEST_KUBERNETES
from proofs.machine import build_programs, prefer_newest_kubernetes, require_all_rigs
from proofs.proof import REPORTS, Budget, Proof, Result, page, size_options
from proofs.registry import PROOFS
from release.programs import ReleaseError, say

DESCRIPTION = f"""\
Run the checks that take too long for CI, one after the other. Each writes .cache/proofs/NAME.md, with its result and
the command that repeats it.

  ./dev prove                                  every proof on a new seed, as before a release
  ./dev prove hosts soak                       only these
  ./dev prove simulation --for 3600            an hour of random days
  ./dev prove life --seed 5000 --cases 200     200 days in the life of lent servers

All proofs together take several hours on two idle cores. They need root, and the programs that
docs/develop/releasing.md lists. They compile Kubernetes {NEWEST_KUBERNETES}, unless FIVESPOT_KUBERNETES_VERSION or
KUBEBUILDER_ASSETS chooses another release.

Exit code: 0 nothing failed, 1 there were failures, 2 wrong arguments or an unfit machine, 130 interrupted.
"""
_THIS_COMMAND = (sys.executable, "-m", "proofs")
_NEW_SEEDS = range(1_000_000, 1_000_000_000)
"""Far from the seeds of the tests."""


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(
        "./dev prove",
        description=DESCRIPTION,
        epilog="\n".join(["proofs, in their order and with their sizes:", *map(_listed, PROOFS)]),
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    parser.add_argument("names", nargs="*", metavar="NAME", help="proofs to run (all)")
    parser.add_argument("--seed", type=int, metavar="N", help="where random choices start (a new number)")
    parser.add_argument("--for", dest="seconds", type=float, metavar="SECONDS", help="time for each proof")
    parser.add_argument("--cases", type=int, metavar="N", help="so many days, answers or freezes")
    parser.add_argument("--jobs", type=int, default=os.cpu_count() or 1, metavar="N", help="processes (one per CPU)")
    parser.add_argument("--resume", action="store_true", help="skip the days and answers that passed in the last run")
    return parser


def _listed(proof: Proof) -> str:
    heading = " ".join([proof.name, *size_options(proof.seconds, proof.cases)])
    return f"  {heading}\n{textwrap.indent(textwrap.fill(proof.claim, 110), ' ' * 6)}"


def main(argv: list[str] | None = None) -> int:
    """Run the command and return its exit code."""
    parser = _parser()
    given = parser.parse_args(argv)
    known = {proof.name: proof for proof in PROOFS}
    if unknown := [name for name in given.names if name not in known]:
        parser.error(f"no proof is named {', '.join(unknown)}; there are {', '.join(known)}")
    if given.resume and given.seed is None:
        parser.error("--resume needs the --seed of the run that it continues")
    if given.seed is None:
        given.seed = random.choice(_NEW_SEEDS)
    prefer_newest_kubernetes()
    if not given.names:
        try:
            require_all_rigs()
        except ReleaseError as error:
            parser.exit(2, f"error: {error}\nTo run only some of the proofs, name them.\n")
    chosen = [known[name] for name in given.names or known]
    if len(chosen) == 1:
        return _prove(chosen[0], _budget(chosen[0], given))
    return _prove_each(chosen, given)


def _budget(proof: Proof, given: argparse.Namespace) -> Budget:
    """Return the proof's own size, as far as the options leave it. A time alone lifts the limit on cases."""
    if given.seconds is not None:
        seconds, cases = given.seconds, given.cases
    else:
        seconds, cases = proof.seconds, proof.cases if given.cases is None else given.cases
    return Budget(given.seed, seconds, given.jobs, cases, given.resume)


def _prove(proof: Proof, budget: Budget) -> int:
    report = REPORTS / f"{proof.name}.md"
    REPORTS.mkdir(parents=True, exist_ok=True)
    # An interrupted run must not leave an earlier result in its place.
    report.unlink(missing_ok=True)
    if reason := proof.why_skipped():
        sys.stdout.write(f"{proof.name}: skipped, because {reason}\n")
        return 0
    say(f"{proof.name}: running with {' '.join(budget.options())}")
    try:
        if proof.needs_programs:
            build_programs()
        result = proof.run(budget)
    except Exception as error:
        traceback.print_exc()
        result = Result([], [f"{type(error).__name__}: {error}"])
    report.write_text(page(proof, budget, result))
    for fact, value in result.facts:
        say(f"{proof.name}: {fact}: {value}")
    for line in result.failures or ["passed"]:
        sys.stdout.write(f"{proof.name}: {line}\n")
    return int(bool(result.failures))


def _prove_each(proofs: Sequence[Proof], given: argparse.Namespace) -> int:
    """Give each proof a process, because some change the environment or the logging. A failure stops no other."""
    failed = []
    for proof in proofs:
        process = subprocess.Popen([*_THIS_COMMAND, proof.name, *_budget(proof, given).options()])
        try:
            process.wait()
        except KeyboardInterrupt:
            # Ctrl-C reaches the proof too, which has servers to stop.
            process.wait()
            raise
        if process.returncode:
            failed.append(proof.name)
    skipped = [proof.name for proof in proofs if proof.why_skipped()]
    passed = len(proofs) - len(failed) - len(skipped)
    sys.stdout.write(f"{passed} of {len(proofs)} proofs passed with --seed {given.seed}\n")
    if skipped:
        sys.stdout.write(f"skipped: {' '.join(skipped)}\n")
    if failed:
        sys.stdout.write(f"failed: {' '.join(failed)}; their reports are in {REPORTS}\n")
    return int(bool(failed))


if __name__ == "__main__":
    try:
        sys.exit(main())
    except KeyboardInterrupt:
        sys.exit(130)
