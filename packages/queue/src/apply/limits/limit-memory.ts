/** Applies the limit that the leader has chosen for the memory of a queue. */

import { readLimitMemory } from "../../format/limits/limit-memory-command.ts";
import { ENTRY_OPERATIONS_MAX, FIFO_EXPIRY_BYTES_MAX } from "../../format/limits.ts";
import type { Core } from "../../state/core.ts";
import type { QueueState } from "../../state/queue.ts";
import { tableBytes } from "../../state/units/record-table.ts";
import { type Call, finish, reject } from "../call.ts";
import { evictOldest } from "../history/recording.ts";
import { dropResult } from "../results/results.ts";

/** The maximum number of history chunks that one command evicts. */
const HISTORY_CHUNKS_MAX = 64;

/** Applies `limitMemory`. It evicts at most as many results as one entry can store, starting with the next to expire. */
export function applyLimitMemory(core: Core, call: Call): void {
  const queue = core.queues.get(call.queueId);
  if (queue === undefined) {
    reject(core, call, "queue-not-found");
    return;
  }
  const { isCapped, evictBytes } = readLimitMemory(call.reader());
  core.touch(queue);
  queue.isCapped = isCapped;
  const { jobs } = queue;
  const resultBytes = core.rules.hasNodeBudget
    ? evictBeforeResults(core, queue, evictBytes)
    : evictBytes;
  const bytesMax = tableBytes(jobs?.results) - resultBytes;
  for (let left = ENTRY_OPERATIONS_MAX; left > 0 && jobs?.resultTimers.first; left--) {
    if (tableBytes(jobs.results) <= bytesMax) break;
    dropResult(jobs, jobs.resultTimers.first);
    core.jobs.results.evicted += 1;
  }
  core.chain.mix(Number(isCapped));
  core.chain.number(jobs?.results.size ?? 0);
  finish(call, true);
}

/** Evicts history and then expired FIFO ids, for which no caller waits. Returns the bytes that results must give up. */
function evictBeforeResults(core: Core, queue: QueueState, bytes: number): number {
  const { history, fifo } = queue;
  let left = bytes;
  for (let chunks = 0; left > 0 && history !== undefined && history.chunks.length > 0; chunks++) {
    if (chunks === HISTORY_CHUNKS_MAX) return 0;
    const before = history.bytes;
    evictOldest(core, queue);
    left -= before - history.bytes;
  }
  const freedMax = Math.min(left, FIFO_EXPIRY_BYTES_MAX);
  const freed = fifo?.deduplications.expire(core.now, Infinity, freedMax) ?? 0;
  core.chain.number(bytes - left + freed);
  // The index of the ids shrinks too, so the leader measures again before any result is evicted.
  return freed > 0 ? 0 : left;
}
