/**
 * Remembers the workers that poll a queue that does not exist, for `kqueuey doctor`. Such a queue has no leader that
 * could list its workers, so each node records the calls that it or its edges have answered.
 */
import { RecentMap } from "@kqueuey/base";
import type { Diagnosis } from "@kqueuey/contract";

/** A worker is forgotten when it has not polled for this long. Consumers may back off for many seconds. */
const QUIET_MS = 60_000;
const QUEUES_MAX = 50;
const WORKERS_PER_QUEUE_MAX = 10;

/** A caller that has asked for a missing queue. */
export interface Consumer {
  readonly worker: string;
  /** A lookup counts as a poll only if it is repeated, because programs also use it to check whether a queue exists. */
  readonly isLookup?: boolean;
}

interface Poll extends Consumer {
  readonly queue: string;
  readonly atMs: number;
}

/** The latest polls of missing queues. At a limit, the least recent queue or worker is evicted. */
export class MissingQueues {
  readonly #queues = new RecentMap<string, RecentMap<string, Poll>>(QUEUES_MAX);

  record(poll: Poll): void {
    const workers =
      this.#queues.get(poll.queue) ?? new RecentMap<string, Poll>(WORKERS_PER_QUEUE_MAX);
    const previous = workers.get(poll.worker);
    const isRepeat = previous !== undefined && poll.atMs - previous.atMs < QUIET_MS;
    workers.set(poll.worker, isRepeat ? { ...poll, isLookup: false } : poll);
    this.#queues.set(poll.queue, workers);
  }

  /** Returns one diagnosis for each recent worker of a queue that is still missing. */
  list(nowMs: number, exists: (queue: string) => boolean): readonly Diagnosis[] {
    return [...this.#queues.values()]
      .flatMap((workers) => [...workers.values()])
      .filter(({ queue, atMs, isLookup }) => !isLookup && nowMs - atMs < QUIET_MS && !exists(queue))
      .map(({ queue, worker }) => ({ missingQueue: queue, worker }));
  }
}
