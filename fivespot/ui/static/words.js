// The values of a row's `word` (views/state_words.py) and `blocker` (views/blockers.py). Pure.

export const LENT = "lent";
export const JOINING = "joining";
export const RETURNING = "on its way back";
export const BACK = "back";
export const LATE = "late";
export const NOT_CONFIRMED = "not confirmed";
export const NOT_READY = "not ready";
export const UNREACHABLE = "unreachable";
export const WITHOUT_MANAGER = "without a manager";
export const WITHOUT_CLUSTER_API = "without Cluster API";
export const NOT_REPORTED = "not reported";

/** The words of a server that does as it should. */
export const ORDINARY = [LENT, JOINING, RETURNING, BACK, "lent by another ScheduledMachine"];
export const FAULTY = [LATE, NOT_CONFIRMED, WITHOUT_MANAGER, WITHOUT_CLUSTER_API, NOT_READY];
const ORDER = [...ORDINARY, ...FAULTY, UNREACHABLE, NOT_REPORTED];

export const BLOCKER = {
  manager: "NotReported",
  schedule: "ScheduleOverdue",
  clusterApi: "ClusterAPIIdle",
  server: "ServerCutOff",
  duplicate: "SameInfrastructure",
};

/** Count machines by their words, the ordinary ones first: [{word, n}]. */
export function countWords(machines) {
  const counts = new Map(ORDER.map((word) => [word, 0]));
  for (const { word } of machines) counts.set(word, (counts.get(word) ?? 0) + 1);
  return [...counts].filter(([, n]) => n).map(([word, n]) => ({ word, n }));
}
