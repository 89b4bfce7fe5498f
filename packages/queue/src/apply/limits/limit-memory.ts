/** Applies the limit that the leader has chosen for the memory of a queue's job state. */

import { readLimitMemory } from "../../format/limits/limit-memory-command.ts";
import { ENTRY_OPERATIONS_MAX } from "../../format/limits.ts";
import type { Core } from "../../state/core.ts";
import { tableBytes } from "../../state/units/record-table.ts";
import { type Call, finish, reject } from "../call.ts";
import { dropResult } from "../results/results.ts";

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
  const bytesMax = tableBytes(jobs?.results) - evictBytes;
  for (let left = ENTRY_OPERATIONS_MAX; left > 0 && jobs?.resultTimers.first; left--) {
    if (tableBytes(jobs.results) <= bytesMax) break;
    dropResult(jobs, jobs.resultTimers.first);
    core.jobs.results.evicted += 1;
  }
  core.chain.mix(Number(isCapped));
  core.chain.number(jobs?.results.size ?? 0);
  finish(call, true);
}
