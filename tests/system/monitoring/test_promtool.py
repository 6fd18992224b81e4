"""Prometheus' own tool evaluates the shipped alerts and parses the dashboard's queries."""

from __future__ import annotations

import re
import subprocess
from pathlib import Path
from typing import Any

import pytest
import yaml

from controlplane.debian import ProgramUnavailable, fetch_program
from monitoring.dashboard import dashboard
from monitoring.files import ROOT
from monitoring.table import all_metrics

RULES = ROOT / "manifests" / "monitoring" / "fivespot.rules"


def cases() -> list[dict[str, Any]]:
    return list(yaml.safe_load(Path(__file__).with_name("alerts.yaml").read_text()))


def promtool(*arguments: str | Path) -> None:
    try:
        program = fetch_program("promtool", part_of="prometheus").path
    except ProgramUnavailable as error:
        pytest.skip(f"promtool: {error}")
    done = subprocess.run([program, *arguments], capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr


def scraped(series: str) -> str:
    """Add the labels of the target."""
    labels = {"job": '"fivespot"', "instance": '"a"'} | dict(re.findall(r'(\w+)=(".*?")', series))
    return series.partition("{")[0] + "{" + ",".join(f"{name}={value}" for name, value in labels.items()) + "}"


def as_unit_test(case: dict[str, Any]) -> dict[str, Any]:
    alert = next(alert for metric in all_metrics() for alert in metric.alerts if alert.name == case["alert"])
    labels = {"severity": alert.severity, **case.get("labels", {})}
    annotations = {"summary": alert.summary, "runbook": f"docs/operate/runbooks.md#{alert.name.lower()}"}
    expected: dict[int, list[object]] = {minute: [] for minute in case["quiet"]}
    for minute, description in case["fires"].items():
        expected[minute] = [{"exp_labels": labels, "exp_annotations": annotations | {"description": description}}]
    return {
        "interval": "1m",
        "input_series": [{"series": scraped(series), "values": values} for series, values in case["series"].items()],
        "alert_rule_test": [
            {"alertname": alert.name, "eval_time": f"{minute}m", "exp_alerts": alerts}
            for minute, alerts in expected.items()
        ],
    }


def test_every_alert_has_a_case_in_which_it_starts_and_ends() -> None:
    complete = {case["alert"] for case in cases() if min(case["quiet"]) < min(case["fires"]) < max(case["quiet"])}
    assert complete == {alert.name for metric in all_metrics() for alert in metric.alerts}


def test_alerts_fire_and_resolve_when_their_cases_say(tmp_path: Path) -> None:
    file = tmp_path / "tests.yaml"
    file.write_text(yaml.safe_dump({"rule_files": [str(RULES)], "tests": [as_unit_test(case) for case in cases()]}))
    promtool("test", "rules", file)


def test_rules_and_dashboard_queries_are_valid(tmp_path: Path) -> None:
    queries = [target["expr"] for panel in dashboard()["panels"] for target in panel.get("targets", ())]
    rules = [{"record": f"q{n}", "expr": query.replace("$__rate_interval", "5m")} for n, query in enumerate(queries)]
    file = tmp_path / "dashboard.rules"
    file.write_text(yaml.safe_dump({"groups": [{"name": "dashboard", "rules": rules}]}))
    promtool("check", "rules", "--lint-fatal", RULES, file)
