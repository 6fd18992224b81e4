"""The text of a scrape, compared with that of prometheus_client."""

from __future__ import annotations

import math
from pathlib import Path

import pytest
from prometheus_client import Gauge, generate_latest
from prometheus_client.parser import text_string_to_metric_families

from fivespot.runtime.telemetry import Metrics


def values(text: bytes) -> dict[str, float]:
    return {
        each.name: each.value for family in text_string_to_metric_families(text.decode()) for each in family.samples
    }


@pytest.mark.parametrize("leading", [True, False])
@pytest.mark.parametrize("text", ["", "plain", 'a"} 1\nforged{b="', "back\\slash\\n\\", "\r\t\x00 Zürich 東京"])
def test_every_type_of_family_is_written_as_the_library_writes_it(text: str, leading: bool) -> None:
    metrics = Metrics(process=False)
    metrics.leading = leading
    metrics.queue(text).picked(0.01)
    metrics.counter("errors_total", text, ("z", "a")).child(text, "x").inc(3)
    metrics.gauge("5spot.odd-name:x", text, ("1st:label",), leader_only=True).child(text).set(-0.5)
    metrics.histogram("seconds", text, (), (1e-5, 1)).child().observe(7)
    metrics.reading("relists", text, (), lambda: [((), True)], counter=True)
    metrics.reading("extremes", text, ("n",), lambda: [((str(n),), n) for n in (math.inf, -math.inf, math.nan, 1e-300)])
    ours = metrics.render()
    assert ours == generate_latest(metrics.registry)


@pytest.mark.parametrize("value", [12_345_678, 1_798_170_000.25, 2**63, 1e300])
def test_large_values_keep_their_precision(value: float) -> None:
    metrics = Metrics(process=False)
    metrics.gauge("large", "Large.").child().set(value)
    assert values(metrics.render()) == {"large": value}


def test_a_label_that_cannot_be_encoded_does_not_fail_the_scrape() -> None:
    metrics = Metrics(process=False)
    metrics.info("build", "Build.", version="\ud800")
    assert b'build{version="?"} 1.0' in metrics.render()


def test_the_process_is_described_as_the_library_describes_it() -> None:
    library = Metrics().registry
    ours, theirs = Metrics().render(), generate_latest(library)
    for first in (0, 1):
        assert ours.splitlines()[first::3] == theirs.splitlines()[first::3], "the lines HELP and TYPE"
    # The process goes on running between the two readings.
    assert values(ours) == pytest.approx(values(theirs), rel=0.5, abs=5)
    start = "process_start_time_seconds"
    assert values(ours)[start] == pytest.approx(values(theirs)[start], abs=60)


def test_a_scrape_succeeds_without_proc(monkeypatch: pytest.MonkeyPatch) -> None:
    def missing(path: Path) -> bytes:
        raise FileNotFoundError(path)

    metrics = Metrics()
    metrics.info("build", "Build.")
    monkeypatch.setattr(Path, "read_bytes", missing)
    assert values(metrics.render()) == {"build": 1}


def test_collectors_of_the_library_are_scraped_with_the_families() -> None:
    metrics = Metrics(process=False)
    metrics.info("build", "Build.")
    Gauge("widgets", "Widgets.", registry=metrics.registry).set(3)
    assert values(metrics.render()) == {"build": 1, "widgets": 3}
