// Folds the members of each ScheduledMachineSet into one row. Pure; all that it knows of a set comes from its members.

import { compare, followsSchedule, PROBLEMS } from "./model.js";
import { segments } from "./segments.js";

const WANTED = ["starting", "up", "error"];
const TROUBLE = ["late", "error"];
/** The most members whose trouble is drawn on the track of their set. */
const DRAWN = 20;

const rank = ({ problem }) => (problem ? PROBLEMS.indexOf(problem.kind) : PROBLEMS.length);
const troubleFirst = (machines) => machines.toSorted((a, b) => rank(a) - rank(b));

/** The rows below a schedule: its sets, each followed by its members if it is open, then the other machines. */
export function folded({ schedule, machines }, { open = "", q, phase, problem }) {
  const opened = open.split(",").filter(Boolean);
  const [shown, all] = [machines, schedule.machines].map((each) => Map.groupBy(each, ({ set = "" }) => set));
  const sets = [...shown.keys()].filter(Boolean).map((name) => {
    const key = `${schedule.namespace}/${name}`;
    const members = troubleFirst(all.get(name));
    // A search shows what it has found, so there a click closes the set.
    const listed = opened.includes(key);
    const toggled = (listed ? opened.filter((each) => each !== key) : [...opened, key]).join();
    const expanded = listed !== Boolean(q || phase || problem);
    return { type: "set", id: `${schedule.id}/set/${name}`, name, parent: schedule, members, expanded, toggled };
  });
  sets.sort((a, b) => rank(a.members[0]) - rank(b.members[0]) || compare(a.name, b.name));
  const rows = sets.flatMap((set) => [set, ...(set.expanded ? troubleFirst(shown.get(set.name)) : [])]);
  return [...rows, ...(shown.get("") ?? [])];
}

/** The numbers of a set in words, and the tone of its worst member. */
export function tally({ members }) {
  const wanted = members.filter(({ state }) => WANTED.includes(state));
  const ready = wanted.filter((member) => member.ready).length;
  const label = wanted.length ? `${ready} of ${wanted.length} ready` : `0 of ${members.length} wanted`;
  const calm = ready < wanted.length ? "starting" : ready ? "up" : "down";
  return { label, tone: members[0].problem?.kind ?? calm };
}

/** The track of a set: that of a member which follows the schedule, and over it the trouble of the others. */
export function setSegments({ members }, now, gaps) {
  const usual = members.findLast(followsSchedule) ?? members.at(-1);
  const trouble = members
    .slice(0, DRAWN)
    .filter((member) => member !== usual)
    .flatMap((member) =>
      segments(member, now, [])
        .filter(({ look }) => TROUBLE.includes(look))
        .map((each) => ({ ...each, label: `${member.name}: ${each.label}` })),
    );
  return [...segments(usual, now, gaps), ...trouble];
}
