// The scheduler sums up the cluster in one line, whose first clause has a short form that scripts match.

import { howManyUp, integer } from "./numbers";
import { sentence } from "./words";

const allWell = /^(\d+) stores? up, (\d+) regions?, each with (.+)$/;
const someUp = /^(\d+) of (\d+) stores? up$/;

/** Returns the clauses that replace a short form. A clause of any other form stays as it is. */
function spellOut(clause: string): string[] {
  const [, stores, regions, replicas] = allWell.exec(clause) ?? [];
  if (replicas) {
    const subject = regions === "1" ? "the only region" : `each of the ${integer(Number(regions))} regions`;
    return [howManyUp(Number(stores), Number(stores), "store"), `${subject} has ${replicas}`];
  }

  const [, up, total] = someUp.exec(clause) ?? [];
  return [total ? howManyUp(Number(up), Number(total), "store") : clause];
}

/** Turns the summary of the findings into sentences. */
export const summarySentences = (summary: string): string =>
  summary
    .replace(/^(healthy|not well): /, "")
    .replace(/^waiting for /, "the cluster is waiting for ")
    .split("; ")
    .flatMap(spellOut)
    .map(sentence)
    .join(" ");
