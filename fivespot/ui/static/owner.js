// The owner's page: a card for each of the viewer's servers, and the dialog in which they take one back or keep it.

import { $, h, patch, sentence } from "./dom.js";
import { compare, reclaimsAhead } from "./model.js";
import { days, holder, nextOpening, spanInWords, spansOf, standing } from "./standing.js";
import { DAY, duration } from "./time.js";

const WEEKDAYS = ["Mon", "Tue", "Wed", "Thu", "Fri", "Sat", "Sun"];
const CONFIRMED_MS = 8000;
const SIGN_IN = "the page cannot reach its server, or your sign-in has ended; reload it and try again";

const dialog = $("choice");
let shown = { servers: [] };
/** Of the open dialog: its server, and a function that returns the reservations which its form stands for. */
let choice = null;
let fading = 0;

/** @param viewer who is signed in, and whether the page has actions. */
export function renderOwner(servers, viewer, view) {
  shown = { servers, view };
  const cards = servers
    .map((server) => ({ server, state: standing(server, view) }))
    .sort((a, b) => a.state.urgency - b.state.urgency || compare(a.server.name, b.server.name))
    .map((each) => card(each, viewer, view));
  patch($("servers"), cards.length ? cards : h("li.empty", `No server names ${viewer.user || "you"} as its owner.`));
  patch(
    $("owner-note"),
    `Times are those of ${view.zone.name}.`,
    !viewer.actions && " To take a server back, ask the people who run the cluster.",
  );
}

export function clearOwner() {
  dialog.close();
  for (const id of ["servers", "choice-title", "choice-fields", "choice-result", "owner-said"]) patch($(id));
}

function card({ server, state: { tone, title, note } }, viewer, view) {
  const button = (action, label, more) => h("button", { "data-action": action, "data-id": server.id, ...more }, label);
  const reservation = (each) => {
    const own = each.name && each.by === viewer.user;
    const words = spanInWords(each, view);
    const author = !own && `By ${each.by || "somebody else"}`;
    const undo = { "data-name": each.name, "aria-label": `Undo: ${server.name} ${words}` };
    return h(
      "li",
      h("span.name", h("span", `Kept ${words}`), h("small", [author, each.reason].filter(Boolean).join(": "))),
      own && viewer.actions && button("undo", "Undo", undo),
    );
  };
  const kept = reclaimsAhead(server, view.now);
  // Nothing makes a drain that has begun any faster.
  const { wanted, lent } = holder(server, view.now);
  const takeable = wanted || lent;
  // Forecasts arrive a moment after the rows. Until then the buttons work, with plainer choices.
  const foreseen = [server, ...(server.otherNames ?? [])].every(({ parent }) => parent?.outlook);
  return h(
    `li.card.server.${tone}`,
    { "data-id": server.id, "data-foreseen": foreseen && "true" },
    h("h3", server.name, " ", h("small", server.namespace)),
    h("p.standing", title),
    note && h("p", note),
    kept.length > 0 && h("ul.kept", kept.map(reservation)),
    viewer.actions &&
      h("div.buttons", takeable && button("take", "Take it back now"), button("keep", "Keep it on…")),
  );
}

const option = (type, name, value, checked, label) => h("label.option", h("input", { type, name, value, checked }), label);

function takeBack(server, { zone, now }) {
  const opening = nextOpening(server, now);
  const until = opening ?? Math.floor(now + DAY);
  const label = opening ? `Until it is next lent, ${zone.plainly(until, now, "at")}` : "For 24 hours";
  return {
    title: `Take ${server.name} back now`,
    confirm: "Take it back",
    fields: h(
      "fieldset",
      h("legend", "How long do you need it?"),
      option("radio", "until", until, true, label),
      option("radio", "until", "", false, "Until I undo this"),
    ),
    spans: (form) => [form.get("until") ? { until } : {}],
  };
}

