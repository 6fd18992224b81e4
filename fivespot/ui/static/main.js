// Connects the stream, the URL and the views.

import { $, dot, h, patch, sentence } from "./dom.js";
import { fleetTable, summary } from "./fleet.js";
import { assess, compare, exactMatch, filtered, link } from "./model.js";
import { clearOwner, renderOwner } from "./owner.js";
import { nearMisses, owns } from "./ownership.js";
import { panel } from "./panel.js";
import { closeDialog, openDialog, redraw, settle } from "./presses.js";
import { worstFirst } from "./problems.js";
import { FILTERS, href, navigate, panelHref, period, route, ZOOMS } from "./route.js";
import { Stream } from "./stream.js";
import { LOCAL_ZONE, zoneOf } from "./time.js";
import { clearTimeline, focusFound, renderTimeline } from "./timeline.js";
import { adoptToken, enterToken, followStream, forgetToken, onSharedToken, storedToken } from "./token.js";

const CONNECTION = {
  connecting: ["off", "Connecting"],
  live: ["up", "Live"],
  stale: ["late", "Out of date"],
  reconnecting: ["late", "Reconnecting"],
};

const prefersDark = matchMedia("(prefers-color-scheme: dark)");
const stream = new Stream(() => {
  followStream(stream);
  schedules = null;
  invalidate();
});
let schedules = null;
let followed;
let frame = 0;
let arrived = false;

function invalidate() {
  frame ||= requestAnimationFrame(() => {
    frame = 0;
    redraw($("owner"), render);
  });
}

/** What the present view needs from the stream beside the rows. */
function extras() {
  const { machine, capacity, view } = route();
  return view === "mine" ? { cards: 1 } : { machine: machine || capacity || "" };
}

function connect() {
  followed = JSON.stringify(extras());
  // Browsers allow six connections to a host, so a hidden tab gives its own back.
  if (document.hidden) stream.pause();
  else stream.open(storedToken(), extras());
  invalidate();
}

const isCutOff = (head) => head?.gaps.at(-1)?.[1] === null;

/** Why the page may be out of date, as sentences; none if it is live. */
function staleness({ state, head, message }) {
  if (state === "reconnecting") {
    return [`${sentence(message || "the page has lost its connection")}. ${head?.synced ? "This is the last known state." : ""}`];
  }
  if (!isCutOff(head)) return [];
  const forOwner = route().view === "mine" || !head.notices.length;
  return forOwner ? ["The cluster does not answer, so this may be out of date."] : head.notices;
}

function unknownZone({ zone }) {
  if (!zone || zoneOf(zone).name === zone) return [];
  return [`The time zone “${zone}” is not known, so times are in UTC. A zone has a name such as Europe/Berlin.`];
}

function render() {
  const { head, state } = stream;
  const loaded = Boolean(head?.synced);
  const stale = staleness(stream);
  const [tone, label] = CONNECTION[state === "live" && stale.length ? "stale" : state] ?? [];
  const notice = (text) => h("p.notice", sentence(text));
  patch($("connection"), label && [dot(tone), h("span", label)]);
  patch($("stale"), stale.map(notice));
  patch($("choice-stale"), $("choice").open && stale.map(notice));
  document.documentElement.style.setProperty("--stale-height", `${$("stale").offsetHeight}px`);
  // An owner needs to know only whether their servers are still being watched.
  const notices = route().view !== "mine" && !isCutOff(head) ? (head?.notices ?? []) : [];
  patch($("notices"), [...notices, ...unknownZone(route())].map(notice));
  patch($("identity"), head?.identity);
  patch($("refusal"), state === "refused" && `${sentence(stream.message)}.`);
  $("sign-in").hidden = state !== "refused";
  patch($("signed-out-reason"), state === "signed-out" && `${sentence(stream.message)}.`);
  $("signed-out").hidden = state !== "signed-out";
  $("sign-out").hidden = !head?.signedIn || !storedToken();
  $("loading").hidden = loaded || state === "refused" || state === "signed-out";
  if (loaded) return renderSide(head);
  for (const id of ["app", "owner", "zone", "side"]) $(id).hidden = true;
  clearOwner();
  clearFleet();
  patch($("clock"));
}

