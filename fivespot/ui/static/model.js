// Derives what the views show from the rows: groups and next changes. Pure.
// A capacity has the fields of a machine, and is listed with them.

import { machineTroubles, passes, problemOf, rank, scheduleTroubles } from "./problems.js";

export const LABELS = {
  unknown: "Unknown",
  down: "Down",
  starting: "Starting",
  up: "Up",
  grace: "Grace",
  draining: "Draining",
  error: "Error",
  active: "Active",
  inactive: "Inactive",
  "forced-on": "Override: on",
  "forced-off": "Override: off",
  unresolved: "No verdict",
  late: "Late",
  stale: "Out of date",
  unlaunchable: "Not launchable",
  warning: "Warning",
  held: "Held",
  reclaimed: "Reclaimed",
  margin: "Lead or lag",
};
const PHASE_TONES = new Map([
  ["Active", "up"],
  ["Pending", "starting"],
  ["ShuttingDown", "grace"],
  ["EmergencyRemove", "grace"],
  ["HandingBack", "grace"],
  ["HandbackTimedOut", "late"],
  ["Error", "error"],
  ["Inactive", "down"],
  ["Disabled", "off"],
  ["Terminated", "off"],
]);

export const compare = new Intl.Collator("en", { numeric: true }).compare;
export const isActive = (schedule) => schedule.state === "active" || schedule.state === "forced-on";
export const hasVerdict = (schedule) => schedule.state !== "unresolved" && schedule.state !== "unknown";
export const isLendable = (row) => row.type === "machine" || row.type === "capacity";
export const isReclaimed = (machine) => ["Reclaimed", "Booked"].includes(machine.cause) && !machine.paused;
export const followsSchedule = (machine) => !machine.cause && !machine.held && hasVerdict(machine.parent);
export const canStart = (machine) => !machine.disabled && !problemOf(machine, "unlaunchable");

export function status({ problem, state, reason, pinned }) {
  if (problem) return { tone: problem.kind, label: problem.label ?? LABELS[problem.kind] };
  if (state === "inactive" && reason === "Frozen") return { tone: state, label: "Frozen" };
  return { tone: state, label: (state === "down" && pinned) || LABELS[state] };
}

/** Link machines, schedules and outlooks, and sort them. Returns the schedules, each with its machines. */
export function link(rows) {
  const schedules = new Map();
  for (const row of rows.values()) {
    if (row.type === "schedule")
      schedules.set(row.id, { ...row, outlook: rows.get(`${row.id}/outlook`), machines: [] });
  }
  for (const row of rows.values()) {
    if (!isLendable(row)) continue;
    const id = `${row.namespace}/${row.schedule}`;
    if (!schedules.has(id)) schedules.set(id, placeholder(id));
    row.parent = schedules.get(id);
    row.parent.machines.push(row);
  }
  linkServers([...rows.values()].filter(isLendable));
  for (const schedule of schedules.values()) schedule.machines.sort((a, b) => compare(a.name, b.name));
  return [...schedules.values()].sort((a, b) => compare(a.namespace, b.namespace) || compare(a.name, b.name));
}

/** Set `otherNames` of each machine that has owners: the rows that name the same server. */
function linkServers(machines) {
  const index = new Map();
  for (const machine of machines) {
    for (const key of machine.server_keys ?? []) {
      const id = `${machine.namespace}/${key}`;
      if (!index.has(id)) index.set(id, []);
      index.get(id).push(machine);
    }
  }
  for (const machine of machines.filter(({ owners }) => owners)) {
    const found = (machine.server_searches ?? []).flatMap((key) => index.get(`${machine.namespace}/${key}`) ?? []);
    machine.otherNames = found.filter((each) => each !== machine);
  }
}

function placeholder(id) {
  const [namespace, kind, name] = id.split("/");
  const message = "the schedule does not exist, or you may not list its kind";
  return { type: "schedule", id, namespace, kind, name, message, state: "unknown", machines: [] };
}

/** Set `troubles`, the most urgent of them as `problem`, and `change` of every schedule and machine, as of `now`. */
export function assess(schedules, now) {
  for (const schedule of schedules) {
    schedule.troubles = scheduleTroubles(schedule, now);
    schedule.problem = schedule.troubles[0];
    schedule.change = scheduleChange(schedule, now);
    for (const machine of schedule.machines) {
      machine.troubles = machineTroubles(machine);
      machine.problem = machine.troubles[0];
      machine.change = nextChange(machine, now);
    }
  }
}

/** When a machine comes or goes next: {at, up}; null if that is not known. */
export function nextChange(machine, now) {
  const change = machineChange(machine, machine.parent, now);
  return change?.up && !canStart(machine) ? null : change;
}

function scheduleChange(schedule, now) {
  if (!hasVerdict(schedule)) return null;
  const up = !isActive(schedule);
  const { windows = [], end } = schedule.outlook ?? {};
  const at = schedule.next ?? windows.map((span) => span[up ? 0 : 1]).find((edge) => edge > now && edge < end);
  return at > now ? { at, up } : null;
}

/** The way down for a close: when the machine is no longer wanted, when its drain begins, and when it is gone. */
export function shutdown(machine, close) {
  const [unwanted, drain, gone] = machine.handback ?? [0, machine.grace, machine.grace + machine.drain];
  const planned = { unwanted: close + unwanted, drain: close + drain, gone: close + gone };
  if (close !== machine.handback_close) return planned;
  return { ...planned, drain: machine.handback_start ?? planned.drain, gone: machine.handback_deadline ?? planned.gone };
}

