"""The page of a lab in which most desks are switched off."""

import re
from datetime import UTC, datetime

import pytest
from playwright.sync_api import expect

from browser.pages import row, screenshot, violations
from browser.site import open_site
from fivespot.api import scheduledmachineset
from fivespot.cli.setup.demo.cluster import FAMILIES, add_cluster
from fivespot.cli.setup.demo.sample import STAND_INS, embedded_spec, remote_machine
from fivespot.contract.reclaim import ANNOTATION_RECLAIM
from fivespot.controllers.scheduledmachineset import SETS
from fivespot.controllers.scheduledmachineset import build as build_sets
from fivespot.lending.kinds import SCHEDULED_MACHINES
from fivespot.testing.clusterapi import SimulatedHosts
from support.ui_fleet import HOURS, body, edit, weekdays

pytestmark = pytest.mark.long


def tuesday(hour, minute=0):
    return datetime(2026, 11, 24, hour, minute, tzinfo=UTC)


class Desks:
    """The set ``lab`` of guarded desks, which is lent from 06:00 to 07:00 and again from 08:00."""

    def __init__(self, site, hosts):
        self.site, self._hosts = site, hosts

    def lend(self, count):
        template = {
            "clusterName": "prod",
            "schedule": {"apiVersion": HOURS.api_version, "kind": HOURS.kind, "name": "nights"},
            "nodeDrainTimeout": "10m",
            "handback": {"deadline": "0s", "onScheduleFailure": "HandBack", "enforceOnHost": True},
            "bootstrapSpec": embedded_spec(STAND_INS.bootstrap, {"version": "v1.34.4+k0s.0"}),
            "infrastructureSpec": remote_machine({"createAfterSeconds": 80}),
        }
        hours = weekdays("UTC", "08:00", "07:00")
        lab = {"template": {"spec": template}, "hosts": [self.entry(n) for n in range(1, count + 1)]}
        self.site.call(self.site.client.create, HOURS, body(HOURS, "default/nights", hours))
        self.site.call(self.site.client.create, SETS, body(SETS, "default/lab", lab))

    @staticmethod
    def entry(number):
        return {
            "name": f"lab-{number}",
            "hostID": f"SN{number}",
            "owners": {"users": [f"owner-{number}@example.com"]},
            "infrastructure": {"address": f"192.0.2.{number}"},
        }

    def set_fault(self, number, fault):
        async def on_loop():
            host = self._hosts[f"192.0.2.{number}"]
            host.fail(fault) if fault else host.recover()

        self.site.call(on_loop)

    def break_join(self, number):
        failure = "failed to provision RemoteMachine: failed to run command: Process exited with status 1"
        self._hosts[f"192.0.2.{number}"].join = lambda *_: failure


@pytest.fixture
def desks(chromium):
    hosts = SimulatedHosts()
    with open_site(tuesday(6), hosts=hosts, more_families=FAMILIES) as site:
        site.call(site.system.cluster.install, scheduledmachineset.definition())
        site.call(add_cluster, site.system)
        with site.entered(site.system.cluster.manager(build_sets, name="5spot-fleet")):
            yield Desks(site, hosts)


@pytest.mark.contract("B4.12")
def test_the_one_desk_that_may_run_jobs_comes_before_thirty_that_are_off(desks, visit):
    site = desks.site
    for number in range(1, 31):
        desks.set_fault(number, "off")
    desks.lend(40)
    site.skip_to(tuesday(6, 8))
    desks.set_fault(38, "cut off")
    site.skip_to(tuesday(6, 12))
    reclaim = {ANNOTATION_RECLAIM: '{"by":"ben","until":"2026-11-24T10:00:00Z","now":true}'}
    site.call(edit, site.client, SCHEDULED_MACHINES, "default/lab-38", {"metadata": {"annotations": reclaim}})
    site.skip_to(tuesday(6, 40))

    page = visit(site.address("zoom=6h"), viewport={"width": 1440, "height": 640})
    attention = page.get_by_label("Needs attention")
    expect(page.locator(".figure")).to_have_text("9 of 40 lent, 1 not confirmed, 30 not ready")
    expect(attention.locator(".name b")).to_have_text(["default/lab-38", "default/lab-1 and 29 more"])
    expect(attention.locator(".cause")).to_contain_text(["jobs may still run", "off or unreachable"])
    expect(attention).not_to_contain_text("Late")
    expect(page.locator(".row.machine .name")).to_have_text(["lab-38", "lab-1", "lab-2"])
    assert violations(page) == []
    screenshot(page, "desks-off")
    for wanted in ("192.0.2.38", "Owner-38@"):
        page.locator("#q").fill(wanted)
        expect(page.locator(".row.machine .name")).to_have_text(["lab-38"])
    page.locator("#q").fill("")

    site.skip_to(tuesday(7, 10))
    expect(page.locator(".figure")).to_have_text("39 of 40 back, 1 not confirmed")
    expect(attention.locator(".name b")).to_have_text(["default/lab-38", "default/lab-1 and 29 more"])


