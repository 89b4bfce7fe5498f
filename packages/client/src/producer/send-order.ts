/**
 * Orders the batches of one sender where their order decides the result: the last message of a slot replaces the
 * others, and the first message with a deduplication key is the one that is stored. Concurrent batches can overtake
 * each other when one is retried, so a batch waits for the earlier ones with which it shares a slot or a key.
 */
import type { Turn, Turns } from "../async/turns.ts";
import { slotOf } from "./job-options.ts";
import type { OutgoingMessage } from "./outgoing-message.ts";

/** Takes the turn of a batch. Returns undefined if its order does not matter. */
export function takeSendTurn(turns: Turns, messages: readonly OutgoingMessage[]): Turn | undefined {
  const keys: string[] = [];
  for (const { job, deduplicationId } of messages) {
    const slot = slotOf(job);
    if (slot !== undefined) keys.push(`s${slot}`);
    if (deduplicationId !== undefined) keys.push(`k${deduplicationId}`);
  }
  return turns.take(keys);
}

/** Returns the queue of a child's parent, unless the child has a slot or a key and must therefore keep its order. */
export function parentQueueOfUnordered({
  job,
  deduplicationId,
}: OutgoingMessage): string | undefined {
  const isOrdered = deduplicationId !== undefined || slotOf(job) !== undefined;
  return isOrdered ? undefined : job?.parent?.queue;
}
