/**
 * Checks that a message is not redelivered before its lease expires, unless the consumer may have released it. The
 * check uses cluster time where the history has it. Otherwise it uses the clients' clock, on which the lease began at
 * some time between the invocation and the completion of the receive.
 */
import {
  type Delivery,
  grantsOf,
  type MessageHistory,
  mayHaveEnded,
  queuesOf,
} from "../history/messages.ts";
import { eachMessage, type HistoryCheck } from "./history-checker.ts";

/** How early a lease may expire by the clients' clock, because of clock drift and rounding to milliseconds. */
const EARLY_RATIO = 0.001;
const EARLY_MS = 5;

/** Compares each grant of a message with the previous one. */
export const noEarlyRedelivery: HistoryCheck = eachMessage({
  name: "no-early-redelivery",
  promise: "no redelivery before the deadline unless released",
  checkMessage: (message) => {
    for (const queue of queuesOf(message)) {
      const grants = grantsOf(message, queue);
      for (let i = 1; i < grants.length; i++) {
        const what = checkPair(message, grants[i - 1], grants[i]);
        if (what !== undefined) return what;
      }
    }
    return undefined;
  },
});

function checkPair(
  message: MessageHistory,
  before: Delivery | undefined,
  after: Delivery | undefined,
): string | undefined {
  if (before === undefined || after === undefined) return undefined;
  // A message that was moved out of its queue and back may be in another partition, whose group has its own clock.
  if (before.partition !== after.partition) return undefined;
  if (mayHaveEnded(message, before.queue, before.token)) return undefined;
  if (before.deadline !== undefined && after.grantedAt !== undefined) {
    if (after.grantedAt >= before.deadline) return undefined;
    return `leased with token ${before.token} until ${before.deadline}, but granted with token ${after.token} at ${after.grantedAt}`;
  }
  if (before.remainingMs === undefined) return undefined;
  const endsAt = before.invokedAt + before.remainingMs * (1 - EARLY_RATIO) - EARLY_MS;
  if (after.completedAt >= endsAt) return undefined;
  return `token ${after.token} was delivered ${Math.round(endsAt - after.completedAt)} ms before token ${before.token} expired`;
}
