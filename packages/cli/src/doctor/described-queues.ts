/** Reads the descriptions of the queues once, for all checks of `kqueuey doctor` that need them. */
import type { ClusterClient, QueueDescription } from "@kqueuey/client";
import { ownerOfManagedQueue } from "@kqueuey/contract";

/** The queues that could be described, without the managed dead-letter queues. */
export interface DescribedQueues {
  readonly queues: readonly QueueDescription[];
  /** Whether some of the listed queues were not described. */
  readonly isPartial: boolean;
}

/** Each queue costs one call, so only this many are examined. */
const QUEUES_MAX = 1_000;
const CONCURRENT_READS_MAX = 8;

/** Describes the queues until `signal` is aborted. It never rejects. */
export async function describeQueues(
  client: ClusterClient,
  signal: AbortSignal,
): Promise<DescribedQueues> {
  const page = await client.listQueues({ limit: QUEUES_MAX, signal }).catch(() => undefined);
  // `checkQueues` reports why the queues cannot be listed.
  if (page === undefined) return { queues: [], isPartial: false };
  const queues: QueueDescription[] = [];
  const names = page.queues.filter((name) => ownerOfManagedQueue(name) === undefined);
  const remaining = names.values();
  const describe = async (): Promise<void> => {
    for (const name of remaining) {
      const queue = await client.describeQueue(name, { signal }).catch(() => undefined);
      if (queue !== undefined) queues.push(queue);
    }
  };
  await Promise.all(Array.from({ length: CONCURRENT_READS_MAX }, describe));
  queues.sort((one, other) => (one.name < other.name ? -1 : 1));
  return { queues, isPartial: page.nextAfter !== undefined || queues.length < names.length };
}
