"""A row, its panel and its history say the same, and all of it can be read."""

import re

import pytest
from playwright.sync_api import expect

from browser.pages import PHONE, row, violations
from browser.site import open_site
from fivespot.api import names
from fivespot.lending.kinds import SCHEDULED_MACHINES
from fivespot.runtime import Key
from fivespot.runtime.telemetry.events import EVENTS
from support.ui_fleet import HOURS, body, edit, machine, november, weekdays

LONG = [f"simulation-cluster-frankfurt-hall-b-rack-{rack}-accelerated-prod" for rack in ("07", "08")]
LAPTOP = {"viewport": {"width": 1366, "height": 768}}


@pytest.fixture(scope="module")
def site(chromium):
    """Wednesday at 15:20, a night after the start."""
    with open_site(november(24, 18, 50)) as site:

        def add(name, schedule, script=None, labels=None, **spec):
            quick = {"createAfterSeconds": 0, "deleteAfterSeconds": 0} | (script or {})
            desk = machine(f"default/{name}", HOURS, schedule, quick, handback={"deadline": "0s"}, **spec)
            desk["metadata"]["labels"] = labels or {}
            site.call(site.client.create, SCHEDULED_MACHINES, desk)

        short = weekdays("UTC", "16:00", "16:10")
        short["windows"].append({"days": ["fri"], "start": "09:00", "end": "12:00"})
        nights = weekdays("UTC", "19:00", "07:00")
        schedules = {"nights": nights, "cancelled": nights, "days": weekdays("UTC", "09:00", "17:00"), "short": short}
        site.call(site.system.add_cluster, "default")
        for name, spec in schedules.items():
            site.call(site.client.create, HOURS, body(HOURS, f"default/{name}", spec))
        for number in (1, 18):
            address, owners = {"address": f"192.0.2.{number}"}, {"users": [f"owner-{number}@example.com"]}
            add(f"lab-{number}", "nights", address, {names.LABEL_SET: "lab"}, owners=owners)
        add("by-day", "days", hostID="sn")
        add("by-night", "nights", hostID="sn")
        add("desk-2", "nights", {"address": "198.51.100.2"})
        add("desk-24", "nights", {"address": "198.51.100.24", "deleteAfterSeconds": 86_400})
        add("brief", "short")
        add("spared", "cancelled")
        for name in LONG:
            add(name, "nights", clusterName="a-production-cluster-with-a-name-that-is-as-long-as-some-are")
        site.skip_to(november(25, 15, 20))
        yield site


def coming(page):
    return page.get_by_role("dialog").locator("section", has_text="What comes next").locator("li")


def test_the_filter_shows_what_it_finds_and_leads_to_it(site, visit):
    page = visit(site.address("open=default/lab"))
    found, search = page.locator(".row.machine .name"), page.locator("#q")
    search.fill("lab-18")
    expect(found).to_have_text(["lab-18"])
    row(page, "lab").click()
    expect(found).to_have_count(0)
    search.fill("192.0.2.1:22")
    expect(found).to_have_text(["lab-1"])
    search.press("ArrowDown")
    expect(row(page, "lab-1").get_by_role("link")).to_be_focused()
    search.fill("owner-18")
    search.press("Enter")
    expect(page.locator(".panel-head")).to_contain_text("lab-18Server 192.0.2.18 · Owner owner-18@example.com")


@pytest.mark.long
def test_a_panel_has_the_next_lending_of_its_row_and_no_other(site, visit):
    cancel = {"name": "off", "active": False, "from": "2026-11-25T18:00:00Z", "until": "2026-11-26T12:00:00Z"}
    site.call(edit, site.client, HOURS, "default/cancelled", {"spec": {"overrides": [cancel]}})
    page = visit(site.address())
    for name, label, lending in (
        ("brief", "Back until Fri 09:00", "Fri 09:00"),
        ("spared", "Back until Thu 19:00", "Thu 19:00"),
        ("by-day", "Lent until 17:00", "Thu 09:00"),
    ):
        expect(row(page, name)).to_contain_text(label)
        row(page, name).click()
        expect(page.get_by_role("dialog")).to_contain_text(re.compile(f"{lending}The next lending|until {lending}\\."))
        expect(coming(page).filter(has_text="is lent").filter(has_not_text=lending)).to_have_count(0)
        page.keyboard.press("Escape")
    row(page, "cancelled").click()
    expect(page.get_by_role("dialog")).to_contain_text("Next changeThu 19:00")
    expect(page.locator("#panel .callout")).to_contain_text("the next change is at Thu 19:00")


@pytest.mark.long
def test_a_panel_lists_the_next_lending_by_each_machine_of_a_server_once(site, visit):
    page = visit(site.address("machine=default/by-day"))
    expect(coming(page).filter(has_text="by-night")).to_contain_text(["19:00"])
    page.goto(site.address("machine=default/by-night"))
    expect(coming(page).filter(has_text="by-day")).to_contain_text(["Thu 09:00"])
    expect(coming(page).filter(has_text="19:00")).to_have_count(1)


