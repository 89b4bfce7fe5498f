/**
 * Counts dead letters for the statistics, the health checks and the metrics. They use this node's catalogue without a
 * read barrier, and need no leader's tally for a queue that is empty or managed.
 */
import { ownerOfManagedQueue } from "@kqueuey/contract";
import type { QueueId, QueueMachine, QueueSources } from "@kqueuey/queue";
import { METADATA_GROUP } from "@kqueuey/replica";
import { forEachInBatches } from "../batches.ts";
import { type Holder, holdersOf } from "../calls/holders.ts";
import type { QueueCalls } from "../calls/queue-calls.ts";
import type { QueueStats } from "../inspect-api.ts";
import { nameOfOwner } from "./ownership.ts";
import { type readSources, sumSources, totalOf } from "./store-counts.ts";

/** The messages of one queue, by what they are. */
export interface LetterTally {
  /** The dead letters, including those of deleted sources. */
  readonly held: number;
  readonly live: number;
  readonly bySource: ReadonlyMap<string, number>;
}

const EMPTY: LetterTally = { held: 0, live: 0, bySource: new Map() };

/** Tallies the messages of a queue or partition in a replica of this node. */
export function tallyReplica(
  catalogue: QueueMachine,
  machine: QueueMachine,
  { id, name }: { readonly id: QueueId; readonly name: string },
): LetterTally {
  const sources = machine.sources(id);
  return sources === undefined ? EMPTY : tallyLetters(catalogue, name, [sources]);
}

function tallyLetters(
  catalogue: QueueMachine,
  store: string,
  partitions: readonly QueueSources[],
): LetterTally {
  const rows = sumSources(catalogue, store, partitions);
  const letters = rows.filter(({ owner }) => owner !== undefined);
  const bySource = new Map<string, number>();
  for (const { owner, count } of letters) {
    const source = nameOfOwner(owner);
    if (source !== undefined) bySource.set(source, (bySource.get(source) ?? 0) + count);
  }
  return { held: totalOf(letters), live: totalOf(rows) - totalOf(letters), bySource };
}

/**
 * Returns the tally of each queue in `sizes`, except those whose partitions have just changed and those for which
 * `read` has no counts.
 */
export async function readTallies(
  { engine, directory, host }: Pick<QueueCalls, "engine" | "directory" | "host">,
  sizes: ReadonlyMap<string, number>,
  read: (
    holders: readonly Holder[],
  ) => Promise<Awaited<ReturnType<typeof readSources>> | undefined>,
): Promise<ReadonlyMap<string, LetterTally>> {
  const tallies = new Map<string, LetterTally>();
  const unknown: { readonly queue: string; readonly holders: readonly Holder[] }[] = [];
  await forEachInBatches(host, [...sizes], ([queue, size]) => {
    const owner = ownerOfManagedQueue(queue);
    if (size === 0) tallies.set(queue, EMPTY);
    else if (owner !== undefined)
      tallies.set(queue, { held: size, live: 0, bySource: new Map([[owner, size]]) });
    else {
      const location = directory.findLocal(queue);
      if (location !== undefined) unknown.push({ queue, holders: holdersOf(location) });
    }
  });
  const catalogue = engine.replica(METADATA_GROUP)?.machine;
  if (catalogue === undefined || unknown.length === 0) return tallies;
  const counts = await read(unknown.flatMap(({ holders }) => holders));
  await forEachInBatches(host, unknown, ({ queue, holders }) => {
    const partitions = holders.map(({ queueId }) => counts?.get(queueId));
    if (!partitions.every((each) => typeof each === "object")) return;
    // The catalogue does not have the partitions yet that have replaced these.
    if (partitions.every(({ isSealed }) => isSealed)) return;
    tallies.set(queue, tallyLetters(catalogue, queue, partitions));
  });
  return tallies;
}

/** Adds the counts of dead letters to a queue's statistics. Without a tally, its store's size is an upper bound. */
export function withLetterCounts(
  stats: QueueStats,
  sizes: ReadonlyMap<string, number>,
  tallies: ReadonlyMap<string, LetterTally>,
): QueueStats {
  const { queue, deadLetterQueue: store = queue } = stats;
  const ofStore = store === queue ? EMPTY : tallies.get(store);
  return {
    ...stats,
    deadLetters: (ofStore === undefined ? sizes.get(store) : ofStore.bySource.get(queue)) ?? 0,
    hasExactDeadLetters: ofStore !== undefined,
    heldDeadLetters: tallies.get(queue)?.held,
  };
}

/** Removes the count of a queue's dead letters if the caller may not see their store. */
export function withoutHiddenLetters<Stats extends QueueStats>(
  stats: Stats,
  sees: (queue: string) => boolean,
): Stats {
  const { queue, deadLetterQueue = queue } = stats;
  return sees(deadLetterQueue) ? stats : { ...stats, deadLetters: 0, hasExactDeadLetters: false };
}
