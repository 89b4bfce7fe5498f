/**
 * Checks fencing. The fencing token of a message increases with each delivery, a receipt is invalid once a later
 * receipt has been issued for the message, and a forged receipt is never valid.
 */
import type { MessageHistory } from "../history/messages.ts";
import { eachMessage, type HistoryCheck } from "./history-checker.ts";

/** Reports accepted stale or forged receipts, and decreasing tokens. */
export const staleReceipt: HistoryCheck = eachMessage({
  name: "stale-receipt",
  promise: "a stale receipt changes nothing, and fencing tokens only increase",
  checkMessage: (message) => findForged(message) ?? findDecreasing(message) ?? findStale(message),
});

/** Forged receipts belong to no message and are recorded under the empty body. */
function findForged(message: MessageHistory): string | undefined {
  if (message.body !== "") return undefined;
  const worked = message.receiptUses.find((use) => use.result === "ok");
  return worked === undefined ? undefined : `${worked.action} succeeded with a forged receipt`;
}

function findDecreasing(message: MessageHistory): string | undefined {
  // Deliveries are in completion order. One that completed before another was invoked must have the smaller token.
  const newest = new Map<string, { token: number; completedAt: number }>();
  for (const delivery of message.deliveries) {
    const before = newest.get(delivery.queue);
    const isOlder = before !== undefined && delivery.token < before.token;
    if (isOlder && delivery.invokedAt > before.completedAt) {
      return `token ${delivery.token} was granted after token ${before.token}`;
    }
    if (before === undefined || delivery.token > before.token) {
      newest.set(delivery.queue, { token: delivery.token, completedAt: delivery.completedAt });
    }
  }
  return undefined;
}

function findStale(message: MessageHistory): string | undefined {
  for (const use of message.receiptUses) {
    if (use.result !== "ok") continue;
    const newer = message.deliveries.find(
      (delivery) =>
        delivery.queue === use.queue &&
        delivery.token > use.token &&
        delivery.completedAt < use.invokedAt,
    );
    if (newer !== undefined) {
      return `${use.action} succeeded with token ${use.token} after token ${newer.token} was delivered`;
    }
  }
  return undefined;
}
