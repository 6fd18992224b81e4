// Turns a row into the segments of its timeline: {start, end, look, label, planned}. Later ones lie on top. Pure.

import { canStart, hasVerdict, isActive, hasForecast, isFrozen, isStranded, LABELS, reclaimsAhead } from "./model.js";
import { recorded } from "./past.js";
import { BLOCKER, LATE, UNREACHABLE } from "./words.js";

const HANDBACK = "Drain and removal, until the deadline";
const BLOCKED_BY = {
  [BLOCKER.manager]: "no manager acts",
  [BLOCKER.schedule]: "the schedule is overdue",
  [BLOCKER.clusterApi]: "Cluster API does not act",
  [BLOCKER.apiServer]: "a request of the manager keeps failing",
  [BLOCKER.server]: "the server does not respond",
  [BLOCKER.duplicate]: "the server is listed twice",
};

const segment = (start, end, look, label = LABELS[look]) => ({ start, end, look, label });

/** The time since a row's problem Late began, unless the page does not call it late. */
function lateness({ shownProblems, late, late_since: since, problem, word }, now) {
  const shown = shownProblems.find(({ code }) => code === "Late") ?? (word === UNREACHABLE && problem);
  return late && shown ? [segment(since, now, shown.look, `${shown.label}: ${late}`)] : [];
}

const POOL_LABELS = new Map([
  [LABELS.up, "Up"],
  [LABELS.down, "Scaled down"],
  [LABELS.starting, "Growing"],
  ["Grace and drain", "Shrinking"],
]);

/** Gives the segments of a pool the words for pools. */
export function inWordsFor(row, found) {
  return row.type === "capacity" ? found.map((each) => ({ ...each, label: POOL_LABELS.get(each.label) ?? each.label })) : found;
}

export function segments(row, now, gaps) {
  const planned = row.type === "schedule" ? scheduleFuture(row, now) : inWordsFor(row, machineFuture(row, now));
  return [
    ...past(row, now),
    ...lateness(row, now),
    ...gaps.map(([start, end]) => segment(start, end ?? now, "unknown", "Unknown: the API server was unreachable")),
    ...planned.map((each) => ({ ...each, start: Math.max(each.start, now), planned: true })),
  ].filter(({ start, end }) => end > start);
}

function past(row, now) {
  const found = inWordsFor(row, recorded(row, now));
  const held = found
    .filter(({ end }) => end > row.held_since)
    .map(({ start, end, label }) => segment(Math.max(start, row.held_since), end, "held", `${label}, and held as it is`));
  return [segment(-Infinity, found[0]?.start ?? now, "unknown", "Unknown: before the record"), ...found, ...held];
}

/** The active times of a schedule and how far they are known: from its forecast, or else from its status. */
export function forecastOf(schedule, now) {
  const { outlook, next } = schedule;
  if (schedule.state === "unknown") return { windows: [], end: now, beyond: schedule.message };
  if (!hasVerdict(schedule)) return { windows: [], end: now, beyond: "the schedule gives no verdict" };
  if (outlook?.end > now) return outlook;
  const end = Math.max(next ?? now, now);
  return { windows: isActive(schedule) ? [[now, end]] : [], end, beyond: outlook?.beyond ?? "not computed yet" };
}

function scheduleFuture(schedule, now) {
  const { windows, margins = [], overrides = [], end, beyond } = forecastOf(schedule, now);
  return [
    ...windows.map(([from, to]) => segment(from, to, "active")),
    ...margins.map(([from, to]) => segment(from, to, "margin")),
    ...overrides.map(([from, to, on]) => segment(from, to, on ? "forced-on" : "forced-off")),
    segment(end, Infinity, "unknown", `Unknown: ${beyond}`),
  ];
}

const unknownFrom = (start, why) => segment(start, Infinity, "unknown", `Unknown: ${why}`);

/** A pool with an override of its own is known only up to its next size. */
function overriddenPool({ state, change }, now) {
  const end = change?.at ?? now;
  const present = ["up", "starting"].includes(state) ? [segment(now, end, "up")] : [];
  return [...present, unknownFrom(end, "the pool has an override; fivespot timeline has its sizes")];
}

function machineFuture(machine, now) {
  if (machine.overridden) return overriddenPool(machine, now);
  if (machine.state === "error") return [unknownFrom(now, "the machine is in error")];
  if (isFrozen(machine)) return [unknownFrom(now, "the machine is paused")];
  const { end, beyond } = forecastOf(machine.parent, now);
  const blocked = machine.blocker ? BLOCKED_BY[machine.blocker] : machine.word === LATE && "its return is late";
  if (blocked && !machine.forecast) return [unknownFrom(now, blocked), ...bookings(machine, now), ...reportedShutdown(machine, now)];
  const reported = [...reclaimed(machine, now), ...bookings(machine, now), ...reportedShutdown(machine, now)];
  if (!hasForecast(machine)) {
    if (machine.cause) return reported;
    if (machine.paused) return [unknownFrom(now, "the machine is paused"), ...reported];
    const why = hasVerdict(machine.parent) ? "not computed yet" : beyond;
    return [unknownFrom(now, machine.held ? "the last verdict is held" : why), ...reported];
  }
  const isAway = !machine.back && machine.state !== "down" && !isStranded(machine);
  const possible = ({ start }) => canStart(machine) || (start <= now && isAway);
  const lendings = machine.future.coming.filter(possible).flatMap((each) => lendingSegments(machine, each, end, now));
  const staysDown = machine.cause && !machine.future.released;
  return [...(staysDown ? [] : [unknownFrom(end, beyond)]), ...reported, ...lendings];
}

function reclaimed(machine, now) {
  const until = machine.reclaim_end === "opening" ? machine.future?.released : machine.reclaim_end;
  return machine.reclaim ? [segment(now, until ?? Infinity, "down", LABELS.reclaimed)] : [];
}

const bookings = (machine, now) =>
  reclaimsAhead(machine, now)
    .filter(({ start }) => start)
    .map(({ start, until = Infinity, by }) => segment(start, until, "forced-off", by ? `Booked by ${by}` : "Booked"));

/** A shutdown that no forecast covers: the Machine is deleted already, or there is no forecast. */
function reportedShutdown(machine, now) {
  const { state, cleanup, back_by: backBy, handback_deadline: deadline } = machine;
  if (backBy) return shutdownSegments({ unwanted: now, drain: now, gone: backBy, promised: machine.back_promised });
  const isUncovered = state === "grace" && deadline && !hasForecast(machine);
  return isUncovered ? shutdownSegments({ unwanted: now, drain: cleanup, gone: deadline, promised: true }) : [];
}

function lendingSegments(machine, { start, close, down, used }, knownUntil, now) {
  if (!used) return [segment(start, close, "down", "Not created: too short to hand it back")];
  if (!down) return [segment(start, knownUntil, "up")];
  return down.drain < now ? [] : [segment(start, down.unwanted, "up"), ...shutdownSegments(down, machine.held_until)];
}

function shutdownSegments({ unwanted, drain, gone, promised }, heldUntil) {
  return [
    segment(unwanted, drain, "grace", drain === heldUntil ? "Kept by a hold" : "Grace period"),
    segment(drain, gone, "draining", promised ? HANDBACK : "Drain, at the longest"),
  ];
}
