/**
 * Remembers the workers that poll a queue that does not exist, for `kqueuey doctor`. Such a queue has no leader that
 * could list its workers, so each node records the receives that it or its edges have answered.
 */
import { RecentMap } from "@kqueuey/base";
import type { Diagnosis } from "@kqueuey/contract";

/** A worker is forgotten when it has not polled for this long. Consumers may back off for many seconds. */
const QUIET_MS = 60_000;
const QUEUES_MAX = 50;
const WORKERS_PER_QUEUE_MAX = 10;

interface Poll {
  readonly queue: string;
  readonly worker: string;
  readonly atMs: number;
}

/** The latest polls of missing queues. At a limit, the least recent queue or worker is evicted. */
export class MissingQueues {
  readonly #queues = new RecentMap<string, RecentMap<string, Poll>>(QUEUES_MAX);

  record(poll: Poll): void {
    const workers = this.#queues.get(poll.queue) ?? new RecentMap(WORKERS_PER_QUEUE_MAX);
    workers.set(poll.worker, poll);
    this.#queues.set(poll.queue, workers);
  }

  /** Returns one diagnosis for each recent worker of a queue that is still missing. */
  list(nowMs: number, exists: (queue: string) => boolean): readonly Diagnosis[] {
    return [...this.#queues.values()]
      .flatMap((workers) => [...workers.values()])
      .filter(({ queue, atMs }) => nowMs - atMs < QUIET_MS && !exists(queue))
      .map(({ queue, worker }) => ({ missingQueue: queue, worker }));
  }
}
