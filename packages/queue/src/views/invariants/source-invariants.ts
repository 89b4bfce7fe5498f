/** Checks the tally of recorded sources, from which the counts of dead letters are taken. */

import { isInDepth, sourceKeyOf } from "../../state/pages/source-tally.ts";
import type { QueueState } from "../../state/queue.ts";

/** Returns a description of the violation, or undefined if the tally agrees with the queue's messages. */
export function checkSources(queue: QueueState): string | undefined {
  const scanned = new Map<number, number>();
  for (const page of queue.pages.all()) {
    for (let position = 0; page.origin !== undefined && position < page.used; position++) {
      const key = isInDepth(page, position) ? sourceKeyOf(page, position) : 0;
      if (key !== 0) scanned.set(key, (scanned.get(key) ?? 0) + 1);
    }
  }
  for (const key of [...scanned.keys(), ...(queue.sources?.keys() ?? [])]) {
    const [tallied, counted] = [queue.sources?.get(key), scanned.get(key)];
    if (tallied !== counted)
      return `the tally has ${tallied ?? "no"} messages of source ${key}, counted ${counted ?? 0}`;
  }
  return undefined;
}
