"""The reference of the errors that the programs explain themselves, so that the site's search finds their words."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Sequence

import yaml

from fivespot.cli.shared.crd_manifests import definitions
from fivespot.guard import REFUSALS
from fivespot.lending.join_errors import JOIN_ERRORS

from .content import ROOT
from .doctor_reference import findings
from .markup import prose, table
from .printed_texts import UNKNOWN, arguments_of, is_telling, tidied

_SUBSTITUTION = re.compile(r"\$\([^()\n]*\)|\$\{[^{}\n]*\}|\$\w+")
_REFUSAL = re.compile(r'\brefuse(?:_or_warn)? "([^"]*)"[\s\\]+"([^"]*)"')
_HEADER = ("It says", "What to do")
_PRINTED = "That depends on your cluster, so follow the remedy that `fivespot doctor` prints."


def remedies_reference() -> Iterator[str]:
    """Yield the blocks of the page: a section for each source of errors."""
    yield from _section("A join fails", _HEADER, _join_errors())
    refusals = ((*refusal, str(status)) for status, refusal in REFUSALS.items())
    yield from _section("A server refuses a join", (*_HEADER, "Exit status"), refusals)
    yield from _section("The playbook refuses a server", _HEADER, _script_refusals())
    logins = yaml.safe_load((ROOT / "servers/login-remedies.yaml").read_text(encoding="utf-8"))
    yield from _section("The cluster's login fails", _HEADER, ((each["cause"], each["remedy"]) for each in logins))
    found = ((problem, _PRINTED if advice == UNKNOWN else advice, code) for code, problem, advice in findings())
    yield from _section("Findings of doctor", (*_HEADER, "Code"), found)
    yield from _list("The API server refuses an object", _validation_messages(list(definitions())))
    invalid = arguments_of({"GrammarError", "SpecError"}, ROOT / "fivespot/providers", ROOT / "fivespot/schedule")
    yield from _list("A schedule is invalid", (text for text, *_ in invalid))
    unconverted = arguments_of(
        {"NotConvertible", "InvalidAnnotation", "ConfigError"}, ROOT / "fivespot/cli/setup/migrate"
    )
    yield from _list("Errors of migrate", (text for text, *_ in unconverted))


def _list(heading: str, texts: Iterable[str]) -> Iterator[str]:
    yield f"## {heading}"
    yield "\n".join(f"- {prose(text)}" for text in sorted(set(texts)) if is_telling(text))


def _section(heading: str, header: Sequence[str], rows: Iterable[Sequence[str]]) -> Iterator[str]:
    yield f"## {heading}"
    yield table(header, dict.fromkeys(tuple(map(_cell, row)) for row in rows if is_telling(row[0])))


def _cell(text: str) -> str:
    """A text that ends with a colon introduces a command, which has the user's own names."""
    return prose(f"{text} {UNKNOWN}" if text.endswith(":") else text)


def _join_errors() -> Iterator[tuple[str, str]]:
    for error in JOIN_ERRORS.values():
        yield error.cause.format(UNKNOWN), f"{error.advice}: `{error.command}`" if error.command else error.advice


def _validation_messages(schema: object) -> Iterator[str]:
    if isinstance(schema, dict):
        yield from (rule.get("message", "") for rule in schema.get("x-kubernetes-validations", ()))
        schema = list(schema.values())
    if isinstance(schema, list):
        for part in schema:
            yield from _validation_messages(part)


def _script_refusals() -> list[tuple[str, str]]:
    script = "".join(part.read_text(encoding="utf-8") for part in sorted(ROOT.glob("servers/parts/*.sh")))
    # Substitutions nest and contain quotes, so they go first, from the inside out.
    while _SUBSTITUTION.search(script):
        script = _SUBSTITUTION.sub(UNKNOWN, script)
    return _REFUSAL.findall(tidied(script))
