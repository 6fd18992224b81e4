"""5,000 machines, served by a manager process over TLS: bytes, Chromium's work, and the manager's memory."""

from __future__ import annotations

import asyncio
import os
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any, cast

import pytest
from playwright.sync_api import Page, expect

from browser.pages import Visit, report, row
from browser.site import Site, open_site
from fivespot.apiserver import HttpListener, kubeconfig, write_kubeconfig
from fivespot.lending.kinds import SCHEDULED_MACHINES
from fivespot.runtime import Object, merge_patch
from harness import ManagerProcess
from support import eventually
from support.measurements import resident_bytes, total
from support.ui_fleet import HOURS, NOW, Json, body, machine, weekdays

pytestmark = [pytest.mark.long, pytest.mark.alone, pytest.mark.timeout(1800)]

SCHEDULES, EACH = 50, 100
FRAMES = 100
IDLE_CPU_SECONDS = 0.1
"""A manager at rest uses less CPU time than this between two polls of its metrics."""
WANTED = {
    "type": "Scheduled",
    "status": "True",
    "reason": "ScheduleActive",
    "message": "",
    "lastTransitionTime": "2026-11-25T07:00:00Z",
}
LENT = {"observedGeneration": 1, "phase": "Active", "ready": True, "conditions": [WANTED]}

_SHOWN_AT = """text => new Promise((resolve, reject) => {
    const end = performance.now() + 60_000;
    const look = () => {
        const shown = document.querySelector('.figure')?.textContent;
        if (shown === text) requestAnimationFrame(() => resolve(performance.now()));
        else if (performance.now() > end) reject(new Error(`the page shows "${shown}"`));
        else setTimeout(look, 10);
    };
    look();
})"""
_SET_HIDDEN = """hidden => {
    Object.defineProperty(document, 'hidden', {value: hidden, configurable: true});
    document.dispatchEvent(new Event('visibilitychange'));
    return performance.now();
}"""
_SCROLL = """async frames => {
    while (frames--) { scrollBy(0, 100); await new Promise(requestAnimationFrame); }
}"""


class Meter:
    """Reads Chromium's counters: the CPU time of the page's main thread, and bytes as they are on the wire."""

    def __init__(self, page: Page) -> None:
        self._session = page.context.new_cdp_session(page)
        self._session.send("Performance.enable", {"timeDomain": "threadTicks"})
        self._session.send("Network.enable")
        self._session.on("Network.dataReceived", self._received)
        self.bytes = 0

    def _received(self, event: Json) -> None:
        self.bytes += event["encodedDataLength"]

    def milliseconds(self) -> float:
        metrics = self._session.send("Performance.getMetrics")["metrics"]
        return float(next(each["value"] for each in metrics if each["name"] == "ThreadTime")) * 1000


async def set_status(site: Site, machines: list[Object], status: Json) -> None:
    for each in machines:
        patch = merge_patch({"status": status}, each.head)
        (await site.client.patch(SCHEDULED_MACHINES, each.key, patch, subresource="status"))
        await asyncio.sleep(0)


async def create_fleet(site: Site) -> list[Object]:
    machines = []
    for number in range(SCHEDULES):
        team = await site.system.cluster.namespace(f"team-{number}")
        made = await site.client.create(HOURS, body(HOURS, f"{team}/day", weekdays("Europe/Berlin", "08:00", "18:00")))
        await site.client.patch(
            HOURS, made.key, merge_patch({"status": {"active": True}}, made.head), subresource="status"
        )
        names = [f"{team}/worker-{number * EACH + index}" for index in range(EACH)]
        machines += [await site.client.create(SCHEDULED_MACHINES, machine(name, HOURS, "day")) for name in names]
    return machines


@contextmanager
def settled_manager(config: Path, *flags: str) -> Iterator[ManagerProcess]:
    """A dry run, which leaves the statuses to the test, after it has looked at every machine."""
    with ManagerProcess(cast("Any", None), "--dry-run", *flags, kubeconfig=config) as manager:
        wait_until_at_rest(manager)
        yield manager


