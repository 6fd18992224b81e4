// The fleet in numbers: the three summary cards, and the table by namespace and Cluster.

import { badge, count, counted, dot, h, number, sentence } from "./dom.js";
import { answers, inWords, rest } from "./headline.js";
import { comingChanges, compare, isPool, LABELS, status } from "./model.js";
import { causeOf, filterFor, problemOf, PROBLEMS, rank, worstFirst } from "./problems.js";
import { href, panelHref } from "./route.js";
import { DAY, relative } from "./time.js";
import { countWords, LENT } from "./words.js";

const LISTED = 3;
/** As long before the end of a calendar as its controller warns. */
const CALENDAR_NOTICE = 60 * DAY;
const TABLE_ROWS = 200;

const withProblem = (rows, kind) => rows.filter((row) => problemOf(row, kind));

/** An answer as a bar: the machines that it counts, those with a fault, and the rest. The text beside it says the same. */
function meter({ word, n, of, faulty }) {
  const parts = [[word === LENT ? "up" : "off", n], ["late", faulty], ["unknown", of - n - faulty]];
  return h(
    "div.meter",
    { "aria-hidden": true },
    parts.filter(([, size]) => size).map(([tone, size]) => h(`i.${tone}`, { style: `flex-grow: ${size}` })),
  );
}

/** A link that turns a filter on, or off if it is on. */
function chip(chosen, filter, value, label, n, tone) {
  const on = chosen[filter] === value;
  const target = href({ word: "", phase: "", problem: "", [filter]: on ? "" : value });
  return h("a.chip", { "data-key": value, href: target, "aria-current": on }, tone && dot(tone), label, " ", h("b", number(n)));
}

const card = (title, extra, ...body) =>
  h("section.card", { "aria-label": title }, h("div.card-head", h("h2", title), extra), body);

export function summary(groups, chosen, view) {
  const machines = groups.flatMap((group) => group.machines);
  const [main, other] = answers(machines);
  return [
    card(
      "Now",
      null,
      h("p.figure", main ? [h("b", number(main.n)), rest(main)] : "No machines"),
      main && meter(main),
      other && h("p.besides", `On other schedules: ${inWords(other)}`),
      h(
        "div.chips",
        countWords(machines).map(({ word, shown, n }) => chip(chosen, "word", word, sentence(shown), n)),
      ),
    ),
    attention(groups, machines, chosen, view),
    card("Coming next", null, nextChanges(groups, view)),
  ];
}

function nextChanges(groups, { zone, now }) {
  // A wave also has the machines for which it is not the next change.
  const changes = groups.flatMap(({ schedule, machines }) =>
    machines.flatMap((row) => comingChanges(row, now, LISTED).map((change) => ({ ...change, schedule, row }))),
  );
  const isBlocked = groups.some(({ machines }) => machines.some(({ blocker }) => blocker));
  if (!changes.length) return h("p.calm", isBlocked ? "No change can be foreseen." : "No change is scheduled.");
  changes.sort((a, b) => a.at - b.at);
  const keyOf = ({ at, up, row }) => `${at} ${up} ${row.type}`;
  const waves = [...Map.groupBy(changes, keyOf).values()].slice(0, LISTED);
  const entry = (wave) => {
    const [{ at, up, schedule, row }] = wave;
    const more = new Set(wave.map((change) => change.schedule)).size - 1;
    const [who] = counted(wave.map((change) => change.row));
    const [one, several] = isPool(row) ? ["is resized", "are resized"] : up ? ["starts", "start"] : ["stops", "stop"];
    const what = `${who} ${wave.length === 1 ? one : several}`;
    const where = `${schedule.namespace}/${schedule.name}${more ? ` and ${more} more` : ""}`;
    return h(
      "a.entry",
      { "data-key": keyOf(wave[0]), href: panelHref(schedule) },
      h(`i.arrow.${up ? "up" : "down"}`),
      h("span.name", h("b", what), h("small", where)),
      h("span.when", h("b", zone.brief(at, now)), h("small", relative(at, now))),
    );
  };
  return waves.map(entry);
}

/** The text of a row's worst problem. A missed time does not say why it was missed, so the next problem is added. */
function cause(row) {
  const { problem, shownProblems } = row;
  if (problem.code !== "Late") return problem.text;
  const stalled = shownProblems.find(({ reason }) => reason === "ProvisioningStalled");
  if (problem.kind === "unready") return (stalled ?? problem).text;
  return shownProblems.slice(0, 2).map(({ text }) => text).join("; ");
}

/** The cause, and for a single row also whom to tell and where to log in. */
function describe(row, others) {
  if (others.length) return cause(row);
  const owners = [...(row.owners?.users ?? []), ...(row.owners?.groups ?? [])];
  const lacksAddress = row.address && !cause(row).includes(`server ${row.address}:`);
  return [owners.length && `owned by ${owners.join(", ")}`, lacksAddress && `server ${row.address}`, cause(row)].filter(Boolean).join("; ");
}