function clearFleet() {
  clearTimeline();
  closeDialog($("panel"));
  for (const id of ["summary", "fleet", "panel", "namespace", "cluster", "zone", "count"]) patch($(id));
}

/** Show the viewer's own servers or the whole fleet. An owner who signs in arrives at their servers. */
function renderSide({ now, gaps, viewer, signedIn, contact }) {
  schedules ??= link(stream.rows);
  assess(schedules, now);
  const owned = schedules.flatMap(({ machines }) => machines.filter(({ owners }) => owners));
  const isOwner = owned.some((machine) => owns(viewer, machine));
  const misses = nearMisses(viewer, owned);
  if (!arrived && signedIn && (isOwner || misses.length) && !location.search) navigate("?view=mine", { replace: true });
  arrived = true;
  const chosen = route();
  const mine = chosen.view === "mine";
  // An owner books by the clock, also while the page is out of date.
  const view = { now: mine ? stream.now : now, zone: zoneOf(chosen.zone || LOCAL_ZONE), gaps };
  $("app").hidden = $("zone").hidden = mine;
  $("owner").hidden = !mine;
  $("side").hidden = !mine && !(viewer.user && owned.length);
  $("side").setAttribute("href", href({ view: mine ? "timeline" : "mine" }));
  patch($("side"), mine ? "All servers" : "My servers");
  patch($("clock"), view.zone.full(view.now));
  (mine ? clearFleet : clearOwner)();
  if (mine) renderOwner(stream, view, { viewer, misses, contact });
  else renderFleet(chosen, view);
}

function renderFleet(chosen, view) {
  const groups = filtered(schedules, chosen);
  const shown = period(chosen, view.now);
  patch($("summary"), summary(filtered(schedules, { ...chosen, word: "", phase: "", problem: "" }), chosen, view));
  renderToolbar(chosen, shown, view);

  $("timeline").hidden = !groups.length || chosen.view === "fleet";
  $("fleet").hidden = !groups.length || chosen.view !== "fleet";
  $("empty").hidden = groups.length > 0;
  patch(
    $("empty"),
    schedules.length
      ? "Nothing matches these filters."
      : "No schedules or machines yet. They appear here as soon as they are created.",
  );
  patch($("fleet"), !$("fleet").hidden && fleetTable(groups, view));
  if ($("timeline").hidden) clearTimeline();
  else renderTimeline(groups, shown, view);

  const lent = chosen.machine || chosen.capacity;
  const id = lent || chosen.schedule;
  if (!id) return closeDialog($("panel"));
  const row = (lent ? schedules.flatMap((each) => each.machines) : schedules).find((each) => each.id === id);
  patch($("panel"), panel(id, row, stream.detail, staleness(stream), view));
  openDialog($("panel"));
}

function renderToolbar(chosen, { start, length }, { zone }) {
  const tab = (label, changes, current) => h("a", { href: href(changes), "aria-current": current }, label);
  const step = (label, direction) =>
    h(`a.${label.toLowerCase()}`, {
      href: href({ from: Math.round(start + (direction * length) / 2) }),
      "aria-label": label,
    });
  const options = (values) =>
    [...new Set(values)]
      .filter(Boolean)
      .sort(compare)
      .map((value) => new Option(value, value));
  const select = (name, value, ...children) => {
    patch($(name), children);
    if ($(name).value !== value) $(name).value = value;
  };
  const { q = "", namespace = "", cluster = "" } = chosen;
  const fleet = chosen.view === "fleet";
  const clusters = schedules.flatMap((schedule) => schedule.machines.map((machine) => machine.cluster));
  const zoneName = chosen.zone ? zone.name : "";
  const zones = [zoneName, ...schedules.map((schedule) => schedule.outlook?.zone)].filter((name) => name !== "UTC");
  const cleared = href(Object.fromEntries(FILTERS.map((name) => [name, ""])));

  if ($("q").value !== q) $("q").value = q;
  select(
    "namespace",
    namespace,
    new Option("All namespaces", ""),
    options([namespace, ...schedules.map((each) => each.namespace)]),
  );
  select("cluster", cluster, new Option("All Clusters", ""), options([cluster, ...clusters]));
  select(
    "zone",
    zoneName,
    new Option(`Local (${LOCAL_ZONE})`, ""),
    new Option("UTC", "UTC"),
    h("optgroup", { label: "Zones of schedules" }, options(zones)),
  );
  patch($("views"), tab("Timeline", { view: "" }, !fleet), tab("Fleet", { view: "fleet" }, fleet));
  patch($("filters"), FILTERS.some((name) => chosen[name]) && h("a", { href: cleared }, "Clear filters"));
  // Zooming keeps the part that the viewer has moved to in sight.
  const zoom = ([name, size]) =>
    tab(name, { zoom: name, from: chosen.from && Math.round(start + (length - size) / 2) }, name === chosen.zoom);
  patch(
    $("period"),
    !fleet && [
      h(
        "nav.segmented",
        { "aria-label": "Period" },
        step("Earlier", -1),
        tab("Now", { from: "" }, !chosen.from),
        step("Later", 1),
      ),
      h("nav.segmented", { "aria-label": "Zoom" }, [...ZOOMS].map(zoom)),
    ],
  );
}

