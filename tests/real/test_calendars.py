"""Feeds in ConfigMaps and mounted exchange data, with the manager's flags and the shipped roles on a real server."""

from __future__ import annotations

import json
from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

import pytest

from controlplane import ApiError, ControlPlane
from controlplane.audit import STARTED, select
from fivespot.api.names import LABEL_CALENDAR, PROVIDER_API_VERSION
from harness import MANAGER_USER, ManagerProcess, install
from harness.feeds import config_map, event, feed
from support import eventually, make_namespace
from support.busy_machine import HANG_SECONDS
from support.doc_pages import blocks_run_by
from support.sandbox import shell_in
from support.transcript import DOCS

pytestmark = pytest.mark.long

ROLE = Path(__file__).parents[2] / "manifests/calendar-feeds/role.yaml"
FREEZE, MARKET = "ChangeFreezeSchedule", "CapitalMarketsSchedule"


@pytest.fixture(scope="module")
def plane(module_control_plane: Callable[..., ControlPlane]) -> ControlPlane:
    """A control plane of its own, because the shared manager has other flags."""
    started = module_control_plane()
    install(started)
    return started


def create(plane: ControlPlane, kind: str, namespace: str, spec: dict[str, Any]) -> None:
    metadata = {"name": "a", "namespace": namespace}
    plane.api.create({"apiVersion": PROVIDER_API_VERSION, "kind": kind, "metadata": metadata, "spec": spec})


def reported(plane: ControlPlane, kind: str, namespace: str, text: str) -> dict[str, Any]:
    """Wait for a status whose conditions contain a text."""

    def found() -> dict[str, Any]:
        status: dict[str, Any] = plane.api.get(PROVIDER_API_VERSION, kind, "a", namespace).get("status", {})
        assert any(text in f"{each['reason']}: {each['message']}" for each in status.get("conditions", ())), status
        return status

    return eventually(found, what=text)


@pytest.mark.contract("C4")
def test_a_schedule_follows_its_config_map_and_holds_while_that_is_unreadable(plane: ControlPlane) -> None:
    allowed, other = (make_namespace(plane.api, "feeds", cluster=None) for _ in range(2))
    plane.kubectl("apply", "-n", allowed, "-f", str(ROLE))
    with pytest.raises(ApiError, match="must be a date such as"):
        create(plane, FREEZE, allowed, {"freezes": [{"from": "2027-02-30", "until": "2027-03-01T00:00:00Z"}]})
    for namespace in (allowed, other):
        plane.api.create(config_map("changes", feed(event("DTSTART:20900101")), namespace))
        create(plane, FREEZE, namespace, {"configMaps": [{"name": "changes"}]})
    frozen = feed(event("DTSTART:20200101", "DTEND:20900101"))
    edits: list[tuple[dict[str, Any], str, bool]] = [
        ({"data": {"feed.ics": feed(event())}}, "FeedUnreadable: ConfigMap changes, key feed.ics: line 2", True),
        ({"data": {"feed.ics": frozen}}, "Frozen: frozen until Sun 2090-01-01", False),
        ({"metadata": {"labels": {LABEL_CALENDAR: None}}}, "lacks the label", False),
    ]
    with ManagerProcess(plane, "--controllers", FREEZE.lower(), "--calendar-namespaces", allowed):
        assert reported(plane, FREEZE, allowed, "NotFrozen")["nextTransitionTime"] == "2090-01-01T00:00:00Z"
        assert not reported(plane, FREEZE, other, "--calendar-namespaces")["active"]
        for patch, text, active in edits:
            plane.api.patch("v1", "ConfigMap", "changes", allowed, patch)
            assert reported(plane, FREEZE, allowed, text)["active"] is active
    requests = select(plane.audit(stages=["ResponseComplete", STARTED]), user=MANAGER_USER)
    reads = [each["requestURI"] for each in requests if "configmaps" in each["requestURI"]]
    assert reads
    assert all(f"/namespaces/{allowed}/" in uri and "labelSelector=" in uri for uri in reads)


def test_the_commands_of_the_manual_store_a_feed_and_update_it(plane: ControlPlane, tmp_path: Path) -> None:
    [commands] = blocks_run_by(DOCS / "schedules/changefreezeschedule.md", "tests/real/test_calendars.py")
    namespace = make_namespace(plane.api, "manual", cluster=None)
    plane.kubectl("apply", "-n", namespace, "-f", str(ROLE))
    shell = shell_in(tmp_path, plane, namespace)
    create(plane, FREEZE, namespace, {"configMaps": [{"name": "change-calendar"}]})
    with ManagerProcess(plane, "--controllers", FREEZE.lower(), "--calendar-namespaces", namespace):
        for start, text in (("20890101", "NotFrozen"), ("20200101", "Frozen: frozen until")):
            (tmp_path / "freezes.ics").write_text(feed(event(f"DTSTART:{start}", "DTEND:20900101")))
            commands.run(tmp_path, shell, HANG_SECONDS)
            reported(plane, FREEZE, namespace, text)


@pytest.mark.contract("C2.1")
def test_mounted_data_that_closes_a_running_session_is_announced_first(plane: ControlPlane, tmp_path: Path) -> None:
    namespace, path = make_namespace(plane.api, "exchange", cluster=None), tmp_path / "exchanges.json"
    days = [str(datetime.now(UTC).date() + timedelta(number)) for number in range(-1, 9)]
    head = {"code": "TEST", "name": "Test", "release": "1", "timezone": "UTC", "lastDate": days[-1]}
    calendar = {**head, "weeks": {days[0]: {"mon-sun": "00:00-24:00"}}, "dates": {}}
    path.write_text(json.dumps(calendar))
    create(plane, MARKET, namespace, {"exchange": "TEST"})
    with ManagerProcess(plane, "--controllers", MARKET.lower(), "--exchange-data", str(path)) as manager:
        assert reported(plane, MARKET, namespace, "CalendarProvisional")["calendar"]["lastDate"] == days[-1]
        path.write_text(json.dumps({**calendar, "dates": dict.fromkeys(days[:3], "closed")}))
        before = datetime.now(UTC)
        manager.restart()
        status = reported(plane, MARKET, namespace, "CalendarChanged")
    assert status["active"]
    assert before + timedelta(minutes=29) < datetime.fromisoformat(status["nextTransitionTime"])
