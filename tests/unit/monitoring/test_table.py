"""The table of metrics agrees with the code, and the generated files and the runbooks agree with the table."""

from __future__ import annotations

import ast
import re
from collections.abc import Iterator

from monitoring.dashboard import dashboard
from monitoring.files import ROOT, generated_files
from monitoring.table import all_metrics

_NAME = re.compile(r'"((?:fivespot|controller_runtime|workqueue|rest_client|leader_election)_[a-z_]+)"')
_TYPES = {"counter": "counter", "gauge": "gauge", "histogram": "histogram", "reading": "gauge", "info": "gauge"}


def _registered() -> Iterator[tuple[str, str, bool]]:
    """Yield name, type and whether it is leader-only, for each metric that the code registers by a literal name."""
    for path in (ROOT / "fivespot").rglob("*.py"):
        source = path.read_text()
        names = _NAME.findall(source)
        for node in ast.walk(ast.parse(source)) if names else ():
            match node:
                case ast.Call(ast.Attribute(attr=method), [ast.Constant(str(name)), *_], keywords):
                    if method in _TYPES and name in names:
                        given = {keyword.arg for keyword in keywords}
                        yield name, "counter" if "counter" in given else _TYPES[method], "leader_only" in given


def test_the_table_has_the_metrics_that_the_code_registers() -> None:
    rows = [metric for metric in all_metrics() if not metric.kind and not metric.name.startswith("process_")]
    assert sorted((row.name, row.type, row.leader) for row in rows) == sorted(set(_registered()))


def test_the_generated_files_are_current() -> None:
    stale = [path.name for path, content in generated_files().items() if path.read_text() != content]
    assert not stale, "run ./dev monitoring"


def test_queries_use_only_labels_that_their_metric_has() -> None:
    for metric in all_metrics():
        texts = [f"{legend} {query}" for panel in metric.panels for legend, query in panel.queries.items()]
        texts += [f"{alert.expr} {alert.description}" for alert in metric.alerts]
        found = re.findall(r'by \((.*?)\)|(\w+)[=!]~?"|\$labels\.(\w+)|\{\{(\w+)\}\}', " ".join(texts))
        used = {label for groups in found for label in "".join(groups).split(", ")}
        joined = [other for other in all_metrics() if re.search(rf"\b{other.name}\b", " ".join(texts))]
        used -= {label for other in joined for label in other.labels}
        assert used <= {*metric.labels, "job", "namespace", "instance", "le"}, metric.name


def test_queries_on_shared_names_leave_out_other_controllers() -> None:
    for metric in all_metrics():
        queries = [query for panel in metric.panels for query in panel.queries.values()]
        for query in queries + [alert.expr for alert in metric.alerts]:
            assert metric.name.startswith("fivespot_") or "$ours" in query, query


def test_every_query_of_the_dashboard_follows_the_selected_job() -> None:
    queries = [target["expr"] for panel in dashboard()["panels"] for target in panel.get("targets", ())]
    assert queries
    assert [query for query in queries if '{job=~"$job"' not in query] == []


def test_every_alert_has_a_runbook_that_states_its_severity() -> None:
    runbooks = re.findall(
        r"^## (\w+)\n\n(\*\*Critical)?", (ROOT / "docs" / "operate" / "runbooks.md").read_text(), re.MULTILINE
    )
    alerts = {alert.name: alert.severity == "critical" for metric in all_metrics() for alert in metric.alerts}
    assert {name: bool(critical) for name, critical in runbooks} == alerts


def test_every_metric_that_a_page_names_exists() -> None:
    # The fixture of the pytest plugin has a name of the same shape.
    known = {metric.name for metric in all_metrics()} | {"fivespot_cluster"}
    pages = [page for page in (*ROOT.glob("*.md"), *ROOT.glob("docs/**/*.md")) if page.name != "specification.md"]
    spans = [span for page in pages for span in re.findall(r"`([^`\n]+)`", page.read_text())]
    named = set(re.findall(_NAME.pattern.replace('"', r"\b"), " ".join(spans)))
    guide = (ROOT / "docs" / "guides" / "migrating-from-5-spot.md").read_text().splitlines()
    cells = [row.partition("| Absent")[0] for row in guide if "| Absent" in row]
    absent = set(re.findall(r"`(fivespot_\w+)`", " ".join(cells)))
    assert named - known == absent, "all but those of 5-Spot that the guide lists as absent"


def test_no_panel_of_the_dashboard_is_too_narrow_for_its_title() -> None:
    # On a laptop's screen, one of the grid's 24 columns holds about six letters.
    assert [panel["title"] for panel in dashboard()["panels"] if len(panel["title"]) > 6 * panel["gridPos"]["w"]] == []
