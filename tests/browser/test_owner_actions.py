"""What an owner's presses store, also when they come twice, are answered slowly, or race with another device."""

from datetime import timedelta

import pytest
from playwright.sync_api import expect

from browser.owners import Lab, first_of, hold_requests, open_lab_site
from browser.pages import PHONE, press, press_enter, server, violations
from fivespot.lending.kinds import SCHEDULED_MACHINES
from fivespot.runtime import Key
from fivespot.testing.faults import Fail, Rule
from support import eventually
from support.ui_fleet import HOURS, Rights, body, november

pytestmark = pytest.mark.contract("B13.7")

SMALL_PHONE = PHONE | {"viewport": {"width": 320, "height": 640}, "has_touch": True}
NOW = november(24, 23, 45)


@pytest.fixture(scope="module")
def site(chromium):
    """Tuesday at 23:45 in London."""
    with open_lab_site(NOW) as site:
        yield site


@pytest.fixture
def lab(site, visit):
    return Lab(site, visit)


@pytest.mark.long(in_ci=[0])
@pytest.mark.parametrize("by", ["keyboard", "finger"])
def test_two_presses_on_undo_end_one_booking_and_name_it(lab, by):
    days = [(november(day, 0), november(day + 1, 0)) for day in (26, 28)] + [(november(30, 0), november(30, 9))]
    lab.add(by, *(lab.booking(*each) for each in days))
    page = lab.open(**SMALL_PHONE)
    card = server(page, by)
    undo = card.get_by_role("button", name="Undo")
    expect(undo).to_have_count(3)
    if by == "keyboard":
        press_enter(undo.first)
        expect(undo).to_have_count(2)
        expect(card).to_be_focused()
        expect(undo.first).to_be_enabled()
        page.keyboard.press("Enter")
    else:
        # The second tap comes as soon as the next booking has moved under the finger.
        card.evaluate("""card => new MutationObserver((_, observer) => {
            const left = card.querySelectorAll("[data-action=undo]");
            if (left.length === 2) observer.disconnect(), left[0].click();
        }).observe(card, {childList: true, subtree: true})""")
        undo.first.tap()
        expect(undo).to_have_count(2)
    expect(undo.first).to_be_enabled()
    expect(page.locator("#owner-said")).to_contain_text("on Thursday 26 November is undone")
    assert lab.stored(by) == days[1:]


def second_click(target):
    """Click as the second half of a double click, wherever the first half was."""
    target.hover()
    target.page.mouse.down(click_count=2)
    target.page.mouse.up(click_count=2)


@pytest.mark.long
def test_a_double_tap_that_opens_a_dialog_chooses_nothing_in_it(lab):
    lab.add("hasty")
    page = lab.open(**SMALL_PHONE)
    card, dialog = server(page, "hasty"), page.get_by_role("dialog")

    press(card, "Book a day")
    second_click(dialog.get_by_label("Thursday 17 December"))
    dialog.get_by_label("Thursday 26 November").click()
    second_click(dialog.get_by_label("Friday 27 November"))
    dialog.get_by_role("button", name="Book it").click()
    expect(dialog).to_be_hidden()
    assert lab.stored("hasty") == [(november(26, 0), november(28, 7))]

    press(card, "Take it back now")
    second_click(dialog.get_by_text("Until I undo this"))
    dialog.get_by_role("button", name="Take it back").click()
    expect(dialog).to_be_hidden()
    assert (None, november(25, 19)) in lab.stored("hasty")


@pytest.mark.long
def test_the_focus_stays_with_its_server_when_the_list_changes_and_after_a_dialog(lab):
    lab.add("focus-2")
    page = lab.open()
    card = server(page, "focus-2")
    take = card.get_by_role("button", name="Take it back now")
    take.focus()
    lab.add("focus-1")
    expect(page.locator(".server h3")).to_contain_text(["focus-1", "focus-2"])
    expect(take).to_be_focused()
    press_enter(take)
    expect(page.get_by_role("dialog")).to_be_visible()
    page.keyboard.press("Escape")
    expect(take).to_be_focused()
    press_enter(take)
    press_enter(page.get_by_role("dialog").get_by_role("button", name="Take it back"))
    expect(take).to_have_count(0)
    expect(card).to_be_focused()
    assert (len(lab.stored("focus-1")), len(lab.stored("focus-2"))) == (0, 1)


