// Keeps a press from acting on what its maker has not seen. Every dialog opens through this module.
//
// For a moment after controls have appeared, moved or changed their meaning, no press counts, whether it comes from a
// mouse, a finger or a key. Times are those at which the events happened, so a busy browser changes nothing.

/** Longer than the gap in a slow double press, and shorter than reading a dialog takes. */
const SETTLE_MS = 700;
/** How far a finger lands from where it was in a double tap. */
const NEAR_PX = 32;
/** The longest that an event waits for a busy browser. */
const QUEUED_MS = 5000;

let settledAt = 0;
let timer = 0;
/** The latest press: its `key`, or its place {x, y}, and whether it came `early`, unless its click is over. */
let press = {};
/** A click has begun since the last change, so a double click is meant, as in quick taps on two days. */
let isAimed = true;

/** Ignore presses for a moment. */
export function settle() {
  settledAt = performance.now() + SETTLE_MS;
  isAimed = false;
  // The style sheet takes the controls out of the pointer's reach, so that no field opens its picker or keyboard.
  document.documentElement.dataset.settling = "";
  clearTimeout(timer);
  timer = setTimeout(stopSettling, SETTLE_MS);
}

function stopSettling() {
  settledAt = Math.min(settledAt, performance.now());
  delete document.documentElement.dataset.settling;
}

/** Open a dialog, with the focus on the choice that Enter would confirm. */
export function openDialog(dialog) {
  if (dialog.open) return;
  dialog.showModal();
  dialog.querySelector("[type=radio]:checked")?.focus();
  settle();
}

export function closeDialog(dialog) {
  if (!dialog.open) return;
  dialog.close();
  settle();
}

/** Redraw a part of the page, and settle if that puts one of its visible buttons in a new place. */
export function redraw(part, draw) {
  const places = () => [...part.querySelectorAll("button")].map((button) => [button, button.getBoundingClientRect()]);
  const before = new Map(places());
  draw();
  const isNew = ([button, { x, y, bottom }]) => bottom > 0 && y < innerHeight && !(before.get(button)?.x === x && before.get(button).y === y);
  if (places().some(isNew)) settle();
}

/** Whether an event happened too soon after a change. After a device has slept, its events may be dated by another clock. */
function isTooSoon({ timeStamp }) {
  const now = performance.now();
  return (Math.abs(now - timeStamp) < QUEUED_MS ? timeStamp : now) < settledAt;
}

function begin(event) {
  const { repeat, key, clientX: x, clientY: y } = event;
  const isRepeated = key ? key === press.key : Math.hypot(x - press.x, y - press.y) < NEAR_PX;
  const isSettling = isTooSoon(event);
  // A third or fourth press is no more meant than the second.
  if (isSettling && isRepeated) settle();
  press = { key, x, y, early: isSettling || Boolean(repeat) };
}

function ignore(event) {
  event.preventDefault();
  event.stopPropagation();
}

function onKey(event) {
  const isTyping = event.key === " " && event.target.matches("[type=text], [type=search], [type=password]");
  if (event.key === "Enter" || (event.key === " " && !isTyping && event.target.matches("button, input, summary"))) {
    begin(event);
    if (press.early) ignore(event);
  } else if (!event.repeat) {
    // Whoever goes on with another key has seen where they are.
    press = {};
    stopSettling();
  }
}

function onClick(event) {
  const isEarly = press.early || isTooSoon(event);
  press.early = false;
  isAimed ||= event.detail === 1 && !isEarly;
  // The system may allow a double click more time than this module does.
  if (isEarly || (event.detail > 1 && !isAimed)) ignore(event);
}

addEventListener("pointerdown", begin, { capture: true });
addEventListener("keydown", onKey, { capture: true });
addEventListener("click", onClick, { capture: true });
