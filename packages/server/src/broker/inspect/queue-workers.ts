/** Lists the workers that the leaders have seen, for one queue or for the whole cluster. */

import { KQueueyError } from "@kqueuey/contract";
import { WORKER_BYTES_MAX } from "@kqueuey/queue";
import {
  LISTED_WORKERS_MAX,
  type ListedWorker,
  METADATA_GROUP,
  type PartitionWorkers,
  type WorkerList,
} from "@kqueuey/replica";
import type { CallContext } from "../call-context.ts";
import { hasReached } from "../calls/call-engine.ts";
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
    const kind = hasReached(calls.engine, "marksWorkerLeases") ? "work" : "workers";
    const reads = holdersOf(location).map(async ({ group, queueId }) => {
      const response = await inspect(calls, context, { group }, { kind, queueId });
      if (response.kind !== kind) throw unexpectedResponse(response, queue);
      return response;
    });
    const responses = await Promise.all(reads);
    if (kind === "workers") return merge(responses.filter((each) => each.kind === "workers"));
    const parts = responses.filter((each) => each.kind === "work");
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
  if (!hasReached(calls.engine, "marksWorkerLeases")) {
    const text =
      "listing all workers needs feature level 9: finish the upgrade, or list the workers of one queue";
    throw new KQueueyError("UNSUPPORTED", text);
  }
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

/** Merges the lists below feature level 9. */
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
