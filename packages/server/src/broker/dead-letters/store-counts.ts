/** Reads the exact counts of queues by recorded source from their leaders, and adds up their partitions. */
import type { GroupId } from "@kqueuey/base";
import { KQueueyError } from "@kqueuey/contract";
import {
  keyOfSource,
  type QueueId,
  type QueueMachine,
  type QueueSources,
  type RecordedSource,
} from "@kqueuey/queue";
import type { CallContext } from "../call-context.ts";
import type { CallSignal } from "../call-signal.ts";
import { callEngine, queueNotFound, unexpectedReply } from "../calls/engine-call.ts";
import { type Holder, holdersOf } from "../calls/holders.ts";
import type { QueueCalls } from "../calls/queue-calls.ts";
import type { DirectoryEngine } from "../calls/queue-directory.ts";
import { TopicCatalogue } from "../topics/topic-catalogue.ts";
import { type Owner, ownerOf } from "./ownership.ts";

/** The messages of a store that have one recorded source. */
export interface SourceCount {
  readonly source: RecordedSource;
  /** Undefined if they are not dead letters. */
  readonly owner: Owner | undefined;
  readonly count: number;
}

/** All messages of a store at one moment of each of its partitions. */
export interface StoreCounts {
  readonly name: string;
  readonly queueId: QueueId;
  readonly partitions: readonly QueueSources[];
  readonly rows: readonly SourceCount[];
}

/** The number of queues per request to a leader, whose reply is read in one step. */
const QUEUES_PER_REQUEST = 2_500;

/** Counts the messages of one queue. Rejects with UNSUPPORTED if a leader is too old to count them. */
export function countStore(
  calls: QueueCalls,
  context: CallContext,
  name: string,
): Promise<StoreCounts> {
  return calls.onQueue(context, name, async (location) => {
    const holders = holdersOf(location);
    const counts = await readSources(calls.engine, holders, context.signal);
    const partitions = holders.map(({ queueId }) => {
      const found = counts.get(queueId);
      if (found === undefined) throw queueNotFound(name);
      if (found === "unsupported") throw oldLeaderError(name);
      return found;
    });
    await calls.confirmLocation(context, name, location);
    // The catalogue is read last, so that it knows every source that was counted.
    const catalogue = await new TopicCatalogue(calls).current(context);
    const rows = sumSources(catalogue, name, partitions);
    return { name, queueId: location.queueId, partitions, rows };
  });
}

/** Asks the leaders for the counts of queues and partitions. One that no longer exists is left out. */
export async function readSources(
  engine: DirectoryEngine,
  holders: readonly Holder[],
  signal: CallSignal,
): Promise<ReadonlyMap<QueueId, QueueSources | "unsupported">> {
  const byGroup = new Map<GroupId, QueueId[]>();
  for (const { group, queueId } of holders) {
    if (!byGroup.has(group)) byGroup.set(group, []);
    byGroup.get(group)?.push(queueId);
  }
  const counts = new Map<QueueId, QueueSources | "unsupported">();
  const reads = [...byGroup].map(async ([group, all]) => {
    for (let from = 0; from < all.length; from += QUEUES_PER_REQUEST) {
      const queueIds = all.slice(from, from + QUEUES_PER_REQUEST);
      const query = { kind: "sources", queueIds } as const;
      const reply = await callEngine(engine, group, { kind: "inspect", query, caller: signal });
      const result = reply.kind === "inspected" ? reply.result : undefined;
      if (result?.kind === "unsupported") for (const id of queueIds) counts.set(id, result.kind);
      else if (result?.kind !== "sources") throw unexpectedReply(reply);
      else for (const queue of result.queues) counts.set(queue.queueId, queue);
    }
  });
  await Promise.all(reads);
  return counts;
}

/** Adds up the partitions of a store, and resolves the owner of each recorded source. */
export function sumSources(
  catalogue: QueueMachine,
  store: string,
  partitions: readonly QueueSources[],
): readonly SourceCount[] {
  const rows = new Map<number, SourceCount>();
  for (const { source, count } of partitions.flatMap(({ counts }) => counts)) {
    const key = keyOfSource(source);
    const known = rows.get(key) ?? { source, owner: ownerOf(catalogue, store, source), count: 0 };
    rows.set(key, { ...known, count: known.count + count });
  }
  return [...rows.values()];
}

/** Adds up the counts of some rows. */
export function totalOf(rows: readonly { readonly count: number }[]): number {
  return rows.reduce((total, { count }) => total + count, 0);
}

/** Creates the error for a call that needs what a leader of release 2.0.0 cannot tell. */
export function oldLeaderError(queue: string): KQueueyError {
  const text = `the sources of the messages in queue ${queue} are unknown, because its leader runs release 2.0.0: finish the upgrade of all nodes`;
  return new KQueueyError("UNSUPPORTED", text);
}
