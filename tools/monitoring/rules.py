"""The alerting rules, as a Prometheus rule file and as a PrometheusRule."""

from __future__ import annotations

from typing import Any

from fivespot.api import names

from .table import MACHINE_CONTROLLER_SERIES, Alert, Metric, all_metrics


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
        "expr": _expression(metric, alert),
        **({"for": alert.pending} if alert.pending else {}),
        "labels": {"severity": alert.severity, **({"kind": metric.kind} if metric.kind else {})},
        "annotations": {
            "summary": alert.summary,
            "description": metric.text(alert.description),
            "runbook": f"docs/operate/runbooks.md#{alert.name.lower()}",
        },
    }


def _expression(metric: Metric, alert: Alert) -> str:
    expression = metric.query(alert.expr, window="5m")
    if not alert.outlasts_controller:
        return expression
    # When the controller dies, its series end as they do when a server is back, and that would resolve the page. So a
    # firing alert feeds itself until a controller has reported for a minute, or none has for a day.
    firing = f'max by (job, namespace, name) (ALERTS{{alertname="{alert.name}", alertstate="firing"}})'
    reporting = f"{MACHINE_CONTROLLER_SERIES} and on (job) {MACHINE_CONTROLLER_SERIES} offset 1m"
    seen_lately = f"max_over_time({MACHINE_CONTROLLER_SERIES}[1d])"
    return f"{expression} or ({firing} unless on (job) ({reporting}) and on (job) {seen_lately})"
