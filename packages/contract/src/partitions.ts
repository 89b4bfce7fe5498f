/** Texts about partitioned queues that the APIs, the client, the command line and the console share. */

import { errorWithReason, hasReason } from "./error-reasons.ts";
import { KQueueyError } from "./errors.ts";

/** The fields of `QueuePartition`, in a form that both the protobuf message and the client's type satisfy. */
export interface PartitionSummary {
  readonly generation: number;
  readonly index: number;
  readonly isDraining: boolean;
  readonly available: number;
  readonly inFlight: number;
  readonly delayed: number;
}

/** Returns a partition's name, such as "2-0" for the first partition of generation 2. */
export function partitionName({
  generation,
  index,
}: Pick<PartitionSummary, "generation" | "index">): string {
  return `${generation}-${index}`;
}

/** Builds the text of an `UNAVAILABLE` error for a partition. Clients recognise it, so its start must not change. */
export function describeUnavailablePartition(
  partition: Pick<PartitionSummary, "generation" | "index"> & { readonly group: number },
  reason: string,
): string {
  return `partition ${partitionName(partition)}, in group ${partition.group}, is unavailable: ${reason}`;
}

/** Returns the number of messages that remain in the draining partitions. */
export function messagesToDrain(partitions: readonly PartitionSummary[]): number {
  return partitions
    .filter(({ isDraining }) => isDraining)
    .reduce((sum, { available, inFlight, delayed }) => sum + available + inFlight + delayed, 0);
}

/** Describes the progress of a change of the partitions, or returns undefined if no partition is draining. */
export function describeDraining(partitions: readonly PartitionSummary[]): string | undefined {
  const count = partitions.filter(({ isDraining }) => isDraining).length;
  if (count === 0) return undefined;
  const subject = count === 1 ? "1 earlier partition is" : `${count} earlier partitions are`;
  const messages = messagesToDrain(partitions);
  if (messages === 0) return `${subject} empty, and kept for now to recognise repeated sends`;
  const left = `${messages.toLocaleString("en-US")} ${messages === 1 ? "message" : "messages"}`;
  return `${subject} draining, with ${left} left`;
}

/**
 * Rephrases the error for partitioning a FIFO queue that deduplicates across its message groups. `advice` says what to
 * add to the call, in the terms of the caller's API. Any other error is returned unchanged.
 */
export function withScopeAdvice(error: unknown, queue: string, advice: string): unknown {
  if (!KQueueyError.is(error) || !hasReason(error, "deduplication-scope")) return error;
  const text = `the FIFO queue ${queue} can have partitions only if it deduplicates within each message group: ${advice}`;
  return errorWithReason("deduplication-scope", text, error.details);
}
