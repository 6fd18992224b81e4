// The question of the hour: how many are lent while a schedule is open, and how many are back once it closes. Pure.

import { number } from "./dom.js";
import { BACK, countWords, FAULTY, LENT, ORDINARY, servers, shownWord } from "./words.js";

/** Whether most of the machines that are left to their schedule are wanted. One straggler does not turn the question. */
function isLending(machines) {
  const following = machines.filter(({ cause }) => !cause);
  const wanted = following.filter((machine) => machine.wanted).length;
  return wanted > 0 && 2 * wanted >= following.length;
}

/** The answers for some machines, {word, shown, n, of, faulty, exceptions}: one, or two where schedules differ, the larger first. */
export function answers(machines) {
  const sides = Map.groupBy(servers(machines), ({ parent }) => parent);
  const asked = { [LENT]: [], [BACK]: [] };
  for (const [schedule, members] of sides) asked[isLending(schedule.machines) ? LENT : BACK].push(members);
  return Object.entries(asked)
    .map(([word, groups]) => {
      const all = groups.flat();
      const n = all.filter((machine) => machine.word === word).length;
      const faulty = all.filter((machine) => FAULTY.includes(machine.word)).length;
      const exceptions = countWords(all).filter((each) => !ORDINARY.includes(each.word));
      return { word, shown: shownWord(word, all), n, of: all.length, faulty, exceptions };
    })
    .filter(({ of }) => of)
    .sort((a, b) => b.of - a.of);
}

/** An answer without its first number, as in " of 400 back, 2 late". */
export function rest({ shown, of, exceptions }) {
  return [` of ${number(of)} ${shown}`, ...exceptions.map((each) => `${number(each.n)} ${each.word}`)].join(", ");
}
export const inWords = (answer) => number(answer.n) + rest(answer);
