/** Enumerates the message bodies that the index still refers to, so that storage knows which ones to keep. */
import type { LogIndex } from "@kqueuey/base";
import type { Core } from "../core.ts";
import type { QueueId, Sequence } from "../ids.ts";
import { STATE } from "./page.ts";

/** Reports the number of referenced bodies per log entry. An entry may be reported more than once. */
export function forEachLiveBody(core: Core, each: (entry: LogIndex, count: number) => void): void {
  for (const page of core.pool.all()) {
    if (page.purged) continue;
    let entry = 0;
    let count = 0;
    for (let slot = 0; slot < page.used; slot++) {
      if (page.state(slot) === STATE.dead) continue;
      if (page.entry(slot) !== entry) {
        if (count > 0) each(entry as LogIndex, count);
        entry = page.entry(slot);
        count = 0;
      }
      count += 1;
    }
    if (count > 0) each(entry as LogIndex, count);
  }
}

/** Visits each referenced body in the entries `from` to `upTo` (inclusive), in no particular order. */
export function visitLiveBodies(
  core: Core,
  range: { readonly from: LogIndex; readonly upTo: LogIndex },
  visit: (entry: LogIndex, offset: number, queueId: QueueId, sequence: Sequence) => void,
): void {
  for (const page of core.pool.all()) {
    const owner = page.queue.id;
    if (page.purged) continue;
    let first = 0;
    let last = page.used - 1;
    while (first <= last && page.state(first) === STATE.dead) first++;
    while (last >= first && page.state(last) === STATE.dead) last--;
    // Sent messages are in log order, so a page can be skipped by its first and last entry, unless a message was
    // moved there or replaced in its slot.
    const sorted = !page.hasMovedMessages && page.isInLogOrder;
    if (sorted && (page.entry(first) > range.upTo || page.entry(last) < range.from)) continue;
    for (let slot = first; slot <= last; slot++) {
      const entry = page.entry(slot);
      if (entry < range.from || entry > range.upTo || page.state(slot) === STATE.dead) continue;
      visit(entry as LogIndex, page.offset(slot), owner, (page.firstSequence + slot) as Sequence);
    }
  }
}
