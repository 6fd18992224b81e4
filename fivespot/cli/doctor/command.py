"""``fivespot doctor``: its flags, output and exit codes."""

from __future__ import annotations

import re
import sys
import textwrap
from collections import Counter
from collections.abc import Iterator, Sequence
from datetime import timedelta
from typing import Final

import click
from click.core import ParameterSource

from fivespot.cli.cluster.flags import ClusterFlags, cluster_options, output_option, parse_duration
from fivespot.cli.console import colours, count, echo_json, progress, text_width

from .checks import CHECK_NAMES, run_checks
from .findings import CheckResult, Severity

_COLOURS: Final = {Severity.OK: "green", Severity.SKIPPED: "cyan", Severity.WARNING: "yellow", Severity.ERROR: "red"}
_SHOWN: Final = 10
"""Findings of one check in the text."""
_NAMED: Final = 5
"""Further objects of one finding in the text; one cause can have thousands."""
_INDENT: Final = " " * 21


def _account(ctx: click.Context, param: click.Parameter, value: str | None) -> str | None:
    if value is not None and not re.fullmatch(r"[a-z0-9-]+/[a-z0-9.-]+", value):
        raise click.BadParameter(f"{value!r} is not NAMESPACE/NAME, such as 5spot-system/5spot-controller")
    return value


@click.command()
@click.option("--check", "checks", type=click.Choice(CHECK_NAMES), multiple=True, help="Run only this one. Repeatable.")
@click.option(
    "--service-account",
    metavar="NAMESPACE/NAME",
    callback=_account,
    help="Account of the manager; by default it is taken from the manager's Deployment.",
)
@click.option(
    "--stuck-after",
    metavar="TIME",
    default="30m",
    show_default=True,
    callback=parse_duration,
    help="Time after which a deletion counts as stuck. If you give it, so does a machine on its way up that is not "
    "late yet.",
)
@click.option("--strict", is_flag=True, help="Also fail on warnings, and on checks that had to be skipped.")
@output_option
@cluster_options
def doctor(
    *,
    checks: tuple[str, ...],
    service_account: str | None,
    stuck_after: timedelta,
    strict: bool,
    output: str,
    cluster: ClusterFlags,
) -> None:
    """Check an installation and its objects, and say what to do about each fault.

    Looks at all namespaces unless -n names one. Changes nothing, works with your own rights, and says what it could
    not check.

    Exit codes: 0 no errors, 1 errors, 2 the arguments or the cluster cannot be used.
    """
    given = click.get_current_context().get_parameter_source("stuck_after") is not ParameterSource.DEFAULT
    names, up_within = checks or CHECK_NAMES, stuck_after if given else None
    with progress() as step:
        results = cluster.run(
            lambda session: run_checks(session, names, service_account, stuck_after, step, up_within), limit=None
        )
    worst = max(result.severity for result in results)
    if output == "json":
        echo_json({"status": str(worst), "checks": [result.to_json() for result in results]})
    else:
        click.echo("\n".join(_lines(results, text_width())), color=colours())
    sys.exit(int(worst >= (Severity.SKIPPED if strict else Severity.ERROR)))


def _lines(results: Sequence[CheckResult], width: int) -> Iterator[str]:
    def wrapped(text: str) -> str:
        parts = textwrap.wrap(text, max(width - len(_INDENT), 30), break_long_words=False, break_on_hyphens=False)
        return f"\n{_INDENT}".join(parts)

    def row(severity: Severity, check: str, text: str) -> str:
        return f"{click.style(f'{severity!s:<9}', fg=_COLOURS[severity])}{check:<12}{wrapped(text)}"

    for result in results:
        if not result.findings:
            yield row(Severity.OK, result.name, result.summary)
        for finding in result.findings[:_SHOWN]:
            yield row(finding.severity, result.name, finding.problem)
            if finding.also:
                more = f" and {len(finding.also) - _NAMED} more" if len(finding.also) > _NAMED else ""
                yield _INDENT + wrapped(f"Likewise: {'; '.join(finding.also[:_NAMED])}{more}.")
            if finding.advice:
                yield _INDENT + wrapped(finding.advice)
            if finding.command:
                # Not wrapped, so that it can be copied.
                yield _INDENT + click.style(f"$ {finding.command}", fg="cyan")
        if len(result.findings) > _SHOWN:
            yield f"{_INDENT}and {len(result.findings) - _SHOWN} more; -o json lists all"
    total = Counter(finding.severity for result in results for finding in result.findings)
    skipped = f", {total[Severity.SKIPPED]} skipped" if total[Severity.SKIPPED] else ""
    yield f"\n{count(total[Severity.ERROR], 'error')}, {count(total[Severity.WARNING], 'warning')}{skipped}"
