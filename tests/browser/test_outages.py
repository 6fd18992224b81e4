"""The page while its server or the API server is away, after a restart, and on a computer whose clock is wrong."""

import asyncio
import json
import re
import subprocess
import sys
import time
from contextlib import contextmanager

import pytest
from playwright.sync_api import expect

from browser.pages import PHONE, report, row
from browser.site import open_site
from fivespot.apiserver import HttpListener
from fivespot.lending.kinds import SCHEDULED_MACHINES
from fivespot.testing.faults import Rule
from fivespot.ui import TokenViewers
from harness import install
from support import make_namespace
from support.ui_fleet import HOURS, MANUAL, NOW, body, machine, weekdays


@pytest.fixture(scope="module")
def fleet(chromium):
    """Thirty machines, whose window closes an hour after :data:`NOW`."""
    with open_site(NOW) as site:
        site.call(site.system.add_cluster, "default")
        site.call(site.client.create, HOURS, body(HOURS, "default/hours", weekdays("UTC", "15:00", "16:20")))
        for number in range(30):
            desk = machine(f"default/desk-{number}", HOURS, "hours", {"createAfterSeconds": 0})
            site.call(site.client.create, SCHEDULED_MACHINES, desk)
        yield site


@pytest.fixture
def site(fleet):
    fleet.stop_ui()
    return fleet


@pytest.mark.long
def test_a_stale_page_says_so_in_a_scrolled_list_and_in_a_phones_panel(site, visit):
    site.start_ui()
    scrolled = visit(site.address(), viewport={"width": 1366, "height": 500})
    row(scrolled, "desk-0").get_by_role("link").press("End")
    expect(row(scrolled, "desk-29")).to_be_in_viewport()
    phone = visit(site.address("machine=default/desk-1"), **PHONE)
    expect(phone.get_by_role("dialog")).to_contain_text("Objects")
    site.stop_ui()
    for area in (scrolled.locator("#stale"), phone.get_by_role("dialog")):
        expect(area.get_by_text("This is the last known state")).to_be_in_viewport(ratio=1)
    site.start_ui()
    for page in (scrolled, phone):
        expect(page.get_by_text("This is the last known state")).to_have_count(0)


class Hang:
    """Leaves a request for the server's version unanswered. The controllers of the other tests are spared."""

    async def apply(self, request, handler):
        if request.path == "/version":
            await asyncio.Event().wait()
        return await handler(request)


def test_the_page_is_not_live_while_the_api_server_hangs(site, visit):
    site.start_ui(speed=0.1, tick=lambda: asyncio.sleep(0.02))
    page = visit(site.address())
    expect(page.locator("#connection")).to_have_text("Live")
    site.system.cluster.faults.add(Rule(Hang()))
    try:
        expect(page.locator("#connection")).to_have_text("Out of date")
        expect(page.locator("#stale")).to_contain_text("does not answer")
    finally:
        site.system.cluster.faults.clear()
    expect(page.locator("#connection")).to_have_text("Live")


@pytest.mark.long
def test_a_second_tab_and_a_restart_lead_to_the_same_view_without_a_token_in_the_address(site, visit):
    def restart():
        site.stop_ui()
        site.viewers = TokenViewers("restarted")
        site.start_ui()
        expect(first.get_by_role("alert")).to_contain_text("returns to the view that it had")
        return site.viewers.address(site.port)

    def expect_view(page):
        expect(page.locator(".row.machine .name")).to_have_text(["desk-17"])
        expect(page).to_have_url(re.compile(r"/\?q=desk-17$"))

    site.start_ui()
    first = visit(site.address("q=desk-17"))
    expect_view(first)
    second = first.context.new_page()
    second.goto(first.url)
    expect_view(second)
    second.goto(restart())
    expect_view(first)
    second.close()
    first.goto(restart())
    expect_view(first)

    stranger = visit(first.url)
    expect(stranger.get_by_label("Token")).to_be_visible()


@contextmanager
def fivespot_ui(kubeconfig):
    """Run the command, which has this computer's clock, and yield the address that it prints."""
    command = [sys.executable, "-m", "fivespot.cli", "ui", f"--kubeconfig={kubeconfig}"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
        try:
            yield process.stdout.readline().strip()
        finally:
            process.terminate()


@pytest.mark.long
def test_the_command_goes_by_the_clock_of_the_api_server(site, visit, tmp_path):
    with site.entered(HttpListener(site.system.cluster.server)) as front:
        config = {
            "current-context": "embedded",
            "clusters": [{"name": "embedded", "cluster": {"server": front.url}}],
            "users": [{"name": "embedded", "user": {}}],
            "contexts": [{"name": "embedded", "context": {"cluster": "embedded", "user": "embedded"}}],
        }
        (tmp_path / "config").write_text(json.dumps(config))
        with fivespot_ui(tmp_path / "config") as address:
            page = visit(address.replace("#", "?machine=default/desk-1#"))
            expect(page.locator("#clock")).to_contain_text("Wed 25 Nov 15:")
            expect(page.locator(".figure")).to_have_text("30 of 30 lent")
            expect(page.get_by_role("dialog")).to_contain_text("is lent until its drain begins at 16:50")
            expect(page.get_by_label("Needs attention")).to_contain_text("Nothing is late")


@pytest.mark.long
@pytest.mark.timeout(400)
def test_a_real_api_server_that_hangs_or_restarts_is_noticed_and_outlasted(module_control_plane, visit, tmp_path):
    plane = module_control_plane()
    install(plane)
    namespace = make_namespace(plane.api, "lab")
    outages = (
        ("hangs", plane.pause_apiserver, plane.resume_apiserver),
        ("restarts", plane.kill_apiserver, plane.start_apiserver),
    )
    with fivespot_ui(plane.user_kubeconfig(tmp_path / "config", "admin", group="system:masters")) as address:
        page = visit(address)
        for name, begin, end in outages:
            expect(page.locator("#connection")).to_have_text("Live")
            begin()
            began = time.monotonic()
            try:
                expect(page.locator("#stale")).to_be_visible(timeout=45_000)
                expect(page.locator("#connection")).not_to_have_text("Live")
                report(f"The API server {name}", f"the page says so after {time.monotonic() - began:.0f} s")
            finally:
                end()
            plane.wait_ready()
            plane.api.create(body(MANUAL, f"{namespace}/{name}", {"enabled": False}))
            expect(row(page, name)).to_be_visible(timeout=120_000)
            expect(page.locator("#stale")).to_be_hidden(timeout=120_000)
