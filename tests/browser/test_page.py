"""The page in Chromium, on the embedded server with real controllers."""

from __future__ import annotations

import json
import re
import subprocess
import sys
from datetime import timedelta
from typing import Any

import pytest
from playwright.sync_api import Error, expect

from browser.pages import PHONE, Visit, expect_at, press, report, row, screenshot, server, violations
from browser.site import Site, open_site
from fivespot.api import names
from fivespot.contract.reclaim import ANNOTATION_RECLAIM, Reclaim
from fivespot.lending.kinds import SCHEDULED_MACHINES
from fivespot.runtime.objects import rfc3339
from fivespot.testing.clusterapi.core import MACHINES
from support.ui_fleet import (
    HOURS,
    MANUAL,
    MARKET,
    NOW,
    TIDE_DEFINITION,
    TIDES,
    Rights,
    body,
    edit,
    horizon_of,
    machine,
    november,
    weekdays,
)

HOSTILE = '<img src=x onerror="document.title=1"></script>'


def test_a_machine_comes_up_live_and_the_page_outlasts_a_restart(visit: Visit) -> None:
    with open_site(NOW) as site:
        page = visit(site.address())
        expect(page.get_by_text("No schedules or machines yet")).to_be_visible()
        assert "token" not in page.url
        site.call(site.system.add_cluster, "default")
        site.call(site.client.create, MANUAL, body(MANUAL, "default/switch", {"enabled": True}))
        site.call(site.client.create, SCHEDULED_MACHINES, machine("default/web", MANUAL, "switch"))
        expect(row(page, "web")).to_contain_text("Joining")
        site.skip_to(november(25, 15, 40))
        expect(row(page, "web")).to_contain_text("Lent")
        assert violations(page) == []

        site.stop_ui()
        expect(page.get_by_text("This is the last known state")).to_be_visible()
        site.call(edit, site.client, MANUAL, "default/switch", {"spec": {"enabled": False}})
        site.start_ui()
        expect(row(page, "web")).to_contain_text("Lent (grace) until")
        expect(page.locator("#connection")).to_have_text("Live")
        row(page, "web").click()
        expect(page.get_by_role("dialog")).to_contain_text("is lent until its drain begins")


@pytest.mark.long
def test_a_hold_and_an_override_that_are_over_stay_in_the_history(visit: Visit) -> None:
    override = {"name": "build", "active": True, "until": rfc3339(NOW + timedelta(hours=1))}
    hold = {names.ANNOTATION_PAUSED: json.dumps({"until": rfc3339(NOW + timedelta(hours=2))})}
    with open_site(NOW) as site:
        site.call(site.system.add_cluster, "default")
        site.call(
            site.client.create, MANUAL, body(MANUAL, "default/switch", {"enabled": False, "overrides": [override]})
        )
        site.call(site.client.create, SCHEDULED_MACHINES, machine("default/web", MANUAL, "switch"))
        site.skip_to(NOW + timedelta(minutes=30))
        site.call(edit, site.client, SCHEDULED_MACHINES, "default/web", {"metadata": {"annotations": hold}})
        site.skip_to(NOW + timedelta(hours=3))
        for name, state in (("web", "Held for"), ("switch", "Override: on for")):
            page = visit(site.address())
            row(page, name).click()
            expect(page.get_by_role("dialog")).to_contain_text(state)


@pytest.mark.long
def test_a_missing_verdict_is_not_counted_as_a_hold(visit: Visit) -> None:
    kept = machine("default/kept", MANUAL, "switch")
    hold = {"until": "2026-11-28T02:20:00Z", "reason": "down since 2025-02-03T04:05:06Z"}
    kept["metadata"]["annotations"] = {names.ANNOTATION_PAUSED: json.dumps(hold)}
    with open_site(NOW) as site:
        site.call(site.system.add_cluster, "default")
        site.call(site.client.create, MANUAL, body(MANUAL, "default/switch", {"enabled": False}))
        for each in (kept, machine("default/lost", MANUAL, "nowhere")):
            site.call(site.client.create, SCHEDULED_MACHINES, each)
        site.skip_to(NOW + timedelta(minutes=2))
        page = visit(site.address("problem=held"), timezone_id="Asia/Tokyo")
        shown, card = page.locator(".row.machine .name"), page.get_by_label("Needs attention")
        expect(shown).to_have_text(["lost", "kept"])
        expect(card).to_contain_text(f"11:20: “{hold['reason']}”")
        for chip, name in (("Held 1", "kept"), ("No verdict 1", "lost")):
            card.get_by_role("link", name=chip, exact=True).click()
            expect(shown).to_have_text([name])


