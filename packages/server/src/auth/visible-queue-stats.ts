/**
 * Lists queue statistics for a caller whose access key may see only some queues. Pages and totals cover only those
 * queues.
 */
import { ownerOfManagedQueue } from "@kqueuey/contract";
import type { Broker, CallContext } from "../broker/broker.ts";
import { withoutHiddenLetters } from "../broker/dead-letters/statistics.ts";
import { checkStatsQuery } from "../broker/inspect/inspector.ts";
import {
  ownerTotalOf,
  QUEUES_PER_REQUEST,
  SORT_VALUES,
  totalOf,
} from "../broker/inspect/queue-stats.ts";
import type { QueueStats, QueueStatsPage, QueueStatsQuery } from "../broker/inspect-api.ts";
import { scanQueueNames } from "./queue-scan.ts";

/** Lists the statistics of the queues for which `query.sees` is true. The leader is asked only about those queues. */
export async function listVisibleQueueStats(
  broker: Pick<Broker, "listQueues" | "listQueueStats">,
  context: CallContext,
  { sees, ...query }: QueueStatsQuery & { readonly sees: (queue: string) => boolean },
): Promise<QueueStatsPage> {
  const sort = checkStatsQuery(query);
  const visible: string[] = [];
  let queueCount = 0;
  for await (const names of scanQueueNames(broker, context)) {
    visible.push(...names.filter(sees));
    queueCount += names.length;
  }
  if (visible.length === queueCount) {
    // Nothing is hidden, so the leader's own page and totals apply, unless queues were created or deleted meanwhile.
    const page = await broker.listQueueStats(context, query);
    if (page.queueCount === queueCount && page.queues.every(({ queue }) => sees(queue)))
      return page;
  }
  const all: QueueStats[] = [];
  for (let from = 0; from < visible.length; from += QUEUES_PER_REQUEST) {
    const queues = visible.slice(from, from + QUEUES_PER_REQUEST);
    const order = { sort: "name", descending: false, offset: 0, limit: queues.length };
    all.push(...(await broker.listQueueStats(context, { search: "", queues, ...order })).queues);
  }
  const search = query.search.toLowerCase();
  const wanted = new Set(query.queues);
  const found = all.filter(
    ({ queue }) =>
      queue.toLowerCase().includes(search) &&
      (wanted.size === 0 || wanted.has(queue)) &&
      !(query.omitManaged && ownerOfManagedQueue(queue) !== undefined),
  );
  const sortValue = SORT_VALUES[sort];
  // `found` is in name order, and sorting is stable.
  if (sort === "name" && query.descending) found.reverse();
  found.sort((a, b) => (sortValue(a) - sortValue(b)) * (query.descending ? -1 : 1));
  const total = totalOf(all);
  const owners = all.filter(({ queue }) => ownerOfManagedQueue(queue) === undefined);
  return {
    queues: found
      .slice(query.offset, query.offset + query.limit)
      .map((stats) => withoutHiddenLetters(stats, sees)),
    found: found.length,
    total,
    ...(query.omitManaged && { ownerTotal: ownerTotalOf(owners, total) }),
    queueCount: all.length,
  };
}
