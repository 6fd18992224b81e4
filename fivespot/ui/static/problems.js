// Sorts the problems that the server has found into the kinds that the page filters by. Pure.

import { duration, MINUTE } from "./time.js";
import { BLOCKER, LATE, UNREACHABLE } from "./words.js";

/** Time for a controller to report a change that is due. */
const REPORT_TIMEOUT = MINUTE;

/** Values of Urgency in views/urgency.py. The problems of machines come with theirs; those of schedules are faults. */
const FAULT = 3;
const SILENT = 6;
const NO_RANK = 1000;

/** The kinds, in the order of the filters. */
export const PROBLEMS = ["late", "error", "stale", "unresolved", "unlaunchable", "unready", "warning", "held"];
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

/** Reasons that outrank their code: only a server that its owner lacks is late. */
const KINDS_BY_REASON = new Map([
  ["NotReadyInTime", { kind: "unready" }],
  ["NodeLost", { kind: "unready" }],
  ["ProvisioningStalled", { kind: "unready" }],
  ["TeardownOverdue", { kind: "error", label: "Not cleaned up" }],
  [BLOCKER.manager, { kind: "stale", label: "Without a manager" }],
  [BLOCKER.clusterApi, { kind: "stale", label: "Without Cluster API" }],
  [BLOCKER.server, { label: "Cut off" }],
  [BLOCKER.duplicate, { label: "Listed twice" }],
]);
/** The reasons that an unreachable server has for that one cause. The first that it has tells of it best. */
const OF_UNREACHABLE = [BLOCKER.server, "HostSilent", "NodeLost", "TeardownOverdue", "DeletionStalled"];

const urgency = (problem) => (problem ? (problem.urgency ?? FAULT) * PROBLEMS.length + PROBLEMS.indexOf(problem.kind) : NO_RANK);
const isSilence = (problem) => problem.urgency === SILENT;
/** A deadline on which no manager has reported, and which the guard knew. Any other late return is more urgent. */
const lacksManager = ({ code, reason, urgency }) => code === "Late" && urgency === FAULT && !KINDS_BY_REASON.has(reason);
export const rank = (row) => urgency(row?.problem);
export const worstFirst = (rows) => rows.toSorted((a, b) => rank(a) - rank(b));
export const problemOf = (row, kind) => row.shownProblems.find((each) => each.kind === kind);
export const isCutOff = ({ problems = [] }) => problems.some(({ reason }) => reason === BLOCKER.server);
export const hasProblem = ({ problems = [] }, code) => problems.some((each) => each.code === code);

/** The value of `problem` in an address for a kind. In addresses that people have kept, `held` and `late` stand for more. */
export const filterFor = (kind) => ({ held: "hold", late: "overdue" })[kind] ?? kind;
const GROUPS = new Map([
  ["any", PROBLEMS],
  ["held", ["held", "unresolved"]],
]);
export const passes = (row, filter) =>
  row.shownProblems.some(({ kind }) => filterFor(kind) === filter || GROUPS.get(filter)?.includes(kind)) ||
  (filter === "late" && hasProblem(row, "Late"));

export function scheduleProblems({ state, message, next, warning }, now) {
  if (state === "unresolved") return [{ kind: "unresolved", text: message }];
  const warnings = warning ? [{ kind: "warning", text: warning }] : [];
  if (!next || now <= next + REPORT_TIMEOUT) return warnings;
  return [{ kind: "stale", label: "Overdue", text: `its change is ${duration(now - next)} overdue` }, ...warnings];
}

/** What is equal for rows whose problems have one cause: their texts without instants, addresses and the row's name. */
export function causeOf({ name, problem: { kind, label } }, text) {
  const general = text.replace(/\d{4}-\d\d-\d\dT[\d:]+Z|(?<=server )(?!is |has )\S+/g, "*");
  return [kind, label, ...general.split(" ").filter((word) => word !== name)].join(" ");
}

function kindOf(problem) {
  if (isSilence(problem)) return { kind: "warning", label: "Unreachable" };
  if (lacksManager(problem)) return { kind: "stale", label: "Without a manager" };
  return KINDS_BY_REASON.get(problem.reason) ?? KINDS.get(problem.code);
}

/** Replace the problems that an unreachable server causes by one. */
function withOneUnreachable(problems) {
  const telling = OF_UNREACHABLE.map((reason) => problems.find((each) => each.reason === reason)).find(Boolean);
  if (!telling) return problems;
  const kind = telling.reason === BLOCKER.server ? telling.kind : "warning";
  return [{ ...telling, kind, label: "Unreachable" }, ...problems.filter(({ reason }) => !OF_UNREACHABLE.includes(reason))];
}

export function machineProblems({ problems = [], word }) {
  const shown = problems
    .filter(({ code, severity }) => KINDS.has(code) || severity !== "note")
    .map((each) => ({ ...each, kind: each.severity, ...kindOf(each) }))
    // A drain that takes its course after a deadline that came unannounced is not called late.
    .filter(({ kind }) => kind !== "late" || word === LATE);
  return (word === UNREACHABLE ? withOneUnreachable(shown) : shown).sort((a, b) => urgency(a) - urgency(b));
}
