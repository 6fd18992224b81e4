// Sorts the problems that the server has found into the kinds that the page filters by, and adds the one that only a
// clock shows: a report that is overdue. Pure.

import { duration, MINUTE } from "./time.js";

/** Time for a controller to report a change that is due. */
const PATIENCE = MINUTE;

/** The kinds, the most urgent first. */
export const PROBLEMS = ["late", "error", "stale", "unlaunchable", "warning", "held"];
/** By the codes of lending/health.py. Any other code counts as its severity says. */
const KINDS = new Map([
  ["Late", { kind: "late" }],
  ["NoVerdict", { kind: "held", label: "No verdict" }],
  ["NotLaunchable", { kind: "unlaunchable" }],
  ["HandbackAtRisk", { kind: "warning", label: "Will be late" }],
  ["Held", { kind: "held" }],
]);

const urgency = (problem) => (problem ? PROBLEMS.indexOf(problem.kind) : PROBLEMS.length);
export const rank = (row) => urgency(row?.problem);
export const troubleFirst = (rows) => rows.toSorted((a, b) => rank(a) - rank(b));
export const problemOf = (row, kind) => row.troubles.find((each) => each.kind === kind);

export function scheduleTroubles({ state, message, next }, now) {
  if (state === "unresolved") return [{ kind: "held", label: "No verdict", text: message }];
  if (!next || now <= next + PATIENCE) return [];
  return [{ kind: "stale", label: "Overdue", text: `its change is ${duration(now - next)} overdue` }];
}

/** @param active the verdict that the machine should follow; undefined if it follows none. */
export function machineTroubles(machine, active, now) {
  const found = (machine.problems ?? [])
    .filter(({ code, severity }) => KINDS.has(code) || severity !== "note")
    .map(({ code, severity, text }) => ({ kind: severity, text, ...KINDS.get(code) }));
  const silence = unreported(machine, active, now);
  if (silence) found.push({ kind: "stale", text: silence });
  return found.sort((a, b) => urgency(a) - urgency(b));
}

/** What a controller should have written by now. One that does not run cannot say that a machine is late. */
function unreported({ state, since, cleanup, verdict, held, parent }, active, now) {
  if (held) return "";
  if (state === "unknown" && now > since + PATIENCE) return "no controller has reported on it";
  if (state === "grace" && now > cleanup + PATIENCE) return "no controller has reported the end of its grace period";
  if (active === undefined) return "";
  if (parent.problem) return `schedule ${parent.name} has not changed as announced`;
  if (verdict === !active && now > parent.since + PATIENCE) {
    return `no controller has reported on it for ${duration(now - parent.since)} since its schedule changed`;
  }
  return "";
}
