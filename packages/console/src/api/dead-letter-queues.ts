/**
 * Detects which queues without consumers are dead-letter queues, so that the console does not report their missing
 * consumers as a problem. It peeks at each such queue's first message, and caches the result for a minute.
 */
import { startsWithDeadLetter } from "@kqueuey/client/shared";
import { diagnoseBacklog, type QueueStats } from "@kqueuey/contract";
import { problemOf } from "./problem.ts";
import { readerOf } from "./reader.ts";

interface CacheEntry {
  readonly isForDeadLetters: boolean;
  readonly atMs: number;
}

const cache = new Map<string, CacheEntry>();
/** Entries expire because a queue may be recreated, or start to get dead letters, while the page is open for days. */
const CACHE_TTL_MS = 60_000;
/** A browser opens six connections per node, and the page needs some of them for its streams and actions. */
const PEEKS_AT_ONCE = 3;

/** Returns the names of those `queues` that have no consumers because they are dead-letter queues. */
export async function deadLetterQueuesOf(
  queues: readonly QueueStats[],
  signal: AbortSignal,
): Promise<ReadonlySet<string>> {
  const unconsumed = queues
    .filter((stats) => diagnoseBacklog(stats) === "unconsumed")
    .map(({ queue }) => queue);
  const sinceMs = performance.now() - CACHE_TTL_MS;
  const uncached = unconsumed.filter((queue) => (cache.get(queue)?.atMs ?? sinceMs) <= sinceMs);
  for (let from = 0; from < uncached.length; from += PEEKS_AT_ONCE) {
    const batch = uncached.slice(from, from + PEEKS_AT_ONCE);
    await Promise.all(batch.map((queue) => classify(queue, signal)));
  }
  return new Set(unconsumed.filter((queue) => cache.get(queue)?.isForDeadLetters === true));
}

async function classify(queue: string, signal: AbortSignal): Promise<void> {
  const store = (isForDeadLetters: boolean): void => {
    cache.set(queue, { isForDeadLetters, atMs: performance.now() });
  };
  try {
    const isDeadLetter = await startsWithDeadLetter(readerOf(signal), queue);
    if (isDeadLetter !== undefined) store(isDeadLetter);
  } catch (error) {
    // Without the right to peek, treat it as an ordinary queue. Other errors are temporary, so they are not cached.
    if (!signal.aborted && problemOf(error).kind === "denied") store(false);
  }
}
