// The values of a row's `word` and `blocker`, as in views/server.py. Pure.

export const LENT = "lent";
export const JOINING = "joining";
export const RETURNING = "on its way back";
export const BACK = "back";
export const LATE = "late";
export const NOT_CONFIRMED = "not confirmed";
export const LENT_BY_OTHER = "lent by another ScheduledMachine";
export const NOT_READY = "not ready";
export const UNREACHABLE = "unreachable";
export const WITHOUT_MANAGER = "without a manager";
export const WITHOUT_CLUSTER_API = "without Cluster API";
export const NOT_REPORTED = "not reported";

/** The words of a server that does as it should. */
export const ORDINARY = [LENT, JOINING, RETURNING, BACK, LENT_BY_OTHER];
export const FAULTY = [LATE, NOT_CONFIRMED, WITHOUT_MANAGER, WITHOUT_CLUSTER_API, NOT_READY];
const ORDER = [...ORDINARY, ...FAULTY, UNREACHABLE, NOT_REPORTED];

const OF_POOLS = { [LENT]: "up", [JOINING]: "growing", [RETURNING]: "shrinking", [BACK]: "scaled down" };
/** A word as it is shown for some rows. Where all are pools, it is that of pool_word in views/pools.py. */
export const shownWord = (word, rows) => (rows.every(({ type }) => type === "capacity") && OF_POOLS[word]) || word;

export const BLOCKER = {
  manager: "NotReported",
  schedule: "ScheduleOverdue",
  clusterApi: "ClusterAPIIdle",
  apiServer: "RequestFailing",
  server: "ServerCutOff",
  duplicate: "SameInfrastructure",
};

/** Of the rows that name one server, the one that has it, or else one that says more than that it is back, comes first. */
const precedence = ({ word, disabled }) => 2 * [BACK, LENT_BY_OTHER].indexOf(word) + Boolean(disabled);

/** One row for each server among some machines. */
export function servers(machines) {
  if (!machines.some(({ siblings }) => siblings.length)) return machines;
  const byServer = Map.groupBy(machines, ({ id, siblings }) => [id, ...siblings.map((each) => each.id)].sort()[0]);
  return [...byServer.values()].map((rows) => rows.toSorted((a, b) => precedence(a) - precedence(b))[0]);
}

/** Count the servers of machines by their words, the ordinary ones first: [{word, shown, n}]. */
export function countWords(machines) {
  const counts = new Map(ORDER.map((word) => [word, 0]));
  for (const { word } of servers(machines)) counts.set(word, (counts.get(word) ?? 0) + 1);
  return [...counts].filter(([, n]) => n).map(([word, n]) => ({ word, shown: shownWord(word, machines), n }));
}
