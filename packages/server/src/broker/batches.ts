/** Spreads loops over all queues or topics across iterations of the event loop, so that they do not delay calls. */
import { type Host, yieldToEventLoop } from "../host/host-port.ts";

/** The number of items that are visited per event-loop iteration. */
export const ITEMS_PER_BATCH = 500;

/** Visits all items, and yields to the event loop between batches. */
export async function forEachInBatches<T>(
  host: Host,
  items: Iterable<T>,
  visit: (item: T) => void,
): Promise<void> {
  let count = 0;
  for (const item of items) {
    visit(item);
    count += 1;
    if (count % ITEMS_PER_BATCH === 0) await yieldToEventLoop(host);
  }
}
