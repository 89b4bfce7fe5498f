/** Spreads loops over all queues or topics across iterations of the event loop, so that they do not delay calls. */
import { setImmediate as yieldToEventLoop } from "node:timers/promises";

/** The number of items that are visited per event-loop iteration. */
export const ITEMS_PER_BATCH = 500;

/** Visits all items, and yields to the event loop between batches. */
export async function forEachInBatches<T>(
  items: Iterable<T>,
  visit: (item: T) => void,
): Promise<void> {
  let count = 0;
  for (const item of items) {
    visit(item);
    count += 1;
    if (count % ITEMS_PER_BATCH === 0) await yieldToEventLoop();
  }
}
