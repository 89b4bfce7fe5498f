/**
 * Lists queue statistics for a caller whose access key may see only some queues. Pages and totals cover only those
 * queues.
 */
import type { CallContext } from "../broker/broker.ts";
import type {
  InspectApi,
  QueueStats,
  QueueStatsPage,
  QueueStatsQuery,
} from "../broker/inspect-api.ts";

/** The number of queues fetched per step. */
const SCAN_PAGE_SIZE = 1_000;

/** Lists the statistics of the queues for which `query.sees` is true. */
export async function listVisibleQueueStats(
  broker: Pick<InspectApi, "listQueueStats">,
  context: CallContext,
  query: QueueStatsQuery & { readonly sees: (queue: string) => boolean },
): Promise<QueueStatsPage> {
  const { sees, offset, limit, ...order } = query;
  const fetchVisible = async (
    filter: Pick<QueueStatsQuery, "search" | "queues">,
  ): Promise<QueueStats[]> => {
    const all: QueueStats[] = [];
    for (let from = 0; ; from += SCAN_PAGE_SIZE) {
      const pageQuery = { ...order, ...filter, offset: from, limit: SCAN_PAGE_SIZE };
      const { queues } = await broker.listQueueStats(context, pageQuery);
      for (const stats of queues) if (sees(stats.queue)) all.push(stats);
      if (queues.length < SCAN_PAGE_SIZE) return all;
    }
  };
  const found = await fetchVisible(order);
  const isSearch = query.search !== "" || query.queues.length > 0;
  const all = isSearch ? await fetchVisible({ search: "", queues: [] }) : found;
  return {
    queues: found.slice(offset, offset + limit),
    found: found.length,
    total: totalOf(all),
    queueCount: all.length,
  };
}

function totalOf(all: readonly QueueStats[]): QueueStats {
  const sum = (select: (stats: QueueStats) => number): number =>
    all.reduce((total, stats) => total + select(stats), 0);
  return {
    queue: "",
    available: sum(({ available }) => available),
    inFlight: sum(({ inFlight }) => inFlight),
    delayed: sum(({ delayed }) => delayed),
    oldestMs: all.reduce((oldest, { oldestMs }) => Math.max(oldest, oldestMs), 0),
    sentPerSecond: sum(({ sentPerSecond }) => sentPerSecond),
    receivedPerSecond: sum(({ receivedPerSecond }) => receivedPerSecond),
    deletedPerSecond: sum(({ deletedPerSecond }) => deletedPerSecond),
    receivesWaiting: sum(({ receivesWaiting }) => receivesWaiting),
    isPaused: false,
  };
}
