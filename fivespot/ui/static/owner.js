// The owner's page: a card for each of the viewer's servers, and the dialog in which they take one back or book it.

import { $, h, patch, sentence } from "./dom.js";
import { compare, reclaimsAhead } from "./model.js";
import { days, holder, isOwn, keepsFromCluster, nextOpening, spanInWords, spansOf, standing } from "./standing.js";
import { reasonOf } from "./stream.js";
import { DAY, duration } from "./time.js";

const WEEKDAYS = ["Mon", "Tue", "Wed", "Thu", "Fri", "Sat", "Sun"];
const CONFIRMED_MS = 8000;
const SIGN_IN = "the page cannot reach its server, or your sign-in has ended; reload it and try again";

const dialog = $("choice");
let shown = { servers: [] };
/** Of the open dialog: its server, a function that returns the reservations which its form stands for, and the one that it changes. */
let choice = null;
let fading = 0;

/** @param viewer who is signed in, and whether the page has actions. */
export function renderOwner(servers, viewer, view, { misses, contact }) {
  shown = { servers, viewer, view };
  const cards = servers
    .map((server) => ({ server, state: standing(server, view) }))
    .sort((a, b) => a.state.urgency - b.state.urgency || compare(a.server.name, b.server.name))
    .map((each) => card(each, viewer, view));
  cards.push(...misses.map((miss) => nearMissCard(miss, viewer)));
  const none = `No server names ${viewer.user || "you"} as its owner. If one should, tell the people who run the cluster.`;
  patch($("servers"), cards.length ? cards : h("li.empty", none));
  patch($("owner-contact"), contact && `Questions? Contact: ${contact}`);
  patch(
    $("owner-note"),
    `Times are those of ${view.zone.name}.`,
    !viewer.actions && " To take a server back, ask the people who run the cluster.",
  );
}

export function clearOwner() {
  dialog.close();
  for (const id of ["servers", "choice-title", "choice-fields", "choice-result", "owner-said", "owner-contact"]) patch($(id));
}

function card({ server, state: { tone, title, note } }, viewer, view) {
  const button = (action, label, more) => h("button", { "data-action": action, "data-id": server.id, ...more }, label);
  const reservation = (each) => {
    const own = isOwn(each, viewer.user);
    const words = spanInWords(each, view);
    const author = !own && `By ${each.by || "somebody else"}`;
    const change = (action, label) =>
      button(action, label, { "data-name": each.name, "aria-label": `${label}: ${server.name} ${words}` });
    return h(
      "li",
      h("span.name", h("span", `Booked ${words}`), h("small", [author, each.reason].filter(Boolean).join(": "))),
      own && viewer.actions && [change("end", "Change end"), change("undo", "Undo")],
    );
  };
  const kept = reclaimsAhead(server, view.now);
  // Nothing makes a drain that has begun any faster.
  const { wanted, lent } = holder(server, view.now);
  const takeable = wanted || lent;
  // Forecasts arrive a moment after the rows. Until then the buttons work, with plainer choices.
  const foreseen = [server, ...(server.siblings ?? [])].every(({ parent }) => parent?.outlook);
  return h(
    `li.card.server.${tone}`,
    { "data-id": server.id, "data-foreseen": foreseen && "true" },
    h("h3", server.name, " ", h("small", server.namespace)),
    h("p.standing", title),
    note && h("p", note),
    kept.length > 0 && h("ul.kept", kept.map(reservation)),
    viewer.actions &&
      h("div.buttons", takeable && button("take", "Take it back now"), button("keep", "Book a day…")),
  );
}