def test_a_desk_that_returns_with_a_new_host_id_counts_once(desks, visit):
    site = desks.site
    desks.lend(2)
    site.skip_to(tuesday(6, 10))
    desks.set_fault(1, "off")
    site.skip_to(tuesday(7, 30))
    page = visit(site.address())
    expect(page.locator(".figure")).to_have_text("1 of 2 back, 1 unreachable")
    expect(page.get_by_label("Needs attention")).to_contain_text("was told to end the lending at 06:59")

    hosts = [desks.entry(1) | {"hostID": "SN9"}, desks.entry(2)]
    site.call(edit, site.client, SETS, "default/lab", {"spec": {"hosts": hosts}})
    desks.set_fault(1, None)
    site.skip_to(tuesday(8, 10))
    expect(page.locator(".chips").first).to_have_text("Lent 2")
    expect(page.locator(".figure")).to_have_text("2 of 2 lent")
    expect(row(page, "lab-1")).to_contain_text("Not confirmed")
    row(page, "lab-1").click()
    expect(page.get_by_role("dialog")).to_contain_text("from SN1 to SN9")


def test_a_desk_that_is_cut_off_has_one_problem_and_one_that_was_kept_starts_with_the_others(desks, visit):
    site = desks.site
    desks.lend(4)
    site.skip_to(tuesday(6, 10))
    desks.set_fault(1, "cut off")
    site.call(edit, site.client, STAND_INS.machine, "default/lab-1", {"spec": {"delete": "Never"}})
    reclaim = {ANNOTATION_RECLAIM: '{"by":"ben","until":"2026-11-24T07:30:00Z","now":true}'}
    site.call(edit, site.client, SCHEDULED_MACHINES, "default/lab-2", {"metadata": {"annotations": reclaim}})
    site.skip_to(tuesday(6, 30))
    page = visit(site.address())
    waves = page.get_by_label("Coming next").locator(".name b")
    expect(waves).to_have_text(["2 machines stop", "3 machines start", "3 machines stop"])
    for moment in (tuesday(6, 35), tuesday(7, 40)):
        site.skip_to(moment)
        expect(page.locator(".figure")).to_contain_text("back, 1 unreachable" if moment.hour == 7 else "1 unreachable")
        expect(page.get_by_label("Needs attention").locator(".chip")).to_have_text(["Warning 1"])


def green_share(area):
    return area.locator(".meter .up").bounding_box()["width"] / area.locator(".meter").bounding_box()["width"]


def test_desks_with_two_problems_are_counted_alike_all_over_the_page(desks, visit):
    for number in range(1, 5):
        desks.set_fault(number, "off")
        desks.break_join(number + 4)
    desks.lend(12)
    desks.site.skip_to(tuesday(8, 40))

    page = visit(desks.site.address())
    for counted in (page.locator(".figure"), row(page, "lab")):
        expect(counted).to_contain_text("4 of 12 lent, 8 not ready")
    assert green_share(page.get_by_label("Now", exact=True)) == pytest.approx(4 / 12, abs=0.02)
    assert row(page, "lab").locator(".name").evaluate("name => name.scrollWidth <= name.clientWidth")
    for card in ("Now", "Needs attention"):
        page.get_by_label(card, exact=True).get_by_role("link", name="Not ready 8").click()
        expect(page.locator("#count")).to_contain_text("8 machines")
    fleet = visit(desks.site.address("view=fleet")).locator("#fleet")
    expect(fleet.get_by_label("8 not ready")).to_be_visible()
    assert green_share(fleet) == pytest.approx(4 / 12, abs=0.02)


@pytest.mark.contract("B4.13")
def test_desks_whose_guards_knew_the_deadline_are_not_late_while_no_manager_runs(desks, visit):
    desks.lend(3)
    desks.site.skip_to(tuesday(6, 20))
    desks.site.call(desks.site.manager.kill)
    desks.site.skip_to(tuesday(7, 20))

    page = visit(desks.site.address())
    expect(page.locator(".figure")).to_contain_text("3 without a manager")
    attention = page.get_by_label("Needs attention")
    expect(attention).to_contain_text("guard knew that time")
    expect(attention).not_to_contain_text("Late")


def test_the_history_of_an_unreachable_desk_has_the_words_of_its_row_and_of_the_report(desks, visit):
    site = desks.site
    desks.lend(2)
    site.skip_to(tuesday(6, 10))
    for number in (1, 2):
        desks.set_fault(number, "cut off")
    site.call(edit, site.client, STAND_INS.machine, "default/lab-1", {"spec": {"delete": "Never"}})
    site.skip_to(tuesday(7, 45))
    page = visit(site.address("machine=default/lab-1"))
    history = page.get_by_role("dialog").locator("section", has_text="History")
    expect(history.locator("li").first).to_contain_text("Unreachable for")
    expect(history).not_to_contain_text(re.compile("Late|Error"))

    site.call(edit, site.client, STAND_INS.machine, "default/lab-1", {"spec": {"delete": "Succeed"}})
    desks.set_fault(1, None)
    site.skip_to(tuesday(8, 10))
    expect(history.locator("li").first).to_contain_text("Lent for")
    expect(history).to_contain_text("Unreachable for")
    expect(history).to_contain_text("Lent (interrupted) for")
    expect(history).not_to_contain_text(re.compile("Late|Error"))

    site.call(edit, site.client, HOURS, "default/nights", {"spec": weekdays("UTC", "08:00", "09:00")})
    site.skip_to(tuesday(9, 30))
    expect(page.locator(".figure")).to_have_text("1 of 2 back, 1 unreachable")
    expect(row(page, "lab-2").locator(".badge")).to_have_text("Unreachable")
