/**
 * Decides what happens to automatically batched sends after a node has rejected their whole batch. The callers did not
 * choose to share a batch, so a send must fail only for a reason that would also apply to it alone.
 */
import { type ErrorCode, hasReason, KQueueyError } from "@kqueuey/contract";
import { slotOf } from "./job-options.ts";
import type { OutgoingMessage } from "./outgoing-message.ts";

/** The errors that may be due to the parent that one of the messages names. */
const PARENT_ERRORS: ReadonlySet<ErrorCode | undefined> = new Set([
  "PARENT_NOT_WAITING",
  "QUEUE_NOT_FOUND",
  "ACCESS_DENIED",
] as const);

/** The sends that fail with the batch's error, and the batches that remain to be sent, in order. */
interface Verdict<Entry> {
  readonly rejected: readonly Entry[];
  readonly remaining: readonly (readonly Entry[])[];
}

/** Divides the rejected `batch`. `later` holds the batches from earlier divisions that have not been sent yet. */
export function divideRejected<Entry extends { readonly message: OutgoingMessage }>(
  batch: readonly Entry[],
  later: readonly (readonly Entry[])[],
  error: unknown,
): Verdict<Entry> {
  if (hasReason(error, "deduplication-id-required")) {
    const hasId = ({ message }: Entry): boolean => message.deduplicationId !== undefined;
    const rejected = batch.filter((entry) => !hasId(entry));
    if (rejected.length > 0) return { rejected, remaining: [batch.filter(hasId), ...later] };
  }
  const code = KQueueyError.is(error) ? error.code : undefined;
  const mayConcernJob =
    (code === "UNSUPPORTED" || code === "INVALID_ARGUMENT") &&
    batch.some(({ message }) => message.job !== undefined);
  const mayConcernParent =
    PARENT_ERRORS.has(code) && batch.some(({ message }) => message.job?.parent !== undefined);
  if (batch.length > 1 && (code === "QUEUE_FULL" || mayConcernJob || mayConcernParent)) {
    const half = Math.ceil(batch.length / 2);
    return { rejected: [], remaining: [batch.slice(0, half), batch.slice(half), ...later] };
  }
  if (code !== "QUEUE_FULL") return { rejected: batch, remaining: later };
  // Not even one message fits. Only a duplicate or the replacement of a slot's message can still succeed.
  const needsNoRoom = ({ message }: Entry): boolean =>
    message.deduplicationId !== undefined || slotOf(message.job) !== undefined;
  const others = later.flat();
  return {
    rejected: [...batch, ...others.filter((entry) => !needsNoRoom(entry))],
    remaining: others.filter(needsNoRoom).map((entry) => [entry]),
  };
}
