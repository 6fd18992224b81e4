// What an owner is told of a server, and the times that their choices stand for. Pure.

import { hasVerdict, isActive, hasForecast, isFrozen, reclaimsAhead, returnOf } from "./model.js";
import { hasProblem, isCutOff, worstFirst } from "./problems.js";
import { forecastOf } from "./segments.js";
import { DAY, HOUR, zoneOf } from "./time.js";
import { BACK, BLOCKER, LATE, NOT_CONFIRMED, NOT_REPORTED, RETURNING, UNREACHABLE, WITHOUT_CLUSTER_API, WITHOUT_MANAGER } from "./words.js";

const DAYS_OFFERED = 28;
/** From midnight, the time before which a lending has to begin to belong to the night, and the latest end of a night. */
const MORNING = 7 * HOUR;
const NOON = 12 * HOUR;
const ASK = "Please tell the people who run the cluster.";
/** Who does not act, in the words of somebody who knows nothing of Kubernetes. */
const BLOCKED = {
  [BLOCKER.manager]: "The program that lends and returns servers is not working.",
  [BLOCKER.schedule]: "The timetable for lending is not being followed.",
  [BLOCKER.clusterApi]: "The cluster cannot take in or release servers at the moment.",
  [BLOCKER.server]: "The server does not respond to the cluster as it should.",
  [BLOCKER.duplicate]: "The server is listed twice for the same hours.",
};
const UNKNOWN_WHERE = [WITHOUT_MANAGER, WITHOUT_CLUSTER_API, NOT_REPORTED];

const sentences = (...parts) => parts.filter(Boolean).join(" ");

export const owns = ({ user, groups }, { owners }) =>
  Boolean(owners?.users.includes(user) || owners?.groups.some((group) => groups.includes(group)));

