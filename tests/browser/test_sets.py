"""A set on the page."""

from datetime import timedelta

import pytest
from playwright.sync_api import expect

from browser.pages import expect_at, row, violations
from browser.site import open_site
from fivespot.api import names
from fivespot.lending.bookings import new_reclaim
from fivespot.lending.kinds import SCHEDULED_MACHINES
from support.ui_fleet import MANUAL, NOW, body, machine


def test_a_set_is_one_row_that_opens_with_its_problems_first(visit):
    with open_site(NOW) as site:
        site.call(site.system.add_cluster, "default")
        site.call(site.client.create, MANUAL, body(MANUAL, "default/switch", {"enabled": True}))
        for name in ("alone", "lab-1", "lab-2", "lab-3"):
            member = machine(f"default/{name}", MANUAL, "switch")
            member["metadata"]["labels"] = {names.LABEL_SET: "lab"} if name != "alone" else {}
            if name == "lab-3":
                member["spec"]["infrastructureSpec"]["spec"]["create"] = "Fail"
            site.call(site.client.create, SCHEDULED_MACHINES, member)
        site.skip_to(NOW + timedelta(minutes=20))
        page = visit(site.address("zoom=1h"))
        machines = page.locator(".row.machine .name")
        expect(row(page, "lab")).to_contain_text("2 of 3 lent")
        expect(machines).to_have_text(["lab-3", "alone"])
        row(page, "lab").click()
        expect(machines).to_have_text(["lab-3", "lab-1", "lab-2", "alone"])
        assert violations(page) == []
        row(page, "lab").click()
        expect(machines).to_have_text(["lab-3", "alone"])
        page.locator("#q").fill("lab-2")
        expect(machines).to_have_text(["lab-2"])


@pytest.mark.long
def test_the_row_of_a_set_shows_a_booking_only_if_most_of_its_hosts_have_it(visit):
    booking = new_reclaim("ana", NOW, start=NOW + timedelta(hours=4), until=NOW + timedelta(hours=8))
    with open_site(NOW) as site:
        site.call(site.system.add_cluster, "default")
        site.call(site.client.create, MANUAL, body(MANUAL, "default/switch", {"enabled": True}))
        for name, booked in (("few", (1,)), ("most", (2, 3))):
            for number in (1, 2, 3):
                member = machine(f"default/{name}-{number}", MANUAL, "switch")
                member["metadata"]["labels"] = {names.LABEL_SET: name}
                member["metadata"]["annotations"] = {booking.key: booking.encode()} if number in booked else {}
                site.call(site.client.create, SCHEDULED_MACHINES, member)
        site.skip_to(NOW + timedelta(minutes=20))
        page = visit(site.address())
        expect_at(page, "few", NOW + timedelta(hours=6), "Lent")
        expect_at(page, "most", NOW + timedelta(hours=6), "Booked by ana")