@pytest.mark.long
@pytest.mark.parametrize("view", ["timeline", "fleet"])
def test_enter_opens_the_exact_match_although_a_problem_sorts_first(site, visit, view):
    page = visit(site.address(f"view={view}"))
    expect(page.get_by_label("Needs attention")).to_contain_text("desk-24")
    for text, name in (("desk-2", "desk-2"), ("198.51.100.2", "desk-2"), ("DESK-2 ", "desk-2"), ("desk-", "desk-24")):
        page.locator("#q").fill("")
        page.locator("#q").press_sequentially(text)
        page.keyboard.press("Enter")
        expect(page.locator("#panel-title")).to_have_text(name)
        page.keyboard.press("Escape")
        expect(page.get_by_role("dialog")).to_be_hidden()


@pytest.mark.long
def test_enter_opens_the_exact_match_in_a_set_that_is_closed(site, visit):
    page = visit(site.address("q=lab-1&closed=default/lab"))
    expect(row(page, "lab")).to_be_visible()
    page.locator("#q").press("Enter")
    expect(page.locator("#panel-title")).to_have_text("lab-1")


@pytest.mark.long
def test_a_phone_shows_the_problems_of_the_fleet_the_viewer_and_a_zone_that_is_not_known(site, visit):
    page = visit(site.address("view=fleet&zone=Berlin"), **PHONE)
    expect(page.locator("#notices")).to_contain_text("Berlin")
    expect(page.locator("#identity")).to_be_visible()
    expect(page.locator("#identity")).to_have_text("management-eu")
    expect(page.locator("#fleet .badge").first).to_be_visible()
    assert page.locator("#fleet").evaluate("table => table.scrollWidth <= table.clientWidth")
    assert violations(page) == []


@pytest.mark.long
@pytest.mark.parametrize(
    ("missing", "shown"),
    [("Map.groupBy, AbortSignal.any", "Needs attention"), ("Array.prototype.toSorted", "too old")],
)
def test_an_older_browser_shows_the_page_or_says_that_it_cannot(site, visit, missing, shown):
    page = visit(site.address())
    expect(page.locator("#app")).to_be_visible()
    page.add_init_script("; ".join(f"delete {each}" for each in missing.split(", ")))
    page.reload()
    expect(page.get_by_text(shown)).to_be_visible()


@pytest.mark.long
def test_a_server_with_two_machines_counts_once_and_is_lent_until_the_other_returns_it(site, visit):
    page = visit(site.address("q=by-"))
    expect(row(page, "by-night")).to_contain_text("Lent by another until 17:00")
    expect(page.locator(".figure")).to_have_text("1 of 1 lent")
    expect(page.locator(".besides")).to_have_count(0)
    expect(page.get_by_label("Now", exact=True).locator(".chip")).to_have_text(["Lent 1"])


@pytest.mark.long
def test_long_names_wide_tables_and_long_events_can_be_read(site, visit):
    uid = site.call(site.client.get, SCHEDULED_MACHINES, Key("default", "lab-1")).head.uid
    note = f"{'it waits, ' * 50}for: * the drain * the last words"
    event = body(EVENTS, "default/long", {}, regarding={"uid": uid}, reason="Waiting", note=note, type="Normal")
    del event["spec"]
    event |= {"eventTime": "2026-11-25T15:00:00.000000Z", "action": "Wait"}
    event |= {"reportingController": "example.com/test", "reportingInstance": "test"}
    site.call(site.client.create, EVENTS, event)

    page = visit(site.address("q=frankfurt"), **LAPTOP)
    is_shown = """(name, wanted) => {
        const range = new Range(), texts = document.createTreeWalker(name, NodeFilter.SHOW_TEXT);
        while (texts.nextNode() && !texts.currentNode.data.includes(wanted));
        range.setEnd(texts.currentNode, texts.currentNode.data.indexOf(wanted) + wanted.length);
        range.collapse();
        return range.getClientRects()[0].right < name.getBoundingClientRect().right - 10;
    }"""
    for name, rack in zip(LONG, ("07", "08"), strict=True):
        assert row(page, name).locator(".name").evaluate(is_shown, rack)

    page.get_by_role("link", name="Fleet").click()
    table = page.locator("#fleet")
    expect(table).to_contain_text("a-production-cluster")
    assert table.evaluate("table => table.scrollWidth <= table.clientWidth")

    panel = visit(site.address("capacity=default/lab-1")).get_by_role("dialog")
    expect(panel).to_contain_text("• the drain • the last words")
    expect(panel.locator("section", has_text="History")).to_contain_text("24 Nov 19:00")
    expect(panel).not_to_contain_text("Tue")
