"""The mutation proof: its sample, its tests and its report."""

from __future__ import annotations

import ast
import hashlib
import pickle
import shutil
import subprocess
import sys
from collections import Counter
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Final

import yaml

from proofs.proof import REPOSITORY, Budget, Result, table

from .campaign import Fate
from .mutants import Mutant, Site, draw, mutants_of, nodes_of
from .sample import read_sample, replenish, write_sample

__all__ = ["mutation"]

Strata = Mapping[str, Sequence[Mutant]]

SAMPLE: Final = 600
STRATA: Final = {
    "controllers": ["controllers/**/*.py"],
    "lending": ["lending/*.py"],
    "contract": ["contract/*.py"],
    "sdk": ["providers/sdk/*.py"],
    "schedule": ["schedule/**/*.py"],
    "cache": ["runtime/cache/*.py"],
    "workqueue": ["runtime/workqueue/*.py"],
    "reconcile": ["runtime/reconcile/*.py", "runtime/status_writer.py", "runtime/turn_budget.py"],
    "election": [f"runtime/manager/{name}.py" for name in ("candidacy", "election", "lease", "leader_gate")],
    "client": ["runtime/client/*.py"],
}
_UNITS: Final = ("contract", "controllers", "forecast", "lending", "providers", "runtime", "schedule", "ui", "views")
_COMMANDS: Final = ("cluster", "doctor", "hold", "override", "report", "timeline", "why")
"""Their tests cover the bookings, the history, forecasts and the replay of a decision."""
_TESTS: Final = (
    *(f"tests/unit/{name}" for name in _UNITS),
    *(f"tests/unit/cli/{name}" for name in _COMMANDS),
    "tests/simulation",
    "tests/server/contract",
)
_HERE: Final = Path(__file__).parent
_VERDICTS: Final = ("Failed a test", "Hung a test", "Equivalent", "Alive", "Unfinished")


def mutation(budget: Budget) -> Result:
    """Check the kept sample of a seed; for any other seed, or with ``--cases``, measure a new one."""
    sources = {name: _sources(patterns) for name, patterns in STRATA.items()}
    modules = {module: source for each in sources.values() for module, source in each.items()}
    strata = {name: [m for module in each for m in mutants_of(module, each[module])] for name, each in sources.items()}
    file = _HERE / f"sample-{budget.seed}.jsonl"
    if file.exists() and budget.cases is None:
        return _check_kept(file, strata, modules, budget)
    return _measure(strata, modules, budget)


def _measure(strata: Strata, modules: Mapping[str, str], budget: Budget) -> Result:
    """Report the share of new mutants that tests catch. Survivors are expected, and none is excused as equivalent."""
    sample = draw(strata, budget.cases or SAMPLE, budget.seed)
    fates = _try(dict.fromkeys(sample), modules, budget)
    verdicts = {mutant: _verdict(fates[mutant.id]) for mutant in sample}
    caught, unfinished = sum(bool(fate.killer) for fate in fates.values()), Counter(verdicts.values())["Unfinished"]
    survivors = [(_describe(each), fates[each.id].reaching) for each in sample if not fates[each.id].killer]
    facts = [
        ("Mutants", f"{len(sample)} of {sum(map(len, strata.values()))} possible ones"),
        ("Caught", f"{'at least ' if unfinished else ''}{caught} of {len(sample)} ({caught / len(sample):.0%})"),
    ]
    alive = table(("Mutant", "Tests that reach it"), survivors)
    failures = [f"the time ran out for {unfinished} mutants; the same command continues"] if unfinished else []
    return Result(facts, failures, {"The sample": _summary(strata, verdicts), "Survivors": alive})


