/** The operations on a received message, and their arguments. */

import type { ReleaseOptions } from "../api/types.ts";
import type { PackedMessage } from "./packed-message.ts";

/** Refers to a delivery by its receipt handle or, more cheaply, by its row in a packed response. */
export type ReceiptRef = string | PackedMessage;

/**
 * An operation on a delivery. `releaseUnprocessed` releases a message that no handler started, and undoes its receive
 * count. `hold` is a release that also suspends the message's group. It has its own batches, so that a node that
 * refuses holds does not fail other releases. So does `postpone`, a release that does not count as an attempt.
 */
export type ReceiptAction =
  "tombstone" | "extend" | "release" | "releaseUnprocessed" | "hold" | "postpone";

/** A delivery and the arguments of the operation on it. */
export interface ReceiptOperation {
  readonly receipt: ReceiptRef;
  /** The new lease length for an extension, or the delay for a release, in milliseconds. Other actions ignore it. */
  readonly ms: number;
  /** For a release: why processing failed. The next consumer reads it as `lastError`. */
  readonly failure?: string | undefined;
  /** For a release: the stack frames of the failure. */
  readonly stack?: string | undefined;
  /** For a release: the failure is permanent, so the message is dead-lettered. */
  readonly isFinal?: true | undefined;
  /** For a release: the queue's retry policy, if it has one, replaces `ms`. */
  readonly usesRetryPolicy?: boolean | undefined;
  /** For a hold: how long the message's group is suspended. */
  readonly holdGroupMs?: number | undefined;
  /** For a postponement: the size of the largest batch that the message may join. */
  readonly batchCap?: number | undefined;
  /** For an extension: the handler's latest progress. */
  readonly progress?: string | undefined;
  /** For a worker's renewal: the job, whose running time it reports. */
  readonly job?: { readonly isStarted: boolean; readonly startedMs: number } | undefined;
  /** For an extension: only checks the lease, so `ms` does not apply. */
  readonly keepsDeadline?: true | undefined;
  /** For an extension: claims a provisional last attempt. */
  readonly isClaim?: true | undefined;
  /** For an extension that keeps the deadline: the expiry of the lease will be an interruption. */
  readonly isStopping?: true | undefined;
  /** For a release: a shutdown has cut the job short. The other arguments apply only if that counts as a crash. */
  readonly isInterrupted?: true | undefined;
  /** For a release: the process is exiting, and the message may be the cause. */
  readonly hasCrashed?: boolean | undefined;
}

/** An acknowledgement or a release. */
export interface LeaseEnding extends ReceiptOperation {
  readonly action: ReceiptAction;
}

/** The arguments of an operation, without its delivery. */
export type OperationArguments = Omit<ReceiptOperation, "receipt" | "keepsDeadline">;

/** Returns the action of a release with the given options. */
export function releaseAction({
  holdGroupMs = 0,
  postpone,
}: Pick<ReleaseOptions, "holdGroupMs" | "postpone">): ReceiptAction {
  if (postpone === true) return "postpone";
  return holdGroupMs > 0 ? "hold" : "release";
}