function applyTheme() {
  document.documentElement.dataset.theme = localStorage.getItem("theme") ?? (prefersDark.matches ? "dark" : "light");
  invalidate();
}

async function copy(button) {
  getSelection().selectAllChildren(button.previousSibling);
  await navigator.clipboard.writeText(button.dataset.copy);
  button.textContent = "Copied";
}

addEventListener("click", (event) => {
  const { target } = event;
  const anchor = target.closest("a[href^='?']");
  if (anchor && !event.ctrlKey && !event.metaKey && !event.shiftKey) {
    event.preventDefault();
    navigate(anchor.href);
    // The link to the other side takes its place.
    if (anchor === $("side")) settle();
  } else if (target === $("panel") || target.dataset.close) navigate(panelHref());
  else if (target.dataset.copy) copy(target);
});
addEventListener("input", ({ target: { name, value, form } }) => {
  if (name && !form) navigate(href({ [name]: value }), { replace: name === "q" });
});
addEventListener("keydown", (event) => {
  if (event.key !== "/" || event.target.matches("input, select")) return;
  event.preventDefault();
  $("q").focus();
});
$("q").addEventListener("keydown", (event) => {
  if (event.key !== "ArrowDown" && event.key !== "Enter") return;
  event.preventDefault();
  // The last letter may not have been drawn yet.
  render();
  const groups = filtered(schedules, route());
  const exact = exactMatch(groups, route());
  const isFleet = route().view === "fleet";
  if (event.key === "ArrowDown") return isFleet ? $("fleet").querySelector("a")?.focus() : focusFound(exact);
  // The fleet has no row for a machine, and neither has a set that is closed.
  const found = exact ?? (isFleet && groups.flatMap(({ machines }) => worstFirst(machines))[0]);
  const link = isFleet ? null : focusFound(exact);
  if (found) navigate(panelHref(found));
  else link?.click();
});
onSharedToken(connect);
addEventListener("popstate", () => {
  if (adoptToken() || JSON.stringify(extras()) !== followed) connect();
  invalidate();
});
addEventListener("resize", invalidate);
document.addEventListener("visibilitychange", connect);
prefersDark.addEventListener("change", applyTheme);
$("panel").addEventListener("cancel", () => navigate(panelHref()));
$("choice").addEventListener("toggle", invalidate);
$("theme").addEventListener("click", () => {
  const dark = document.documentElement.dataset.theme !== "dark";
  if (dark === prefersDark.matches) localStorage.removeItem("theme");
  else localStorage.setItem("theme", dark ? "dark" : "light");
  applyTheme();
});
$("sign-in").addEventListener("submit", (event) => {
  event.preventDefault();
  enterToken($("token").value.trim());
  $("token").value = "";
  connect();
});
$("reload").addEventListener("click", () => location.reload());
$("sign-out").addEventListener("click", () => {
  forgetToken();
  location.reload();
});

applyTheme();
adoptToken();
connect();
