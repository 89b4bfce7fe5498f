/** `kqueuey dlq list` without a queue: counts the dead letters of each queue in each of its stores. */
import type { ClusterClient } from "@kqueuey/client";
import { managedQueueNameOf, ownerOfManagedQueue } from "@kqueuey/contract";
import { type ClusterOptions, print } from "../../cluster/cluster-command.ts";
import {
  ignoreUnlessCancelled,
  readQueueStats,
  sizeOf,
  withDeadLetterCounts,
} from "../../cluster/queue-stats.ts";
import type { CliContext } from "../../environment.ts";
import { formatDeadLetterCounts, formatSource, type QueueRow } from "../../render/dead-letters.ts";
import { formatShortDuration } from "../../render/progress.ts";
import { renderTable } from "../../render/table.ts";

interface Row {
  /** The source, or the store if `kind` says why the source has no name. */
  readonly queue: string;
  readonly kind?: string;
  readonly store: QueueRow;
  readonly count: number;
  readonly isExact: boolean;
}

/** Prints one row for each source and store. */
export async function listQueues(
  context: CliContext,
  client: ClusterClient,
  options: ClusterOptions,
): Promise<void> {
  const { signal } = context;
  const { queues } = await readQueueStats(client, { signal });
  const configured = configuredRows(queues);
  const rows = [...configured];
  for (const store of queues) rows.push(...(await furtherRows(client, store, configured, signal)));
  const json = rows.map(({ queue, kind, store, count }) => ({
    queue,
    deadLetterQueue: store.name,
    count,
    oldestMs: count === 0 ? 0 : store.oldestMs,
    kind,
  }));
  const text =
    rows.length === 0
      ? "no queue keeps dead letters; turn them on with `kqueuey queue set QUEUE --attempts 25`\n"
      : renderRows(rows);
  print(context, options, { json, text });
}

/** Returns the rows of each queue's dead-letter queue and earlier managed queue, which the statistics count. */
function configuredRows(queues: readonly QueueRow[]): readonly Row[] {
  const byName = new Map(queues.map((queue) => [queue.name, queue]));
  const named = new Set(queues.map(({ deadLetterQueue }) => deadLetterQueue));
  return withDeadLetterCounts(queues, queues).flatMap(({ name, deadLetterCounts = [] }) =>
    [...deadLetterCounts].flatMap(([storeName, amount]) => {
      const store = byName.get(storeName);
      if (store === undefined || amount === undefined) return [];
      // An empty row for a named dead-letter queue would seem to contradict the rows of its sources.
      if (named.has(name) && storeName === managedQueueNameOf(name) && amount.count === 0)
        return [];
      return { queue: name, store, ...amount };
    }),
  );
}

/** Returns the rows of the letters from subscriptions, and from earlier or deleted sources. */
async function furtherRows(
  client: ClusterClient,
  store: QueueRow,
  configured: readonly Row[],
  signal: AbortSignal,
): Promise<readonly Row[]> {
  const { name, heldDeadLetters = 0 } = store;
  if (heldDeadLetters === 0 || ownerOfManagedQueue(name) !== undefined) return [];
  const listed = configured.filter((row) => row.store === store);
  if (listed.reduce((sum, { count }) => sum + count, 0) >= heldDeadLetters) return [];
  const held = await client
    .describeDeadLetters({ store: name }, { signal })
    .catch(ignoreUnlessCancelled);
  return (held?.sources ?? [])
    .filter(({ source }) => !listed.some(({ queue }) => queue === source))
    .map(({ source, kind, count }) => ({
      queue: source ?? name,
      ...(source === undefined && { kind }),
      store,
      count,
      isExact: true,
    }));
}

function renderRows(rows: readonly Row[]): string {
  return renderTable(
    [
      { title: "queue" },
      { title: "dead letters", align: "right" },
      { title: "oldest", align: "right" },
    ],
    rows.map(({ queue, kind, store, ...amount }) => {
      // The oldest message of a shared store may be another queue's.
      const bound = amount.count < sizeOf(store) ? "up to " : "";
      return [
        kind === undefined ? queue : `(${formatSource({ kind, source: undefined })})`,
        formatDeadLetterCounts(new Map([[store.name, amount]])),
        amount.count === 0 ? "" : bound + formatShortDuration(store.oldestMs),
      ];
    }),
  );
}