const nearMissCard = ({ server, spelling }, { user }) =>
  h(
    "li.card.server.off",
    { "data-id": server.id },
    h("h3", server.name, " ", h("small", server.namespace)),
    h("p", `Its owner is written as ${spelling}, but you are signed in as ${user}. The two have to match exactly.`),
    h("p", "If this is your server, ask the people who run the cluster to correct that."),
  );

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
  const offered = days(server, view, shown.viewer.user);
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
    title: `Book ${server.name}`,
    confirm: "Book it",
    fields: [
      h(
        "fieldset",
        h("legend", "On which days do you need it?"),
        h("div.days", WEEKDAYS.map((name) => h("small", { "aria-hidden": true }, name)), offered.map(cell)),
        h("div", notes.map((note) => h("p", h("small", note)))),
      ),
      option("checkbox", "night", "yes", true, "Book it for the following night too"),
    ],
    spans(form) {
      const chosen = offered.filter(({ start }) => form.getAll("day").includes(`${start}`));
      return spansOf(server, chosen, form.has("night"), view);
    },
  };
}

function changeEnd(server, { zone, now }, { start, until }) {
  const from = Math.max(start ?? now, now);
  const reading = (at) => new Date((at + zone.offset(at)) * 1000).toISOString().slice(0, 16);
  const input = { type: "datetime-local", name: "until", min: reading(from), value: reading(until ?? from + DAY) };
  return {
    title: `Change the booking of ${server.name}`,
    confirm: "Change the end",
    fields: h("label", "Until when do you need it?", h("input", input)),
    spans(form) {
      const chosen = zone.instant(Date.parse(`${form.get("until")}Z`) / 1000 || 0);
      return chosen > from ? [{ start, until: chosen }] : [];
    },
  };
}

const lendNow = (server) => ({
  title: `Lend ${server.name} now?`,
  confirm: "Lend it",
  fields: h("p", "Without this booking the cluster may take the server at once, so save your work first."),
});

const DIALOGS = { take: takeBack, keep, end: changeEnd, undo: lendNow };

function open(server, action, reservation) {
  const { title, confirm, fields, spans = () => [] } = DIALOGS[action](server, shown.view, reservation);
  choice = { server, action, reservation, spans: () => spans(new FormData($("choice-form"))) };
  $("choice-reason").parentNode.hidden = Boolean(reservation);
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
  $("choice-confirm").disabled = choice.action !== "undo" && !spans().length;
}

/** Ask for a change of a server's reservations. Returns why it was refused; "" if it was made. */
async function send({ namespace, name }, change) {
  const token = sessionStorage.getItem("token");
  try {
    const response = await fetch("reclaims", {
      method: "POST",
      headers: { "Content-Type": "application/json", ...(token && { Authorization: `Bearer ${token}` }) },
      body: JSON.stringify({ namespace, name, ...change }),
      redirect: "manual",
      signal: AbortSignal.timeout(30_000),
      // Under the page's own policy, a browser may send the origin of a POST as "null".
      referrerPolicy: "same-origin",
    });
    if (response.status === 204) return "";
    return `${sentence((response.status !== 401 && (await reasonOf(response))) || SIGN_IN)}.`;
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

async function undo(server, { name }) {
  dialog.close();
  say(await send(server, { end: [name] }), `The booking of ${server.name} is undone.`);
}

$("servers").addEventListener("click", ({ target }) => {
  const { action, id, name } = target.dataset;
  const server = shown.servers.find((each) => each.id === id);
  if (!action || !server) return;
  const reservation = name && server.reclaims.find((each) => each.name === name);
  if (action === "undo" && !keepsFromCluster(server, reservation, shown.view.now)) undo(server, reservation);
  else open(server, action, reservation);
});
$("choice-form").addEventListener("input", preview);
$("choice-cancel").addEventListener("click", () => dialog.close());
$("choice-form").addEventListener("submit", async (event) => {
  event.preventDefault();
  const { server, action, reservation, spans } = choice;
  if (action === "undo") return undo(server, reservation);
  const add = spans();
  const change = reservation ? { until: { [reservation.name]: add[0].until } } : { add, reason: $("choice-reason").value };
  $("choice-confirm").disabled = true;
  const refusal = await send(server, change);
  $("choice-confirm").disabled = false;
  if (refusal && dialog.open) return patch($("choice-refusal"), h("p.callout.error", refusal));
  dialog.close();
  const times = add.map((span) => spanInWords(span, shown.view)).join(", and ");
  say(refusal, `${server.name} is booked for you ${times}.`);
});
