"""Each button and dialog of the owner's page is pressed twice, and nothing is stored but what one press confirms."""

import asyncio
from dataclasses import replace
from functools import partial
from typing import NamedTuple

import pytest
from playwright.sync_api import expect

from browser.hands import Hand
from browser.owners import Lab, open_lab_site
from browser.pages import PHONE, server
from support.ui_fleet import november

pytestmark = pytest.mark.contract("B13.7")

DEVICES = ["mouse", "touch", "Enter", "Space"]
TWO_DAYS, MONDAY = (november(26, 0), november(28, 7)), (november(30, 0), november(30, 9))
BOOKED, ENDLESS = (TWO_DAYS, MONDAY), (None, None)


class Case(NamedTuple):
    """Presses of which the last is doubled, with the bookings before and after.

    :param shown: a text of the dialog, or else of the answer, when the last press comes.
    :param dialog: the title of the dialog that is open afterwards.
    """

    presses: tuple[str, ...]
    after: tuple = BOOKED
    shown: str = ""
    dialog: str = ""
    before: tuple = BOOKED


TAKEN = (ENDLESS, *BOOKED)
FROM_TODAY = ((None, november(26, 7)), MONDAY)
CASES = [
    Case(("Take it back now",), dialog="Take desk"),
    Case(("Take it back now", "Cancel")),
    Case(("Take it back now", "Take it back"), ((None, november(25, 19)), *BOOKED), "Yours until 19:00 tomorrow."),
    Case(("Book a day",), dialog="Book desk"),
    Case(("Book a day", "Sunday 29", "Cancel")),
    Case(
        ("Book a day", "Sunday 29", "Book it"),
        (TWO_DAYS, (november(29, 0), MONDAY[1])),
        "Yours from the start of Sunday until 07:00 on Monday."
        "This is joined with what you have booked from the start of Monday until 09:00 on Monday.",
    ),
    Case(("Give up a day",), dialog="Give up"),
    Case(("Give up a day", "Thursday 26", "Cancel")),
    Case(
        ("Give up a day", "Thursday 26", "Give up"),
        ((november(27, 0), TWO_DAYS[1]), MONDAY),
        "Yours from the start of Friday until 07:00 on Saturday.",
    ),
    Case(("Give up a day", "Tuesday 24", "Give up"), FROM_TODAY, dialog="Give up", before=FROM_TODAY),
    Case(
        ("Give up a day", "Tuesday 24", "Give up", "Give up and lend it"),
        ((november(25, 0), november(26, 7)), MONDAY),
        "The cluster then takes it at once",
        before=FROM_TODAY,
    ),
    Case(("Undo",), (MONDAY,)),
    Case(("Undo", "Restore"), shown="from the start of Thursday until 07:00 on Saturday"),
    Case(("Undo", "Dismiss"), (MONDAY,)),
    Case(("Change end",), TAKEN, dialog="Change the booking", before=TAKEN),
    Case(("Change end", "Cancel"), TAKEN, before=TAKEN),
    Case(
        ("Change end", "Until when", "Change the end"),
        ((None, november(25, 12)), *BOOKED),
        "Yours until 12:00 tomorrow.",
        before=TAKEN,
    ),
    Case(("Undo",), TAKEN, dialog="Lend desk", before=TAKEN),
    Case(("Undo", "Cancel"), TAKEN, before=TAKEN),
    Case(("Undo", "Lend it"), shown="It is booked until further notice.", before=TAKEN),
]


@pytest.fixture(scope="module")
def site(chromium):
    with open_lab_site(november(24, 20)) as site:
        yield site


