// The fleet in numbers: the three summary cards, and the table by namespace and Cluster.

import { badge, count, dot, h, number, sentence } from "./dom.js";
import { compare, LABELS, phases, PROBLEMS, status } from "./model.js";
import { href, panelHref } from "./route.js";
import { DAY, relative } from "./time.js";

const LISTED = 3;
/** As long before the end of a calendar as its controller warns. */
const CALENDAR_NOTICE = 60 * DAY;
const TABLE_ROWS = 200;

const ready = (machines) => machines.filter((machine) => machine.ready).length;
const withProblem = (rows, kind) => rows.filter((row) => row.problem?.kind === kind);
const meter = (counts) =>
  h(
    "div.meter",
    { role: "img", "aria-label": counts.map(({ phase, n }) => `${n} ${phase}`).join(", ") || "No machines" },
    counts.map(({ tone, n }) => h(`i.${tone}`, { style: `flex-grow: ${n}` })),
  );

/** A link that turns a filter on, or off if it is on. */
function chip(chosen, filter, value, tone, label, n) {
  const on = chosen[filter] === value;
  const target = href({ phase: "", problem: "", [filter]: on ? "" : value });
  return h("a.chip", { href: target, "aria-current": on }, dot(tone), label, " ", h("b", number(n)));
}

const card = (title, extra, ...body) =>
  h("section.card", { "aria-label": title }, h("div.card-head", h("h2", title), extra), body);

export function summary(groups, chosen, view) {
  const machines = groups.flatMap((group) => group.machines);
  const counts = phases(machines);
  return [
    card(
      "Up now",
      null,
      h("p.figure", h("b", number(ready(machines))), ` of ${count(machines.length, "machine")} ready`),
      meter(counts),
      h(
        "div.chips",
        counts.map(({ phase, tone, n }) => chip(chosen, "phase", phase, tone, phase, n)),
      ),
    ),
    card("Coming next", null, nextChanges(groups, view)),
    attention(groups, machines, chosen, view),
  ];
}

function nextChanges(groups, { zone, now }) {
  const changes = groups.flatMap(({ schedule, machines }) =>
    [...Map.groupBy(machines, (machine) => machine.change?.at)]
      .filter(([at]) => at)
      .map(([at, members]) => ({ at, up: members[0].change.up, schedule, n: members.length })),
  );
  if (!changes.length) return h("p.calm", "No change is scheduled.");
  changes.sort((a, b) => a.at - b.at);
  const waves = [...Map.groupBy(changes, ({ at, up }) => `${at} ${up}`).values()].slice(0, LISTED);
  const entry = (wave) => {
    const [{ at, up, schedule }] = wave;
    const n = wave.reduce((sum, change) => sum + change.n, 0);
    const what = `${count(n, "machine")} ${up ? "start" : "stop"}${n === 1 ? "s" : ""}`;
    const where = `${schedule.namespace}/${schedule.name}${wave.length > 1 ? ` and ${wave.length - 1} more` : ""}`;
    return h(
      "a.entry",
      { href: panelHref(schedule) },
      h(`i.arrow.${up ? "up" : "down"}`),
      h("span.name", h("b", what), h("small.clip", where)),
      h("span.when", h("b", zone.brief(at, now)), h("small", relative(at, now))),
    );
  };
  return waves.map(entry);
}

function attention(groups, machines, chosen, { zone, now }) {
  // The problem of a schedule shows in its machines, unless it has none.
  const rows = [...machines, ...groups.filter((group) => !group.machines.length).map((group) => group.schedule)];
  const kinds = PROBLEMS.map((kind) => [kind, withProblem(rows, kind)]).filter(([, found]) => found.length);
  const listed = [...kinds.map(([, found]) => found[0]), ...kinds.flatMap(([, found]) => found.slice(1, LISTED))];
  const entry = (row, text = row.problem.text, state = status(row)) =>
    h(
      "a.entry",
      { href: panelHref(row) },
      h("span.name", h("b.clip", `${row.namespace}/${row.name}`), h("small.cause", sentence(zone.text(text, now)))),
      badge(state),
    );
  const entries = listed.slice(0, LISTED).map((row) => entry(row));
  for (const { schedule } of groups) {
    const end = schedule.outlook?.marks?.find((mark) => mark.kind === "horizon")?.start;
    if (entries.length < LISTED && end < now + CALENDAR_NOTICE) {
      entries.push(entry(schedule, `its calendar ends ${relative(end, now)}`, { tone: "grace", label: "Ending" }));
    }
  }
  return card(
    "Needs attention",
    h(
      "div.chips",
      kinds.map(([kind, found]) => chip(chosen, "problem", kind, kind, LABELS[kind], found.length)),
    ),
    entries.length ? entries : h("p.calm", dot("up"), "Nothing is late, held or in error."),
  );
}

export function fleetTable(groups, { zone, now }) {
  const all = groups.flatMap((group) => group.machines);
  const clusters = [...Map.groupBy(all, (m) => `${m.namespace} ${m.cluster}`)].sort(([a], [b]) => compare(a, b));
  const line = ([, machines]) => {
    const [{ namespace, cluster }] = machines;
    const next = machines.reduce((first, { change }) => (change && !(first?.at <= change.at) ? change : first), null);
    const problems = PROBLEMS.map((problem) => {
      const n = withProblem(machines, problem).length;
      const link = {
        href: href({ view: "", namespace, cluster, problem }),
        "aria-label": `${n} ${problem} in ${namespace}`,
      };
      return h("td.number", n ? h(`a.badge.${problem}`, link, number(n)) : h("span.muted", "0"));
    });
    return h(
      "tr",
      h("th", { scope: "row" }, h("a", { href: href({ view: "", namespace }) }, namespace)),
      h("td", h("a", { href: href({ view: "", namespace, cluster }) }, cluster || "(none)")),
      h("td.number", h("b", number(ready(machines))), h("span.muted", ` / ${number(machines.length)}`)),
      h(
        "td.phases",
        meter(phases(machines)),
        h(
          "small",
          phases(machines)
            .map(({ phase, n }) => `${number(n)} ${phase}`)
            .join(" · "),
        ),
      ),
      problems,
      h(
        "td",
        next
          ? [`${next.up ? "Start" : "Stop"} ${zone.brief(next.at, now)} `, h("small", relative(next.at, now))]
          : h("span.muted", "None"),
      ),
    );
  };
  const head = [h("th", "Namespace"), h("th", "Cluster"), h("th.number", "Ready"), h("th", "Phases")];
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