def _check_kept(file: Path, strata: Strata, modules: Mapping[str, str], budget: Budget) -> Result:
    """Try a kept sample and the chosen mutants, all of which have to be caught, and record the test for each."""
    listed = yaml.safe_load((_HERE / "chosen.yaml").read_text())
    effects = {Mutant(Site(*entry["site"]), entry["replacement"]): entry["effect"] for entry in listed}
    chosen = [mutant for mutant in effects if _exists(mutant.site, modules)]
    kept = read_sample(file)
    unchosen = {name: [mutant for mutant in each if mutant not in effects] for name, each in strata.items()}
    sample = replenish(kept, unchosen, SAMPLE, budget.seed)
    equivalent: dict[str, str] = yaml.safe_load((_HERE / "equivalent.yaml").read_text())
    mutants = sorted([*chosen, *sample], key=repr)
    suspects = {mutant: kept.get(mutant) for mutant in mutants if mutant.id not in equivalent}
    fates = _try(suspects, modules, budget)
    killers = {mutant: fates[mutant.id].killer or known for mutant, known in suspects.items()}
    write_sample(file, {mutant: killers.get(mutant) for mutant in mutants})

    verdicts = {mutant: _verdict(fates[mutant.id]) if mutant in suspects else "Equivalent" for mutant in mutants}
    sections = {
        "How to read this": "Tests were written for this sample, so it gives no rate. Another seed does.",
        "The sample": _summary(unchosen, verdicts),
        "Chosen mutants": table(
            ("Effect", "Caught by"), [(effects[each], f"`{fates[each.id].killer or '-'}`") for each in chosen]
        ),
        "Equivalent mutants": table(
            ("Mutant", "Reason"),
            [(_describe(each), equivalent[each.id]) for each in mutants if verdicts[each] == "Equivalent"],
        ),
    }
    failures = [f"chosen.yaml: {each.site} does not exist" for each in effects if each not in chosen]
    failures += [
        f"equivalent.yaml: {name} is not in the sample" for name in equivalent.keys() - {m.id for m in mutants}
    ]
    failures += [
        f"{each.id} {_describe(each)} passes the {fates[each.id].reaching} tests that reach it"
        for each in mutants
        if verdicts[each] == "Alive"
    ]
    failures += [
        f"{each.id} {_describe(each)} was not caught before the time ran out"
        for each in mutants
        if verdicts[each] == "Unfinished"
    ]
    drawn = f"{len(sample)} of {sum(map(len, strata.values()))} possible ones, and {len(chosen)} chosen"
    return Result([("Mutants", drawn)], failures, sections)


def _try(mutants: Mapping[Mutant, str | None], modules: Mapping[str, str], budget: Budget) -> dict[str, Fate]:
    """Run a campaign, or continue that of the same mutants and code."""
    name = hashlib.sha256(repr((modules, list(mutants))).encode()).hexdigest()[:12]
    folder = REPOSITORY / ".cache" / "mutation" / name
    fates = in_new_process(folder, mutants, _TESTS, budget.seconds)
    if all(fate.killer for fate in fates.values()):
        # Only a run with work left is continued; the next one tries everything again.
        shutil.rmtree(folder)
    return fates


def _summary(strata: Strata, verdicts: Mapping[Mutant, str]) -> str:
    counts = {name: Counter(verdicts[mutant] for mutant in each if mutant in verdicts) for name, each in strata.items()}
    counts["all"] = sum(counts.values(), Counter())
    rows = [(name, each.total(), *(each[verdict] for verdict in _VERDICTS)) for name, each in counts.items()]
    return table(("Part", "Mutants", *_VERDICTS), rows)


def in_new_process(
    folder: Path, mutants: Mapping[Mutant, str | None], tests: Sequence[str], seconds: float
) -> dict[str, Fate]:
    """Run a campaign in a process that has not imported the product yet; its journal is kept in the folder."""
    folder.mkdir(parents=True, exist_ok=True)
    exchange = folder / "exchange.pickle"
    arguments = [*tests, f"--basetemp={folder / 'tmp'}"]
    exchange.write_bytes(pickle.dumps((mutants, arguments, folder / "journal.jsonl", seconds)))
    subprocess.run([sys.executable, "-m", __package__, exchange], cwd=REPOSITORY, check=True)
    fates: dict[str, Fate] = pickle.loads(exchange.read_bytes())
    return fates


def _sources(patterns: Sequence[str]) -> dict[str, str]:
    if gone := [pattern for pattern in patterns if not any((REPOSITORY / "fivespot").glob(pattern))]:
        raise FileNotFoundError(f"STRATA in {__file__} names no module with {', '.join(gone)}")
    paths = sorted(path for pattern in patterns for path in (REPOSITORY / "fivespot").glob(pattern))
    return {
        ".".join(path.relative_to(REPOSITORY).with_suffix("").parts): path.read_text()
        for path in paths
        if path.stem != "__init__"
    }


def _exists(site: Site, modules: Mapping[str, str]) -> bool:
    return site in dict(nodes_of(site.module, ast.parse(modules.get(site.module, ""))))


def _verdict(fate: Fate) -> str:
    if fate.killer:
        return "Hung a test" if fate.hung else "Failed a test"
    return "Alive" if fate.finished else "Unfinished"


def _describe(mutant: Mutant) -> str:
    site = mutant.site
    return f"`{site.module.removeprefix('fivespot.')}`, `{site.function}`: `{site.code}` as `{mutant.replacement}`"