/** When a machine's reclaim ends; Infinity if that is not known. */
export function reclaimEnd(machine, windows, now) {
  const end = machine.reclaim_end;
  return (end === "opening" ? windows.find(([opens]) => opens > now)?.[0] : end) ?? Infinity;
}

/** The close for which the drain has begun. The machine stays down until then, even if the schedule has moved it. */
function goneUntil({ handback, handback_start: start, handback_close: close }, now) {
  // An earlier drain had another cause, such as a reclaim.
  return handback && close + handback[0] <= start && start <= now && now < close ? close : null;
}

/** The reclaims that are in force or booked, in the order of their starts. One that has no start is in force. */
export const reclaimsAhead = ({ reclaims = [] }, now) =>
  reclaims.filter(({ until }) => !(until <= now)).sort((a, b) => (a.start ?? now) - (b.start ?? now));

/** The parts of the coming windows that reclaims or a hand-back under way leave; `used` unless one is too short. */
export function lendings(machine, windows, end, now) {
  const reclaimed = machine.reclaim ? reclaimEnd(machine, windows, now) : -Infinity;
  const earliest = Math.max(reclaimed, goneUntil(machine, now) ?? -Infinity);
  const reclaims = reclaimsAhead(machine, now);
  return windows
    .filter(([, to]) => to > Math.max(now, earliest))
    .flatMap(([opens, close]) => {
      const down = close < end || close === machine.parent.next ? shutdown(machine, close) : null;
      const found = [];
      let start = Math.max(opens, earliest);
      for (const { start: booked = now, until = Infinity } of reclaims) {
        const unwanted = booked - (machine.booking_lead ?? 0);
        if (unwanted >= (down?.unwanted ?? close)) break;
        if (unwanted > Math.max(start, now)) {
          found.push({ start, close: booked, down: { unwanted, drain: unwanted, gone: booked }, used: true });
        }
        start = Math.max(start, until);
      }
      if (start >= close) return found;
      // The outlook cuts off the opening of the present window, but status has a close only if a machine was lent.
      const due = start <= now && down?.unwanted <= now;
      const used = due ? Boolean(machine.handback_close) : !down || start < down.unwanted;
      return [...found, { start, close, down, used }];
    });
}

function machineChange(machine, schedule, now) {
  if (machine.state === "error" || machine.paused) return null;
  const scheduled = scheduledChange(machine, schedule, now);
  if (machine.state === "grace" && machine.cleanup > now) {
    return scheduled?.at < machine.cleanup ? null : { at: machine.cleanup, up: false };
  }
  return scheduled;
}

function scheduledChange(machine, { change, outlook }, now) {
  if (!followsSchedule(machine) && !(isReclaimed(machine) && outlook)) return null;
  if (reclaimsAhead(machine, now).length) return changeWithReclaims(machine, outlook, now);
  if (!machine.handback && !machine.reclaim) return change;
  const away = machine.reclaim || goneUntil(machine, now);
  const stops = !away && change && !change.up && shutdown(machine, change.at).unwanted;
  if (stops > now) return { at: stops, up: false };
  if (!outlook?.end) return change?.up ? change : null;
  const next = lendings(machine, outlook.windows, outlook.end, now).find(({ start, used }) => used && start > now);
  return next ? { at: next.start, up: true } : null;
}

function changeWithReclaims(machine, outlook, now) {
  const edges = lendings(machine, outlook?.windows ?? [], outlook?.end, now)
    .filter(({ used }) => used)
    .flatMap(({ start, down }) => [
      { at: start, up: true },
      { at: down?.unwanted, up: false },
    ]);
  return edges.find(({ at }) => at > now) ?? null;
}

/** The schedules and machines that pass the filters, as [{schedule, machines}]: trouble first, the unused last. */
export function filtered(schedules, { q = "", namespace, cluster, phase, problem }) {
  const text = q.trim().toLowerCase();
  const named = (row) => !text || row.id.toLowerCase().includes(text);
  const troubled = (row) => !problem || passes(row, problem);
  const groups = [];
  for (const schedule of schedules) {
    if (namespace && schedule.namespace !== namespace) continue;
    const all = named(schedule);
    const machines = schedule.machines.filter(
      (m) => (all || named(m)) && (!cluster || m.cluster === cluster) && (!phase || m.phase === phase) && troubled(m),
    );
    if (machines.length || (all && !cluster && !phase && troubled(schedule))) groups.push({ schedule, machines });
  }
  const worst = ({ schedule, machines }) => machines.reduce((least, m) => Math.min(least, rank(m)), rank(schedule));
  const order = new Map(groups.map((group) => [group, 2 * worst(group) + !group.machines.length]));
  return groups.sort((a, b) => order.get(a) - order.get(b));
}

/** Count machines by phase, the usual phases first. */
export function phases(machines) {
  const counts = new Map([...PHASE_TONES.keys()].map((phase) => [phase, 0]));
  for (const { phase } of machines) counts.set(phase, (counts.get(phase) ?? 0) + 1);
  return [...counts].filter(([, n]) => n).map(([phase, n]) => ({ phase, n, tone: PHASE_TONES.get(phase) ?? "off" }));
}
