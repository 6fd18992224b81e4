// The question of the hour: how many are lent while a schedule is open, and how many are back once it closes. Pure.

import { number } from "./dom.js";
import { isSilence } from "./problems.js";

/** What keeps a machine from being simply lent or back, the worst first. Each machine counts under one at most. */
const EXCEPTIONS = [
  ["late", ({ kind }) => kind === "late"],
  ["not confirmed", (problem) => problem.code === "NotConfirmed" && !isSilence(problem)],
  ["not ready", ({ kind }) => kind === "unready"],
  ["silent", isSilence],
];
const exceptionOf = ({ troubles }) => EXCEPTIONS.find(([, applies]) => troubles.some(applies))?.[0];

/** Whether most of the machines that are left to their schedule are wanted. One straggler does not turn the question. */
function isLending(machines) {
  const following = machines.filter(({ cause }) => !cause);
  const wanted = following.filter((machine) => machine.wanted).length;
  return wanted > 0 && 2 * wanted >= following.length;
}

/** The answers for some machines, {word, n, of, exceptions}: one, or two where schedules differ, the larger first. */
export function answers(machines) {
  const sides = Map.groupBy(machines, ({ parent }) => parent);
  const asked = { lent: [], back: [] };
  for (const [schedule, members] of sides) asked[isLending(schedule.machines) ? "lent" : "back"].push(members);
  return Object.entries(asked)
    .map(([word, groups]) => {
      const all = groups.flat();
      const sorted = Map.groupBy(all, exceptionOf);
      const ordinary = sorted.get(undefined) ?? [];
      const n = ordinary.filter(({ lent, back, inDoubt }) => (word === "lent" ? lent : back && !inDoubt)).length;
      const exceptions = EXCEPTIONS.filter(([name]) => sorted.has(name)).map(([name]) => [name, sorted.get(name).length]);
      return { word, n, of: all.length, exceptions };
    })
    .filter(({ of }) => of)
    .sort((a, b) => b.of - a.of);
}

/** An answer without its first number, as in " of 400 back, 2 late". It leaves out the exceptions that are `shownElsewhere`. */
export function rest({ word, of, exceptions }, shownElsewhere = []) {
  const counts = exceptions.filter(([name]) => !shownElsewhere.includes(name)).map(([name, n]) => `${number(n)} ${name}`);
  return [` of ${number(of)} ${word}`, ...counts].join(", ");
}
export const inWords = (answer) => number(answer.n) + rest(answer);
