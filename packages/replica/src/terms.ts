/**
 * What a node that passes a call on took the queue's attributes for. It judges by its own copy, which may be a moment
 * old, so the terms travel with the call: a leader that has others does nothing and tells the queue as it is, and the
 * node judges again. A call costs one trip as long as nobody changes the queue.
 */
import type { QueueAttributes, QueueId, QueueMachine } from "@kqueuey/queue";

/** Below 2^31: what sends are judged by, the largest message and who makes deduplication ids. */
export function sendTerms({ maximumMessageBytes, fifo }: QueueAttributes): number {
  return maximumMessageBytes * 2 + (fifo?.contentBasedDeduplication === true ? 1 : 0);
}

/** Below 2^31: how long a receive waits that does not say so. */
export function receiveTerms({ receiveWaitMs }: QueueAttributes): number {
  return receiveWaitMs;
}

/** Whether the queue has other terms than those that `call` was judged by. What became of an earlier try stands. */
export function isMisjudged(
  machine: QueueMachine,
  queue: QueueId,
  call: {
    readonly kind: "command" | "receive";
    readonly command: Uint8Array;
    readonly terms?: number | undefined;
  },
): boolean {
  if (call.terms === undefined) return false;
  const attributes = machine.attributes(queue);
  if (attributes === undefined) return false;
  const terms = call.kind === "receive" ? receiveTerms(attributes) : sendTerms(attributes);
  return terms !== call.terms && !machine.isKnownRequest(call.command);
}