def test_hostile_texts_stay_text(visit: Visit) -> None:
    ready = {"type": "Ready", "status": "False", "reason": "__proto__", "message": f"{HOSTILE}\u202e{'W' * 9999}"}
    status = {"active": True, "conditions": [ready], "nextTransitionTime": "0002-01-01T00:00:00Z"}
    name = "w" * 63
    with open_site(NOW) as site:
        site.call(site.system.cluster.install, TIDE_DEFINITION)
        site.call(site.system.add_cluster, "default")
        site.call(site.client.create, TIDES, body(TIDES, "default/constructor", {}, status=status))
        site.call(site.client.create, SCHEDULED_MACHINES, machine(f"default/{name}", TIDES, "constructor"))
        page = visit(site.address(f"machine=default/{name}&zone={HOSTILE}&zoom=constructor&from=1e99"), **PHONE)
        expect(page.get_by_role("dialog")).to_contain_text(HOSTILE)
        expect(page.locator("#summary")).to_contain_text(HOSTILE)
        assert (page.locator("main img").count(), page.title()) == (0, "fivespot")
        assert "\u202e" not in page.content()
        for selector in ("html", ".panel-body"):
            assert page.locator(selector).evaluate("element => element.scrollWidth") <= 390
        with pytest.raises(Error, match="TrustedHTML"):
            page.evaluate("document.body.innerHTML = '<b>'")


@pytest.mark.long
def test_problems_are_told_whole_and_in_the_zone_of_the_viewer(visit: Visit) -> None:
    hold = '{"by":"ops","until":"2026-11-28T02:20:00Z","reason":"waiting for a replacement of the second disk"}'
    frozen = {"type": "Ready", "status": "True", "reason": "Frozen", "message": "frozen"}
    status = {"active": False, "conditions": [frozen], "nextTransitionTime": "2026-11-28T02:20:00Z"}
    servers = [machine(f"default/server-{number}", TIDES, "christmas") for number in (39, 4, 40)]
    servers[0]["metadata"]["annotations"] = {names.ANNOTATION_PAUSED: hold}
    servers[1]["spec"]["infrastructureSpec"]["kind"] = "GpuMachine"
    with open_site(NOW) as site:
        site.call(site.system.add_cluster, "default")
        site.call(site.system.cluster.install, TIDE_DEFINITION)
        site.call(site.client.create, TIDES, body(TIDES, "default/christmas", {}, status=status))
        for each in servers:
            site.call(site.client.create, SCHEDULED_MACHINES, each)
        page = visit(site.address(), timezone_id="Asia/Tokyo")
        summary = page.locator("#summary")
        expect(row(page, "christmas")).to_contain_text("Frozen")
        expect(row(page, "server-4")).to_contain_text("Not launchable")
        expect(page.locator(".row.machine .name")).to_have_text(["server-4", "server-39", "server-40"])
        for text in ("in 2 days 11 h", "until Sat 11:20", "GpuMachine"):
            expect(summary).to_contain_text(text)
        causes = summary.locator(".cause")
        assert causes.evaluate_all("all => all.map(each => each.scrollWidth <= each.clientWidth)") == [True, True]
        assert violations(page) == []
        row(page, "server-4").click()
        for text in ("christmas is frozen", "It cannot be lent", "GpuMachine"):
            expect(page.get_by_role("dialog")).to_contain_text(text)
        page = visit(site.address("machine=default/server-39"), timezone_id="Asia/Tokyo")
        expect(page.get_by_role("dialog")).to_contain_text("until Sat 11:20")
        assert "2026-11-28T" not in page.get_by_role("dialog").inner_text()


