// Derives what the views show from the rows: groups, problems and next changes. Pure.

import { duration, MINUTE } from "./time.js";

/** Time for a controller to report a change that is due. */
const PATIENCE = MINUTE;

export const PROBLEMS = ["error", "late", "stale", "unlaunchable", "held"];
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
  held: "Held",
  reclaimed: "Reclaimed",
  margin: "Lead or lag",
};
const PHASE_TONES = new Map([
  ["Active", "up"],
  ["Pending", "starting"],
  ["ShuttingDown", "grace"],
  ["EmergencyRemove", "grace"],
  ["Error", "error"],
  ["Inactive", "down"],
  ["Disabled", "off"],
  ["Terminated", "off"],
]);

export const compare = new Intl.Collator("en", { numeric: true }).compare;
export const isActive = (schedule) => schedule.state === "active" || schedule.state === "forced-on";
export const hasVerdict = (schedule) => schedule.state !== "unresolved" && schedule.state !== "unknown";
export const followsSchedule = (machine) => !machine.pinned && !machine.held && hasVerdict(machine.parent);

export function status(row) {
  const tone = row.problem?.kind ?? row.state;
  if (row.type === "schedule" && row.problem) return { tone, label: tone === "stale" ? "Overdue" : "No verdict" };
  if (tone === "late" && !row.late) return { tone, label: "Will be late" };
  if (tone === "inactive" && row.reason === "Frozen") return { tone, label: "Frozen" };
  return { tone, label: (tone === "down" && row.pinned) || LABELS[tone] };
}

/** Link machines, schedules and outlooks, and sort them. Returns the schedules, each with its machines. */
export function link(rows) {
  const schedules = new Map();
  for (const row of rows.values()) {
    if (row.type === "schedule")
      schedules.set(row.id, { ...row, outlook: rows.get(`${row.id}/outlook`), machines: [] });
  }
  for (const row of rows.values()) {
    if (row.type !== "machine") continue;
    const id = `${row.namespace}/${row.schedule}`;
    if (!schedules.has(id)) schedules.set(id, placeholder(id));
    row.parent = schedules.get(id);
    row.parent.machines.push(row);
  }
  for (const schedule of schedules.values()) schedule.machines.sort((a, b) => compare(a.name, b.name));
  return [...schedules.values()].sort((a, b) => compare(a.namespace, b.namespace) || compare(a.name, b.name));
}

function placeholder(id) {
  const [namespace, kind, name] = id.split("/");
  const message = "the schedule does not exist, or you may not list its kind";
  return { type: "schedule", id, namespace, kind, name, message, state: "unknown", machines: [] };
}

/** Set `problem` and `change` of every schedule and machine, as of `now`. */
export function assess(schedules, now) {
  for (const schedule of schedules) {
    schedule.problem = scheduleProblem(schedule, now);
    schedule.change = scheduleChange(schedule, now);
    for (const machine of schedule.machines) {
      machine.problem = machineProblem(machine, schedule, now) ?? obstacle(machine);
      machine.change = machineChange(machine, schedule, now);
    }
  }
}

function scheduleProblem({ state, message, next }, now) {
  if (state === "unresolved") return { kind: "held", text: message };
  if (next && now > next + PATIENCE) return { kind: "stale", text: `its change is ${duration(now - next)} overdue` };
  return null;
}

function scheduleChange(schedule, now) {
  if (!hasVerdict(schedule)) return null;
  const up = !isActive(schedule);
  const { windows = [], end } = schedule.outlook ?? {};
  const at = schedule.next ?? windows.map((span) => span[up ? 0 : 1]).find((edge) => edge > now && edge < end);
  return at > now ? { at, up } : null;
}

const obstacle = (machine) => (machine.obstacle ? { kind: "unlaunchable", text: machine.obstacle } : null);