function attention(groups, machines, chosen, { zone, now }) {
  // The problem of a schedule shows in its machines, unless it has none. Its warning does not.
  const own = groups.filter((group) => !group.machines.length || group.schedule.problem?.kind === "warning");
  const rows = [...machines, ...own.map((group) => group.schedule)];
  const kinds = PROBLEMS.map((kind) => [kind, withProblem(rows, kind)]).filter(([, found]) => found.length);
  const worstOf = ([kind, found]) => found.reduce((least, row) => Math.min(least, rank({ problem: problemOf(row, kind) })), rank());
  kinds.sort((a, b) => worstOf(a) - worstOf(b));
  const shared = [...Map.groupBy(worstFirst(rows.filter((row) => row.problem)), (row) => causeOf(row, cause(row))).values()];
  // One of each kind, so that many causes of one kind hide no other.
  const ofKinds = [...Map.groupBy(shared, ([row]) => status(row).label).values()];
  const listed = [...ofKinds.map((found) => found[0]), ...ofKinds.flatMap((found) => found.slice(1, LISTED))].slice(0, LISTED);
  const entry = ([row, ...others], text = describe(row, others), state = status(row)) =>
    h(
      "a.entry",
      { "data-key": row.id, href: panelHref(row) },
      h(
        "span.name",
        h("b", `${row.namespace}/${row.name}${others.length ? ` and ${number(others.length)} more` : ""}`),
        h("small.cause", sentence(zone.text(text, now))),
      ),
      badge(state),
    );
  const entries = shared.filter((found) => listed.includes(found)).map((found) => entry(found));
  for (const { schedule } of groups) {
    const end = schedule.outlook?.marks?.find((mark) => mark.kind === "horizon")?.start;
    if (entries.length < LISTED && end < now + CALENDAR_NOTICE) {
      entries.push(entry([schedule], `its calendar ends ${relative(end, now)}`, { tone: "grace", label: "Ending" }));
    }
  }
  return card(
    "Needs attention",
    h(
      "div.chips",
      kinds.map(([kind, found]) => chip(chosen, "problem", filterFor(kind), LABELS[kind], found.length, kind)),
    ),
    entries.length ? entries : h("p.calm", dot("up"), "Nothing is late, held or in error."),
  );
}

export function fleetTable(groups, { zone, now }) {
  const all = groups.flatMap((group) => group.machines);
  const clusters = [...Map.groupBy(all, (m) => `${m.namespace} ${m.cluster}`)].sort(([a], [b]) => compare(a, b));
  const line = ([key, machines]) => {
    const [{ namespace, cluster }] = machines;
    const first = machines.reduce((found, row) => (row.change && !(found?.change.at <= row.change.at) ? row : found), null);
    const next = first?.change;
    const problems = PROBLEMS.map((problem) => {
      const n = withProblem(machines, problem).length;
      const link = {
        href: href({ view: "", namespace, cluster, problem: filterFor(problem) }),
        "aria-label": `${n} ${LABELS[problem].toLowerCase()} in ${namespace}`,
        "data-label": LABELS[problem].toLowerCase(),
      };
      return h("td.number", n ? h(`a.badge.${problem}`, link, number(n)) : h("span.muted", "0"));
    });
    return h(
      "tr",
      { "data-key": key },
      h("th", { scope: "row" }, h("a", { href: href({ view: "", namespace }) }, namespace)),
      h("td", h("a", { href: href({ view: "", namespace, cluster }) }, cluster || (machines.every(isPool) ? "Pools" : "(none)"))),
      h(
        "td.now",
        answers(machines).map((answer) => h("div", h("b", number(answer.n)), rest({ ...answer, exceptions: [] }), meter(answer))),
      ),
      h("td", h("small", countWords(machines).map(({ shown, n }) => `${number(n)} ${shown}`).join(" · "))),
      problems,
      h(
        "td",
        next
          ? [`${isPool(first) ? "Resize" : next.up ? "Start" : "Stop"} ${zone.brief(next.at, now)} `, h("small", relative(next.at, now))]
          : h("span.muted", "No change"),
      ),
    );
  };
  const head = [h("th", "Namespace"), h("th", "Cluster"), h("th", "Now"), h("th", "States")];
  head.push(
    PROBLEMS.map((kind) => h("th.number", LABELS[kind])),
    h("th", "Next change"),
  );
  const hidden = clusters.length - TABLE_ROWS;
  return [
    h("table", h("thead", h("tr", head)), h("tbody", clusters.slice(0, TABLE_ROWS).map(line))),
    hidden > 0 && h("p.empty", `${count(hidden, "more Cluster")}. Use the filters to find them.`),
  ];
}
