"""Presses by mouse, finger and key, on a page whose time passes only when the test says so."""

from playwright.sync_api import Locator, Page

_CONTROL = """
const control = (window.control = {now: 0, lag: 0, clicks: 0, hindered: false, sent: 0, answered: 0, gate: null});
performance.now = () => control.now;
Object.defineProperty(Event.prototype, "timeStamp", {get: () => control.now - control.lag});
// The browser would count the taps in a row by the real time between them.
const detail = Object.getOwnPropertyDescriptor(UIEvent.prototype, "detail").get;
Object.defineProperty(UIEvent.prototype, "detail", {get() { return control.taps ?? detail.call(this); }});

// The longer timers watch the connection, which runs in real time.
const [timers, set, clear] = [new Map(), setTimeout, clearTimeout];
let last = 0;
window.setTimeout = (run, ms) => (ms > 10_000 ? set(run, ms) : (timers.set(--last, [control.now + ms, run]), last));
window.clearTimeout = (id) => timers.delete(id) || clear(id);
control.pass = (ms) => {
    control.now += ms;
    for (const [id, [at, run]] of timers) if (at <= control.now) timers.delete(id), run();
};

addEventListener("click", () => control.clicks++, true);
for (const type of ["pointerdown", "keydown", "click"]) {
    addEventListener(type, () => (control.hindered ||= "settling" in document.documentElement.dataset), true);
}
const send = fetch;
window.fetch = async (address, options) => {
    if (address !== "reclaims") return send(address, options);
    control.sent++;
    await control.gate;
    return send(address, options).finally(() => control.answered++);
};
control.until = async (isTrue) => {
    do await new Promise(requestAnimationFrame);
    while (!isTrue());
};
"""
_CENTRE = """(element, scrolls) => {
    if (scrolls) element.scrollIntoView({block: "center"});
    const {x, y, width, height} = element.getBoundingClientRect();
    return [x + width / 2, y + height / 2];
}"""
_READING_MS = 1000


class Hand:
    """Presses with one ``device``: "mouse", "touch", or the name of a key."""

    def __init__(self, page: Page, device: str) -> None:
        self.page, self.device = page, device
        self.has_pointer = device in ("mouse", "touch")
        self._place = (0.0, 0.0)
        page.wait_for_selector(".server")
        page.add_init_script(_CONTROL)
        page.reload()

    def wait(self, milliseconds: int) -> None:
        self.page.evaluate("ms => control.pass(ms)", milliseconds)

    def let_events_lag(self, milliseconds: int) -> None:
        """Date events by a clock that is behind that of the page."""
        self.page.evaluate("ms => (control.lag = ms)", milliseconds)

    def press(self, target: Locator) -> None:
        """Read the page, and press. If a live update has just moved the buttons, do so again."""
        while True:
            self.page.evaluate("ms => { control.pass(ms); control.hindered = false; }", _READING_MS)
            if self.has_pointer:
                self._place = target.evaluate(_CENTRE, True)
            else:
                target.focus()
            self.press_again()
            if not self.page.evaluate("control.hindered"):
                return

    def press_again(self, *, clicks: int = 1) -> None:
        """Press in the same place, or the same key."""
        if self.has_pointer:
            self._point(self._place, clicks)
        else:
            self.page.keyboard.press(self.device)

    def slip_onto(self, target: Locator) -> None:
        """Press as if a control had come to lie under the pointer, as it does on some screen."""
        self._point(target.evaluate(_CENTRE, False), 1)

    def hold_answers(self) -> None:
        self.page.evaluate("() => { control.gate = new Promise((open) => (control.open = open)); }")

    def await_answers(self) -> int:
        """Let all requests through, and wait for their answers. Returns how many were sent since the last call."""
        return self.page.evaluate("""async () => {
            control.open?.();
            const isSaving = () => document.querySelector("[aria-disabled=true]");
            await control.until(() => control.sent === control.answered && !isSaving());
            const {sent} = control;
            control.sent = control.answered = 0;
            return sent;
        }""")

    def _point(self, place: tuple[float, float], clicks: int) -> None:
        if self.device == "mouse":
            self.page.mouse.move(*place)
            self.page.mouse.down(click_count=clicks)
            self.page.mouse.up(click_count=clicks)
        else:
            before = self.page.evaluate("taps => ((control.taps = taps), control.clicks)", clicks)
            self.page.touchscreen.tap(*place)
            self.page.evaluate("before => control.until(() => control.clicks > before)", before)