/** A login without its case, and without a prefix such as "oidc:" that the API server may add. */
const plainLogin = (name) => name.toLowerCase().replace(/^(?!system:).*[:#]/, "");

/** The servers that seem meant for a viewer but spell their login differently, as {server, spelling}. */
export function nearMisses(viewer, servers) {
  const login = plainLogin(viewer.user);
  return servers
    .map((server) => ({ server, spelling: server.owners.users.find((name) => plainLogin(name) === login) }))
    .filter(({ server, spelling }) => login && spelling && !owns(viewer, server));
}

export const isOwn = ({ name, by }, user) => Boolean(name) && by === user;

/** The rows of all ScheduledMachines of a server, its own first. Each gets the reclaims of all. */
function withSiblings(server, now) {
  if (!server.siblings?.length) return [server];
  const machines = [server, ...server.siblings];
  const reclaims = machines.flatMap((each) => reclaimsAhead(each, now));
  const reclaimed = reclaims.some(({ start = now }) => start <= now);
  return machines.map((each) => ({
    ...each,
    reclaims,
    cause: reclaimed && each.cause === "ServerTakenBack" ? "Reclaimed" : each.cause,
  }));
}

/** The row of the ScheduledMachine that lends the server, or is about to; else one that doubts its return, or its own. */
export function holder(server, now) {
  const machines = withSiblings(server, now);
  const away = machines.filter(({ back, state }) => !back && state !== "down");
  const wanted = away.filter((each) => each.wanted);
  const doubting = server.word === NOT_CONFIRMED ? worstFirst(machines.filter((each) => !each.back && hasProblem(each, "NotConfirmed"))) : [];
  return [...wanted, ...away].find(({ lent }) => lent) ?? wanted[0] ?? away[0] ?? doubting[0] ?? machines[0];
}

/** The ScheduledMachines that may lend a server; its own if all are disabled. */
function enabledMachines(server, now) {
  const machines = withSiblings(server, now);
  const enabled = machines.filter(({ disabled }) => !disabled);
  return enabled.length ? enabled : [machines[0]];
}

const openTimes = (server, now) => enabledMachines(server, now).flatMap(({ parent }) => forecastOf(parent, now).windows);

/** Whether the people who run the cluster keep a machine from being lent, with no end. */
const isTurnedOff = (machine) =>
  machine.disabled || isFrozen(machine) || Boolean(machine.cause && !["Reclaimed", "Booked", "StoppedOnHost"].includes(machine.cause));

/** The coming times in which a server may be lent, and how far they are known. */
function coming(server, now) {
  const found = enabledMachines(server, now).map((machine) => {
    const { windows, end } = forecastOf(machine.parent, now);
    if (hasForecast(machine) && !isTurnedOff(machine)) return { times: machine.future.coming.filter(({ used }) => used), end };
    // Lending can be turned on again at any time, so every window of the schedule is worth booking.
    return { times: windows.map(([start, close]) => ({ start, close })), end };
  });
  return { times: found.flatMap(({ times }) => times), end: Math.min(...found.map(({ end }) => end)) };
}

function nextLending(server, { zone, now }) {
  const machines = withSiblings(server, now);
  if (reclaimsAhead(machines[0], now).some(({ start = now, until }) => start <= now && !until)) {
    return "It is not lent for as long as it is booked.";
  }
  const lending = machines.filter((each) => !isTurnedOff(each));
  if (!lending.length) return "Lending is turned off for the time being.";
  const changes = lending.map(({ change }) => change);
  if (!changes.every((change) => change?.up)) return "It is not known when it will be lent next.";
  return `It will be lent again ${zone.plainly(Math.min(...changes.map(({ at }) => at)), now, "at")}.`;
}

/** The {title, note} for a problem with the return, in the words of lending/owner_words.py. */
function told(code, { words }, due) {
  const { title, note } = words[code];
  return { title: title.replace("{due}", due), note: note.replace("{due}", due) };
}

/** What the server itself has said, as sentences; "" without a receipt. */
function receipt(server, { zone, now }) {
  // A replaced ScheduledMachine keeps its last receipt, although its successor may have lent the server since.
  const [{ vacated, state }] = withSiblings(server, now).sort((one, other) => (other.vacated ?? 0) - (one.vacated ?? 0));
  if (!server.vacated) return "";
  const cleanUp = state !== "down" && "The cluster has yet to clean it up.";
  return sentences(`The server confirmed that it was free ${zone.plainly(vacated, now, "at")}.`, cleanUp);
}

/** The one time that holds for a blocked server; "" if its guard's time is not known. */
const guardSentence = ({ guard_stop: stop }, { zone, now }) =>
  stop ? `Its guard, a script on the server, was told to end the lending ${zone.plainly(stop, now, "at")}.` : "";

function late(server, view) {
  const { title, note } = told("Late", view, view.zone.plainly(server.overdue_since ?? server.late_since, view.now, "start"));
  return { tone: "late", title, note: sentences(BLOCKED[server.blocker], guardSentence(server, view), note), urgency: 0 };
}

/** A guarded server that is switched off or cut off. It needs nobody's help if its guard is relied on. */
function unreachable(server, view) {
  const title = `Unreachable since ${view.zone.plainly(server.silent_since, view.now)}`;
  const cause = "It was switched off or lost its network then.";
  const guard = guardSentence(server, view);
  if (isCutOff(server)) {
    return { tone: "late", title, note: sentences(cause, "If it is on, the cluster cannot stop the jobs on it.", guard, ASK), urgency: 0 };
  }
  const check = 'To check, run "fivespot-host status" on it, or ask the people who run the cluster.';
  return { tone: "off", title, note: sentences(cause, guard || "Its guard, a script on the server, ends the lending.", "That needs no network.", check), urgency: 2 };
}

function notKnown(server, view) {
  const cause = BLOCKED[server.blocker] ?? "The cluster does not report on it.";
  return { tone: "off", title: "Not known", note: sentences(cause, "Do not count on having the server.", guardSentence(server, view), ASK), urgency: 1 };
}

function notJoined({ wanted }) {
  const note = wanted ? "The cluster has not managed to use it so far, and keeps trying." : "The cluster did not use it this time.";
  return { tone: "off", title: "Has not joined", note: `${note} The people who run it can tell you why.`, urgency: 2 };
}

function yours(owned, server, view) {
  const missed = hasProblem(server, "StartMissed") && "It did not join the cluster last time, or left it early.";
  const former = hasProblem(server, "NotConfirmed") && "An earlier return, from another address, is not confirmed.";
  const note = sentences(receipt(server, view), missed, BLOCKED[server.blocker], nextLending(owned, view), former, server.blocker && ASK);
  return { tone: "up", title: "Yours", note, urgency: 2 };
}

/** A server that is lent, joining or on its way back, and cannot be returned as planned. */
function stuck(server, view) {
  const title = server.word === RETURNING ? "Its return is held up" : "Lent";
  const guard = guardSentence(server, view) || "It is not known when it will be back.";
  return { tone: "grace", title, note: sentences(BLOCKED[server.blocker], guard, ASK), urgency: 1 };
}

/** A server that is lent, joining or on its way back. */
function away(server, view) {
  const { zone, now } = view;
  const due = returnOf(server, now);
  const when = due?.at > now && !server.paused && `${due.promised ? "" : "about "}${zone.plainly(due.at, now)}`;
  if (server.blocker && !when) return stuck(server, view);
  if (when && (server.state === "error" || hasProblem(server, "HandbackAtRisk"))) {
    return { tone: "grace", ...told("HandbackAtRisk", view, when), urgency: 1 };
  }
  if (server.word === RETURNING && !server.paused) {
    const note = when ? `It will be yours by ${when}.` : "It is being cleaned up.";
    return { tone: "grace", title: "On its way back", note, urgency: 2 };
  }
  const note = server.paused ? "The people who run the cluster have paused its return." : "No end is known yet.";
  return { tone: "active", title: when ? `Lent until ${when}` : "Lent", note: when ? "" : note, urgency: 2 };
}

/** The state of a server in plain words, by the `word` and the `blocker` of its row: {tone, title, note, urgency}. */
export function standing(owned, view) {
  const server = holder(owned, view.now);
  const { word, blocker } = server;
  // A removal that hangs into the next window is no longer called late, but its owner still lacks the server.
  const hangsSinceDeadline = word === RETURNING && blocker && server.overdue_since;
  if (word === LATE || hangsSinceDeadline) return late(server, view);
  if (UNKNOWN_WHERE.includes(word)) return notKnown(server, view);
  if (word === UNREACHABLE) return unreachable(server, view);
  if (word === NOT_CONFIRMED) return { tone: "late", ...told("NotConfirmed", view), urgency: 0 };
  if (word === BACK) return yours(owned, server, view);
  const isClusterAtWork = !blocker || blocker === BLOCKER.server;
  if (server.not_joined && !owned.unconfirmed && isClusterAtWork) return notJoined(server);
  return away(server, view);
}

/** The end for a server that is taken back now: when the present lending is over and the next would begin. */
export function nextOpening(server, now) {
  const coming = openTimes(server, now).filter(([opens]) => opens > now);
  return coming.length ? Math.min(...coming.map(([opens]) => opens)) : undefined;
}

/** Whether the end of a booking may give the server to the cluster at once. */
export function keepsFromCluster(server, { start }, now) {
  const mayBeOpen = ({ parent }) => isActive(parent) || !hasVerdict(parent);
  return !(start > now) && enabledMachines(server, now).some(mayBeOpen);
}

/** The days that can be chosen, from today on: {start, end, lent, kept, remark}. */
export function days(server, { zone, now }, user) {
  // Somebody else can end their reclaim at any time, so a day that only they keep is still worth booking.
  const own = reclaimsAhead(server, now).filter((each) => isOwn(each, user));
  const edges = zone.ticks(now - 2 * DAY, now + (DAYS_OFFERED + 1) * DAY, DAY);
  const first = edges.findLastIndex((edge) => edge <= now);
  const { times, end: known } = coming(server, now);
  const marks = (server.parent.outlook?.marks ?? []).filter(({ kind }) => kind === "day");
  return edges.slice(first, first + DAYS_OFFERED).map((start, index) => {
    const end = edges[first + index + 1];
    const from = Math.max(start, now);
    const noon = start + NOON;
    return {
      start,
      end,
      lent: end > known || times.some((each) => each.start < end && each.close > from),
      kept: own.some((each) => (each.start ?? now) <= from && (each.until ?? end) >= end),
      remark: marks.find((mark) => mark.start <= noon && noon < mark.end)?.label,
    };
  });
}

/** When the night after a day is over. The viewer may mean their own night or the server's, so both are kept. */
function endOfNight(server, dayEnd, { zone, now }) {
  const wallClock = dayEnd + zone.offset(dayEnd);
  const ends = enabledMachines(server, now).flatMap(({ parent }) => {
    const midnights = [dayEnd, zoneOf(parent.outlook?.zone || zone.name).instant(wallClock)];
    const { windows } = forecastOf(parent, now);
    return midnights.flatMap((midnight) =>
      windows
        .filter(([opens, closes]) => opens < midnight + MORNING && closes > midnight)
        .map(([, closes]) => Math.min(closes, midnight + NOON)),
    );
  });
  // A night in which no lending is forecast is kept all the same, because the schedule may change.
  const end = Math.max(...ends);
  return end > dayEnd ? end : zone.instant(wallClock + MORNING);
}

/** The bookings for some days, one for each run of them. With `night`, each lasts until that night's lending ends. */
export function spansOf(server, chosen, night, view) {
  const runs = [];
  for (const { start, end } of chosen) {
    if (runs.at(-1)?.until === start) runs.at(-1).until = end;
    else runs.push({ start, until: end });
  }
  return runs.map(({ start, until }) => ({
    ...(start > view.now && { start }),
    until: night ? endOfNight(server, until, view) : until,
  }));
}

/** A booking in words, such as "from the start of Thursday until 07:00 on Friday". */
export function spanInWords({ start, until }, { zone, now }) {
  const oneDay = start > now && until && zone.dayNumber(until) === zone.dayNumber(start) + 1;
  if (oneDay && [start, until].every((at) => zone.parts(at).time === "00:00")) return `on ${zone.longDate(start)}`;
  const from = start > now ? `from ${zone.plainly(start, now, "start")} ` : "";
  return `${from}until ${until ? zone.plainly(until, now) : "further notice"}`;
}
