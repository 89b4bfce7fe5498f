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

/** Divides items by their keys, and keeps their order. Node.js 20 lacks `Map.groupBy`. */
export function groupBy<Item, Key>(
  items: readonly Item[],
  keyOf: (item: Item) => Key,
): Map<Key, Item[]> {
  const groups = new Map<Key, Item[]>();
  for (const item of items) {
    const key = keyOf(item);
    const group = groups.get(key);
    if (group === undefined) groups.set(key, [item]);
    else group.push(item);
  }
  return groups;
}
