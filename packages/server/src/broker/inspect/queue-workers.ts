/** Lists the workers that the leaders have seen, for one queue or for the whole cluster. */

import { WORKER_BYTES_MAX } from "@kqueuey/queue";
import { LISTED_WORKERS_MAX, METADATA_GROUP, type PartitionWorkers } from "@kqueuey/replica";
import type { CallContext } from "../call-context.ts";
import { holdersOf } from "../calls/holders.ts";
import { inspect, unexpectedResponse } from "../calls/message-finder.ts";
import type { QueueCalls } from "../calls/queue-calls.ts";
import type { ClusterWorkers, QueueWorkers } from "../worker-api.ts";
import { mergeWork, mergeWorkers } from "./work-totals.ts";

/** A query for statistics that returns little more than the list of data groups. */
const DATA_GROUPS = {
  kind: "stats",
  search: "",
  names: [""],
  sort: "name",
  descending: false,
  offset: 0,
  limit: 1,
} as const;

/** Returns each worker once, sorted by name. */
export function listWorkers(
  calls: QueueCalls,
  context: CallContext,
  queue: string,
): Promise<QueueWorkers> {
  return calls.onQueue(context, queue, async (location) => {
    await calls.confirmLocation(context, queue, location);
    const reads = holdersOf(location).map(async ({ group, queueId }) => {
      const response = await inspect(calls, context, { group }, { kind: "work", queueId });
      if (response.kind !== "work") throw unexpectedResponse(response, queue);
      return response;
    });
    const parts = await Promise.all(reads);
    const workers = mergeWorkers(parts.map(({ list }) => list));
    return {
      workers: workers.slice(0, LISTED_WORKERS_MAX),
      hasMore: workers.length > LISTED_WORKERS_MAX || parts.some(({ list }) => list.isIncomplete),
      work: mergeWork(parts, workers),
    };
  });
}

/** Returns one page of the workers of all queues for which `mayRead` is true, sorted by name. */
export async function listClusterWorkers(
  calls: QueueCalls,
  context: CallContext,
  { after }: { readonly after: string },
  mayRead: (queue: string) => boolean = () => true,
): Promise<ClusterWorkers> {
  const stats = await inspect(calls, context, { group: METADATA_GROUP }, DATA_GROUPS);
  if (stats.kind !== "stats") throw unexpectedResponse(stats, "");
  const afterName = after.slice(0, WORKER_BYTES_MAX);
  const lists: PartitionWorkers[] = [];
  const reads = [METADATA_GROUP, ...(stats.details?.dataGroups ?? [])].map(async (group) => {
    let afterQueue = 0;
    do {
      const query = { kind: "groupWorkers", afterQueue, afterName } as const;
      const page = await inspect(calls, context, { group }, query);
      if (page.kind !== "groupWorkers") throw unexpectedResponse(page, "");
      lists.push(...page.lists.filter(({ queue }) => mayRead(queue)));
      afterQueue = page.nextAfterQueue;
    } while (afterQueue !== 0);
  });
  await Promise.all(reads);
  const all = mergeWorkers(lists);
  const workers = all.slice(0, LISTED_WORKERS_MAX);
  const nextAfter = workers.length < all.length ? workers.at(-1)?.name : undefined;
  return { workers, nextAfter, isIncomplete: lists.some((list) => list.isIncomplete) };
}
