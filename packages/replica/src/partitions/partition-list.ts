/**
 * Finds the partitions of a queue. A list may be out of date, which its user notices when a partition turns out to be
 * sealed or gone. Only then is the leader of group 0 asked, so partitioned queues keep working during its elections.
 */
import {
  type CatalogueEntry,
  type Partition,
  type QueueId,
  usablePartitions,
} from "@kqueuey/queue";
import { type EngineReply, failure } from "../api/engine-request.ts";
import { METADATA_GROUP } from "../layout/layout.ts";
import { type CallSet, type PartitionDeps, rejected } from "./partitioned-call.ts";

/** The partitions that calls may use, oldest generation first. It is never empty. */
export interface PartitionList {
  /** A list with a higher number is newer. */
  readonly placement: number;
  readonly partitions: readonly Partition[];
}

/** A list that is newer than the caller's, or the reply with which the caller's call ends. */
export type ListResult = { readonly list: PartitionList } | { readonly reply: EngineReply };

const NOT_NEWER = failure(
  "UNAVAILABLE",
  "a partition of the queue is being replaced or recovered: retry the request",
);

/** Returns the partitions of an active queue. A queue that has not been partitioned is its own only partition. */
export function listOf(entry: CatalogueEntry | undefined): PartitionList | undefined {
  if (entry?.state !== "active") return undefined;
  const { queueId, group, placement, partitions } = entry;
  if (partitions !== undefined) return { placement, partitions: usablePartitions(partitions) };
  const position = { generation: 0, index: 0, count: 1, firstNumber: 1, awaited: 0, confirmed: 0 };
  return { placement, partitions: [{ queueId, group, stage: "open", ...position }] };
}

/** Returns this node's list for a queue if it is newer than `known`. */
export function newerLocalList(
  deps: Pick<PartitionDeps, "localEntry">,
  queueId: QueueId,
  known: PartitionList | undefined,
): PartitionList | undefined {
  const entry = deps.localEntry(queueId);
  return (entry?.placement ?? 0) > (known?.placement ?? 0) ? listOf(entry) : undefined;
}

/** Finds a list that is newer than `known`, on this node if possible. `done` may be called synchronously. */
export function findNewerList(
  { deps, calls }: { readonly deps: Pick<PartitionDeps, "localEntry">; readonly calls: CallSet },
  { queueId, known }: { readonly queueId: QueueId; readonly known: PartitionList | undefined },
  done: (result: ListResult) => void,
): void {
  const local = newerLocalList(deps, queueId, known);
  if (local !== undefined) {
    done({ list: local });
    return;
  }
  calls.call(METADATA_GROUP, { kind: "locate", queueId }, (reply) => {
    const list = reply.kind === "found" ? listOf(reply.entry) : undefined;
    if (reply.kind !== "found") done({ reply });
    else if (list === undefined) done({ reply: rejected("queue-not-found") });
    else done(list.placement > (known?.placement ?? 0) ? { list } : { reply: NOT_NEWER });
  });
}

/** Returns the partitions of the newest generation in a list. */
export function newestOf({ partitions }: Pick<PartitionList, "partitions">): readonly Partition[] {
  const newest = partitions.at(-1)?.generation;
  return partitions.filter(({ generation }) => generation === newest);
}
