// Turns a row into the segments of its timeline: {start, end, look, label, planned}. Later ones lie on top. Pure.

import { canStart, followsSchedule, hasVerdict, isActive, isReclaimed, LABELS, lendings, reclaimEnd, reclaimsAhead } from "./model.js";
import { recorded } from "./past.js";

const HANDBACK = "Drain and removal, until the deadline";

const segment = (start, end, look, label = LABELS[look]) => ({ start, end, look, label });

export function segments(row, now, gaps) {
  const planned = row.type === "schedule" ? scheduleFuture(row, now) : machineFuture(row, now);
  return [
    ...past(row, now),
    ...(row.late ? [segment(row.late_since, now, "late", `Late: ${row.late}`)] : []),
    ...gaps.map(([start, end]) => segment(start, end ?? now, "unknown", "Unknown: the API server was unreachable")),
    ...planned.map((each) => ({ ...each, start: Math.max(each.start, now), planned: true })),
  ].filter(({ start, end }) => end > start);
}

function past(row, now) {
  const found = recorded(row, now);
  const held = found
    .filter(({ end }) => end > row.held_since)
    .map(({ start, end, label }) => segment(Math.max(start, row.held_since), end, "held", `${label}, and held as it is`));
  return [segment(-Infinity, found[0]?.start ?? now, "unknown", "Unknown: before the record"), ...found, ...held];
}

/** The active times of a schedule and how far they are known: from its forecast, or else from its status. */
export function foresight(schedule, now) {
  const { outlook, next } = schedule;
  if (schedule.state === "unknown") return { windows: [], end: now, beyond: schedule.message };
  if (!hasVerdict(schedule)) return { windows: [], end: now, beyond: "the schedule gives no verdict" };
  if (outlook?.end > now) return outlook;
  const end = Math.max(next ?? now, now);
  return { windows: isActive(schedule) ? [[now, end]] : [], end, beyond: outlook?.beyond ?? "not computed yet" };
}

function scheduleFuture(schedule, now) {
  const { windows, margins = [], overrides = [], end, beyond } = foresight(schedule, now);
  return [
    ...windows.map(([from, to]) => segment(from, to, "active")),
    ...margins.map(([from, to]) => segment(from, to, "margin")),
    ...overrides.map(([from, to, on]) => segment(from, to, on ? "forced-on" : "forced-off")),
    segment(end, Infinity, "unknown", `Unknown: ${beyond}`),
  ];
}

function machineFuture(machine, now) {
  const { state, drain, cleanup } = machine;
  const unknown = (from, why) => segment(from, Infinity, "unknown", `Unknown: ${why}`);
  if (state === "error") return [unknown(now, "the machine is in error")];
  if (machine.paused) return [unknown(now, "the machine is paused")];
  // A window that opens during the grace period cancels the shutdown.
  const wayDown = (down, reopens = Infinity, label = "Drain, at the longest") => [
    segment(down.unwanted, Math.min(down.drain, reopens), "grace", "Grace period"),
    ...(reopens > down.drain ? [segment(down.drain, down.gone, "draining", label)] : []),
  ];
  const reclaimed = isReclaimed(machine);
  const follows = followsSchedule(machine) || (reclaimed && hasVerdict(machine.parent));
  const { windows, end, beyond } = foresight(machine.parent, now);
  const possible = ({ start }) => canStart(machine) || (start <= now && !machine.back);
  const all = follows ? lendings(machine, windows, end, now).filter(possible) : [];
  const coming = all.filter(({ used }) => used);
  const found = machine.reclaim ? [segment(now, reclaimEnd(machine, windows, now), "down", LABELS.reclaimed)] : [];
  for (const { start, until = Infinity, by } of reclaimsAhead(machine, now)) {
    if (start) found.push(segment(start, until, "forced-off", by ? `Booked by ${by}` : "Booked"));
  }
  const gone = machine.handback_deadline;
  if (state === "grace") {
    const reopens = coming.find(({ start }) => start > now)?.start;
    found.push(...wayDown({ unwanted: now, drain: cleanup, gone: gone ?? cleanup + drain }, reopens, gone && HANDBACK));
  } else if (state === "draining" && gone) found.push(segment(now, gone, "draining", HANDBACK));
  if (machine.cause && !follows) return found;
  if (!follows) return [unknown(now, machine.held ? "the last verdict is held" : beyond), ...found];
  found.unshift(unknown(end, beyond));
  for (const { start, close, used } of all) {
    if (!used) found.push(segment(start, close, "down", "Not created: too short to hand it back"));
  }
  coming.forEach(({ start, close, down }, index) => {
    found.push(segment(start, down?.unwanted ?? close, "up"));
    if (down?.unwanted > now) found.push(...wayDown(down, coming[index + 1]?.start, machine.handback && HANDBACK));
  });
  return found;
}
