/** Lists the workers of a queue, which the leaders of its partitions have seen. */
import { LISTED_WORKERS_MAX, type ListedWorker, type WorkerList } from "@kqueuey/replica";
import type { CallContext } from "../call-context.ts";
import { holdersOf } from "../calls/holders.ts";
import { inspect, unexpectedResponse } from "../calls/message-finder.ts";
import type { QueueCalls } from "../calls/queue-calls.ts";

/** Returns each worker once, sorted by name. */
export function listWorkers(
  calls: QueueCalls,
  context: CallContext,
  queue: string,
): Promise<WorkerList> {
  return calls.onQueue(context, queue, async (location) => {
    await calls.confirmLocation(context, queue, location);
    const lists = holdersOf(location).map(async ({ group, queueId }) => {
      const response = await inspect(calls, context, { group }, { kind: "workers", queueId });
      if (response.kind !== "workers") throw unexpectedResponse(response, queue);
      return response;
    });
    return merge(await Promise.all(lists));
  });
}

function merge(lists: readonly WorkerList[]): WorkerList {
  const byName = new Map<string, ListedWorker>();
  for (const worker of lists.flatMap(({ workers }) => workers)) {
    const { name, lastSeenAgoMs, isBusy } = byName.get(worker.name) ?? worker;
    byName.set(name, {
      name,
      lastSeenAgoMs: Math.min(lastSeenAgoMs, worker.lastSeenAgoMs),
      isBusy: isBusy || worker.isBusy,
    });
  }
  const sorted = [...byName.values()].sort((one, other) => (one.name < other.name ? -1 : 1));
  return {
    workers: sorted.slice(0, LISTED_WORKERS_MAX),
    hasMore: sorted.length > LISTED_WORKERS_MAX || lists.some(({ hasMore }) => hasMore),
  };
}