@pytest.mark.long
def test_deadlines_short_windows_and_reclaims_are_drawn_ahead(visit: Visit) -> None:
    hours = weekdays("UTC", "15:00", "18:00")
    hours["windows"].append({"days": ["wed"], "start": "20:00", "end": "20:20"})
    lent, taken, kept = (
        machine(f"default/{name}", HOURS, "hours", handback={"deadline": "0s"}) for name in ("lent", "taken", "kept")
    )
    reclaim = Reclaim("ops", november(25, 17), "new disk")
    taken["metadata"]["annotations"] = {ANNOTATION_RECLAIM: reclaim.encode()}
    kept["metadata"]["annotations"] = {ANNOTATION_RECLAIM: Reclaim("ops", november(25, 19), "past the close").encode()}
    with open_site(NOW) as site:
        site.call(site.system.add_cluster, "default")
        site.call(site.client.create, HOURS, body(HOURS, "default/hours", hours))
        for each in (lent, taken, kept):
            site.call(site.client.create, SCHEDULED_MACHINES, each)
        site.skip_to(november(25, 15, 40))
        page = visit(site.address())
        expect(row(page, "lent")).to_contain_text("Lent until 18:00")
        expect(row(page, "taken")).to_contain_text("Reclaimed until 17:00")
        expect(row(page, "kept")).to_contain_text("Reclaimed until 19:00")
        expect_at(page, "lent", november(25, 17, 50), "until the deadline (planned)\nWed 25 Nov 17:38 – 18:00")
        expect_at(page, "lent", november(25, 20, 10), "too short")
        expect_at(page, "taken", november(25, 16, 30), "Reclaimed")
        expect_at(page, "taken", november(25, 17, 20), "Lent (planned)\nWed 25 Nov 17:00 – 17:38")
        row(page, "lent").click()
        expect(page.get_by_role("dialog")).to_contain_text(re.compile(r"Drain begins\s*17:38.*Due back\s*18:00"))
        page = visit(site.address("machine=default/taken"))
        expect(page.get_by_role("dialog")).to_contain_text("by ops until 17:00: new disk")


def test_the_timeline_shows_every_state_at_its_time(bank: Site, visit: Visit) -> None:
    page = visit(bank.address())
    for name, instant, text in (
        ("new-york", november(24, 10), "Unknown: before"),
        ("new-york", november(24, 18), "Tue 24 Nov 08:45 – 16:30 America/New_York"),
        ("new-york", november(26, 16), "Thanksgiving"),
        ("new-york", november(27, 20), "Early close"),
        ("new-york", november(27, 14), "Lead or lag"),
        ("office-hours", november(27, 10), "Exception"),
        ("overnight", november(27, 10), "Override: on (planned)\nFri 27 Nov 06:00 – 16:00"),
        ("overnight", november(27, 10), "month-end: extra VaR run"),
        ("tidal-power", november(25, 14), "No verdict"),
        ("pricing-1", november(24, 13, 50), "Joining"),
        ("pricing-3", november(24, 15), "Not ready in time\nTue 24 Nov 13:45 – 16:15"),
        ("pricing-1", november(24, 22, 5), "Grace and drain"),
        ("pricing-1", november(25, 3), "Back"),
        ("pricing-gpu", november(25, 14), "Error"),
        ("pricing-gpu", november(25, 15), "Not ready"),
        ("stress-1", november(25, 14), "Lent, and held"),
        ("stress-1", november(26, 14), "Unknown"),
        ("var-1", november(26, 2), "Lent (planned)"),
        ("var-1", november(26, 6, 15), "Grace period (planned)"),
        ("var-1", november(26, 6, 40), "Drain, at the longest"),
    ):
        expect_at(page, name, instant, text)


@pytest.mark.long
def test_long_pauses_and_slow_drains_are_late_and_silent_schedules_overdue(visit: Visit) -> None:
    announced = {"active": True, "nextTransitionTime": "2026-11-25T16:30:00Z"}
    with open_site(NOW) as site:
        site.call(site.system.add_cluster, "default")
        site.call(site.system.cluster.install, TIDE_DEFINITION)
        site.call(site.client.create, TIDES, body(TIDES, "default/tide", {}, status=announced))
        site.call(site.client.create, MANUAL, body(MANUAL, "default/switch", {"enabled": True}))
        for each in (
            machine("default/paused", MANUAL, "switch"),
            machine("default/slow", MANUAL, "switch"),
            machine("default/tidal", TIDES, "tide"),
        ):
            site.call(site.client.create, SCHEDULED_MACHINES, each)
        site.skip_to(november(25, 15, 40))
        # A provider that is slow would make the machine Stalled, which is shown as an error.
        finalizers = {"metadata": {"finalizers": ["machine.cluster.x-k8s.io", "example.com/slow"]}}
        site.call(edit, site.client, MACHINES, "default/slow", finalizers)
        pause = {"metadata": {"annotations": {names.ANNOTATION_PAUSED: ""}}}
        site.call(edit, site.client, SCHEDULED_MACHINES, "default/paused", pause)
        site.call(edit, site.client, MANUAL, "default/switch", {"spec": {"enabled": False}})
        site.skip_to(november(25, 16, 20))
        page = visit(site.address())
        for name, state in (("paused", "Late"), ("slow", "On its way back"), ("tide", "Active"), ("tidal", "Lent")):
            expect(row(page, name)).to_contain_text(state)
        site.skip_to(november(25, 17, 10))
        for name, state in (("slow", "Late"), ("tide", "Overdue"), ("tidal", "Out of date")):
            expect(row(page, name)).to_contain_text(state)
        expect(page.locator("#summary")).to_contain_text("The machine was to be gone by")
        expect_at(page, "paused", november(25, 15, 55), "and held")
        expect_at(page, "paused", november(25, 16, 40), "Late: HeldPastClose")


