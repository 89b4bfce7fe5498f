/**
 * Counts the dead letters of each queue. The statistics have only the size of a dead-letter queue, which several queues
 * may share, so the console reads the sources of a named one. It does so only when its size has changed.
 */
import {
  type Amount,
  amountIn,
  type ClusterReader,
  type DeadLetterTally,
  tallyDeadLetters,
} from "@kqueuey/client/shared";
import { ownerOfManagedQueue, type QueueStats } from "@kqueuey/contract";
import { useCallback, useRef } from "react";
import { REFRESH_MS, usePolling } from "./live.ts";
import { readerOf } from "./reader.ts";

/** The number of messages that are read of each dead-letter queue. Beyond it, a count is an upper bound. */
const TALLIED_MESSAGES_MAX = 1_000;
/** A dead-letter queue may gain and lose the same number of messages between two polls. */
const TALLY_TTL_MS = 60_000;

/** The tally of a dead-letter queue when it had `size` messages. */
interface SizedTally extends DeadLetterTally {
  readonly size: number;
  readonly atMs: number;
}

/** Returns a function that counts the dead letters of any of these queues. */
export function useOwnDeadLetters(all: readonly QueueStats[]): (stats: QueueStats) => Amount {
  const sizes = useRef(new Map<string, number>());
  sizes.current = new Map(
    all.flatMap((stats) => namedStoreOf(stats).map((store) => [store, stats.deadLetters])),
  );
  const cache = useRef(new Map<string, SizedTally>());
  // A change of size must not restart the polling, or the scan of a busy dead-letter queue would never end.
  const stores = [...sizes.current.keys()].sort().join(" ");
  const load = useCallback(
    async (signal: AbortSignal) => {
      if (stores === "") return undefined;
      await refreshTallies(readerOf(signal), sizes.current, cache.current);
      return new Map(cache.current);
    },
    [stores],
  );
  // Without a current tally, the size of the dead-letter queue is still a current upper bound.
  const { value, isStale } = usePolling(load, REFRESH_MS, { hasFigures: false });
  return (stats) => ownDeadLettersOf(stats, isStale ? undefined : value);
}

/** Reads the dead-letter queues with these sizes again, unless their entries in `tallies` are current. */
export async function refreshTallies(
  reader: ClusterReader,
  sizes: ReadonlyMap<string, number>,
  tallies: Map<string, SizedTally>,
): Promise<void> {
  for (const [queue, size] of sizes) {
    const known = tallies.get(queue);
    // Every refusal is audited, so a queue that the access key may not read is tried only once.
    if (known !== undefined && isUnread(known)) continue;
    if (known?.size === size && performance.now() - known.atMs < TALLY_TTL_MS) continue;
    const tally = await tallyDeadLetters(reader, { queue, size }, TALLIED_MESSAGES_MAX);
    tallies.set(queue, { ...tally, size, atMs: performance.now() });
  }
}

/** Counts the dead letters of one queue. */
export function ownDeadLettersOf(
  stats: QueueStats,
  tallies: ReadonlyMap<string, SizedTally> | undefined,
): Amount {
  const [store] = namedStoreOf(stats);
  if (store === undefined) return { count: stats.deadLetters, isExact: true };
  const tally = tallies?.get(store);
  if (tally === undefined || isUnread(tally)) return { count: stats.deadLetters, isExact: false };
  const { count, isExact } = amountIn(tally, stats.queue);
  return { count: Math.min(count, stats.deadLetters), isExact };
}

function isUnread({ unread, size }: SizedTally): boolean {
  return unread === size;
}

/** Formats an amount where there is no room for words, such as "12" or "≤ 4.2k". */
export function formatBound({ count, isExact }: Amount, format: (count: number) => string): string {
  return `${isExact ? "" : "≤ "}${format(count)}`;
}

/** Returns the queue's dead-letter queue if a user has named it and it has messages. */
function namedStoreOf({ deadLetterQueue, deadLetters }: QueueStats): readonly string[] {
  if (deadLetterQueue === undefined || deadLetters === 0) return [];
  return ownerOfManagedQueue(deadLetterQueue) === undefined ? [deadLetterQueue] : [];
}
