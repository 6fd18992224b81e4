// The question of the hour: how many are lent while a schedule is open, and how many are back once it closes. Pure.

import { number } from "./dom.js";
import { hasProblem } from "./problems.js";

/** Whether most of the machines that are left to their schedule are wanted. One straggler does not turn the question. */
function isLending(machines) {
  const following = machines.filter(({ cause }) => !cause);
  const wanted = following.filter((machine) => machine.wanted).length;
  return wanted > 0 && 2 * wanted >= following.length;
}

/** The answers for some machines, {word, n, of, late, unconfirmed}: one, or two where schedules differ, the larger first. */
export function answers(machines) {
  const sides = Map.groupBy(machines, ({ parent }) => parent);
  const asked = { lent: [], back: [] };
  for (const [schedule, members] of sides) asked[isLending(schedule.machines) ? "lent" : "back"].push(members);
  return Object.entries(asked)
    .map(([word, groups]) => {
      const all = groups.flat();
      const count = (test) => all.filter(test).length;
      const n = count(({ lent, back, inDoubt }) => (word === "lent" ? lent : back && !inDoubt));
      const unconfirmed = count((machine) => hasProblem(machine, "NotConfirmed"));
      return { word, n, of: all.length, late: count(({ late }) => late), unconfirmed };
    })
    .filter(({ of }) => of)
    .sort((a, b) => b.of - a.of);
}

/** An answer without its first number, as in " of 400 back, 2 late". */
export const rest = ({ word, of, late, unconfirmed }) =>
  [` of ${number(of)} ${word}`, late && `${number(late)} late`, unconfirmed && `${number(unconfirmed)} not confirmed`]
    .filter(Boolean)
    .join(", ");
export const inWords = (answer) => number(answer.n) + rest(answer);
