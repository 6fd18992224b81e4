"""The text of a scrape."""

from __future__ import annotations

import math

import pytest
from prometheus_client import Gauge
from prometheus_client.openmetrics.parser import text_string_to_metric_families as parse_openmetrics
from prometheus_client.parser import text_string_to_metric_families

from fivespot.runtime.clock import InlineOffload
from fivespot.runtime.telemetry import Metrics


def values(text: bytes) -> dict[str, float]:
    return {
        each.name: each.value for family in text_string_to_metric_families(text.decode()) for each in family.samples
    }


@pytest.mark.parametrize(
    ("accept", "kind", "parse"),
    [
        ("", "text/plain; version=0.0.4", text_string_to_metric_families),
        ("application/openmetrics-text;version=1.0.0,*/*;q=0.1", "application/openmetrics-text", parse_openmetrics),
    ],
)
@pytest.mark.parametrize("text", ["plain", 'a"} 1\nforged{b="', "back\\slash\\n\\", "Zürich 東京"])
async def test_every_type_of_family_is_written_in_the_format_that_is_asked_for(accept, kind, parse, text) -> None:
    metrics = Metrics(process=False)
    metrics.counter("errors_total", "Errors.", ("a",)).child(text).inc(3)
    metrics.histogram("seconds", "Seconds.", ("a",), (1e-5, 1)).child(text).observe(7)
    metrics.reading("extreme", "Extreme.", ("a",), lambda: [((text,), math.inf)])
    body, content_type = await metrics.negotiate(accept, InlineOffload())
    assert content_type.startswith(kind)
    found = {(each.name, each.labels["a"]): each.value for family in parse(body.decode()) for each in family.samples}
    expected = {"errors_total": 3, "seconds_bucket": 1, "seconds_count": 1, "seconds_sum": 7, "extreme": math.inf}
    assert found == {(name, text): value for name, value in expected.items()}


@pytest.mark.parametrize("value", [12_345_678, 1_798_170_000.25, 2**63, 1e300])
def test_large_values_keep_their_precision(value: float) -> None:
    metrics = Metrics(process=False)
    metrics.gauge("large", "Large.").child().set(value)
    assert values(metrics.render()) == {"large": value}


def test_a_label_that_cannot_be_encoded_does_not_fail_the_scrape() -> None:
    metrics = Metrics(process=False)
    metrics.info("build", "Build.", version="\ud800")
    assert b'build{version="?"} 1.0' in metrics.render()


def test_collectors_of_the_library_are_scraped_with_the_families() -> None:
    metrics = Metrics(process=False)
    metrics.info("build", "Build.")
    Gauge("widgets", "Widgets.", registry=metrics.registry).set(3)
    assert values(metrics.render()) == {"build": 1, "widgets": 3}
