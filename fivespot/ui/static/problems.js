// Sorts the problems that the server has found into the kinds that the page filters by. Pure.

import { duration, MINUTE } from "./time.js";

/** Time for a controller to report a change that is due. */
const PATIENCE = MINUTE;

/** The kinds, the most urgent first. */
export const PROBLEMS = ["late", "error", "stale", "unresolved", "unlaunchable", "warning", "held"];
/** By the codes of lending/problems.py. Any other code counts as its severity says. */
const KINDS = new Map([
  ["Late", { kind: "late" }],
  ["OutOfDate", { kind: "stale" }],
  ["NoVerdict", { kind: "unresolved" }],
  ["NotLaunchable", { kind: "unlaunchable" }],
  ["NotConfirmed", { kind: "warning", label: "Not confirmed" }],
  ["HandbackAtRisk", { kind: "warning", label: "Will be late" }],
  ["StartMissed", { kind: "warning", label: "Missed its start" }],
  ["Held", { kind: "held" }],
]);

const urgency = (problem) => (problem ? PROBLEMS.indexOf(problem.kind) : PROBLEMS.length);
export const rank = (row) => urgency(row?.problem);
export const troubleFirst = (rows) => rows.toSorted((a, b) => rank(a) - rank(b));
export const problemOf = (row, kind) => row.troubles.find((each) => each.kind === kind);
export const hasProblem = ({ problems = [] }, code) => problems.some((each) => each.code === code);

/** The value of `problem` in an address for a kind. In addresses that people have kept, `held` stands for two kinds. */
export const filterFor = (kind) => (kind === "held" ? "hold" : kind);
const GROUPS = new Map([
  ["any", PROBLEMS],
  ["held", ["held", "unresolved"]],
]);
export const passes = (row, filter) =>
  row.troubles.some(({ kind }) => filterFor(kind) === filter || GROUPS.get(filter)?.includes(kind));

export function scheduleTroubles({ state, message, next }, now) {
  if (state === "unresolved") return [{ kind: "unresolved", text: message }];
  if (!next || now <= next + PATIENCE) return [];
  return [{ kind: "stale", label: "Overdue", text: `its change is ${duration(now - next)} overdue` }];
}

export function machineTroubles({ problems = [] }) {
  return problems
    .filter(({ code, severity }) => KINDS.has(code) || severity !== "note")
    .map(({ code, severity, text }) => ({ kind: severity, text, ...KINDS.get(code) }))
    .sort((a, b) => urgency(a) - urgency(b));
}
