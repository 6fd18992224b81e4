"""The alerting rules, as a Prometheus rule file and as a PrometheusRule."""

from __future__ import annotations

from typing import Any

from fivespot.api import names

from .table import Alert, Metric, all_metrics


def rule_file() -> dict[str, Any]:
    """Return the rules in the format of Prometheus' ``rule_files``."""
    rules = [_rule(metric, alert) for metric in all_metrics() for alert in metric.alerts]
    return {"groups": [{"name": "fivespot", "rules": rules}]}


def prometheus_rule() -> dict[str, Any]:
    """Return the rules as an object of the Prometheus Operator."""
    return {
        "apiVersion": "monitoring.coreos.com/v1",
        "kind": "PrometheusRule",
        "metadata": {
            "name": "5spot-controller",
            "namespace": names.SYSTEM_NAMESPACE,
            "labels": {"app.kubernetes.io/name": "fivespot"},
        },
        "spec": rule_file(),
    }


def _rule(metric: Metric, alert: Alert) -> dict[str, Any]:
    return {
        "alert": alert.name,
        "expr": metric.query(alert.expr, window="5m"),
        **({"for": alert.pending} if alert.pending else {}),
        "labels": {"severity": alert.severity, **({"kind": metric.kind} if metric.kind else {})},
        "annotations": {
            "summary": alert.summary,
            "description": metric.text(alert.description),
            "runbook": f"docs/operate/runbooks.md#{alert.name.lower()}",
        },
    }
