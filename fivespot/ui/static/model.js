// Derives what the views show from the rows: groups, problems and next changes. Pure.

import { duration, MINUTE } from "./time.js";

/** Time for a machine to become ready if its schedule has no lead time, and to disappear after its drain. */
const ALLOWANCE = 15 * MINUTE;
/** Time for a controller to report a change that is due. */
const PATIENCE = MINUTE;

export const PROBLEMS = ["error", "late", "unlaunchable", "held"];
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
  unlaunchable: "Not launchable",
  held: "Held",
  margin: "Lead or lag",
};
const PHASE_TONES = new Map([
  ["Active", "up"],
  ["Pending", "starting"],
  ["ShuttingDown", "grace"],
  ["Error", "error"],
  ["Inactive", "down"],
  ["Disabled", "off"],
  ["Terminated", "off"],
]);

export const compare = new Intl.Collator("en", { numeric: true }).compare;
export const isActive = (schedule) => schedule.state === "active" || schedule.state === "forced-on";
export const hasVerdict = (schedule) => schedule.state !== "unresolved" && schedule.state !== "unknown";
export const allowance = (schedule) => schedule.outlook?.lead || ALLOWANCE;
export const followsSchedule = (machine) => !machine.pinned && !machine.held && hasVerdict(machine.parent);

export function status(row) {
  const tone = row.problem?.kind ?? row.state;
  if (row.type === "schedule" && row.problem) return { tone, label: tone === "late" ? "Overdue" : "No verdict" };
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
  return { type: "schedule", id, namespace, kind, name, message, state: "unknown", history: [], machines: [] };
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
  if (next && now > next + PATIENCE) return { kind: "late", text: `its change is ${duration(now - next)} overdue` };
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
  const { state, since, message } = machine;
  if (state === "error") return { kind: "error", text: message };
  if (machine.held) return { kind: "held", text: message };
  const late = (text) => ({ kind: "late", text });
  if (state === "starting" && now > since + allowance(schedule)) {
    return late(`not ready after ${duration(now - since)}: ${message ?? ""}`);
  }
  // Status does not say when a drain began, only when the grace period before it did.
  const draining = state === "draining" ? now - Math.min(machine.history.at(-2), (since ?? now) + machine.grace) : 0;
  if (draining > machine.drain + ALLOWANCE) {
    return late(`still shutting down after ${duration(draining)}: ${message ?? ""}`);
  }
  if (state === "unknown" && now > since + PATIENCE) return late("no controller has reported on it");
  if (state === "grace" && now > machine.cleanup + PATIENCE) return late("its grace period is over");
  if (!followsSchedule(machine)) return null;
  if (schedule.problem) return late(`schedule ${schedule.name} has not changed as announced`);
  if (state === (isActive(schedule) ? "down" : "up") && now > schedule.since + PATIENCE) {
    return late(`still ${state} ${duration(now - schedule.since)} after its schedule changed`);
  }
  return null;
}

function machineChange(machine, { change }, now) {
  const scheduled = followsSchedule(machine) ? change : null;
  if (machine.state === "error" || machine.pinned === "Paused") return null;
  if (machine.state === "grace" && machine.cleanup > now) {
    return scheduled?.at < machine.cleanup ? null : { at: machine.cleanup, up: false };
  }
  return scheduled;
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