function keep(server, view) {
  const { zone } = view;
  const offered = days(server, view);
  const cell = ({ start, lent, kept, remark }, index) => {
    const { weekday, day, month } = zone.parts(start);
    const box = { type: "checkbox", name: "day", value: start, checked: kept, disabled: kept };
    return h(
      `label.day${lent ? ".lent" : ""}`,
      { style: `grid-column: ${WEEKDAYS.indexOf(weekday) + 1}`, title: remark },
      h("input", { ...box, "aria-label": zone.longDate(start) }),
      h("b", day),
      h("small", index === 0 ? "today" : month),
    );
  };
  const remarks = offered.filter(({ remark }) => remark).map(({ start, remark }) => `${zone.date(start)}: ${remark}`);
  const notes = ["A blue line marks the days on which it would be lent.", ...remarks];
  return {
    title: `Keep ${server.name}`,
    confirm: "Keep it",
    fields: [
      h(
        "fieldset",
        h("legend", "On which days do you need it?"),
        h("div.days", WEEKDAYS.map((name) => h("small", { "aria-hidden": true }, name)), offered.map(cell)),
        h("div", notes.map((note) => h("p", h("small", note)))),
      ),
      option("checkbox", "night", "yes", true, "Keep it through the following night too"),
    ],
    spans(form) {
      const chosen = offered.filter(({ start }) => form.getAll("day").includes(`${start}`));
      return spansOf(server, chosen, form.has("night"), view);
    },
  };
}

function open(server, describe) {
  const { title, confirm, fields, spans } = describe(server, shown.view);
  choice = { server, spans: () => spans(new FormData($("choice-form"))) };
  $("choice-fields").replaceChildren(...[fields].flat());
  $("choice-reason").value = "";
  patch($("choice-title"), title);
  patch($("choice-confirm"), confirm);
  preview();
  dialog.showModal();
}

function preview() {
  const { spans } = choice;
  const server = holder(choice.server, shown.view.now);
  const wait = `Work that runs on it gets up to ${duration(server.drain)} to end, and then it is cleaned up.`;
  patch(
    $("choice-result"),
    spans().map((span) => h("p", h("b", `Yours ${spanInWords(span, shown.view)}.`))),
    !server.back && spans().some(({ start }) => !(start > shown.view.now + server.drain)) && h("p", wait),
  );
  patch($("choice-refusal"));
  $("choice-confirm").disabled = !spans().length;
}

/** Ask for a change of a server's reservations. Returns why it was refused; "" if it was made. */
async function send({ namespace, name }, change) {
  const token = sessionStorage.getItem("token");
  try {
    const response = await fetch("reclaims", {
      method: "POST",
      headers: { "Content-Type": "application/json", ...(token && { Authorization: `Bearer ${token}` }) },
      body: JSON.stringify({ namespace, name, ...change }),
      signal: AbortSignal.timeout(30_000),
      // Under the page's own policy, a browser may send the origin of a POST as "null".
      referrerPolicy: "same-origin",
    });
    if (response.status === 204) return "";
    // Anything but plain text is a proxy's sign-in page.
    const ours = response.headers.get("Content-Type")?.startsWith("text/plain");
    return `${sentence((ours && (await response.text()).trim()) || SIGN_IN)}.`;
  } catch {
    return `${sentence(SIGN_IN)}.`;
  }
}

/** A confirmation goes away, because words such as "tomorrow" age. A refusal stays. */
function say(refusal, confirmation) {
  clearTimeout(fading);
  patch($("owner-said"), h(`p.callout.${refusal ? "error" : "up"}`, refusal || confirmation));
  if (!refusal) fading = setTimeout(() => patch($("owner-said")), CONFIRMED_MS);
}

$("servers").addEventListener("click", async ({ target }) => {
  const { action, id, name } = target.dataset;
  const server = shown.servers.find((each) => each.id === id);
  if (!action || !server) return;
  if (action !== "undo") return open(server, action === "take" ? takeBack : keep);
  const refusal = await send(server, { end: [name] });
  say(refusal, `The reservation of ${server.name} is undone.`);
});
$("choice-form").addEventListener("input", preview);
$("choice-cancel").addEventListener("click", () => dialog.close());
$("choice-form").addEventListener("submit", async (event) => {
  event.preventDefault();
  const { server, spans } = choice;
  const add = spans();
  $("choice-confirm").disabled = true;
  const refusal = await send(server, { add, reason: $("choice-reason").value });
  $("choice-confirm").disabled = false;
  if (refusal && dialog.open) return patch($("choice-refusal"), h("p.callout.error", refusal));
  dialog.close();
  const times = add.map((span) => spanInWords(span, shown.view)).join(", and ");
  say(refusal, `${server.name} is kept for you ${times}.`);
});
