/** Finds the queues that store the dead letters of a queue. */
import { managedQueueNameOf, ownerOfManagedQueue } from "@kqueuey/contract";
import type { CatalogueEntry, QueueMachine } from "@kqueuey/queue";
import { forEachInBatches } from "../batches.ts";
import type { CallContext } from "../call-context.ts";
import { holdersOf } from "../calls/holders.ts";
import type { QueueCalls } from "../calls/queue-calls.ts";
import { oldLeaderError, readSources, sumSources } from "./store-counts.ts";

/**
 * Returns the names of the queues that store the dead letters of a queue and of its subscriptions. The managed queue
 * stays the current store after `attempts` is turned off, because it keeps its dead letters.
 */
export function storesOf(
  catalogue: QueueMachine,
  { queueId, name }: CatalogueEntry,
): { readonly current: string | undefined; readonly all: readonly string[] } {
  const policy = catalogue.attributes(queueId)?.deadLetter;
  const own = [
    policy && catalogue.catalogueEntry(policy.queueId),
    catalogue.findQueue(managedQueueNameOf(name)),
  ].flatMap((entry) => (entry?.state === "active" ? entry.name : []));
  const ofSubscriptions = catalogue.subscriptions
    .ofQueue(name)
    .flatMap(({ deadLetterQueue }) => catalogue.findQueue(deadLetterQueue)?.name ?? []);
  return { current: own[0], all: [...new Set([...own, ...ofSubscriptions])] };
}

/**
 * Returns the queues beyond `storesOf` that have dead letters of `source`, because its policy or a subscription has named
 * them earlier. The catalogue does not record that, so the leaders of all queues are asked.
 */
export async function findEarlierStores(
  calls: QueueCalls,
  context: CallContext,
  catalogue: QueueMachine,
  source: CatalogueEntry,
): Promise<readonly CatalogueEntry[]> {
  const known = new Set([source.name, ...storesOf(catalogue, source).all]);
  const candidates = catalogue
    .list({ prefix: "", after: "", limit: Number.POSITIVE_INFINITY })
    .filter(({ name }) => !known.has(name) && ownerOfManagedQueue(name) === undefined);
  const counts = await readSources(calls.engine, candidates.flatMap(holdersOf), context.signal);
  const found: CatalogueEntry[] = [];
  await forEachInBatches(calls.host, candidates, (store) => {
    const partitions = holdersOf(store).flatMap(({ queueId }) => {
      const partition = counts.get(queueId);
      if (partition === "unsupported") throw oldLeaderError(source.name);
      return partition ?? [];
    });
    const hasLetters = sumSources(catalogue, store.name, partitions).some(
      ({ owner }) => typeof owner === "object" && owner.queueId === source.queueId,
    );
    if (hasLetters) found.push(store);
  });
  return found;
}