@pytest.mark.long
def test_machines_are_out_of_date_when_the_controller_stops(visit: Visit) -> None:
    with open_site(NOW, controllers=False) as site:
        site.call(site.system.add_cluster, "default")
        site.call(site.system.cluster.install, TIDE_DEFINITION)
        site.call(site.client.create, TIDES, body(TIDES, "default/tide", {}, status={"active": True}))
        with site.entered(site.system.manager()):
            for name in ("leaving", "staying"):
                site.call(site.client.create, SCHEDULED_MACHINES, machine(f"default/{name}", TIDES, "tide"))
            site.skip_to(november(25, 15, 40))
            site.call(edit, site.client, SCHEDULED_MACHINES, "default/leaving", {"spec": {"enabled": False}})
            site.skip_to(november(25, 15, 50))
        ebb = {"active": False, "lastTransitionTime": "2026-11-25T15:50:00Z"}
        site.call(edit, site.client, TIDES, "default/tide", {"status": ebb})
        site.skip_to(november(25, 16, 20))
        summary = visit(site.address()).locator("#summary")
        expect(summary).to_contain_text("its grace period ended at")
        expect(summary).to_contain_text("schedule tide changed at")


@pytest.mark.long
def test_nothing_is_promised_after_the_end_of_a_calendar(visit: Visit) -> None:
    horizon = horizon_of("XNYS")
    with open_site(horizon - timedelta(days=20)) as site:
        site.call(site.system.add_cluster, "default")
        market = {"exchange": "XNYS", "afterHorizon": "Hold"}
        site.call(site.client.create, MARKET, body(MARKET, "default/new-york", market))
        site.call(site.client.create, SCHEDULED_MACHINES, machine("default/pricing", MARKET, "new-york"))
        page = visit(site.address(), viewport={"width": 1440, "height": 540})
        expect(page.locator("#summary")).to_contain_text("Its calendar ends in 20 days")
        expect_at(page, "new-york", horizon, "Calendar ends")
        expect_at(page, "pricing", horizon + timedelta(days=1), "Unknown: the calendar ends")
        page.get_by_role("link", name="Now").click()
        expect(page.get_by_role("link", name="Now")).to_have_attribute("aria-current", "true")
        page.get_by_role("link", name="1mo").click()
        screenshot(page, "month")


@pytest.mark.long
def test_filters_and_the_zone_are_in_the_address(bank: Site, visit: Visit) -> None:
    page = visit(bank.address("view=fleet"))
    machines = page.locator(".row.machine .name")
    page.get_by_role("link", name="2 not ready in equities").click()
    expect(machines).to_have_text(["pricing-gpu", "pricing-3"])
    page.get_by_role("link", name="Clear filters").click()
    page.get_by_label("Namespace", exact=True).select_option("risk")
    page.get_by_label("Time zone").select_option("America/New_York")
    page.get_by_role("link", name="Back 2").click()
    expect(page).to_have_url(re.compile(r"\?namespace=risk&zone=America/New_York&word=back$"))
    page.reload()
    expect(machines).to_have_text(["var-1", "var-2"])
    expect(row(page, "var-1")).to_contain_text("Back until 14:00")
    page.go_back()
    expect(machines).to_have_text(["stress-1", "var-1", "var-2"])
    by_phase = visit(bank.address("namespace=risk&phase=Inactive"))
    expect(by_phase.locator(".row.machine .name")).to_have_text(["var-1", "var-2"])


@pytest.mark.long
def test_days_keep_their_length_when_the_clock_changes(bank: Site, visit: Visit) -> None:
    script = """async ([name, date]) => {
        const start = Date.parse(date) / 1000;
        const days = (await import('./time.js')).zoneOf(name).ticks(start, start + 4 * 86400, 86400);
        return days.slice(1).map((at, index) => (at - days[index]) / 3600);
    }"""
    page = visit(bank.address())
    assert page.evaluate(script, ["Europe/Berlin", "2026-10-23"]) == [24, 25, 24]
    assert page.evaluate(script, ["Australia/Lord_Howe", "2026-10-02"]) == [24, 23.5, 24]
    assert page.evaluate(script, ["America/Santiago", "2026-09-05"]) == [24, 23, 24], "midnight is skipped"


