/**
 * Reads queue statistics, and attributes dead letters to their queues. The APIs list the managed queue that stores the
 * dead letters of `attempts` like any other queue, but the command line shows it neither as a queue nor as backlog.
 */
import type {
  ClusterClient,
  ListQueueStatsOptions,
  QueueStats,
  QueueStatsPage,
} from "@kqueuey/client";
import type { Amount } from "@kqueuey/client/shared";
import { KQueueyError, managedQueueNameOf, ownerOfManagedQueue } from "@kqueuey/contract";
import type { DeadLetterCounts, OwnerPage, OwnerRow, QueueRow } from "../render/dead-letters.ts";

type Query = ListQueueStatsOptions & { readonly signal: AbortSignal };

const PAGE_SIZE = 1_000;
/** Only the names of managed queues contain this text. */
const MANAGED_INFIX = ".dead";
/** The statistics wait for every Raft group, so an outage of other queues must not delay a description for long. */
const DETAILS_TIMEOUT_MS = 3_000;

/** Returns the number of messages in a queue. */
export function sizeOf(queue: Pick<QueueStats, "available" | "inFlight" | "delayed">): number {
  return queue.available + queue.inFlight + queue.delayed;
}

/** Reads pages of statistics until they end, or until `isEnough` accepts the most recent page. */
export async function readQueueStats(
  client: ClusterClient,
  query: Query,
  isEnough: (rows: readonly QueueRow[]) => boolean = () => false,
): Promise<QueueStatsPage> {
  const queues: QueueRow[] = [];
  for (;;) {
    const page = await client.listQueueStats({ ...query, offset: queues.length, limit: PAGE_SIZE });
    queues.push(...page.queues);
    if (page.queues.length < PAGE_SIZE || isEnough(page.queues)) return { ...page, queues };
  }
}

/** Returns the statistics of these queues by name, or nothing if the statistics are unavailable. */
export async function readOwnerRows(
  client: ClusterClient,
  names: readonly string[],
  signal: AbortSignal,
): Promise<ReadonlyMap<string, OwnerRow>> {
  if (names.length === 0) return new Map();
  const queues = names.flatMap((name) =>
    isManaged({ name }) ? name : [name, managedQueueNameOf(name)],
  );
  const query = { queues, signal, timeoutMs: DETAILS_TIMEOUT_MS };
  const rows = (await readQueueStats(client, query).catch(ignoreUnlessCancelled))?.queues ?? [];
  return new Map(withDeadLetterCounts(rows, rows).map((row) => [row.name, row]));
}

/** A rejection handler for details that may be unavailable, for example to an access key with few rights. */
export function ignoreUnlessCancelled(error: unknown): undefined {
  if (KQueueyError.is(error) && error.code !== "CANCELLED") return undefined;
  throw error;
}

/** Returns the first queues in the order of the query, and totals that count dead letters apart from the backlog. */
export async function readOwnerPage(client: ClusterClient, query: Query): Promise<OwnerPage> {
  const hasOwner = (rows: readonly QueueRow[]): boolean => !rows.every(isManaged);
  const page = await readQueueStats(client, query, hasOwner);
  const isComplete = page.queues.length >= page.queueCount;
  const descending = { descending: true, signal: query.signal };
  const stores = isComplete
    ? undefined
    : await readQueueStats(
        client,
        { search: MANAGED_INFIX, sort: "available", ...descending },
        (rows) => rows.some((row) => sizeOf(row) === 0),
      );
  const managed = stores?.queues ?? page.queues.filter(isManaged);
  const total = subtract(page.total, managed);
  let { oldestMs } = total;
  if (total.deadLetters !== 0) {
    const oldest = isComplete
      ? page
      : await readQueueStats(client, { sort: "oldest", ...descending }, hasOwner);
    oldestMs = oldest.queues.reduce(
      (max, row) => (isManaged(row) ? max : Math.max(max, row.oldestMs)),
      0,
    );
  }
  const owners = page.queues.filter((row) => !isManaged(row));
  const queueCount = page.queueCount - (stores?.found ?? managed.length);
  return {
    queues: withDeadLetterCounts(owners, managed),
    found: Math.min(queueCount, page.found - (page.queues.length - owners.length)),
    total: { ...total, oldestMs },
    queueCount,
  };
}

/**
 * Lists a queue's dead letters in its dead-letter queue, and in its managed queue, which keeps its messages after the
 * queue has stopped using it. A queue that is its own dead-letter queue keeps delivering them, so they are backlog.
 */
export function countDeadLetters(
  { name, deadLetterQueue }: Pick<QueueRow, "name" | "deadLetterQueue">,
  amountIn: (store: string) => Amount | undefined,
): DeadLetterCounts {
  const stores = deadLetterQueue === undefined || deadLetterQueue === name ? [] : [deadLetterQueue];
  const managed = managedQueueNameOf(name);
  if ((amountIn(managed)?.count ?? 0) > 0) stores.push(managed);
  return new Map(stores.map((store) => [store, amountIn(store)]));
}

/** Adds the counts of their dead letters to some rows. `managed` has the rows of their managed queues. */
export function withDeadLetterCounts(
  rows: readonly QueueRow[],
  managed: readonly QueueRow[],
): OwnerRow[] {
  const sizes = new Map(managed.map((row) => [row.name, sizeOf(row)]));
  return rows.map((row) => ({
    ...row,
    deadLetterCounts: countDeadLetters(row, (store) => {
      // A caller who may see a queue may also see its managed queue.
      const isVisible = isManaged({ name: store }) || sizes.has(store);
      if (row.hasUnknownDeadLetters && !isVisible) return undefined;
      const count =
        store === row.deadLetterQueue ? (row.deadLetters ?? 0) : (sizes.get(store) ?? 0);
      return { count, isExact: isManaged({ name: store }) || !row.mayHaveFewerDeadLetters };
    }),
  }));
}

function isManaged({ name }: Pick<QueueRow, "name">): boolean {
  return ownerOfManagedQueue(name) !== undefined;
}

function subtract(total: QueueStats, managed: readonly QueueRow[]): QueueStats {
  const rest = (select: (stats: QueueStats) => number): number => {
    const difference = managed.reduce((left, row) => left - select(row), select(total));
    // The rows may have been read after the total, and rates are exact only to a thousandth.
    return Math.max(0, Math.round(difference * 1_000) / 1_000);
  };
  return {
    ...total,
    available: rest((stats) => stats.available),
    inFlight: rest((stats) => stats.inFlight),
    delayed: rest((stats) => stats.delayed),
    sentPerSecond: rest((stats) => stats.sentPerSecond),
    receivedPerSecond: rest((stats) => stats.receivedPerSecond),
    deletedPerSecond: rest((stats) => stats.deletedPerSecond),
    deadLetters: managed.reduce((sum, row) => sum + sizeOf(row), 0),
  };
}
