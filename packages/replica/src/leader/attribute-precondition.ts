/**
 * Detects requests that were validated against stale queue attributes. A node validates a request against its own
 * replica, which may lag, so the request carries a precondition that encodes the attributes it used. If the leader's
 * attributes differ, it executes nothing and returns the current ones, and the node validates again. A request
 * therefore costs one round trip unless the queue was changed.
 */
import type { QueueAttributes, QueueId, QueueMachine } from "@kqueuey/queue";

/** Encodes the maximum message size and content-based deduplication as the precondition of a send, below 2^31. */
export function sendPrecondition({ maximumMessageBytes, fifo }: QueueAttributes): number {
  return maximumMessageBytes * 2 + (fifo?.contentBasedDeduplication === true ? 1 : 0);
}

/** Encodes the default wait time as the precondition of a receive, below 2^31. */
export function receivePrecondition({ receiveWaitMs }: QueueAttributes): number {
  return receiveWaitMs;
}

/**
 * Returns true if the queue's attributes do not match the call's precondition. A retry of a call that was already
 * applied is exempt, because it must get the original outcome.
 */
export function violatesPrecondition(
  machine: QueueMachine,
  queue: QueueId,
  call: {
    readonly kind: "command" | "receive";
    readonly command: Uint8Array;
    readonly precondition?: number | undefined;
  },
): boolean {
  if (call.precondition === undefined) return false;
  const attributes = machine.attributes(queue);
  if (attributes === undefined) return false;
  const precondition =
    call.kind === "receive" ? receivePrecondition(attributes) : sendPrecondition(attributes);
  return precondition !== call.precondition && !machine.isKnownRequest(call.command);
}