function machineProblem(machine, schedule, now) {
  const { state, message, lateness } = machine;
  if (state === "error") return { kind: "error", text: message };
  if (lateness) return { kind: "late", text: lateness };
  if (machine.held) return { kind: "held", text: message };
  const silence = unreported(machine, schedule, now);
  return silence ? { kind: "stale", text: silence } : null;
}

/** What a controller should have written by now. One that does not run cannot say that a machine is late. */
function unreported(machine, schedule, now) {
  const { state, since, cleanup, verdict } = machine;
  if (state === "unknown" && now > since + PATIENCE) return "no controller has reported on it";
  if (state === "grace" && now > cleanup + PATIENCE) return "no controller has reported the end of its grace period";
  if (!followsSchedule(machine)) return "";
  if (schedule.problem) return `schedule ${schedule.name} has not changed as announced`;
  if (verdict === !isActive(schedule) && now > schedule.since + PATIENCE) {
    return `no controller has reported on it for ${duration(now - schedule.since)} since its schedule changed`;
  }
  return "";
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

/** The coming windows that a reclaim or a hand-back under way leaves to a machine; `used` unless one is too short. */
export function lendings(machine, windows, end, now) {
  const reclaimed = machine.reclaim ? reclaimEnd(machine, windows, now) : -Infinity;
  const earliest = Math.max(reclaimed, goneUntil(machine, now) ?? -Infinity);
  return windows
    .filter(([, to]) => to > Math.max(now, earliest))
    .map(([opens, close]) => {
      const start = Math.max(opens, earliest);
      const down = close < end || close === machine.parent.next ? shutdown(machine, close) : null;
      // The outlook cuts off the opening of the present window, but status has a close only if a machine was lent.
      const due = start <= now && down?.unwanted <= now;
      return { start, close, down, used: due ? Boolean(machine.handback_close) : !down || start < down.unwanted };
    });
}

function machineChange(machine, schedule, now) {
  if (machine.state === "error" || machine.pinned === "Paused") return null;
  const scheduled = scheduledChange(machine, schedule, now);
  if (machine.state === "grace" && machine.cleanup > now) {
    return scheduled?.at < machine.cleanup ? null : { at: machine.cleanup, up: false };
  }
  return scheduled;
}

function scheduledChange(machine, { change, outlook }, now) {
  if (!followsSchedule(machine) && !(machine.pinned === "Reclaimed" && outlook)) return null;
  if (!machine.handback && !machine.reclaim) return change;
  const away = machine.reclaim || goneUntil(machine, now);
  const stops = !away && change && !change.up && shutdown(machine, change.at).unwanted;
  if (stops > now) return { at: stops, up: false };
  if (!outlook?.end) return change?.up ? change : null;
  const next = lendings(machine, outlook.windows, outlook.end, now).find(({ start, used }) => used && start > now);
  return next ? { at: next.start, up: true } : null;
}

/** The schedules and machines that pass the filters, as [{schedule, machines}]. */
export function filtered(schedules, { q = "", namespace, cluster, phase, problem }) {
  const text = q.trim().toLowerCase();
  const named = (row) => !text || row.id.toLowerCase().includes(text);
  const troubled = (row) => !problem || (row.problem && (problem === "any" || row.problem.kind === problem));
  const groups = [];
  for (const schedule of schedules) {
    if (namespace && schedule.namespace !== namespace) continue;
    const all = named(schedule);
    const machines = schedule.machines.filter(
      (m) => (all || named(m)) && (!cluster || m.cluster === cluster) && (!phase || m.phase === phase) && troubled(m),
    );
    if (machines.length || (all && !cluster && !phase && troubled(schedule))) groups.push({ schedule, machines });
  }
  return groups;
}

/** Count machines by phase, the usual phases first. */
export function phases(machines) {
  const counts = new Map([...PHASE_TONES.keys()].map((phase) => [phase, 0]));
  for (const { phase } of machines) counts.set(phase, (counts.get(phase) ?? 0) + 1);
  return [...counts].filter(([, n]) => n).map(([phase, n]) => ({ phase, n, tone: PHASE_TONES.get(phase) ?? "off" }));
}
