"""The types that fields have in CEL rules, and patterns in Go's syntax."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

import pytest

from support.targets import DEFINITIONS, Defined, Json, Target, definition

TIME: Json = {"type": "string", "format": "date-time"}
DURATION: Json = {"type": "string", "format": "duration"}
# As text, the earlier one is the greater.
EARLIER, LATER = "2020-01-01T05:00:00+06:00", "2020-01-01T00:00:00Z"


def ruled(rule: str, schema: Json) -> Json:
    return {**schema, "x-kubernetes-validations": [{"rule": rule}]}


def struct(**members: Json) -> Json:
    return {"type": "object", "properties": members}


MEMBERS: Json = {
    "period": ruled("self.start < self.end", struct(start=TIME, end=TIME)),
    "periods": ruled("self.all(p, p.a < p.b)", {"type": "array", "maxItems": 3, "items": struct(a=TIME, b=TIME)}),
    "day": ruled("self.getFullYear() == 2020", {"type": "string", "format": "date"}),
    "grace": ruled("self >= duration('10m')", DURATION),
    "unset": ruled("!has(self.at)", struct(at={**TIME, "nullable": True})),
    "seen": ruled("self >= oldSelf", TIME),
    "count": ruled("self > 1.5", {"type": "integer"}),
    "ratio": ruled("self > 1", {"type": "number"}),
    "posix": {"type": "string", "pattern": "^[[:alpha:]]+$"},
    "letters": {"type": "string", "pattern": r"^\p{L}+$"},
}


@pytest.fixture(scope="module")
def widgets(target: Target) -> Iterator[Defined]:
    defined = target.define(struct(**MEMBERS))
    yield defined
    defined.remove()


@pytest.mark.parametrize(
    ("name", "valid", "invalid"),
    [
        ("period", {"start": EARLIER, "end": LATER}, {"start": LATER, "end": EARLIER}),
        ("periods", [{"a": EARLIER, "b": LATER}], [{"a": LATER, "b": EARLIER}]),
        ("day", "2020-02-02", "2021-02-02"),
        ("grace", "1d", "9m"),
        ("unset", {"at": None}, {"at": LATER}),
        ("count", 2, 1),
        ("ratio", 2, 0.5),
        ("posix", "abc", "a:"),
        ("letters", "éß", "a1"),
    ],
)
def test_values_are_judged_by_their_meaning(
    target: Target, widgets: Defined, ns: str, name: str, valid: Any, invalid: Any
) -> None:
    target.create(widgets.path(ns), widgets.body("valid", {name: valid})).ok()
    refused = target.create(widgets.path(ns), widgets.body("invalid", {name: invalid}))
    assert refused.causes == {("FieldValueInvalid", f"spec.{name}")}


def test_old_times_are_times_too(target: Target, widgets: Defined, ns: str) -> None:
    target.create(widgets.path(ns), widgets.body("w", {"seen": EARLIER})).ok()
    target.patch(f"{widgets.path(ns)}/w", {"spec": {"seen": LATER}}).ok()
    assert target.patch(f"{widgets.path(ns)}/w", {"spec": {"seen": EARLIER}}).status == 422


@pytest.mark.parametrize(
    "schema",
    [
        ruled("self.at.startsWith('2')", struct(at=TIME)),
        ruled("self == '5m'", DURATION),
        ruled("true &&\ntrue", struct(at=TIME)),
        {"type": "string", "pattern": "a{1001}"},
        {"x-kubernetes-int-or-string": True, "x-kubernetes-preserve-unknown-fields": True},
    ],
)
def test_schemas_that_are_refused(target: Target, schema: Json) -> None:
    assert target.create(DEFINITIONS, definition("types.example.com", schema), dryRun="All").status == 422


@pytest.mark.parametrize(
    "rule",
    [
        "self.all(a, self.exists_one(b, a == b))",
        "self.all(a, a.matches('^[a-z]+$'))",
        "sets.contains(self, oldSelf)",
    ],
)
def test_a_rule_over_a_list_needs_limits(target: Target, rule: str) -> None:
    unbounded: Json = {"type": "array", "items": {"type": "string"}}
    refused = target.create(DEFINITIONS, definition("costs.example.com", ruled(rule, unbounded)), dryRun="All")
    assert "estimated rule cost exceeds budget by factor of more than 100x" in refused.message
    bounded = {"type": "array", "maxItems": 100, "items": {"type": "string", "maxLength": 63}}
    target.create(DEFINITIONS, definition("costs.example.com", ruled(rule, bounded)), dryRun="All").ok()


@pytest.mark.parametrize(("most", "status"), [(3_000_000, 201), (4_000_000, 422)])
def test_a_rule_costs_once_for_each_item(target: Target, most: int, status: int) -> None:
    items = ruled("self.a > 0", struct(a={"type": "integer"}))
    body = definition("costs.example.com", {"type": "array", "maxItems": most, "items": items})
    assert target.create(DEFINITIONS, body, dryRun="All").status == status