class Owner:
    """Looks at the card of one server, which is lent unless it is taken back."""

    def __init__(self, site, visit, device):
        self.lab = Lab(site, visit)
        self.name = f"desk-of-{self.lab.user}"
        self.lab.add(self.name)
        screen = (
            PHONE | {"has_touch": True, "device_scale_factor": 1}
            if device == "touch"
            else {"viewport": {"width": 700, "height": 800}}
        )
        self.page = self.lab.open(settings={"tick": partial(asyncio.sleep, 0.03)}, **screen)
        self.hand = Hand(self.page, device)
        self.card, self.dialog = server(self.page, self.name), self.page.get_by_role("dialog")

    def arrange(self, spans):
        wanted = [replace(self.lab.booking(start, until), now=start is None) for start, until in spans]
        self.lab.change(
            self.name, add=wanted, end=[each for each in self.lab.reclaims(self.name) if each not in wanted]
        )
        self.sees_what_is_stored()

    def sees_what_is_stored(self):
        stored = self.lab.reclaims(self.name)
        listed = """names => control.until(
            () => [...document.querySelectorAll(".kept li")].map((li) => li.dataset.key).join() === names
        )"""
        self.page.evaluate(listed, ",".join(each.name for each in stored))
        is_taken = any(each.start is None for each in stored)
        expect(self.card.and_(self.page.locator("[data-foreseen]"))).to_contain_text(
            "Yours" if is_taken else "Lent until"
        )

    def control(self, name):
        scope = self.dialog if self.dialog.count() else self.page.locator("#owner")
        return scope.get_by_role("button", name=name).first

    def do(self, step):
        if step == "Until when":
            self.dialog.get_by_label(step).fill("2026-11-25T12:00")
        elif step[-1].isdigit():
            self.tick(step)
        else:
            self.hand.press(self.control(step))
            self.hand.await_answers()
            self.sees_what_is_stored()

    def tick(self, day):
        self.hand.wait(1000)
        self.dialog.get_by_label(day).check()

    def state(self):
        """Return all that a press can change without a request."""
        return self.page.evaluate("""() => [
            document.querySelector("#choice").open,
            [...new FormData(document.querySelector("#choice-form"))],
            document.querySelector("#owner-said").textContent,
        ]""")

    def press_twice(self, case, gap, *, is_answer_slow):
        # The confirmation of the case before must not fade between the two presses.
        self.hand.wait(10_000)
        self.arrange(case.before)
        *steps, last = case.presses
        for step in steps:
            self.do(step)
        if case.shown:
            expect(self.dialog if self.dialog.count() else self.page.locator("#owner-said")).to_contain_text(case.shown)
        requests = 0
        if is_answer_slow:
            self.hand.hold_answers()
        self.hand.press(self.control(last))
        if not is_answer_slow:
            requests += self.hand.await_answers()
            self.sees_what_is_stored()
        seen = self.state()

        self.hand.wait(gap)
        if self.hand.has_pointer:
            self.hand.slip_onto(self.page.locator("#choice-confirm") if seen[0] else self.control("Undo"))
        self.hand.press_again(clicks=2 if gap < 500 else 1)

        assert self.state() == seen
        assert requests + self.hand.await_answers() <= 1
        assert self.lab.stored(self.name) == list(case.after)
        self.sees_what_is_stored()
        if case.dialog:
            expect(self.dialog.get_by_role("heading")).to_contain_text(case.dialog)
            self.page.keyboard.press("Escape")
        expect(self.dialog).to_be_hidden()


def sweep(owner, timings):
    for case in CASES:
        for gap, is_answer_slow in timings:
            try:
                owner.press_twice(case, gap, is_answer_slow=is_answer_slow)
            except AssertionError as error:
                error.add_note(f"{case.presses}, again after {gap} ms, {is_answer_slow=}")
                raise


@pytest.mark.long(in_ci=[0])
@pytest.mark.timeout(600)
@pytest.mark.parametrize("device", DEVICES)
def test_a_second_press_changes_nothing(site, visit, device):
    sweep(Owner(site, visit, device), [(50, True), (600, False)])


@pytest.mark.long
@pytest.mark.timeout(1800)
@pytest.mark.parametrize("device", DEVICES)
def test_a_second_press_changes_nothing_at_any_gap(site, visit, device):
    gaps = (50, 100, 200, 300, 400, 500, 600)
    sweep(Owner(site, visit, device), [(gap, is_answer_slow) for gap in gaps for is_answer_slow in (False, True)])


def test_a_held_or_hammered_enter_opens_a_dialog_that_waits_and_then_confirms_the_selected_choice(site, visit):
    owner = Owner(site, visit, "Enter")
    hand, keyboard = owner.hand, owner.page.keyboard
    owner.arrange([])
    hand.press(owner.control("Take it back now"))
    expect(owner.dialog.get_by_role("radio", checked=True)).to_be_focused()
    for _ in range(5):
        hand.wait(400)
        hand.press_again()
    keyboard.down("Enter")
    for _ in range(3):
        hand.wait(2000)
        keyboard.down("Enter")
    keyboard.up("Enter")
    assert hand.await_answers() == 0

    hand.press(owner.dialog.get_by_role("radio", checked=True))
    hand.await_answers()
    assert owner.lab.stored(owner.name) == [(None, november(25, 19))]


@pytest.mark.long
@pytest.mark.parametrize("lag", [3_600_000, -3_600_000])
def test_presses_count_as_usual_if_the_clock_of_events_has_parted_from_that_of_the_page(site, visit, lag):
    owner = Owner(site, visit, "Enter")
    owner.arrange([])
    owner.hand.let_events_lag(lag)
    owner.do("Take it back now")
    owner.hand.wait(300)
    owner.hand.press_again()
    assert owner.hand.await_answers() == 0
    owner.do("Take it back")
    assert owner.lab.stored(owner.name) == [(None, november(25, 19))]


@pytest.mark.long
def test_no_button_moves_with_a_confirmation_and_one_that_another_device_moves_takes_no_press(site, visit):
    owner = Owner(site, visit, "touch")
    said, undo = owner.page.locator("#owner-said"), owner.card.get_by_role("button", name="Undo")
    owner.arrange(BOOKED)
    for step in ("Undo", "Restore"):
        owner.do(step)
    expect(said).not_to_be_empty()
    place = undo.last.bounding_box()
    owner.hand.wait(10_000)
    expect(said).to_be_empty()
    assert undo.last.bounding_box() == place

    owner.arrange([MONDAY])
    owner.hand.wait(600)
    owner.hand.slip_onto(undo)
    assert (owner.hand.await_answers(), owner.lab.stored(owner.name)) == (0, [MONDAY])