def test_undo_asks_exactly_when_it_would_lend(lab):
    tomorrow = november(25, 0), november(26, 0)
    lab.add("soon", lab.booking(*tomorrow))
    lab.add("twice", lab.booking(None, november(25, 3)), lab.booking(None, november(25, 4)))
    lab.add("renamed", lab.booking(*tomorrow), hostID="sn", enabled=False)
    lab.add("successor", hostID="sn", owners=None)
    page = lab.open()
    dialog = page.get_by_role("dialog")
    expect(page.locator(".standing")).to_have_text(["Yours"] * 3)

    press(server(page, "twice"), "Undo: twice until 03:00")
    expect(server(page, "twice").get_by_role("button", name="Undo")).to_have_count(1)
    for name in ("twice", "renamed", "soon"):
        press(server(page, name), "Undo")
        expect(dialog).to_contain_text(f"Lend {name} now?")
        assert len(lab.stored(name)) == 1
        dialog.get_by_role("button", name="Lend it" if name == "soon" else "Cancel").click()
    expect(server(page, "soon")).to_contain_text("Lent until 07:00 tomorrow")
    assert lab.stored("soon") == []


def test_an_undo_that_another_device_has_overtaken_is_judged_by_what_is_stored(lab):
    first, second = (lab.booking(None, november(25, hour)) for hour in (3, 4))
    lab.add("raced", first, second)
    page = lab.open()
    held, card = hold_requests(page), server(page, "raced")

    press(card, "Undo: raced until 03:00")
    longer = lab.booking(None, november(25, 5))
    lab.change("raced", end=[first], add=[longer])
    first_of(held, page).continue_()
    expect(page.locator("#owner-said")).to_contain_text("has been changed")
    assert len(lab.stored("raced")) == 2

    held.clear()
    press(card, "Undo: raced until 04:00")
    lab.change("raced", end=[longer])
    first_of(held, page).continue_()
    expect(page.get_by_role("dialog")).to_contain_text("Lend raced now?")
    assert lab.stored("raced") == [(None, november(25, 4))]


@pytest.mark.long
def test_a_dialog_is_busy_until_a_slow_save_is_answered(lab):
    lab.add("slow")
    page = lab.open()
    held, dialog = hold_requests(page), page.get_by_role("dialog")
    press(server(page, "slow"), "Book a day")
    dialog.get_by_label("Thursday 26 November").check()
    dialog.get_by_role("button", name="Book it").click()
    expect(dialog).to_contain_text("Saving")
    for pressed in ('[aria-label="Monday 30 November"]', "#choice-confirm", "#choice-cancel"):
        page.locator(pressed).click(force=True)
    for key in ("Escape", "Escape", "Enter"):
        page.keyboard.press(key)
    expect(dialog).to_be_visible()
    first_of(held, page).continue_()
    expect(dialog).to_be_hidden()
    assert (len(held), lab.stored("slow")) == (1, [(november(26, 0), november(27, 7))])


@pytest.mark.long
def test_a_server_is_taken_back_for_some_hours_and_not_only_until_an_opening_in_minutes(lab):
    spans = [("19:00", "00:20"), ("00:30", "02:00")]
    hours = {"timezone": "UTC", "windows": [{"days": ["mon-sun"], "start": at, "end": end} for at, end in spans]}
    lab.site.call(lab.site.client.create, HOURS, body(HOURS, "default/split", hours))
    for name in ("by-default", "briefly"):
        lab.add(name, schedule="split", nodeDrainTimeout="1m")
    # A schedule that has no verdict yet has no openings to offer.
    eventually(lambda: lab.site.call(lab.site.client.get, HOURS, Key("default", "split")).decode().get("status"))
    page = lab.open()
    dialog = page.get_by_role("dialog")

    press(server(page, "by-default"), "Take it back now")
    dialog.get_by_role("button", name="Take it back").click()
    expect(server(page, "by-default")).to_contain_text("Booked until 19:00 tomorrow")
    assert lab.stored("by-default") == [(None, november(25, 19))]

    press(server(page, "briefly"), "Take it back now")
    dialog.get_by_label("For 2 hours").check()
    promised = dialog.locator("#choice-result b").inner_text()
    dialog.get_by_role("button", name="Take it back").click()
    expect(dialog).to_be_hidden()
    [(_, until)] = lab.stored("briefly")
    assert promised == f"Yours until {until:%H:%M} tomorrow."
    assert abs(until - lab.site.call(now_of, lab.site) - timedelta(hours=2)) < timedelta(minutes=6)


