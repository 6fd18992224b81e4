"""The README's picture: the page of the running demo, on the morning of its story."""

import re
import subprocess
import sys
from datetime import datetime, time
from zoneinfo import ZoneInfo

import pytest
from playwright.sync_api import expect

from browser.pages import row, screenshot
from fivespot.cli.setup.demo import lab
from fivespot.cli.setup.demo.sample import ZONE
from support import eventually

pytestmark = pytest.mark.long


@pytest.fixture
def address(tmp_path):
    """The address of the demo's page, once the story has reached the morning."""
    output = tmp_path / "demo.txt"
    command = [sys.executable, "-m", "fivespot.cli", "demo", "--scenario", "lab", "--for", "10m"]
    with output.open("wb") as stream, subprocess.Popen(command, stdout=stream) as process:
        try:
            eventually(lambda: "servers are back" in output.read_text(), 300)
            yield re.findall(r"in a browser: (\S+)", output.read_text())[0]
        finally:
            process.terminate()


@pytest.mark.timeout(600)
def test_the_page_of_the_demo_names_the_one_server_of_forty_that_is_not_back(address, visit):
    zone = ZoneInfo(ZONE)
    monday = lab.scenario(datetime.now(zone).date()).start.date()
    afternoon = datetime.combine(monday, time(13), zone)
    query = f"?view=timeline&zoom=1d&from={afternoon.timestamp():.0f}&open=default/lab"
    page = visit(address.replace("#", f"{query}#"), timezone_id=ZONE, viewport={"width": 1200, "height": 760})
    expect(page.locator(".figure")).to_contain_text("39 of 40 back")
    expect(page.get_by_label("Coming next")).to_contain_text("19:00")
    expect(row(page, "lab-24")).to_be_in_viewport()
    screenshot(page, "morning")