def test_the_keyboard_leads_to_the_remedy_and_back(bank: Site, visit: Visit) -> None:
    page = visit(bank.address(), permissions=["clipboard-read", "clipboard-write"])
    expect(row(page, "var-1")).to_be_visible()
    page.keyboard.type("/gpu")
    expect(page.locator(".row")).to_have_count(2)
    page.get_by_role("link", name="1mo").focus()
    for key in ("Tab", "ArrowDown", "Enter"):
        page.keyboard.press(key)
    expect(page.get_by_role("button", name="Copy").first).to_be_visible()
    for key in ("Tab", "Tab", "Enter"):
        page.keyboard.press(key)
    expect(page.get_by_role("button", name="Copied")).to_be_focused()
    assert page.evaluate("navigator.clipboard.readText()").startswith("kubectl api-resources")
    page.keyboard.press("Escape")
    expect(row(page, "pricing-gpu").get_by_role("link")).to_be_focused()
    assert "machine=" not in page.url


@pytest.mark.long(in_ci=[0])
@pytest.mark.parametrize(("screen", "options"), [("desktop", {}), ("dark", {"color_scheme": "dark"}), ("phone", PHONE)])
def test_axe_finds_no_violation_in_any_view(bank: Site, visit: Visit, screen: str, options: dict[str, Any]) -> None:
    all_rows = {"viewport": {"width": 1440, "height": 980}}
    page = visit(bank.address("schedule=risk/TimeBasedSpotSchedule/overnight"), **all_rows | options)

    def check(**pictures: str) -> None:
        page.mouse.move(0, 0)
        assert violations(page) == []
        if screen in pictures:
            screenshot(page, pictures[screen])

    expect(page.get_by_role("dialog")).to_contain_text("month-end")
    check()
    page.keyboard.press("Escape")
    expect(page.locator("#zone option")).to_have_count(5)
    check(desktop="desktop", phone="phone")
    if screen == "phone":
        page.locator(".board").evaluate("board => scrollTo(0, board.offsetTop - 12)")
        expect(row(page, "overnight")).to_be_visible()
        check(phone="phone-timeline")
    row(page, "pricing-3").click()
    expect(page.get_by_role("dialog")).to_contain_text("Provisioning")
    expect(page.get_by_role("dialog")).not_to_contain_text("Loading")
    check(dark="dark")
    page.get_by_role("button", name="Close").click()
    page.get_by_role("link", name="Fleet").click()
    # On a phone each line names its own numbers, so the table has no head.
    expect(page.get_by_role("row")).to_have_count(3 if screen == "phone" else 4)
    if screen == "desktop":
        page.set_viewport_size({"width": 1440, "height": 650})
    check(desktop="fleet")
    report(f"axe, {screen}", "no violations in the timeline, the fleet and both panels")


def test_a_viewer_who_loses_their_rights_sees_nothing(visit: Visit) -> None:
    rights = Rights(("default", SCHEDULED_MACHINES.plural))
    with open_site(NOW, controllers=False) as site:
        site.call(site.client.create, SCHEDULED_MACHINES, machine("default/payroll", MANUAL, "switch"))
        site.stop_ui()
        site.start_ui(rights.viewers(site.system.cluster))
        page = visit(f"http://127.0.0.1:{site.port}/", viewport={"width": 900, "height": 500})
        page.get_by_label("Token").fill("any")
        page.keyboard.press("Enter")
        expect(row(page, "payroll")).to_be_attached()
        site.skip_to(november(25, 15, 30))
        expect(page.locator("#summary")).to_contain_text("1 without a manager")
        rights.granted.clear()
        site.skip_to(november(25, 15, 40))
        expect(page.get_by_role("alert")).to_contain_text("may not list ScheduledMachines")
        assert "payroll" not in page.content()
        assert violations(page) == []
        screenshot(page, "refused")
        report("A viewer without rights", "gets the sign-in form with the reason, and no data")


@pytest.mark.long
def test_the_demo_prints_the_address_of_its_page(visit: Visit) -> None:
    command = [sys.executable, "-m", "fivespot.cli", "demo", "--headless"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as demo:
        try:
            page = visit(next(line.split()[-1] for line in demo.stdout or () if "in a browser" in line))
            expect(row(page, "web-1")).to_contain_text("Lent until")
            page.get_by_role("link", name="My servers").click()
            press(server(page, "pricing-1"), "Book a day")
            page.get_by_role("dialog").get_by_label("Thursday").first.check()
            page.get_by_role("dialog").get_by_role("button", name="Book it").click()
            expect(server(page, "pricing-1").get_by_role("button", name="Undo")).to_be_visible()
        finally:
            demo.terminate()
            demo.communicate()
    assert demo.returncode == 0