def wait_until_at_rest(manager: ManagerProcess) -> None:
    """Wait until the manager is at rest. Its queue is also empty while changes are still on their way to it."""
    used = [0.0]

    def settled() -> bool:
        samples = manager.metrics()
        used.append(total(samples, "process_cpu_seconds_total"))
        has_run = total(samples, "workqueue_adds_total") >= SCHEDULES * EACH and not total(samples, "workqueue_depth")
        return has_run and used[-1] - used[-2] < IDLE_CPU_SECONDS

    eventually(settled, 600, poll=2)


def test_five_thousand_machines_load_update_and_scroll(visit: Visit, tmp_path: Path) -> None:
    config = tmp_path / "config"
    with open_site(NOW, controllers=False) as site:
        site.stop_ui()
        machines = site.call(create_fleet, site)
        with site.entered(HttpListener(site.system.cluster.server)) as listener:
            write_kubeconfig(config, kubeconfig(listener.url))
            with settled_manager(config) as manager:
                without = resident_bytes(manager.pid)
            with settled_manager(config, "--ui", "--ui-port=0") as manager:
                idle = resident_bytes(manager.pid)
                (port,) = eventually(lambda: [line["ui_port"] for line in manager.logs() if "ui_port" in line])
                page = visit(f"https://127.0.0.1:{port}/", ignore_https_errors=True)
                meter = load(page)
                viewed = resident_bytes(manager.pid)
                # A hidden page disconnects, so that it gets all changes as one update.
                page.evaluate(_SET_HIDDEN, True)
                site.call(set_status, site, machines, LENT)
                wait_until_at_rest(manager)
                update(page, meter)
                scroll(page, meter)
    report("Load average; above the number of CPUs, only CPU times count", f"{os.getloadavg()[0]:.0f}")
    sizes = (f"{size / 1e6:.1f} MB" for size in (without, idle, viewed))
    report("Manager with 5,000 machines, resident", "{} without `--ui`, {} with it, {} with a viewer".format(*sizes))


def load(page: Page) -> Meter:
    page.get_by_label("Token").fill("any")
    painted = page.wait_for_function(
        "performance.getEntriesByName('first-contentful-paint')[0]?.startTime"
    ).json_value()
    files = page.evaluate("performance.getEntries().reduce((sum, entry) => sum + (entry.encodedBodySize ?? 0), 0)")
    report("The page's files, compressed", f"{files / 1000:.0f} kB")
    report("First contentful paint", f"{painted:.0f} ms")
    meter = Meter(page)
    used, began = meter.milliseconds(), page.evaluate("document.forms[0].requestSubmit(), performance.now()")
    taken = page.evaluate(_SHOWN_AT, "0 of 5,000 back, 5,000 not reported") - began
    report(
        "From signing in to 5,000 machines", f"{taken:.0f} ms; {meter.milliseconds() - used:.0f} ms of CPU in the page"
    )
    expect(row(page, "worker-0")).to_be_visible()
    expect(page.get_by_label("Time zone")).to_contain_text("Europe/Berlin")
    wait_for_heartbeat(page, meter)
    report("Their rows and 50 forecasts, compressed", f"{meter.bytes / 1000:.0f} kB")
    assert files < 61_000
    assert 0 < meter.bytes < 200_000
    return meter


def update(page: Page, meter: Meter) -> None:
    used, meter.bytes, began = meter.milliseconds(), 0, page.evaluate(_SET_HIDDEN, False)
    taken = page.evaluate(_SHOWN_AT, "5,000 of 5,000 lent") - began
    used = meter.milliseconds() - used
    wait_for_heartbeat(page, meter)
    report(
        "An update of all 5,000 rows", f"{taken:.0f} ms; {used:.0f} ms of CPU in the page; {meter.bytes / 1000:.0f} kB"
    )


def scroll(page: Page, meter: Meter) -> None:
    used = meter.milliseconds()
    page.evaluate(_SCROLL, FRAMES)
    report(
        "Scrolling 100 pixels a frame", f"{(meter.milliseconds() - used) / FRAMES:.1f} ms of CPU a frame, without a GPU"
    )
    assert page.locator(".row").count() < 50
    page.locator(".row a").nth(20).press("End")
    expect(row(page, "worker-4999")).to_be_in_viewport()


def wait_for_heartbeat(page: Page, meter: Meter) -> None:
    """Wait until only heartbeats arrive: Chromium reports the size of a chunk with a later one."""
    before = -1000
    while meter.bytes - before >= 1000:
        before = meter.bytes
        page.wait_for_timeout(6000)