async def now_of(site):
    return site.client.clock.now()


@pytest.mark.long
def test_a_server_whose_cluster_does_not_exist_is_not_called_lent(lab):
    lab.add("homeless", clusterName="nowhere")
    card = server(lab.open(), "homeless")
    expect(card.locator(".standing")).to_have_text("Has not joined")
    expect(card).to_contain_text("not lent yet")
    card.page.goto(lab.site.address("q=homeless"))
    expect(card.page.get_by_label("Coming next")).to_contain_text("No change is scheduled")


@pytest.mark.long
def test_refusals_are_sentences_and_days_in_a_row_are_one_booking_on_a_small_phone(lab):
    lab.add("small")
    page = lab.open(**SMALL_PHONE)
    card, dialog = server(page, "small"), page.get_by_role("dialog")
    is_cut = "all => all.filter(each => each.scrollWidth > each.clientWidth + 1).map(each => each.outerHTML)"
    for day, booked in (("Thursday 26", "07:00 on Friday"), ("Friday 27", "07:00 on Saturday")):
        press(card, "Book a day")
        expect(dialog).to_contain_text("Choose at least one day")
        dialog.get_by_label(f"{day} November").check()
        assert page.locator("html, dialog[open], dialog[open] :is(label, small), button").evaluate_all(is_cut) == []
        dialog.get_by_role("button", name="Book it").click()
        expect(card).to_contain_text(f"Booked from the start of Thursday until {booked}")
    assert lab.stored("small") == [(november(26, 0), november(28, 7))]

    press(card, "Change end")
    for typed, said in (("2026-11-25T10:00", "after the start of Thursday"), ("9999-01-01T10:00", "2200 or earlier")):
        dialog.get_by_label("Until when").fill(typed)
        expect(dialog).to_contain_text(said)
        expect(dialog.get_by_role("button", name="Change the end")).to_be_disabled()
    dialog.get_by_label("Until when").fill("2026-11-29T10:00")
    lab.site.system.cluster.faults.add(Rule(Fail(403), verb="patch", resource=SCHEDULED_MACHINES.plural, times=1))
    dialog.get_by_role("button", name="Change the end").click()
    expect(dialog.get_by_role("alert")).to_contain_text("You are not allowed to make this change")
    assert violations(page) == []


@pytest.mark.long
def test_a_scrolled_dialog_shows_that_the_page_is_stale_and_the_whole_refusal(lab):
    lab.add("scrolled")
    page = lab.open(**SMALL_PHONE)
    dialog = page.get_by_role("dialog")
    press(server(page, "scrolled"), "Book a day")
    dialog.get_by_label("Monday 30 November").check()
    lab.site.stop_ui()
    banner, confirm = dialog.get_by_text("This is the last known state"), dialog.get_by_role("button", name="Book it")
    expect(banner).to_be_visible()
    confirm.click()
    expect(dialog.get_by_role("alert")).to_contain_text("did not answer")
    for shown in (banner, dialog.get_by_role("alert"), confirm):
        expect(shown).to_be_in_viewport(ratio=0.95)
    assert lab.stored("scrolled") == []


def test_an_owner_gets_buttons_only_for_the_servers_that_they_may_change(lab):
    for name in ("granted", "refused"):
        lab.add(name, owners={"users": ["embedded"]})
    rights = Rights(("", SCHEDULED_MACHINES.plural))
    rights.patchable.add("granted")
    page = lab.open(rights.viewers(lab.site.system.cluster))
    expect(server(page, "granted").get_by_role("button", name="Book a day")).to_be_visible()
    expect(server(page, "refused")).to_contain_text("ask the people who run the cluster")
    expect(server(page, "refused").get_by_role("button")).to_have_count(0)
